package api

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

const allowOrigin = "Access-Control-Allow-Origin"

// preflight sends a CORS preflight request and reports whether the origin may call the path.
func (s *fixture) preflight(path, origin string) bool {
	s.t.Helper()
	r := s.As("").Send("OPTIONS", path, nil, "Origin", origin, "Access-Control-Request-Method", "POST",
		"Access-Control-Request-Headers", "authorization,dpop")
	assert.Empty(s.t, r.Header.Get("Access-Control-Allow-Credentials"), "%s allows cookies", path)
	if r.Header.Get(allowOrigin) == "" {
		return false
	}
	assert.Equal(s.t, 204, r.Status, "preflight of %s: %v", path, r.Header)
	assert.Equal(s.t, "authorization,dpop", r.Header.Get("Access-Control-Allow-Headers"), "preflight of %s", path)
	assert.NotEmpty(s.t, r.Header.Get("Access-Control-Allow-Methods"), "preflight of %s", path)
	return true
}

// TestCORSForTheOriginsOfClients checks every route of the server with a registered and a foreign origin.
func TestCORSForTheOriginsOfClients(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	forClients := []string{
		"/oauth2/token", "/oauth2/userinfo", "/oauth2/revoke", "/oauth2/par", "/oauth2/register", "/oauth2/register/{client_id}",
		"/oauth2/device_authorization", "/token", "/revoke", "/oauth2/device_authorize",
	}
	for _, route := range s.node.Routes {
		public := strings.Contains(route.Path, "/.well-known/") || route.Path == "/oauth2/jwks"
		path := strings.NewReplacer("{", "", "}", "").Replace(route.Path)
		got := s.preflight(path, "https://app.example")
		assert.Equal(t, public || slices.Contains(forClients, route.Path), got, "%s allows the client's origin", route.Path)
		assert.Equal(t, public, s.preflight(path, "https://evil.example"), "%s allows a foreign origin", route.Path)
		if public && s.As("").Await(200, "GET", path, nil).Header.Get(allowOrigin) != "*" {
			t.Errorf("%s is not readable for every page", path)
		}
	}
	for _, origin := range []string{
		"null", "", "http://app.example", "https://app.example:8443", "https://app.example.evil.example", "https://app.example/cb",
	} {
		assert.False(t, s.preflight("/oauth2/token", origin), "the origin %q is allowed", origin)
	}
	s.create("tenants", map[string]any{"id": "acme"})
	assert.False(t, s.preflight("/t/acme/oauth2/token", "https://app.example"), "the origin of one tenant's client is allowed in another tenant")
	assert.False(t, s.preflight("/t/nobody/oauth2/token", "https://app.example"), "the origin of one tenant's client is allowed in another tenant")
}

// TestOriginReadsOnlyItsClientsResponses checks that a page reads the responses and errors of its own client, and only
// those.
func TestOriginReadsOnlyItsClientsResponses(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	const own, other = "https://app.example", "https://spa.example"
	s.create("clients", map[string]any{
		"client_id": "spa", "token_endpoint_auth_method": "none", "redirect_uris": []string{"https://SPA.example:443/cb"},
	})
	token := s.redeem(200, s.giveConsent(s.Browser, s.signIn(s.Open(t, authorizePath()))).Get("code"))["access_token"].(string)

	for name, tt := range map[string]struct {
		auth, path, body string
		status           int
		origins          []string
	}{
		"userinfo":         {"Bearer " + token, "/oauth2/userinfo", "a=b", 200, []string{own}},
		"an expired token": {"Bearer x", "/oauth2/userinfo", "a=b", 401, []string{own, other}},
		"a revocation":     {apitest.BasicAuth("web", s.secret), "/oauth2/revoke", "token=x", 200, []string{own}},
		"a public client":  {"", "/oauth2/token", "grant_type=authorization_code&code=x&client_id=spa", 400, []string{other}},
		"a large body":     {"", "/oauth2/token", "a=" + strings.Repeat("b", 70_000), 413, []string{own, other}},
		"introspection":    {apitest.BasicAuth("web", s.secret), "/oauth2/introspect", "token=x", 200, nil},
	} {
		for _, origin := range []string{own, other, "https://evil.example"} {
			h := s.As(tt.auth).Await(tt.status, "POST", tt.path, tt.body, "Origin", origin).Header
			readable := h.Get(allowOrigin) == origin && h.Get("Vary") == "Origin" &&
				strings.Contains(h.Get("Access-Control-Expose-Headers"), "DPoP-Nonce")
			assert.Equal(t, slices.Contains(tt.origins, origin), readable, "%s is readable from %s: %v", name, origin, h)
			if !readable {
				assert.Empty(t, h.Get(allowOrigin), "%s from %s", name, origin)
			}
		}
	}
}

