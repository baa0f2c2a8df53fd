package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestLocalhostWithAnotherPort checks login and logout of a native client that picks a free port.
func TestLocalhostWithAnotherPort(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Await(200, "PATCH", "/admin/v1/clients/web", `{"redirect_uris":["http://localhost:8000/cb"],"post_logout_redirect_uris":["http://localhost:8000/bye"],"skip_consent":true}`)
	const asked = "http://localhost:51004"
	at := s.signIn(s.Open(t, authorizePath("redirect_uri", asked+"/cb"))).ExternalURL
	require.NotNil(t, at)
	require.Equal(t, "localhost:51004", at.Host)
	hint := s.webToken(200, "grant_type", "authorization_code",
		"code", at.Query().Get("code"), "redirect_uri", asked+"/cb", "code_verifier", verifier)["id_token"].(string)
	at = s.Open(t, "/oauth2/logout?"+newForm("id_token_hint", hint, "post_logout_redirect_uri", asked+"/bye").Encode()).ExternalURL
	assert.Equal(t, asked+"/bye", fmt.Sprint(at), "the logout ends at %v", at)
}

// TestRegistrationDropsWhatThePolicyForbids checks that a client which asks for too much is registered with
// the rest, and that two installations can share a scheme.
func TestRegistrationDropsWhatThePolicyForbids(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	admin.Await(200, "PUT", "/admin/v1/registration-policy", `{"open":true}`)
	const app = `{"redirect_uris":["com.example.app:/cb"],"application_type":"native","token_endpoint_auth_method":"none",`
	for _, more := range []string{
		`"grant_types":["authorization_code","implicit"],"response_types":["code","code id_token"],"scope":"openid"`,
		`"grant_types":["authorization_code","implicit"],"response_types":["code id_token"],"scope":"orders openid"`,
	} {
		registration := admin.As("").Await(201, "POST", "/oauth2/register", app+more+"}")
		stored := admin.Await(200, "GET", "/admin/v1/clients/"+registration.Field("client_id"), nil)
		for _, r := range []Response{registration, stored} {
			got := fmt.Sprintf("%v %v %v", r.JSON["grant_types"], r.JSON["response_types"], r.JSON["scope"])
			assert.Equal(t, "[authorization_code] [code] openid", got, more)
		}
	}
	admin.As("").Expect(400, "POST", "/oauth2/register", app+`"scope":"orders"}`)
}

// TestLogoutWithAHintThatCannotBeVerified checks that such a hint counts as no hint: the user is asked, and
// the hint never causes a redirect.
func TestLogoutWithAHintThatCannotBeVerified(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	const bye = "https://app.example/bye"
	s.Await(200, "PATCH", "/admin/v1/clients/web", `{"skip_consent":true}`)
	signIn := func() map[string]any {
		return s.redeem(200, callbackParams(t, s.signIn(s.Open(t, authorizePath("prompt", "login")))).Get("code"))
	}

	first := signIn()
	old := first["id_token"].(string)
	s.Await(200, "POST", "/admin/v1/keys/rotate", `{"alg":"RS256","emergency":true}`)

	for name, tt := range map[string]struct {
		form           url.Values
		redirect, link bool
	}{
		"a key that is gone":  {newForm("id_token_hint", old, "post_logout_redirect_uri", bye), false, true},
		"with client_id":      {newForm("id_token_hint", old, "post_logout_redirect_uri", bye, "client_id", "web"), true, false},
		"an unregistered URI": {newForm("id_token_hint", old, "post_logout_redirect_uri", "https://evil.example"), false, false},
		"an access token":     {newForm("id_token_hint", first["access_token"].(string)), false, false},
		"no token at all":     {newForm("id_token_hint", "x"), false, false},
	} {
		signIn()
		p := s.Open(t, "/oauth2/logout?"+tt.form.Encode())
		require.Equal(t, 200, p.Status, "%s: %s", name, p.Text)
		require.Len(t, p.Forms, 1, name)
		require.NotEmpty(t, s.Cookies["keyraft-session"], name)

		p = s.SubmitForm(t, p)
		assert.Empty(t, s.Cookies["keyraft-session"], name)
		assert.Equal(t, tt.redirect, p.ExternalURL != nil, "%s: the redirect is %v", name, p.ExternalURL)
		assert.Equal(t, tt.link, strings.Contains(p.Text, `<a href="https://`), "%s: a link in %s", name, p.Text)
		assert.NotContains(t, p.Text, "data-next", name)
	}
}

