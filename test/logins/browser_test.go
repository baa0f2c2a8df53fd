package logins

import (
	"cmp"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

const (
	callback = "https://app.example/cb" // no browser goes there
	password = "the secret of all clients and users"
)

// browser is one device of a user, who presses the provider's button, signs in where she is asked to, and allows everything.
type browser struct {
	t       *testing.T
	user    string
	cookies map[string]map[string]string // by host and name

	passwords int               // how often she has typed hers
	buttons   int               // how often she has pressed the provider's
	last      *testbrowser.Page // nil after a network error
	isLocal   bool              // she uses her password at Keyraft instead of that button
	isRefused bool              // her password has failed, and she tries it no more
}

func newBrowser(t *testing.T, user string) *browser {
	return &browser{t: t, user: user, cookies: map[string]map[string]string{}}
}

// navigation is a request of the browser.
type navigation struct {
	to   *url.URL
	form url.Values // nil: GET
	from *url.URL   // of the form
}

var providerButton = regexp.MustCompile(`/login/provider[^"]+`)

// visit opens an address, and goes on as far as she can. It returns what reaches the application, or nil if she is stuck at b.last.
func (b *browser) visit(address string) url.Values {
	b.t.Helper()
	to, err := url.Parse(address)
	require.NoError(b.t, err)

	next, passwordsBefore := &navigation{to: to}, b.passwords
	for range 40 {
		if strings.HasPrefix(next.to.String(), callback) {
			return next.to.Query()
		}
		if b.last = b.send(next); b.last == nil {
			return nil
		}
		if next = b.choose(b.last, b.passwords > passwordsBefore); next == nil {
			return nil
		}
	}
	b.t.Fatalf("%s goes round in circles at %s", b.user, next.to)
	return nil
}

// choose returns where a page leads her, or nil.
func (b *browser) choose(p *testbrowser.Page, hasTyped bool) *navigation {
	resolve := func(ref string) *url.URL {
		to, err := p.URL.Parse(ref)
		require.NoError(b.t, err)
		return to
	}

	_, refreshTo, _ := strings.Cut(p.Header.Get("Refresh"), "url=")
	button := html.UnescapeString(providerButton.FindString(p.Text))
	switch to := cmp.Or(p.Header.Get("Location"), refreshTo); {
	case to != "":
		return &navigation{to: resolve(to)}
	case p.Status != http.StatusOK || len(p.Forms) == 0 || strings.Contains(p.Text, `role="alert"`):
		return nil
	case button != "" && !b.isLocal:
		b.buttons++
		return &navigation{to: resolve(button)}
	}

	form := p.Forms[0]
	values := maps.Clone(form.Values)
	if slices.Contains(form.Buttons, "decision=allow") {
		values.Set("decision", "allow")
	}
	if values.Has("password") {
		if b.isRefused = b.isRefused || hasTyped; b.isRefused {
			return nil
		}
		b.passwords++
		maps.Copy(values, url.Values{"username": {b.user}, "login": {b.user}, "password": {password}})
	}
	return &navigation{to: resolve(form.Action), form: values, from: p.URL}
}

func (b *browser) send(n *navigation) *testbrowser.Page {
	req, err := http.NewRequestWithContext(b.t.Context(), http.MethodGet, n.to.String(), strings.NewReader(n.form.Encode()))
	require.NoError(b.t, err)
	if n.form != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header.Set("Origin", "http://"+n.from.Host)
	}

	if b.cookies[n.to.Host] == nil {
		b.cookies[n.to.Host] = map[string]string{}
	}
	cookies := b.cookies[n.to.Host]
	if n.form == nil || n.from.Host == n.to.Host { // SameSite=Lax
		for name, value := range cookies {
			req.AddCookie(&http.Cookie{Name: name, Value: value})
		}
	}

	resp, err := http.DefaultClient.Transport.RoundTrip(req)
	if err != nil {
		return nil
	}
	defer func() { _ = resp.Body.Close() }() // only read
	for _, c := range resp.Cookies() {
		if cookies[c.Name] = c.Value; c.Value == "" {
			delete(cookies, c.Name)
		}
	}
	return testbrowser.ReadPage(b.t, resp, n.to)
}
