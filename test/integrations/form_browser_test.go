package integrations

import (
	"bytes"
	"encoding/base64"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// formBrowser follows redirects and posts SAML forms across sites, as a browser with JavaScript does.
type formBrowser struct {
	t      *testing.T
	client *http.Client
	forge  bool // change each SAML response before it is posted
	forged bool
}

// formPage is the last response of a navigation.
type formPage struct {
	status int
	url    *url.URL
	body   string
}

var (
	formPattern   = regexp.MustCompile(`(?is)<form[^>]* action="([^"]*)".*?</form>`)
	hiddenPattern = regexp.MustCompile(`(?i)<input type="hidden" name="([^"]*)" value="([^"]*)"`)
	framePattern  = regexp.MustCompile(`<iframe src="([^"]*)"`)
)

func newFormBrowser(t *testing.T) *formBrowser {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	return &formBrowser{t: t, client: &http.Client{Jar: jar, Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}}
}

func (b *formBrowser) open(address string) formPage {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), "GET", address, nil)
	require.NoError(b.t, err)
	return b.navigate(req)
}

func (b *formBrowser) navigate(req *http.Request) formPage {
	b.t.Helper()
	resp, err := b.client.Do(req)
	require.NoError(b.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(b.t, err)
	p := formPage{resp.StatusCode, resp.Request.URL, string(body)}
	if strings.Contains(p.body, `name="SAMLRe`) && !framePattern.MatchString(p.body) {
		return b.submit(p)
	}
	return p
}

// submit posts the page's first form with its hidden fields and the given pairs of name and value.
func (b *formBrowser) submit(p formPage, pairs ...string) formPage {
	b.t.Helper()
	form := formPattern.FindStringSubmatch(p.body)
	require.NotNil(b.t, form, "%d at %s has no form:\n%s", p.status, p.url, p.body)
	values := url.Values{}
	for _, field := range hiddenPattern.FindAllStringSubmatch(form[0], -1) {
		values.Set(field[1], html.UnescapeString(field[2]))
	}
	for pair := range slices.Chunk(pairs, 2) {
		values.Set(pair[0], pair[1])
	}
	if b.forge && values.Has("SAMLResponse") {
		values.Set("SAMLResponse", b.forgeResponse(values.Get("SAMLResponse")))
	}
	action, err := p.url.Parse(html.UnescapeString(form[1]))
	require.NoError(b.t, err)
	req, err := http.NewRequestWithContext(b.t.Context(), "POST", action.String(), strings.NewReader(values.Encode()))
	require.NoError(b.t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Origin", p.url.Scheme+"://"+p.url.Host)
	return b.navigate(req)
}

// forgeResponse changes signed content of a SAML response: the user's name, or the response's ID if the
// assertion is encrypted.
func (b *formBrowser) forgeResponse(value string) string {
	data, err := base64.StdEncoding.DecodeString(value)
	require.NoError(b.t, err)
	changed := bytes.ReplaceAll(data, []byte(">alice<"), []byte(">admin<"))
	if bytes.Equal(changed, data) {
		changed = bytes.Replace(data, []byte(` ID="_`), []byte(` ID="_0`), 1)
	}
	b.forged = !bytes.Equal(changed, data)
	return base64.StdEncoding.EncodeToString(changed)
}

func (b *formBrowser) signIn(p formPage, name string) formPage {
	b.t.Helper()
	return b.submit(p, "username", name, "password", samlPassword)
}

// loadFrames loads the frames of a logout page without cookies, as browsers do for another site.
func (b *formBrowser) loadFrames(p formPage) {
	b.t.Helper()
	for _, frame := range framePattern.FindAllStringSubmatch(p.body, -1) {
		answer := newFormBrowser(b.t).open(html.UnescapeString(frame[1]))
		assert.Contains(b.t, answer.body, "data-confirmed", "the application does not confirm the logout: %d %s", answer.status, answer.url)
	}
}

// hasSession reports whether the application shows a protected page without a redirect to Keyraft.
func (b *formBrowser) hasSession(address string) bool {
	b.t.Helper()
	direct := *b.client
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := direct.Get(address)
	require.NoError(b.t, err)
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