func TestAppSchemesNeedTheTenantsPermission(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const app, tenant, web = "cursor://editor.example/callback", "/admin/v1/tenants/default", "/admin/v1/clients/web"
	s.Await(200, "PUT", "/admin/v1/registration-policy", `{"open":true}`)
	register := func(status int, uris ...string) Response {
		return s.As("").Await(status, "POST", "/oauth2/register", object{"redirect_uris": uris})
	}
	change := object{"redirect_uris": []string{callback, app}, "post_logout_redirect_uris": []string{app}, "skip_consent": true}
	assert.Contains(t, register(400, app).Body, "redirect_schemes")
	assert.Equal(t, []any{callback}, register(201, app, "javascript:alert(1)", callback, callback).JSON["redirect_uris"])
	s.Expect(400, "PATCH", web, change)
	assert.Equal(t, "redirect_schemes", s.Expect(400, "PATCH", tenant, `{"redirect_schemes":["javascript"]}`).Field("field"))

	s.Await(200, "PATCH", tenant, `{"redirect_schemes":["cursor"]}`)
	assert.Equal(t, []any{app}, register(201, app, "oc://ios.example").JSON["redirect_uris"])
	s.Await(200, "PATCH", web, change)
	code := s.signIn(s.Open(t, authorizePath("redirect_uri", app))).RedirectQuery(t).Get("code")
	tokens := s.webToken(200, "grant_type", "authorization_code", "code", code, "redirect_uri", app, "code_verifier", verifier)

	s.Await(200, "PATCH", tenant, `{"redirect_schemes":null}`)
	assert.Equal(t, 400, s.Open(t, authorizePath("redirect_uri", app)).Status)
	logout := newForm("id_token_hint", tokens["id_token"].(string), "post_logout_redirect_uri", app)
	assert.Nil(t, s.Open(t, "/oauth2/logout?"+logout.Encode()).ExternalURL)
	s.Await(200, "PATCH", web, `{"enabled":false}`)
}

func TestDeviceClientMayNameAnUnusedResponseType(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	const grants = `"grant_types":["urn:ietf:params:oauth:grant-type:device_code","refresh_token"]`
	const body = `{"redirect_uris":["http://localhost:3334/cb"],"token_endpoint_auth_method":"none","response_types":["code"],` + grants + `}`
	admin.Await(200, "PUT", "/admin/v1/registration-policy", `{"open":true}`)
	assert.Contains(t, admin.As("").Await(400, "POST", "/oauth2/register", body).Body, "grant_types of the registration policy")
	admin.Await(200, "PUT", "/admin/v1/registration-policy", `{"open":true,`+grants+`}`)
	assert.Empty(t, admin.As("").Await(201, "POST", "/oauth2/register", body).JSON["response_types"])
}

func TestDocumentWithAnyPortAndAnAppScheme(t *testing.T) {
	t.Parallel()
	w := newDocumentWorld(t)
	w.setPolicy(`"all"`)
	id := w.publish("/native.json", `{"redirect_uris":["http://localhost:*/callback","cursor://editor.example/cb"]}`)
	w.allow(w.ask(id, "redirect_uri", "http://localhost:51004/callback"))
	assert.Equal(t, 400, w.ask(id, "redirect_uri", "cursor://editor.example/cb").Status)
	w.Await(200, "PATCH", "/admin/v1/tenants/default", `{"redirect_schemes":["cursor"]}`)
	w.allow(w.ask(id, "redirect_uri", "cursor://editor.example/cb"))
}

func TestSpacesAroundTheUserNameAreIgnored(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Await(200, "PATCH", "/admin/v1/clients/web", `{"skip_consent":true}`)
	page := s.SubmitForm(t, s.Open(t, authorizePath()), "username", " alice ", "password", phrase)
	assert.NotEmpty(t, callbackParams(t, page).Get("code"))
}
