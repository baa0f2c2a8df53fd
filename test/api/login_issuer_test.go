package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestLoginKeepsItsIssuer signs in at a tenant's own host, and does everything else at the node's address.
func TestLoginKeepsItsIssuer(t *testing.T) {
	t.Parallel()
	s := newFixture(t, "https://sts.example")
	const issuer = "https://login.acme.example"
	notices := make(chan string, 1)
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { notices <- r.FormValue("logout_token") }))
	t.Cleanup(app.Close)
	s.create("tenants", object{"id": "acme", "hosts": []string{"login.acme.example"}})
	acme := s.forTenant("acme")
	user := acme.Await(201, "POST", "/admin/v1/users", object{"username": "alice", "password": phrase})
	client := acme.Await(201, "POST", "/admin/v1/clients", object{
		"client_id": "web", "redirect_uris": []string{callback}, "grant_types": []string{"authorization_code", "refresh_token"},
		"skip_consent": true, "backchannel_logout_uri": app.URL,
	})
	browser := testbrowser.New(&http.Client{Transport: hostTransport("login.acme.example")}, issuer, func() string { return s.node.URL })
	login := browser.Open(t, authorizePath("scope", "openid offline_access"))
	params := browser.SubmitForm(t, login, "username", "alice", "password", phrase).RedirectQuery(t)
	require.Equal(t, issuer, params.Get("iss"))

	issuerOf := func(token string) string {
		parsed, err := verify.Parse(token)
		require.NoError(t, err)
		return parsed.Claims.Issuer
	}
	web := acme.AsClient("web", client.Field("client_secret"))
	tokens := web.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "authorization_code", "code", params.Get("code"), "redirect_uri", callback, "code_verifier", verifier))
	assert.Equal(t, issuer, issuerOf(tokens.Field("id_token")))
	refresh := func() string {
		tokens = web.Await(200, "POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", tokens.Field("refresh_token")))
		return tokens.Field("id_token")
	}
	assert.Equal(t, issuer, issuerOf(refresh()))

	s.Await(200, "PATCH", "/admin/v1/tenants/acme", `{"hosts":[]}`)
	assert.Equal(t, "https://sts.example/t/acme", issuerOf(refresh()), "the host is no longer the tenant's")
	s.Await(200, "PATCH", "/admin/v1/tenants/acme", `{"hosts":["login.acme.example"]}`)

	sessions := "/admin/v1/users/" + user.Field("id") + "/sessions"
	session := acme.Await(200, "GET", sessions, nil).JSON["items"].([]any)[0].(object)
	acme.Await(204, "DELETE", sessions+"/"+session["id"].(string), nil)
	assert.Equal(t, issuer, issuerOf(testwait.Receive(t, "the logout token", notices)))
}

func TestATokenEndsWithItsHost(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("tenants", object{"id": "acme", "hosts": []string{"login.acme.example"}})
	acme := s.forTenant("acme")
	tokens := map[string]string{}
	for _, format := range []string{"jwt", "opaque"} {
		made := acme.Await(201, "POST", "/admin/v1/clients", object{"client_id": format, "access_token_format": format})
		tokens[format] = s.AsClient(format, made.Field("client_secret")).
			Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials"), "Host", "login.acme.example").Field("access_token")
		require.False(t, acme.isRevoked(tokens[format]), format)
	}
	s.patch("tenants/acme", 200, `{"hosts":[]}`)
	for format, token := range tokens {
		assert.True(t, acme.isRevoked(token), format)
		acme.Expect(200, "POST", "/admin/v1/revocations", object{"token": token})
	}
	s.patch("tenants/acme", 200, `{"hosts":["login.acme.example"]}`)
	for format, token := range tokens {
		assert.True(t, acme.isRevoked(token), "%s, revoked meanwhile", format)
	}
}
