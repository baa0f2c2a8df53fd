package integrations

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const userPassword = "a long password for the guides"

// createPasswordUser creates a user with userPassword, and returns the command's output.
func (g *guide) createPasswordUser(name, flags string) string {
	g.t.Helper()
	return g.runScript(fmt.Sprintf("echo %q | keyraft user create %s --password-file - %s 2>&1", userPassword, name, flags))
}

// localhostURL returns the URL at localhost that stands for a port of the page.
func (g *guide) localhostURL(port int) string {
	return "http://" + strings.Replace(g.addr(port), "127.0.0.1", "localhost", 1)
}

func expectText(t *testing.T, text, want string) {
	t.Helper()
	assert.Contains(t, text, want)
}

// visitor is a user's browser without JavaScript. It keeps cookies and follows redirects across servers.
type visitor struct {
	client *http.Client
	at     *url.URL // the URL of the last response
}

// newVisitor returns a visitor that trusts the certificates in the given files of the page's folder.
func (g *guide) newVisitor(certificates ...string) *visitor {
	g.t.Helper()
	roots := x509.NewCertPool()
	for _, name := range certificates {
		text, err := os.ReadFile(filepath.Join(g.dir, name))
		require.NoError(g.t, err)
		roots.AppendCertsFromPEM(text)
	}
	jar, err := cookiejar.New(nil)
	require.NoError(g.t, err)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &visitor{client: &http.Client{Jar: jar, Transport: transport, Timeout: patience}}
}

// open loads a URL. headers holds pairs of name and value.
func (v *visitor) open(t *testing.T, address string, headers ...string) response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "GET", address, nil)
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	return v.do(t, req)
}

var (
	formActionPattern  = regexp.MustCompile(`<form [^>]*action="([^"]*)"`)
	hiddenInputPattern = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`)
)

// submit sends the first form of one of Keyraft's pages, with additional fields.
func (v *visitor) submit(t *testing.T, page response, fields url.Values) response {
	t.Helper()
	form, _, _ := strings.Cut(page.body, "</form>")
	action := formActionPattern.FindStringSubmatch(form)
	if action == nil {
		t.Fatalf("%s has no form: %d %s", v.at, page.status, page.body)
	}
	for _, input := range hiddenInputPattern.FindAllStringSubmatch(form, -1) {
		fields.Set(input[1], html.UnescapeString(input[2]))
	}
	to, err := v.at.Parse(html.UnescapeString(action[1]))
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), "POST", to.String(), strings.NewReader(fields.Encode()))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Origin", v.at.Scheme+"://"+v.at.Host)
	return v.do(t, req)
}

// signIn opens a URL that leads to Keyraft's login page, signs in and gives consent if Keyraft asks for it.
func (v *visitor) signIn(t *testing.T, address, user string) response {
	t.Helper()
	page := v.submit(t, v.open(t, address), url.Values{"username": {user}, "password": {userPassword}})
	if strings.Contains(page.body, `name="decision"`) {
		page = v.submit(t, page, url.Values{"decision": {"allow"}})
	}
	return page
}

func isLoginPage(page response) bool { return strings.Contains(page.body, `name="password"`) }

func (v *visitor) do(t *testing.T, req *http.Request) response {
	t.Helper()
	req.Header.Set("Accept", "text/html")
	resp, err := v.client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	v.at = resp.Request.URL
	return response{resp.StatusCode, resp.Header, string(body)}
}
