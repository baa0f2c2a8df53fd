package api

import (
	"crypto/rand"
	"encoding/json"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestConformanceFAPICIBA follows the FAPI-CIBA plan's modules for signed requests (CIBA Core §7.1.1).
func TestConformanceFAPICIBA(t *testing.T) {
	t.Parallel()
	const grant = "urn:openid:params:grant-type:ciba"
	p := newRelyingParty(t)
	p.Await(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"grant_types": []string{grant}})
	key := testproof.NewRSA(t, "PS256")
	p.registerByAdmin(map[string]any{
		"grant_types": []string{grant}, "response_types": []string{}, "redirect_uris": []string{}, "jwks": json.RawMessage(key.JWKS(t, "k")),
		"token_endpoint_auth_method": "private_key_jwt", "backchannel_authentication_request_signing_alg": "PS256",
	})
	now := time.Now().Unix()
	sign := func(by *testproof.Key, change map[string]any) string {
		return by.Sign(t, map[string]any{"alg": by.Alg, "kid": "k"}, testproof.WithChanges(map[string]any{
			"iss": p.id, "aud": p.node.URL, "iat": now, "nbf": now, "exp": now + 1800, "jti": rand.Text(),
			"scope": "openid", "login_hint": "bob", "binding_message": "INSIDE", "requested_expiry": 500,
		}, change))
	}
	post := func(status int, path, audience string, pairs ...string) Response {
		t.Helper()
		return p.As("").Await(status, "POST", path, withAssertion(newForm(pairs...), p.signAssertion(key, "k", map[string]any{"aud": audience})))
	}
	start := func(status int, pairs ...string) Response {
		t.Helper()
		return post(status, "/oauth2/bc-authorize", p.node.URL, pairs...)
	}

	request := sign(key, nil)
	started := start(200, "request", request, "binding_message", "OUTSIDE", "scope", "openid email")
	assert.Equal(t, 500.0, started.JSON["expires_in"], "requested_expiry is ignored: %s", started.Body)
	list := p.SubmitForm(t, p.Open(t, "/requests"), "username", "bob", "password", phrase)
	assert.Contains(t, list.Text, "INSIDE", "the user does not see the signed binding_message")
	assert.NotContains(t, list.Text, "OUTSIDE", "the user does not see the signed binding_message")
	p.SubmitForm(t, list, "decision", "allow")
	tokens := post(200, "/oauth2/token", p.node.URL, "grant_type", grant, "auth_req_id", started.Field("auth_req_id"))
	assert.Equal(t, "openid", tokens.Field("scope"), "a parameter beside the signed request was used")
	start(200, "request", sign(key, map[string]any{"requested_expiry": "60", "client_id": p.id}))

	refused := map[string]string{"used twice": request, "not a JWT": "text", "another key": sign(testproof.NewRSA(t, "PS256"), nil)}
	for name, change := range map[string]map[string]any{
		"no aud": {"aud": nil}, "no iss": {"iss": nil}, "no exp": {"exp": nil}, "no iat": {"iat": nil},
		"no nbf": {"nbf": nil}, "no jti": {"jti": nil},
		"another aud": {"aud": "https://other.example"}, "another iss": {"iss": "other"}, "another client_id": {"client_id": "other"},
		"expired": {"exp": now - 600, "iat": now - 700, "nbf": now - 700}, "valid for too long": {"exp": now + 4200},
		"not valid yet": {"nbf": now + 1700}, "too old": {"nbf": now - 4200}, "like an assertion": {"sub": p.id},
		"an authorization request": {"response_type": "code"}, "too long from nbf to exp": {"nbf": now - 3000},
		"nested": {"request": request}, "a list as binding_message": {"binding_message": []string{"a"}}, "two hints": {"id_token_hint": "x"},
	} {
		refused[name] = sign(key, change)
	}
	for name, request := range refused {
		got := start(400, "request", request)
		assert.Equal(t, "invalid_request", got.Field("error"), "%s: %s", name, got.Body)
	}
	assert.Contains(t, start(400, "scope", "openid", "login_hint", "bob").Body, "must sign", "an unsigned request")

	// The CIBA endpoint is an audience of assertions only for clients that may use the token endpoint as one.
	endpoint := p.node.URL + "/oauth2/bc-authorize"
	post(401, "/oauth2/bc-authorize", endpoint, "request", sign(key, nil))
	p.Await(200, "PATCH", "/admin/v1/clients/"+url.PathEscape(p.id), `{"assertion_audience_token_endpoint":true}`)
	post(200, "/oauth2/bc-authorize", endpoint, "request", sign(key, nil))

	const id = "c770aef3-6784-41f7-8e0e-ff5f97bddb3a"
	for sent, echoed := range map[string]bool{id: true, "<b>": false, "": false} {
		got := p.As("Bearer "+tokens.Field("access_token")).Await(200, "GET", "/oauth2/userinfo", nil,
			"X-Fapi-Interaction-Id", sent).Header.Get("X-Fapi-Interaction-Id")
		require.Len(t, got, len(id), "%q", sent)
		assert.Equal(t, echoed, got == sent, "x-fapi-interaction-id %q is answered with %q", sent, got)
	}
}
