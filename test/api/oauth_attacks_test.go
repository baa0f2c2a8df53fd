package api

import (
	"bufio"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestDuplicateParametersAreRejected checks that duplicate parameters are rejected. A duplicate client or
// redirect URI shows an error page; other errors go to the client.
func TestDuplicateParametersAreRejected(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow"))
	twice := func(name, value string) string {
		return authorizeForm().Encode() + "&" + url.Values{name: {value}}.Encode()
	}

	for name, other := range map[string]string{"redirect_uri": "https://app.example/other", "client_id": "other"} {
		for _, value := range []string{authorizeForm().Get(name), other} {
			p := s.Open(t, "/oauth2/authorize?"+twice(name, value))
			assert.Equal(t, 400, p.Status, "%s twice", name)
			assert.Nil(t, p.ExternalURL, "%s twice", name)
		}
	}

	for name, other := range map[string]string{
		"state": "other", "response_type": "token", "scope": "openid read", "nonce": "n2", "code_challenge": strings.Repeat("A", 43),
	} {
		for _, value := range []string{authorizeForm().Get(name), other} {
			got := callbackParams(t, s.Open(t, "/oauth2/authorize?"+twice(name, value)))
			assert.Equal(t, "invalid_request", got.Get("error"), "%s twice", name)
			assert.False(t, got.Has("code"), "%s twice: %v", name, got)
			assert.Equal(t, s.issuer, got.Get("iss"), "%s twice", name)
			assert.Equal(t, map[bool]string{false: "s&t"}[name == "state"], got.Get("state"), "%s twice", name)
		}
	}

	for _, unknown := range []string{"prompt=none&prompt=login", "unknown=1&unknown=2"} {
		got := callbackParams(t, s.Open(t, authorizePath()+"&"+unknown))
		assert.Equal(t, "invalid_request", got.Get("error"), unknown)
		assert.False(t, got.Has("code"), "%s: %v", unknown, got)
	}

	q, err := url.ParseQuery(twice("state", "other")) // by a form of the client's own site
	require.NoError(t, err)
	got := callbackParams(t, s.PostCrossSite(t, "/oauth2/authorize", q))
	assert.Equal(t, "invalid_request", got.Get("error"), "state twice, by POST")
	assert.False(t, got.Has("code"), "state twice, by POST: %v", got)

	for _, name := range []string{"client_id", "redirect_uri", "state", "response_type"} {
		p := s.PostCrossSite(t, "/oauth2/authorize?"+url.Values{name: {authorizeForm().Get(name)}}.Encode(), authorizeForm(name, ""))
		assert.Equal(t, 400, p.Status, "%s in the query, the rest in the body", name)
		assert.Nil(t, p.ExternalURL, "%s in the query, the rest in the body", name)
	}
}

// TestAStateComesBackAsItWas checks that every response mode returns state unchanged. A state that could
// split a header is rejected, and an oversized state is not returned.
func TestAStateComesBackAsItWas(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow"))

	for _, state := range []string{
		`"><script>alert(1)</script>`, "x&error=access_denied&code=y", "a+b c%20d", "é€😀", "x#y?z=1",
		"'; --", "%0d%0aSet-Cookie: a=b", strings.Repeat("s", 2048),
	} {
		for _, mode := range []string{"query", "fragment", "form_post"} {
			p := s.Open(t, authorizePath("state", state, "response_mode", mode))
			var got url.Values
			switch {
			case mode == "form_post" && len(p.Forms) == 1:
				got = p.Forms[0].Values
			case p.ExternalURL == nil:
				t.Fatalf("%q, %s: %d %s", state, mode, p.Status, p.Text)
			case mode == "fragment":
				got, _ = url.ParseQuery(p.ExternalURL.EscapedFragment()) // a malformed value gives no state
			default:
				got = p.ExternalURL.Query()
			}

			assert.Equal(t, state, got.Get("state"), mode)
			assert.Len(t, got["code"], 1, "%q, %s", state, mode)
			assert.NotContains(t, got, "error", "%q, %s", state, mode)
			assert.NotContains(t, p.Header.Get("Set-Cookie"), "a=b", "%q, %s", state, mode)
			assert.NotContains(t, p.Text, "<script>alert", "%q, %s", state, mode)
		}
	}

	got := callbackParams(t, s.Open(t, authorizePath("state", strings.Repeat("s", 3000))))
	assert.Equal(t, "invalid_request", got.Get("error"), "a long state")
	assert.False(t, got.Has("state"), "a long state: %v", got)
	assert.False(t, got.Has("code"), "a long state: %v", got)

	for _, bad := range []string{"%0d%0aSet-Cookie:%20a=b", "%00", "%c0%ae", "%80", "%ed%a0%80", "%"} {
		p := s.Open(t, strings.Replace(authorizePath("state", "STATE"), "STATE", bad, 1))
		assert.Equal(t, 400, p.Status, "the state %s", bad)
		assert.Nil(t, p.ExternalURL, "the state %s", bad)
	}
}

// TestSelfRegisteredClientGetsNoOpenRedirect checks that self-registered clients cannot use the server as an open
// redirector. Invalid and silent requests show the destination and let the user decide.
func TestSelfRegisteredClientGetsNoOpenRedirect(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	p.openRegistration(openPolicy)
	p.registerDynamically(201, map[string]any{
		"redirect_uris": []string{p.redirect, "https://evil.example/cb"}, "token_endpoint_auth_method": "client_secret_basic",
	})

	bad := [][]string{
		{"scope", "admin"}, {"response_type", "code token"}, {"response_mode", "other"}, {"prompt", "other"},
		{"claims", "["}, {"scope", "admin", "prompt", "none"}, {"max_age", "x"},
	}
	for _, pairs := range bad {
		page := p.openAuthorize(p.authParams(pairs...))
		assert.Nil(t, page.ExternalURL, "%v", pairs)
		assert.NotEqual(t, 200, page.Status, "%v", pairs)
		require.NotNil(t, continueLink(page), "%v", pairs)
		assert.True(t, strings.HasPrefix(continueLink(page).String(), p.redirect), "%v", pairs)
		assert.Contains(t, page.Text, p.at.URL, "%v", pairs)
	}

	byForm := p.openAuthorize(p.authParams("scope", "admin", "response_mode", "form_post"))
	assert.NotEqual(t, 200, byForm.Status, "by form")
	require.Len(t, byForm.Forms, 1, "by form")
	assert.Equal(t, p.redirect, byForm.Forms[0].Action, "by form")
	assert.NotContains(t, byForm.Text, "data-submit", "by form")

	silentPage := p.openAuthorize(p.authParams("prompt", "none"))
	assert.Equal(t, "login_required", p.authError(silentPage))
	assert.NotNil(t, silentPage.ExternalURL, "prompt=none must redirect")

	login := p.openAuthorize(p.authParams())
	denied := p.SubmitForm(t, p.SubmitForm(t, login, "username", "bob", "password", phrase), "decision", "deny")
	assert.Equal(t, "access_denied", denied.RedirectQuery(t).Get("error"))

	page := p.openAuthorize(p.authParams("scope", ""))
	assert.Nil(t, page.ExternalURL, "a request for nothing, of somebody who is signed in")
	require.NotEmpty(t, page.Forms, "a request for nothing, of somebody who is signed in")
	assert.Contains(t, page.Text, "has registered itself", "a request for nothing, of somebody who is signed in")

	if page := p.Open(t, authorizePath("scope", "admin")); page.ExternalURL == nil {
		t.Errorf("a client that somebody here has made is not told: %d", page.Status)
	}
}

// TestEveryAnswerToAFormIsA303 checks that forms redirect with 303. A 307 or 308 would forward the
// password.
func TestEveryAnswerToAFormIsA303(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	login := s.Open(t, authorizePath())
	denied := s.SubmitForm(t, login, "cancel", "yes")
	consent := s.signIn(s.Open(t, authorizePath()))
	answered := s.SubmitForm(t, consent, "decision", "allow")
	for name, p := range map[string]*testbrowser.Page{
		"a login that is given up": denied, "consent": answered,
		"somebody who is signed in":   s.Open(t, authorizePath()),
		"a form of the client's site": s.PostCrossSite(t, "/oauth2/authorize", authorizeForm()),
		"a fresh login":               s.signIn(s.Open(t, authorizePath("prompt", "login"))),
		"a refusal":                   s.Open(t, authorizePath("scope", "admin")),
	} {
		require.NotNil(t, p.ExternalURL, name)
		assert.Equal(t, http.StatusSeeOther, p.Status, name)
	}
	hint := s.redeem(200, callbackParams(t, answered).Get("code"))["id_token"].(string)
	p := s.PostCrossSite(t, "/oauth2/logout", url.Values{"id_token_hint": {hint}, "post_logout_redirect_uri": {"https://app.example/bye"}})
	require.NotNil(t, p.ExternalURL, "a logout")
	assert.Equal(t, http.StatusSeeOther, p.Status, "a logout")
}

// TestInvalidPushedRequestsAreRejected checks that PAR validates the method, client credentials, size and parameters.
// An error contains no request_uri.
func TestInvalidPushedRequestsAreRejected(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	own := apitest.BasicAuth("web", s.secret)
	good := s.As(own).Await(201, "POST", "/oauth2/par", authorizeForm()).JSON
	uri, _ := good["request_uri"].(string)
	require.True(t, strings.HasPrefix(uri, "urn:ietf:params:oauth:request_uri:"), "%v", good)

	inside := authorizeForm()
	inside.Set("request_uri", good["request_uri"].(string))

	for _, tt := range []struct {
		name, method, auth, media, body string
		status                          int
		code                            string
	}{
		{"GET", "GET", own, "", "", 405, ""},
		{"PUT", "PUT", own, apitest.FormType, authorizeForm().Encode(), 405, ""},
		{"a request_uri in it", "POST", own, apitest.FormType, inside.Encode(), 400, "invalid_request"},
		{"nobody", "POST", "", apitest.FormType, authorizeForm("client_id", "").Encode(), 401, "invalid_client"},
		{"a client that does not prove itself", "POST", "", apitest.FormType, authorizeForm().Encode(), 401, "invalid_client"},
		{"a wrong secret", "POST", apitest.BasicAuth("web", "wrong"), apitest.FormType, authorizeForm().Encode(), 401, "invalid_client"},
		{"another client inside", "POST", own, apitest.FormType, authorizeForm("client_id", "other").Encode(), 401, "invalid_client"},
		{"an address that is not registered", "POST", own, apitest.FormType,
			authorizeForm("redirect_uri", "https://evil.example").Encode(), 400, "invalid_request"},
		{"no address", "POST", own, apitest.FormType, authorizeForm("redirect_uri", "").Encode(), 400, "invalid_request"},
		{"state twice", "POST", own, apitest.FormType, authorizeForm().Encode() + "&state=x", 400, "invalid_request"},
		{"JSON", "POST", own, "application/json", `{"response_type":"code"}`, 400, "invalid_request"},
		{"a scope beyond", "POST", own, apitest.FormType, authorizeForm("scope", "openid admin").Encode(), 400, "invalid_scope"},
		{"1 MiB", "POST", own, apitest.FormType, authorizeForm("state", strings.Repeat("s", 1<<20)).Encode(), 413, ""},
	} {
		status, text := statusAndBody(s.As(tt.auth).Send(tt.method, "/oauth2/par", tt.body, "Content-Type", tt.media))
		var errorBody map[string]any
		assert.Equal(t, tt.status, status, "%s: %s", tt.name, text)
		assert.NotContains(t, text, `request_uri"`, tt.name)
		if tt.code != "" {
			require.NoError(t, json.Unmarshal([]byte(text), &errorBody), tt.name)
			assert.Equal(t, tt.code, errorBody["error"], tt.name)
		}
	}
}

// forgedHeaders claim that a request was sent to a different address.
// Each forged host and path contains "evil.example". The dot matters: the sealed values of a page are random
// base64url, so they can contain a short word by chance.
var forgedHeaders = map[string]string{
	"X-Forwarded-Host": "evil.example", "X-Forwarded-Proto": "https", "X-Forwarded-Prefix": "/evil.example",
	"X-Forwarded-Port": "4443", "X-Forwarded-For": "203.0.113.9",
	"Forwarded": `host=evil.example;proto=https;for="203.0.113.9"`, "X-Host": "evil.example",
	"X-Original-URL": "/evil.example", "X-Rewrite-URL": "/evil.example", "X-Forwarded-Server": "evil.example",
}

// TestForgedHostAndSchemeAreIgnored checks that a forged host or scheme does not affect
// documents, links, redirects or cookies.
func TestForgedHostAndSchemeAreIgnored(t *testing.T) {
	t.Parallel()

	s := newFixture(t, "https://sts.example")
	get := func(path, host string, header map[string]string) (int, http.Header, string) {
		t.Helper()
		pairs := []string{"Host", host}
		for name, value := range header {
			pairs = append(pairs, name, value)
		}
		r := s.As("").Send("GET", path, nil, pairs...)
		return r.Status, r.Header, r.Body
	}

	stable := func(text string) string { // sealed values differ in each response
		for _, name := range []string{`name="flow" value="`, `name="browser" value="`, `data-options="`, `name="ceremony" value="`} {
			for from := 0; ; {
				at := strings.Index(text[from:], name)
				if at < 0 {
					break
				}
				from += at + len(name)
				text = text[:from] + text[from+strings.IndexByte(text[from:], '"'):]
			}
		}
		return regexp.MustCompile(`Request ID: .*|name="once" value="\w+"`).ReplaceAllString(text, "")
	}

	paths := []string{
		"/.well-known/openid-configuration", "/.well-known/oauth-authorization-server", authorizePath(),
		authorizePath("scope", "admin"), authorizePath("client_id", "nobody"),
		"/device", "/oauth2/logout", "/account",
	}
	for _, path := range paths {
		status, header, text := get(path, "sts.example", nil)
		for _, host := range []string{"sts.example", "evil.example", "evil.example:80", "STS.example", "127.0.0.1", "[::1]:9"} {
			for _, with := range []map[string]string{nil, forgedHeaders} {
				s2, h2, t2 := get(path, host, with)
				assert.Equal(t, status, s2, "%s at %s", path, host)
				assert.Equal(t, stable(text), stable(t2), "%s at %s", path, host)
				assert.Equal(t, header.Get("Location"), h2.Get("Location"), "%s at %s", path, host)
				assert.NotContains(t, t2+h2.Get("Location")+strings.Join(h2["Set-Cookie"], ""), "evil.example", "%s at %s", path, host)
				for _, cookie := range h2["Set-Cookie"] {
					assert.Regexp(t, "^__Host-", cookie, path)
					assert.Regexp(t, "; [sS]ecure", cookie, path)
					assert.NotContains(t, strings.ToLower(cookie), "domain", path)
				}
			}
		}
	}

	for _, bad := range []string{
		"GET http://evil.example/.well-known/openid-configuration HTTP/1.1\r\nHost: sts.example\r\n\r\n",
		"GET http://sts.example/.well-known/openid-configuration HTTP/1.1\r\nHost: sts.example\r\n\r\n",
		"GET /.well-known/openid-configuration HTTP/1.1\r\nHost: evil.example/x\r\n\r\n",
		"GET /.well-known/openid-configuration HTTP/1.1\r\nHost: a@evil.example\r\n\r\n",
		"GET /.well-known/openid-configuration HTTP/1.1\r\nHost: a, evil.example\r\n\r\n",
		"GET /.well-known/openid-configuration HTTP/1.1\r\nHost: sts.example\r\nHost: evil.example\r\n\r\n",
		"GET /.well-known/openid-configuration HTTP/1.1\r\nHost: \r\n\r\n",
		"GET /.well-known/openid-configuration HTTP/1.1\r\n\r\n",
	} {
		if status := rawStatus(t, strings.TrimPrefix(s.node.URL, "http://"), bad); status != 400 && status != 421 {
			t.Errorf("%q: %d", bad, status)
		}
	}
}

// TestTrailingDotSelectsTheSameTenant checks that a host with a trailing dot selects the same tenant. Browsers treat it as
// another origin, so they are redirected to the issuer.
func TestTrailingDotSelectsTheSameTenant(t *testing.T) {
	t.Parallel()
	s := newFixture(t, "https://sts.example")
	s.create("tenants", map[string]any{"id": "acme", "hosts": []string{"login.acme.example"}})
	for path, want := range map[string]string{
		"/.well-known/openid-configuration": `"issuer":"https://login.acme.example"`, // RFC 8414 §3.3
		"/oauth2/authorize?state=a%20b":     "https://login.acme.example/oauth2/authorize?state=a%20b",
		"/device":                           "https://login.acme.example/device",
	} {
		r := s.As("").Send("GET", path, nil, "Host", "login.acme.example.")
		if got := r.Header.Get("Location"); got != want && !strings.Contains(r.Body, want) {
			t.Errorf("%s: %d %q %s", path, r.Status, got, r.Body)
		}
	}
}

// rawStatus sends raw bytes and returns the status of the response.
func rawStatus(t *testing.T, addr, request string) int {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, testwait.Patience)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }() // a close error does not affect the test
	require.NoError(t, conn.SetDeadline(time.Now().Add(testwait.Patience)))
	_, err = io.WriteString(conn, request)
	require.NoError(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err, "%q", request)
	_ = resp.Body.Close() // not read
	return resp.StatusCode
}