// TestAllowedOriginsFollowClientChanges checks that origins follow every change of a client, and who may add origins.
func TestAllowedOriginsFollowClientChanges(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	const token, more = "/oauth2/token", "https://more.example"

	for _, step := range []struct {
		patch, origin string
		want          bool
	}{
		{`{}`, more, false},
		{`{"allowed_origins":["https://more.example","capacitor://localhost","http://localhost","http://127.0.0.1:8000"]}`, more, true},
		{`{}`, "capacitor://localhost", true},
		{`{}`, "http://localhost:5173", true},
		{`{}`, "http://127.0.0.1:8001", false},
		{`{"approved":false}`, more, false},
		{`{}`, "https://app.example", true},
		{`{"approved":true}`, more, true},
		{`{"enabled":false}`, more, false},
		{`{"enabled":true}`, more, true},
		{`{"allowed_origins":null}`, more, false},
	} {
		s.Await(200, "PATCH", "/admin/v1/clients/web", step.patch)
		assert.Equal(t, step.want, s.preflight(token, step.origin), "after %s, %s is allowed", step.patch, step.origin)
	}

	for _, bad := range []string{
		"*", "null", "https://*.example", "https://a.example/", "https://A.example", "https://a.example:443", "http://a.example", "a.example",
	} {
		r := s.Expect(400, "PATCH", "/admin/v1/clients/web", map[string]any{"allowed_origins": []string{bad}})
		assert.Equal(t, "allowed_origins", r.Field("field"), "%s: %s", bad, r.Body)
	}

	s.Await(200, "PUT", "/admin/v1/registration-policy", `{"open":true,"allowed_origins":["https://new.example"]}`)
	assert.True(t, s.preflight("/oauth2/register", "https://new.example"), "the policy's origin must be allowed for registration only")
	assert.False(t, s.preflight(token, "https://new.example"), "the policy's origin must be allowed for registration only")

	registration := s.As("").Await(201, "POST", "/oauth2/register", `{"redirect_uris":["https://new.example/cb"],"allowed_origins":["https://more.example"]}`)
	assert.Nil(t, registration.JSON["allowed_origins"], "a self-registered client must have only the origin of its redirect URI")
	assert.False(t, s.preflight(token, more), "a self-registered client must have only the origin of its redirect URI")
	assert.True(t, s.preflight(token, "https://new.example"), "a self-registered client must have only the origin of its redirect URI")
}

// TestLoginPagesDoNotRestrictTheApplication checks the headers that broke popups and callbacks that redirect
// again. The account pages and the portal keep these headers.
func TestLoginPagesDoNotRestrictTheApplication(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	check := func(name string, header map[string][]string, isolated bool) {
		t.Helper()
		policy := strings.Join(header["Content-Security-Policy"], "")
		assert.NotEmpty(t, policy, name)
		assert.Equal(t, isolated, strings.Contains(policy, "form-action"), name)
		assert.Equal(t, isolated, len(header["Cross-Origin-Opener-Policy"]) > 0, "%s: %v", name, header)
	}
	login := s.Open(t, authorizePath())
	check("login", login.Header, false)
	consent := s.signIn(login)
	check("consent", consent.Header, false)
	s.giveConsent(s.Browser, consent)
	check("form_post", s.Open(t, authorizePath("response_mode", "form_post")).Header, false)
	logoutQuery := url.Values{"client_id": {"web"}, "post_logout_redirect_uri": {"https://app.example/bye"}}
	check("logout", s.Open(t, "/oauth2/logout?"+logoutQuery.Encode()).Header, false)
	check("a SAML response that is posted again", s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {"x"}}).Header, false)
	check("account", s.Open(t, "/account").Header, true)
	check("portal", s.Open(t, "/portal").Header, true)
}
