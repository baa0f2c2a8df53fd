package api

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// pageRoutes returns the routes of HTML pages, without assets, with their path parameters filled in.
func (s *fixture) pageRoutes() []httpapi.Route {
	var out []httpapi.Route
	for _, r := range s.node.Routes {
		isAsset := strings.HasPrefix(r.Path, "/assets/") || strings.HasPrefix(r.Path, "/branding.") || r.Path == "/openapi.json"
		if r.Class == httpapi.Page && !isAsset {
			out = append(out, r)
		}
	}
	require.GreaterOrEqual(s.t, len(out), 20)
	return out
}

// TestEveryPageOfTheServer checks that every page, including error pages, forbids framing, caching,
// cross-origin reads and referrer leaks.
func TestEveryPageOfTheServer(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	expectAccountPage(t, s.openAccount(s.Browser))

	for who, b := range map[string]*testbrowser.Browser{"a stranger": s.newBrowser(), "somebody": s.Browser} {
		for _, r := range s.pageRoutes() {
			for _, bad := range []string{"", "?ui_locales=en&ui_locales=de"} {
				name := fmt.Sprintf("%s at %s %s%s", who, r.Method, r.Path, bad)
				p := b.Open(t, r.Path+bad)
				if r.Method == http.MethodPost {
					p = b.SubmitForm(t, &testbrowser.Page{
						URL: p.URL, Forms: []testbrowser.Form{{Action: r.Path, Method: "post", Values: url.Values{"x": {"y"}}}},
					})
				}

				policy := p.Header.Get("Content-Security-Policy")
				for _, want := range []string{"default-src 'none'", "script-src 'self'", "frame-ancestors 'none'", "base-uri 'none'"} {
					if !strings.Contains(policy, want) {
						t.Errorf("%s: %d, the policy %q lacks %s", name, p.Status, policy, want)
					}
				}

				for header, want := range map[string]string{
					"X-Frame-Options": "DENY", "X-Content-Type-Options": "nosniff", "Cache-Control": "no-store",
					"Referrer-Policy": "same-origin", "Access-Control-Allow-Origin": "", "Access-Control-Allow-Credentials": "",
				} {
					if got := p.Header.Get(header); got != want {
						t.Errorf("%s: %d, %s is %q, want %q", name, p.Status, header, got, want)
					}
				}
				assert.NotContains(t, policy, "unsafe", name)
				assert.NotContains(t, p.Text, "localStorage", name)
				assert.NotContains(t, p.Text, "target=", name)
			}
		}
	}
}

// openRedirectTargets returns external URLs in the spellings that open redirect attacks use.
func openRedirectTargets() []string {
	return []string{
		"//evil.example", `/\evil.example`, `\\evil.example`, "/%09/evil.example", "https:evil.example",
		"https://evil.example", "http:///evil.example", "/.evil.example",
		"javascript:alert(1)", "/\r\nLocation: https://evil.example", "%2f%2fevil.example", "///evil.example",
		"/account/../../evil.example", "data:text/html,x", "//evil.example/%2e%2e",
	}
}

// TestNoPageIsAnOpenRedirect checks that no parameter causes an open redirect. Pages lead only to this
// server or to a registered client URI. The destination after login comes from the sealed flow.
func TestNoPageIsAnOpenRedirect(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	names := []string{
		"return_to", "returnTo", "next", "continue", "url", "redirect", "redirect_to",
		"target", "page", "flow", "back", "id", "token", "done", "user_code",
		"sessions_after", "consents_after", "agents_after", "post_logout_redirect_uri", "redirect_uri", "target_link_uri",
	}

	ours := func(p *testbrowser.Page, name string) {
		t.Helper()
		to := p.Header.Get("Location")
		assert.Nil(t, p.ExternalURL, name)
		assert.NotContains(t, to, `\`, name)
		isPath := strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "//")
		if to != "" && !isPath {
			assert.True(t, strings.HasPrefix(to, s.issuer+"/"), "%s leads to %q, outside the issuer", name, to)
		}
		for _, f := range p.Forms {
			assert.True(t, strings.HasPrefix(f.Action, "/"), "%s has a form to %q", name, f.Action)
			assert.False(t, strings.HasPrefix(f.Action, "//"), "%q", f.Action)
		}
		for _, link := range []string{`href="//`, `href="\`, `href="http`, `href="javascript`, `href="data`} {
			assert.NotContains(t, p.Text, link, name)
		}
	}

	stranger := s.newBrowser()
	expectAccountPage(t, s.openAccount(s.Browser))
	for _, r := range s.pageRoutes() {
		for i, bad := range openRedirectTargets() {
			query := url.Values{}
			for _, n := range names {
				query.Set(n, bad)
			}
			name := fmt.Sprintf("%s %s with %q", r.Method, r.Path, bad)
			for _, b := range []*testbrowser.Browser{stranger, s.Browser} {
				if r.Method == http.MethodGet {
					ours(b.Open(t, r.Path+"?"+query.Encode()), name)
				} else if i < 3 { // form fields are treated like query parameters
					ours(b.SubmitForm(t, &testbrowser.Page{Forms: []testbrowser.Form{{Action: r.Path, Method: "post", Values: query}}}), name)
				}
			}
		}
	}

	// A path that begins like another host's address, and a login at a page of ours.
	for _, path := range []string{
		"//evil.example/account", "/t//evil.example/account", "/t/..%2f..%2fevil.example/account", "/t/%2f%2fevil.example/oauth2/logout",
	} {
		ours(stranger.Open(t, path), path)
	}

	b := s.newBrowser()
	login := b.Open(t, "/account/remove?id=%2F%2Fevil.example")
	p := b.SubmitForm(t, login, "username", "alice", "password", phrase, "return_to", "//evil.example", "page", "https://evil.example")
	ours(p, "the login")
	assert.Equal(t, strings.TrimPrefix(s.issuer, "http://"), p.URL.Host)
	ours(b.SubmitForm(t, &testbrowser.Page{Forms: []testbrowser.Form{{Action: "/login", Method: "post", Values: url.Values{
		"flow": {"//evil.example"}, "username": {"alice"}, "password": {phrase},
	}}}}), "a flow that is an address")
}

