// Package testbrowser simulates a browser without JavaScript. It stores cookies, follows redirects within the
// server, submits forms, and sends the Origin and Sec-Fetch-Site headers.
//
// A Browser is not safe for concurrent use.
package testbrowser

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"
)

// Browser is a simulated browser with its own cookies.
type Browser struct {
	HTTP   *http.Client
	Issuer string // the server's public scheme and host
	// BasePath is the issuer's path, which must also be the path of every cookie. Paths include it.
	BasePath string
	// Base returns the actual base URL for the next request, for example to rotate between nodes.
	Base    func() string
	Cookies map[string]string

	lasting map[string]bool // names of the cookies that have a lifetime
}

// Restart drops the cookies without a lifetime, as closing a browser does.
func (b *Browser) Restart() {
	maps.DeleteFunc(b.Cookies, func(name, _ string) bool { return !b.lasting[name] })
}

// Page is the final response to a request, after redirects.
type Page struct {
	Status int
	URL    *url.URL // the page's URL
	// ExternalURL is the target of a redirect that leaves the server, or nil.
	ExternalURL *url.URL
	Header      http.Header
	Text        string // the whole document
	Forms       []Form
}

// Form is a parsed HTML form.
type Form struct {
	Action, Method string
	Values         url.Values
	Data           map[string]string // data-* attributes
	Buttons        []string          // name=value
}

// New returns a Browser without cookies. issuer is the server's public URL; base returns its actual URL.
func New(client *http.Client, issuer string, base func() string) *Browser {
	quiet := *client
	quiet.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	quiet.Jar = nil
	return &Browser{HTTP: &quiet, Issuer: issuer, Base: base, Cookies: map[string]string{}, lasting: map[string]bool{}}
}

// maxHops limits the redirects of one navigation.
const maxHops = 10

// Open loads a path on the server as if the user followed a link from another site.
func (b *Browser) Open(t testing.TB, path string) *Page {
	t.Helper()
	return b.followRedirects(t, http.MethodGet, path, nil, "cross-site")
}

// PostCrossSite posts a form as if from another site. It sends no cookies, because they are SameSite=Lax.
func (b *Browser) PostCrossSite(t testing.TB, path string, form url.Values) *Page {
	t.Helper()
	return b.followRedirects(t, http.MethodPost, path, form, "cross-site")
}

// SubmitForm submits the page's first form. pairs lists field names and the values to set.
func (b *Browser) SubmitForm(t testing.TB, p *Page, pairs ...string) *Page {
	t.Helper()
	if len(p.Forms) == 0 {
		t.Fatalf("the page %s has no form:\n%s", p.URL, p.Text)
	}
	return b.send(t, p.Forms[0], pairs)
}

// SubmitTo submits the form on p whose action is path. pairs holds alternating field names and values.
func (b *Browser) SubmitTo(t testing.TB, p *Page, path string, pairs ...string) *Page {
	t.Helper()
	return b.send(t, *p.FormTo(t, path), pairs)
}

// FormTo returns the form whose action is path, or fails the test.
func (p *Page) FormTo(t testing.TB, path string) *Form {
	t.Helper()
	at := slices.IndexFunc(p.Forms, func(f Form) bool { return f.Action == path })
	if at < 0 {
		t.Fatalf("the page %s (%d) has no form that leads to %s:\n%s", p.URL, p.Status, path, p.Text)
	}
	return &p.Forms[at]
}

func (b *Browser) send(t testing.TB, form Form, pairs []string) *Page {
	t.Helper()
	values := maps.Clone(form.Values)
	for i := 0; i+1 < len(pairs); i += 2 {
		values.Set(pairs[i], pairs[i+1])
	}
	return b.followRedirects(t, strings.ToUpper(form.Method), form.Action, values, "same-origin")
}

