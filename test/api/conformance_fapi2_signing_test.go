package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// signingParty is a FAPI 2.0 client with signed requests and responses.
type signingParty struct{ *fapiParty }

func newSigningParty(p *relyingParty) signingParty {
	p.t.Helper()
	f := newFAPI(p)
	f.registerByAdmin(map[string]any{
		"token_endpoint_auth_method": "private_key_jwt", "token_endpoint_auth_signing_alg": "PS256", "jwks": json.RawMessage(f.key.JWKS(p.t, "k")),
		"require_pushed_authorization_requests": true, "require_pkce": true, "dpop_bound_access_tokens": true,
		"id_token_signed_response_alg": "PS256", "require_signed_request_object": true, "request_object_signing_alg": "PS256",
		"authorization_signed_response_alg": "PS256", "introspection_signed_response_alg": "PS256",
	})
	return signingParty{f}
}

// jarmParams returns an authorization request with response_mode=jwt.
func (s signingParty) jarmParams(pairs ...string) url.Values {
	return s.pkceParams(append([]string{"response_mode", "jwt"}, pairs...)...)
}

// requestObject returns a signed request object. A nil value in change removes a claim.
func (s signingParty) requestObject(q url.Values, change map[string]any) string {
	now := time.Now().Unix()
	all := paramsToClaims(q)
	maps.Copy(all, map[string]any{"iss": s.id, "aud": s.node.URL, "nbf": now, "iat": now, "exp": now + 300})
	return s.key.Sign(s.t, map[string]any{"typ": "oauth-authz-req+jwt", "alg": "PS256", "kid": "k"}, testproof.WithChanges(all, change))
}

// pushObject pushes a request object with additional form parameters.
func (s signingParty) pushObject(object string, beside ...string) Response {
	s.t.Helper()
	form := url.Values{"client_id": {s.id}, "request": {object}}
	for i := 0; i < len(beside); i += 2 {
		form.Set(beside[i], beside[i+1])
	}
	return s.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(form, s.newAssertion(nil)), map[string]any{"no proof": true})
}

// openObject pushes a request object, requires success and returns the resulting page.
func (s signingParty) openObject(object string, beside ...string) *testbrowser.Page {
	s.t.Helper()
	got := s.pushObject(object, beside...)
	require.Equal(s.t, 201, got.Status, "PAR: %v", got.JSON)
	return s.openAuthorize(s.requestURIParams(fmt.Sprint(got.JSON["request_uri"])))
}

// verifyResponse verifies a signed authorization response and returns its claims (JARM §2.4).
func (s signingParty) verifyResponse(page *testbrowser.Page) map[string]any {
	s.t.Helper()
	params, _ := s.authResponse(page)
	require.Len(s.t, params, 1, "beside response there is more")
	keys := s.As("").Send("GET", "/oauth2/jwks", nil).Body
	verifyJWT(s.t, params.Get("response"), "PS256", "", keys)
	in := jwtClaims(s.t, params.Get("response"))
	life, _ := in["exp"].(float64)
	assert.Equal(s.t, s.node.URL, in["iss"])
	assert.Equal(s.t, s.id, in["aud"])
	assert.Greater(s.t, int64(life), time.Now().Unix())
	assert.LessOrEqual(s.t, int64(life), time.Now().Unix()+600)
	return in
}

// verifyJWT verifies a JWT with a key set. An empty typ is not checked.
func verifyJWT(t *testing.T, text, alg, typ string, set string) {
	t.Helper()
	token, err := verify.Parse(text)
	require.NoError(t, err, "%q", text)
	keys, err := verify.ParseJWKS([]byte(set))
	require.NoError(t, err)
	for _, k := range keys {
		keyMatches := k.ID == token.Header.KeyID && token.Header.Alg == alg
		typeMatches := typ == "" || token.Claims.Type == typ
		if keyMatches && typeMatches && token.Verify(k.WithAlg(alg)) == nil {
			return
		}
	}
	t.Errorf("no key of the server has signed it by %s as %q: %+v", alg, typ, token.Header)
}

func (s signingParty) redeemResponse(answer map[string]any) map[string]any {
	s.t.Helper()
	return s.redeemCode(fmt.Sprint(answer["code"]))
}

