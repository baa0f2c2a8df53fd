package apitest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/sdk/verify"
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
	if got.Status != 201 {
		s.t.Fatalf("PAR: %d %v", got.Status, got.JSON)
	}
	return s.openAuthorize(s.requestURIParams(fmt.Sprint(got.JSON["request_uri"])))
}

// verifyResponse verifies a signed authorization response and returns its claims (JARM §2.4).
func (s signingParty) verifyResponse(page *testbrowser.Page) map[string]any {
	s.t.Helper()
	said, _ := s.authResponse(page)
	if len(said) != 1 {
		s.t.Fatalf("beside response there is more: %v", said)
	}
	_, keys := s.As("").Send("GET", "/oauth2/jwks", nil).statusAndBody()
	verifyJWT(s.t, said.Get("response"), "PS256", "", keys)
	in := jwtClaims(s.t, said.Get("response"))
	if life, _ := in["exp"].(float64); in["iss"] != s.node.URL || in["aud"] != s.id || int64(life) <= time.Now().Unix() || int64(life) > time.Now().Unix()+600 {
		s.t.Errorf("the answer says %v", in)
	}
	return in
}

// verifyJWT verifies a JWT with a key set. An empty typ is not checked.
func verifyJWT(t *testing.T, text, alg, typ string, set string) {
	t.Helper()
	token, err := verify.Parse(text)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	keys, err := verify.ParseJWKS([]byte(set))
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range keys {
		if k.ID == token.Header.KeyID && token.Header.Alg == alg && (typ == "" || token.Claims.Type == typ) && token.Verify(k.WithAlg(alg)) == nil {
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
				said := s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(q, nil))))
				if state, _ := said["state"].(string); state != q.Get("state") {
					s.t.Errorf("state %q of %v", state, q)
				}
				s.checkIDToken(s.redeemResponse(said)["id_token"], q)
			}
		}},
		{"user-rejects-authentication: the refusal is signed, too", func(s signingParty) {
			page := s.openObject(s.requestObject(s.jarmParams("prompt", "consent"), nil))
			for range 2 {
				if len(page.Forms) > 0 && strings.HasSuffix(page.Forms[0].Action, "/login") {
					page = s.SubmitForm(s.t, page, "username", "bob", "password", phrase)
				}
			}
			if said := s.verifyResponse(s.SubmitForm(s.t, page, "decision", "deny")); said["error"] != "access_denied" || said["code"] != nil {
				s.t.Errorf("%v", said)
			}
		}},
		{"ensure-server-accepts-request-object-with-multiple-aud, with-nbf-8-seconds-in-the-future, test-claims-parameter-identity-claims", func(s signingParty) {
			s.redeemResponse(s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams(), map[string]any{"aud": []string{s.node.URL, "https://other.example"}})))))
			s.redeemResponse(s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams(), map[string]any{"nbf": time.Now().Unix() + 8})))))
			asks := map[string]any{"claims": map[string]any{"id_token": map[string]any{"name": map[string]any{"essential": true}}}}
			got := s.redeemResponse(s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams("prompt", "consent"), asks)))))
			if jwtClaims(s.t, got["id_token"])["name"] != "Bob Builder" {
				s.t.Errorf("the ID token says %v", jwtClaims(s.t, got["id_token"]))
			}
		}},
		{"ensure-different-nonce- and -state-inside-and-outside-request-object, state-only-outside-request-object-not-used, long nonce and state", func(s signingParty) {
			q := s.jarmParams("nonce", strings.Repeat("n", 384), "state", strings.Repeat("s", 384))
			said := s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(q, nil), "state", "outside", "nonce", "outside", "redirect_uri", "https://evil.example/")))
			if said["state"] != q.Get("state") || jwtClaims(s.t, s.redeemResponse(said)["id_token"])["nonce"] != q.Get("nonce") {
				s.t.Errorf("%v", said)
			}
			if said := s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams("state", ""), nil), "state", "outside"))); said["state"] != nil {
				s.t.Errorf("a state of outside comes back: %v", said["state"])
			}
		}},
		{"negative tests for request objects", signerObjects},
		{"ensure-unsigned-request-at-par-endpoint-fails, ensure-unsigned-authorization-request-without-using-par-fails", func(s signingParty) {
			if got := s.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(s.jarmParams(), s.newAssertion(nil)), map[string]any{"no proof": true}); got.Status != 400 || got.JSON["error"] != "invalid_request" {
				s.t.Errorf("%d %v", got.Status, got.JSON)
			}
			for _, q := range []url.Values{s.jarmParams(), {"client_id": {s.id}, "request": {s.requestObject(s.jarmParams(), nil)}}} {
				if page := s.openAuthorize(q); page.Status != 400 || page.ExternalURL != nil {
					s.t.Errorf("%d %v", page.Status, page.ExternalURL)
				}
			}
		}},
		{"FAPI 2.0 Message Signing §5.5: a signed answer of introspection", func(s signingParty) {
			token := fmt.Sprint(s.redeemResponse(s.verifyResponse(s.completeLogin(s.openObject(s.requestObject(s.jarmParams(), nil)))))["access_token"])
			for what, active := range map[string]bool{token: true, token + "x": false} {
				text, media := s.introspectAsJWT(what)
				_, keys := s.As("").Send("GET", "/oauth2/jwks", nil).statusAndBody()
				verifyJWT(s.t, text, "PS256", "token-introspection+jwt", keys)
				said := jwtClaims(s.t, text)
				in, _ := said["token_introspection"].(map[string]any)
				if media != "application/token-introspection+jwt" || said["iss"] != s.node.URL || said["aud"] != s.id || said["iat"] == nil || in["active"] != active || active != (in["client_id"] == s.id) {
					s.t.Errorf("%s: %v", media, said)
				}
			}
		}},
	} {
		t.Run(m.name, func(t *testing.T) {
			own, party, on := *s.fapiParty, *s.relyingParty, *p.fixture
			on.t, party.fixture, own.relyingParty = t, &on, &party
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
		if got := s.pushObject(object); got.Status != 400 || got.JSON["error"] == nil || got.JSON["request_uri"] != nil {
			s.t.Errorf("%s: %d %v", name, got.Status, got.JSON)
		}
	}
}