func (b *Browser) followRedirects(t testing.TB, method, path string, form url.Values, site string) *Page {
	t.Helper()
	issuer, err := url.Parse(b.Issuer)
	require.NoError(t, err)
	for range maxHops {
		p := b.roundTrip(t, method, path, form, site)
		to := p.Header.Get("Location")
		if p.Status/100 != 3 || to == "" {
			return p
		}
		next, err := p.URL.Parse(to)
		require.NoError(t, err)
		if p.Status != http.StatusSeeOther {
			t.Fatalf("%s %s is redirected with status %d, which may resend the form", method, path, p.Status)
		}
		if next.Host != issuer.Host {
			p.ExternalURL = next
			return p
		}
		method = http.MethodGet
		path = next.RequestURI()
		form = nil
	}
	t.Fatalf("more than %d redirects from %s", maxHops, path)
	return nil
}

func (b *Browser) roundTrip(t testing.TB, method, path string, form url.Values, site string) *Page {
	t.Helper()
	var body io.Reader
	if form != nil {
		body = strings.NewReader(form.Encode())
	}
	at, err := url.Parse(b.Issuer + path)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), method, b.Base()+at.RequestURI(), body)
	require.NoError(t, err)

	if form != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header.Set("Origin", b.Issuer)
		if site == "cross-site" {
			req.Header.Set("Origin", "https://other.example")
		}
	}
	req.Header.Set("Sec-Fetch-Site", site)
	if site != "cross-site" || method == http.MethodGet { // SameSite=Lax
		for _, name := range slices.Sorted(maps.Keys(b.Cookies)) {
			req.AddCookie(&http.Cookie{Name: name, Value: b.Cookies[name]})
		}
	}

	resp, err := b.HTTP.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }() // only read
	for _, c := range resp.Cookies() {
		assert.True(t, c.HttpOnly, "the cookie %s must be HttpOnly", c.Name)
		assert.Equal(t, http.SameSiteLaxMode, c.SameSite, c.Name)
		assert.Equal(t, cmp.Or(b.BasePath, "/"), c.Path, c.Name)
		assert.Empty(t, c.Domain, c.Name)
		if c.Value == "" {
			delete(b.Cookies, c.Name)
		} else {
			b.Cookies[c.Name] = c.Value
			b.lasting[c.Name] = c.MaxAge > 0
		}
	}
	return ReadPage(t, resp, at)
}

// ReadPage parses the response to a request for at.
func ReadPage(t testing.TB, resp *http.Response, at *url.URL) *Page {
	t.Helper()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	p := &Page{Status: resp.StatusCode, URL: at, Header: resp.Header, Text: string(text)}
	if !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
		return p
	}
	doc, err := html.Parse(strings.NewReader(p.Text))
	require.NoError(t, err)
	for n := range doc.Descendants() {
		if n.Type == html.ElementNode && n.Data == "form" {
			p.Forms = append(p.Forms, formOf(n))
		}
	}
	return p
}

func formOf(n *html.Node) Form {
	f := Form{Action: attrValue(n, "action"), Method: attrValue(n, "method"), Values: url.Values{}, Data: map[string]string{}}
	for _, a := range n.Attr {
		if name, ok := strings.CutPrefix(a.Key, "data-"); ok {
			f.Data[name] = a.Val
		}
	}
	for c := range n.Descendants() {
		switch {
		case c.Type != html.ElementNode:
		case c.Data == "input" && attrValue(c, "type") != "submit" && attrValue(c, "name") != "":
			f.Values.Add(attrValue(c, "name"), attrValue(c, "value"))
		case c.Data == "button" && attrValue(c, "name") != "":
			f.Buttons = append(f.Buttons, attrValue(c, "name")+"="+attrValue(c, "value"))
		}
	}
	return f
}

func attrValue(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

// Redirect returns ExternalURL as a string. It stops the test if the browser was not sent to another site.
func (p *Page) Redirect(t testing.TB) string {
	t.Helper()
	require.NotNil(t, p.ExternalURL, "got %d at %s, want a redirect to another site:\n%s", p.Status, p.URL, p.Text)
	return p.ExternalURL.String()
}

// RedirectQuery is like Redirect, but returns the query.
func (p *Page) RedirectQuery(t testing.TB) url.Values {
	t.Helper()
	p.Redirect(t)
	return p.ExternalURL.Query()
}