// TestConformanceFAPI2MessageSigning follows the FAPI 2.0 Message Signing plan with private_key_jwt, DPoP,
// fapi_request_method=signed_non_repudiation and fapi_response_mode=jarm. It also tests signed introspection
// (§5.5). TestConformanceFAPI2 covers the modules shared with the security profile.
func TestConformanceFAPI2MessageSigning(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	s := newSigningParty(p)

	for _, m := range []struct {
		name string
		run  func(signingParty)
	}{
		{"happy-flow, ensure-authorization-request-without-state-success, -without-nonce-success, -with-64-char-nonce-success, ensure-other-scope-order-succeeds", func(s signingParty) {
			for _, pairs := range [][]string{nil, {"state", ""}, {"nonce", ""}, {"nonce", strings.Repeat("n", 64)}, {"scope", "email openid"}} {
				q := s.jarmParams(pairs...)
				claims := s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(q, nil))))
				state, _ := claims["state"].(string)
				assert.Equal(s.t, q.Get("state"), state)
				s.checkIDToken(s.redeemResponse(claims)["id_token"], q)
			}
		}},
		{"user-rejects-authentication: the refusal is signed, too", func(s signingParty) {
			page := s.openObject(s.requestObject(s.jarmParams("prompt", "consent"), nil))
			for range 2 {
				if len(page.Forms) > 0 && strings.HasSuffix(page.Forms[0].Action, "/login") {
					page = s.SubmitForm(s.t, page, "username", "bob", "password", phrase)
				}
			}
			claims := s.verifyResponse(s.SubmitForm(s.t, page, "decision", "deny"))
			assert.Equal(s.t, "access_denied", claims["error"])
			assert.Nil(s.t, claims["code"])
		}},
		{"ensure-server-accepts-request-object-with-multiple-aud, with-nbf-8-seconds-in-the-future, test-claims-parameter-identity-claims", func(s signingParty) {
			s.runSignedFlow(object{"aud": []string{s.node.URL, "https://other.example"}})
			s.runSignedFlow(object{"nbf": time.Now().Unix() + 8})
			asks := map[string]any{"claims": map[string]any{"id_token": map[string]any{"name": map[string]any{"essential": true}}}}
			got := s.redeemResponse(s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams("prompt", "consent"), asks)))))
			assert.Equal(s.t, "Bob Builder", jwtClaims(s.t, got["id_token"])["name"])
		}},
		{"ensure-different-nonce- and -state-inside-and-outside-request-object, state-only-outside-request-object-not-used, long nonce and state", func(s signingParty) {
			q := s.jarmParams("nonce", strings.Repeat("n", 384), "state", strings.Repeat("s", 384))
			loginPage := s.openObject(s.requestObject(q, nil), "state", "outside", "nonce", "outside", "redirect_uri", "https://evil.example/")
			claims := s.verifyResponse(s.completeLogin(loginPage))
			assert.Equal(s.t, q.Get("state"), claims["state"])
			assert.Equal(s.t, q.Get("nonce"), jwtClaims(s.t, s.redeemResponse(claims)["id_token"])["nonce"])
			claims = s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams("state", ""), nil), "state", "outside")))
			assert.Nil(s.t, claims["state"], "a state of outside comes back")
		}},
		{"negative tests for request objects", signerObjects},
		{"ensure-unsigned-request-at-par-endpoint-fails, ensure-unsigned-authorization-request-without-using-par-fails", func(s signingParty) {
			got := s.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(s.jarmParams(), s.newAssertion(nil)),
				map[string]any{"no proof": true})
			assert.Equal(s.t, 400, got.Status, "%v", got.JSON)
			assert.Equal(s.t, "invalid_request", got.JSON["error"])
			refusal, err := verify.Parse(s.openAuthorize(s.jarmParams()).RedirectQuery(s.t).Get("response"))
			require.NoError(s.t, err)
			assert.Contains(s.t, refusal.Claims.Raw, `"error":"invalid_request"`)
			page := s.openAuthorize(url.Values{"client_id": {s.id}, "request": {s.requestObject(s.jarmParams(), nil)}})
			assert.Equal(s.t, 400, page.Status)
		}},
		{"FAPI 2.0 Message Signing §5.5: a signed answer of introspection", func(s signingParty) {
			token := fmt.Sprint(s.runSignedFlow(nil)["access_token"])
			for what, active := range map[string]bool{token: true, token + "x": false} {
				text, media := s.introspectAsJWT(what)
				keys := s.As("").Send("GET", "/oauth2/jwks", nil).Body
				verifyJWT(s.t, text, "PS256", "token-introspection+jwt", keys)
				claims := jwtClaims(s.t, text)
				in, _ := claims["token_introspection"].(map[string]any)
				assert.Equal(s.t, "application/token-introspection+jwt", media)
				assert.Equal(s.t, s.node.URL, claims["iss"])
				assert.Equal(s.t, s.id, claims["aud"])
				require.NotNil(s.t, claims["iat"])
				assert.Equal(s.t, active, in["active"])
				assert.Equal(s.t, in["client_id"] == s.id, active)
			}
		}},
	} {
		t.Run(m.name, func(t *testing.T) {
			own, party := *s.fapiParty, *s.relyingParty
			party.fixture, own.relyingParty = p.forTest(t), &party
			m.run(signingParty{&own})
		})
	}
}