// TestSessionFixationFails attempts session fixation with a planted cookie, a session in the URL and a
// hundred cookies.
func TestSessionFixationFails(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	s.create("users", map[string]any{"username": "mallory", "password": phrase})
	attacker := s.newBrowser()
	expectAccountPage(t, attacker.SubmitForm(t, attacker.Open(t, "/account"), "username", "mallory", "password", phrase))

	victim := s.newBrowser()
	for name, value := range attacker.Cookies {
		victim.Cookies[name] = value
	}
	planted := attacker.Cookies["keyraft-session"]

	p := victim.SubmitForm(t, victim.Open(t, authorizePath("prompt", "login")), "username", "alice", "password", phrase)
	p.FormTo(t, "/consent")
	require.NotEqual(t, planted, victim.Cookies["keyraft-session"], "the planted cookie is that of the login")

	attacker.Cookies["keyraft-session"] = planted
	p = attacker.Open(t, "/account")
	assert.NotContains(t, p.Text, "alice", "the planted cookie is signed in")
	require.NotEmpty(t, p.Forms, "the planted cookie is signed in")
	assert.Equal(t, "/login", p.Forms[0].Action, "the planted cookie is signed in")

	// A session in the URL is ignored.
	own := victim.Cookies["keyraft-session"]
	for _, name := range []string{"keyraft-session", "__Host-keyraft-session", "sid", "session", "cookie"} {
		s.newBrowser().Open(t, "/account?"+url.Values{name: {own}}.Encode()).FormTo(t, "/login")
	}

	// A cookie with another name, or among many cookies, does not replace the session cookie.
	crowd := s.newBrowser()
	for i := range 90 {
		crowd.Cookies[fmt.Sprintf("keyraft-session%02d", i)] = own[:60]
	}
	crowd.Open(t, "/account").FormTo(t, "/login")
	crowd.Cookies["keyraft-session"] = own
	expectAccountPage(t, crowd.Open(t, "/account"))

	for i := range 400 {
		crowd.Cookies[fmt.Sprintf("c%03d", i)] = strings.Repeat("x", 50)
	}
	assert.Contains(t, []int{400, 431}, crowd.Open(t, "/account").Status, "400 cookies")
	expectAccountPage(t, victim.Open(t, "/account"))
}

func TestPagesShowTheTenantsName(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Await(201, "POST", "/admin/v1/tenants", object{"id": "plain"})
	s.Await(201, "POST", "/admin/v1/tenants", object{"id": "named", "display_name": "Named Ltd"})
	s.Await(201, "POST", "/admin/v1/tenants", object{"id": "branded", "display_name": "Customer 7", "branding": object{"name": "Brand"}})
	for prefix, name := range map[string]string{"": "Keyraft", "/t/plain": "plain", "/t/named": "Named Ltd", "/t/branded": "Brand"} {
		expectTexts(t, s.Open(t, prefix+"/account"), "<bdi>"+name+"</bdi>", " · "+name+"</title>")
	}
}

func TestOnlyARepeatedFailureMentionsTheLockout(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, name := range []string{"alice", "nobody"} {
		p := s.SubmitForm(t, s.Open(t, "/account"), "username", name, "password", "a guess")
		assert.Contains(t, p.Text, ">The user name or the password is wrong.<", name)
		assert.Contains(t, s.SubmitForm(t, p, "username", name, "password", "another guess").Text, "too many attempts", name)
	}
}

func TestGenericErrorPagesHaveTheStyleSheet(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	p := s.Open(t, "/account/nowhere")
	require.Equal(t, 404, p.Status)
	style := regexp.MustCompile(`/assets/style[^"]+`).FindString(p.Text)
	assert.Contains(t, s.Open(t, style).Header.Get("Content-Type"), "text/css")
}