// TestBothDiscoveryPathsNameTheSameIssuer checks that the RFC 8414 and OpenID Connect discovery paths both
// return the configured issuer. Other spellings are not found.
func TestBothDiscoveryPathsNameTheSameIssuer(t *testing.T) {
	t.Parallel()

	s := newFixture(t, "https://sts.example")
	s.createAcme()

	for tenant, paths := range map[string][]string{
		"https://sts.example": {"/.well-known/openid-configuration", "/.well-known/oauth-authorization-server"},
		"https://sts.example/t/acme": {"/t/acme/.well-known/openid-configuration",
			"/t/acme/.well-known/oauth-authorization-server", "/.well-known/oauth-authorization-server/t/acme", "/.well-known/openid-configuration/t/acme"},
	} {
		var first map[string]any
		for _, path := range paths {
			got := s.As("").Await(200, "GET", path, nil).JSON
			assert.Equal(t, tenant, got["issuer"], path)
			for name, value := range got {
				if at, ok := value.(string); ok && strings.HasSuffix(name, "_endpoint") && !strings.HasPrefix(at, tenant+"/") {
					t.Errorf("%s: %s is %s", path, name, at)
				}
			}
			if first == nil {
				first = got
			} else if !slices.Equal(slices.Sorted(maps.Keys(first)), slices.Sorted(maps.Keys(got))) {
				t.Errorf("%s has other members than %s", path, paths[0])
			}
		}
	}

	for _, path := range []string{
		"//.well-known/openid-configuration", "/.well-known//openid-configuration", "/.well-known/openid-configuration/",
		"/.Well-Known/openid-configuration", "/.well-known/OpenID-configuration",
		"/.well-known/openid-configuration/t/acme/", "/.well-known/oauth-authorization-server//t/acme", "/.well-known/oauth-authorization-server/t/ACME", "/.well-known/oauth-authorization-server/T/acme",
		"/.well-known/oauth-authorization-server/t/nobody", "/t/nobody/.well-known/openid-configuration", "/t/ACME/.well-known/openid-configuration", "/t//acme/.well-known/openid-configuration",
		"/t/acme//.well-known/openid-configuration", "/t/acme/.well-known/openid-configuration/", "/t/default/.well-known/openid-configuration", "/.well-known/oauth-authorization-server/t/default",
		"/.well-known/oauth-authorization-server/acme", "/t/acme/t/acme/.well-known/openid-configuration", "/t/%61cme/.well-known/openid-configuration", "/./.well-known/openid-configuration",
	} {
		status := rawStatus(t, strings.TrimPrefix(s.node.URL, "http://"), "GET "+path+" HTTP/1.1\r\nHost: sts.example\r\nConnection: close\r\n\r\n")
		if status != 404 && status != 400 {
			t.Errorf("%s: %d", path, status)
		}
	}
}