// introspectAsJWT requests a signed introspection response (RFC 9701 §4).
func (s signingParty) introspectAsJWT(token string) (text, media string) {
	s.t.Helper()
	form := withAssertion(url.Values{"token": {token}}, s.newAssertion(nil))
	resp := s.As("").Expect(200, "POST", "/oauth2/introspect", form, "Accept", "application/token-introspection+jwt")
	return resp.Body, resp.Header.Get("Content-Type")
}

func signerObjects(s signingParty) {
	now, q := time.Now().Unix(), s.jarmParams()
	stranger := testproof.NewRSA(s.t, "PS256")
	header := func(alg string) map[string]any { return map[string]any{"alg": alg, "kid": "k"} }
	all := testproof.WithChanges(paramsToClaims(q), map[string]any{"iss": s.id, "aud": s.node.URL, "nbf": now, "exp": now + 300})
	good := s.requestObject(q, nil)

	for name, object := range map[string]string{
		"without-exp-fails":                          s.requestObject(q, map[string]any{"exp": nil}),
		"without-nbf-fails":                          s.requestObject(q, map[string]any{"nbf": nil}),
		"ensure-expired-request-object-fails":        s.requestObject(q, map[string]any{"exp": now - 300, "nbf": now - 600}),
		"with-bad-aud-fails":                         s.requestObject(q, map[string]any{"aud": "https://other.example"}),
		"for the PAR endpoint":                       s.requestObject(q, map[string]any{"aud": s.node.URL + "/oauth2/par"}),
		"with-exp-over-60-fails":                     s.requestObject(q, map[string]any{"exp": now + 70*60}),
		"with-nbf-over-60-fails":                     s.requestObject(q, map[string]any{"nbf": now - 70*60}),
		"with nbf far ahead":                         s.requestObject(q, map[string]any{"nbf": now + 600, "exp": now + 900}),
		"ensure-signed-request-object-with-rs256":    testproof.NewRSA(s.t, "RS256").Sign(s.t, header("RS256"), all),
		"RS256 in the header of PS256":               s.key.Sign(s.t, header("RS256"), all),
		"signature-algorithm-is-not-none":            signingInput(s.t, map[string]any{"alg": "none"}, all) + ".",
		"with-invalid-signature-fails":               good[:len(good)-8] + "AAAAAAAA",
		"ensure-matching-key-in-request":             stranger.Sign(s.t, header("PS256"), all),
		"of another issuer":                          s.requestObject(q, map[string]any{"iss": "somebody"}),
		"of another client":                          s.requestObject(q, map[string]any{"client_id": "somebody"}),
		"reject-request-uri-in-par-request":          s.requestObject(q, map[string]any{"request_uri": "urn:ietf:params:oauth:request_uri:x"}),
		"a request object in a request object":       s.requestObject(q, map[string]any{"request": good}),
		"ensure-request-object-without-redirect-uri": s.requestObject(q, map[string]any{"redirect_uri": nil}),
		"ensure-registered-redirect-uri":             s.requestObject(q, map[string]any{"redirect_uri": "https://evil.example/"}),
		"ensure-response-type-code-idtoken-fails":    s.requestObject(q, map[string]any{"response_type": "code id_token"}),
		"par-ensure-pkce-required":                   s.requestObject(q, map[string]any{"code_challenge": nil, "code_challenge_method": nil}),
		"par-ensure-plain-pkce-rejected":             s.requestObject(q, map[string]any{"code_challenge_method": "plain"}),
	} {
		got := s.pushObject(object)
		assert.Equal(s.t, 400, got.Status, "%s: %v", name, got.JSON)
		require.NotNil(s.t, got.JSON["error"], name)
		assert.Nil(s.t, got.JSON["request_uri"], name)
	}
}

// runSignedFlow signs in with a request object that has the changed claims, and returns the tokens.
func (s signingParty) runSignedFlow(changes object) object {
	s.t.Helper()
	loginPage := s.openObject(s.requestObject(s.jarmParams(), changes))
	return s.redeemResponse(s.verifyResponse(s.completeLogin(loginPage)))
}
