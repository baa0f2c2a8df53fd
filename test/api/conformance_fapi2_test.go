package api

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// fapiParty is a client of FAPI 2.0: private_key_jwt, pushed requests, PKCE and DPoP.
type fapiParty struct {
	*relyingParty
	key, bound *testproof.Key
	nonce      string
}

func newFAPI(p *relyingParty) *fapiParty {
	p.t.Helper()
	f := &fapiParty{relyingParty: p, key: testproof.NewRSA(p.t, "PS256"), bound: testproof.New(p.t)}
	own := *p
	f.relyingParty = &own
	f.registerByAdmin(map[string]any{
		"token_endpoint_auth_method": "private_key_jwt", "token_endpoint_auth_signing_alg": "PS256", "jwks": json.RawMessage(f.key.JWKS(p.t, "k")),
		"require_pushed_authorization_requests": true, "require_pkce": true, "dpop_bound_access_tokens": true,
		"id_token_signed_response_alg": "PS256",
	})
	return f
}

// sendWithDPoP sends a request with a DPoP proof, and repeats it if the server requires a new nonce.
// change overrides claims of the proof; the key "no proof" omits the proof.
func (f *fapiParty) sendWithDPoP(method, path, scheme, token string, form url.Values, change map[string]any) Response {
	f.t.Helper()
	for {
		var header []string
		proof := testproof.NewClaims(method, f.node.URL+path, time.Now().Unix())
		if token != "" {
			header = append(header, "Authorization", scheme+" "+token)
			proof["ath"] = testproof.Hash(token)
		}
		if f.nonce != "" {
			proof["nonce"] = f.nonce
		}
		if _, omitProof := change["no proof"]; !omitProof {
			header = append(header, "DPoP", f.bound.SignProof(f.t, testproof.WithChanges(proof, change)))
		}

		got := f.As("").Send(method, path, form, header...)
		if nonce := got.Header.Get("DPoP-Nonce"); nonce != "" && nonce != f.nonce {
			f.nonce = nonce
			if got.JSON["error"] == "use_dpop_nonce" || strings.Contains(got.Header.Get("WWW-Authenticate"), "use_dpop_nonce") {
				if form.Has("client_assertion") { // it was not consumed, but a new one works too
					form = withAssertion(maps.Clone(form), f.newAssertion(nil))
				}
				continue
			}
		}

		if got.Status == http.StatusServiceUnavailable { // the node is still creating its keys
			<-time.After(100 * time.Millisecond)
			continue
		}
		return got
	}
}

// newAssertion returns a client assertion whose audience is the issuer, as a string.
func (f *fapiParty) newAssertion(change map[string]any) string {
	all := map[string]any{"aud": f.node.URL}
	maps.Copy(all, change)
	return f.signAssertion(f.key, "k", all)
}

// pkceParams returns an authorization request with PKCE.
func (p *relyingParty) pkceParams(pairs ...string) url.Values {
	return p.authParams(append([]string{
		"code_challenge", authorizeForm().Get("code_challenge"), "code_challenge_method", "S256",
	}, pairs...)...)
}

// pushRequest pushes an authorization request and returns its request_uri.
func (f *fapiParty) pushRequest(q url.Values) string {
	f.t.Helper()
	got := f.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(maps.Clone(q), f.newAssertion(nil)), map[string]any{"no proof": true})
	life, _ := got.JSON["expires_in"].(float64)
	require.Equal(f.t, 201, got.Status, "PAR: %v", got.JSON)
	require.GreaterOrEqual(f.t, life, float64(5), "PAR")
	require.Less(f.t, life, float64(600), "PAR")
	return fmt.Sprint(got.JSON["request_uri"])
}

func (f *fapiParty) requestURIParams(uri string) url.Values {
	return url.Values{"client_id": {f.id}, "request_uri": {uri}}
}

// obtainCode completes a pushed request and returns the authorization code.
func (f *fapiParty) obtainCode(pairs ...string) string {
	f.t.Helper()
	q := f.pkceParams(pairs...)
	params, _ := f.authResponse(f.completeLogin(f.openAuthorize(f.requestURIParams(f.pushRequest(q)))))
	require.Equal(f.t, q.Get("state"), params.Get("state"))
	require.Equal(f.t, f.node.URL, params.Get("iss"))
	require.NotEmpty(f.t, params.Get("code"))
	return params.Get("code")
}

func (f *fapiParty) redeemForm(code string) url.Values {
	form := f.codeForm(code)
	form.Set("code_verifier", verifier)
	return form
}

func (f *fapiParty) redeemCode(code string) map[string]any {
	f.t.Helper()
	got := f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(f.redeemForm(code), f.newAssertion(nil)), nil)
	require.Equal(f.t, 200, got.Status, "%v", got.JSON)
	require.Equal(f.t, "DPoP", got.JSON["token_type"])
	return got.JSON
}

// TestConformanceFAPI2 follows the FAPI 2.0 security profile plan with private_key_jwt and DPoP.
func TestConformanceFAPI2(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	f, other := newFAPI(p), newFAPI(p)

	for _, m := range []struct {
		name string
		run  func(*fapiParty)
	}{
		{"happy-flow, ensure-authorization-request-without-state-success, -without-nonce-success, -with-64-char-nonce-success", func(f *fapiParty) {
			for _, pairs := range [][]string{nil, {"state", ""}, {"nonce", ""}, {"nonce", strings.Repeat("n", 64)}, {"scope", "email openid"}} {
				got := f.redeemCode(f.obtainCode(pairs...))
				info := f.sendWithDPoP("GET", "/oauth2/userinfo", "DPoP", got["access_token"].(string), nil, nil)
				assert.Equal(f.t, 200, info.Status, "%v", info.JSON)
				assert.Equal(f.t, jwtClaims(f.t, got["id_token"])["sub"], info.JSON["sub"])
			}
		}},
		{"user-rejects-authentication", func(f *fapiParty) {
			page := f.openAuthorize(f.requestURIParams(f.pushRequest(f.pkceParams("prompt", "consent"))))
			for range 2 {
				if len(page.Forms) > 0 && strings.HasSuffix(page.Forms[0].Action, "/login") {
					page = f.SubmitForm(f.t, page, "username", "bob", "password", phrase)
				}
			}
			assert.Equal(f.t, "access_denied", f.authError(f.SubmitForm(f.t, page, "decision", "deny")))
		}},
		{"long nonce and state of 384 characters", func(f *fapiParty) {
			f.redeemCode(f.obtainCode("nonce", strings.Repeat("n", 384), "state", strings.Repeat("s", 384)))
		}},
		{"refresh-token: not rotated, bound to client and key", fapiRefresh},
		{"dpop-negative-tests, check-dpop-proof-nbf-exp, iat-10-seconds-before and -after, access-token-type-header-case-sensitivity", fapiProofs},
		{"dpop_jkt, and a proof at PAR, bind the code", fapiBinding},
		{"ensure-authorization-code-is-bound-to-client, attempt-reuse-authorization-code-after-one-second", func(f *fapiParty) {
			code := f.obtainCode()
			got := other.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(other.redeemForm(code), other.newAssertion(nil)), nil)
			assert.Equal(f.t, 400, got.Status, "another client: %v", got.JSON)
			assert.Equal(f.t, "invalid_grant", got.JSON["error"], "another client")
			first := f.redeemCode(code)["access_token"].(string)
			got = f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(f.redeemForm(code), f.newAssertion(nil)), nil)
			assert.Equal(f.t, 400, got.Status, "a second use: %v", got.JSON)
			assert.Equal(f.t, "invalid_grant", got.JSON["error"], "a second use")
			got = f.sendWithDPoP("GET", "/oauth2/userinfo", "DPoP", first, nil, nil)
			assert.Equal(f.t, 401, got.Status, "what the first use gave")
		}},
		{"ensure-client-id-in-token-endpoint, ensure-client-assertion-in-token-endpoint, -with-exp-is-5-minutes-in-past-fails, -wrong-aud, -no-sub, -rs256", fapiAssertions},
		{"par-attempt-reuse-request_uri, ensure-reused-before-authentication, request-uri-is-bound-to-client", func(f *fapiParty) {
			uri := f.pushRequest(f.pkceParams("prompt", "login"))
			page := f.openAuthorize(f.requestURIParams(uri))
			require.Equal(f.t, 200, page.Status)
			require.NotEmpty(f.t, page.Forms)
			params, _ := f.authResponse(f.completeLogin(f.openAuthorize(f.requestURIParams(uri)))) // the page was loaded anew
			f.redeemCode(params.Get("code"))
			assert.Equal(f.t, "invalid_request_uri", f.authError(f.openAuthorize(f.requestURIParams(uri))), "used")
			stolen := f.requestURIParams(f.pushRequest(f.pkceParams()))
			stolen.Set("client_id", other.id)
			refusal := f.openAuthorize(stolen)
			assert.NotEqual(f.t, 200, refusal.Status, "another client's request_uri")
			if refusal.ExternalURL != nil {
				assert.Empty(f.t, refusal.ExternalURL.Query().Get("code"), "another client's request_uri")
			}
		}},
		{"par: refusals", fapiPushes},
		{"ensure-unsigned-authorization-request-without-using-par-fails, state outside is not used", func(f *fapiParty) {
			assert.Equal(f.t, "invalid_request", f.openAuthorize(f.pkceParams()).RedirectQuery(f.t).Get("error"))
			q := f.pkceParams()
			outside := f.requestURIParams(f.pushRequest(q))
			outside.Set("state", "outside")
			outside.Set("redirect_uri", "https://evil.example/")
			params, _ := f.authResponse(f.completeLogin(f.openAuthorize(outside)))
			assert.Equal(f.t, q.Get("state"), params.Get("state"))
		}},
	} {
		t.Run(m.name, func(t *testing.T) {
			own, party := *f, *f.relyingParty
			party.fixture, own.relyingParty = p.forTest(t), &party
			m.run(&own)
		})
	}
}

func fapiRefresh(f *fapiParty) {
	got := f.redeemCode(f.obtainCode("scope", "openid offline_access", "prompt", "consent"))
	form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {fmt.Sprint(got["refresh_token"])}}
	for range 2 { // a client retries after a lost response
		next := f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(maps.Clone(form), f.newAssertion(nil)), nil)
		assert.Equal(f.t, 200, next.Status, next.Body)
		assert.Contains(f.t, []any{nil, form.Get("refresh_token")}, next.JSON["refresh_token"], "the refresh token must not rotate")
	}
	bare := f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(maps.Clone(form), f.newAssertion(nil)),
		map[string]any{"no proof": true})
	assert.Equal(f.t, 400, bare.Status, "without a proof: %v", bare.JSON)
	foreign := *f
	foreign.bound = testproof.New(f.t)
	otherParty := newFAPI(f.relyingParty)
	refusal := otherParty.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(maps.Clone(form), otherParty.newAssertion(nil)), nil)
	assert.Equal(f.t, 400, refusal.Status, "another client")
	assert.Equal(f.t, "invalid_grant", refusal.Field("error"), "another client")
}

func fapiProofs(f *fapiParty) {
	token := f.redeemCode(f.obtainCode())["access_token"].(string)
	now := time.Now().Unix()

	for name, tt := range map[string]struct {
		change map[string]any
		ok     bool
	}{
		"nbf and exp":       {map[string]any{"nbf": now, "exp": now + 300}, true},
		"10 seconds ago":    {map[string]any{"iat": now - 10}, true},
		"10 seconds ahead":  {map[string]any{"iat": now + 10}, true},
		"more members":      {map[string]any{"extra": "x"}, true},
		"htu with a query":  {map[string]any{"htu": f.node.URL + "/oauth2/userinfo?a=b#c"}, true},
		"htu in upper case": {map[string]any{"htu": strings.Replace(f.node.URL, "http://", "HTTP://", 1) + "/oauth2/userinfo"}, true},
		"no jti":            {map[string]any{"jti": nil}, false},
		"no htm":            {map[string]any{"htm": nil}, false},
		"no htu":            {map[string]any{"htu": nil}, false},
		"no iat":            {map[string]any{"iat": nil}, false},
		"no ath":            {map[string]any{"ath": nil}, false},
		"another method":    {map[string]any{"htm": "PUT"}, false},
		"another URL":       {map[string]any{"htu": f.node.URL + "/oauth2/token"}, false},
		"another token":     {map[string]any{"ath": testproof.Hash("x")}, false},
		"no proof at all":   {map[string]any{"no proof": true}, false},
	} {
		resp := f.sendWithDPoP("GET", "/oauth2/userinfo", "DPoP", token, nil, tt.change)
		if tt.ok {
			assert.Equal(f.t, 200, resp.Status, "%s: %s", name, resp.Header.Get("WWW-Authenticate"))
		} else {
			assert.Contains(f.t, []int{400, 401}, resp.Status, name)
		}
	}
	jti := map[string]any{"jti": rand.Text()}

	a := f.sendWithDPoP("GET", "/oauth2/userinfo", "DPoP", token, nil, jti)
	b := f.sendWithDPoP("GET", "/oauth2/userinfo", "DPoP", token, nil, jti)
	assert.Equal(f.t, 200, a.Status, "a proof twice")
	assert.Equal(f.t, 401, b.Status, "a proof twice")

	for scheme, status := range map[string]int{"dpop": 200, "DPOP": 200, "Bearer": 401} {
		assert.Equal(f.t, status, f.sendWithDPoP("GET", "/oauth2/userinfo", scheme, token, nil, nil).Status, scheme)
	}

	stranger := *f
	stranger.bound = testproof.New(f.t)
	got := stranger.sendWithDPoP("GET", "/oauth2/userinfo", "DPoP", token, nil, nil)
	assert.Equal(f.t, 401, got.Status, "another key")
}

func fapiBinding(f *fapiParty) {
	q := f.pkceParams()
	q.Set("dpop_jkt", testproof.Hash("another key"))
	params, _ := f.authResponse(f.completeLogin(f.openAuthorize(f.requestURIParams(f.pushRequest(q)))))
	got := f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(f.redeemForm(params.Get("code")), f.newAssertion(nil)), nil)
	assert.Equal(f.t, 400, got.Status, "another key than dpop_jkt: %v", got.JSON)
	got = f.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(q, f.newAssertion(nil)), nil)
	assert.Equal(f.t, 400, got.Status, "a proof and a dpop_jkt that differ: %v", got.JSON)
	q = f.pkceParams()
	got = f.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(maps.Clone(q), f.newAssertion(nil)), nil)
	params, _ = f.authResponse(f.completeLogin(f.openAuthorize(f.requestURIParams(fmt.Sprint(got.JSON["request_uri"])))))
	f.redeemCode(params.Get("code"))
}

func fapiAssertions(f *fapiParty) {
	now := time.Now().Unix()
	for name, tt := range map[string]struct {
		assertion string
		ok        bool
	}{
		"good":                           {f.newAssertion(nil), true},
		"made 8 seconds ahead":           {f.newAssertion(map[string]any{"iat": now + 8, "nbf": now + 8}), true},
		"made more than a minute ahead":  {f.newAssertion(map[string]any{"iat": now + 90, "nbf": now + 90, "exp": now + 150}), false},
		"expired 5 minutes ago":          {f.newAssertion(map[string]any{"iat": now - 360, "exp": now - 300}), false},
		"for the token endpoint":         {f.newAssertion(map[string]any{"aud": f.node.URL + "/oauth2/token"}), false},
		"for the PAR endpoint":           {f.newAssertion(map[string]any{"aud": f.node.URL + "/oauth2/par"}), false},
		"for the PAR endpoint in a list": {f.newAssertion(object{"aud": []string{f.node.URL + "/oauth2/par", "https://other.example"}}), false},
		"for somebody else":              {f.newAssertion(map[string]any{"aud": "https://other.example"}), false},
		"without sub":                    {f.newAssertion(map[string]any{"sub": nil}), false},
		"of another alg": {f.key.Sign(f.t, map[string]any{"alg": "RS256", "kid": "k"},
			map[string]any{"iss": f.id, "sub": f.id, "aud": f.node.URL, "jti": "j", "exp": now + 60}), false},
		"missing": {"", false},
	} {
		form := f.pkceParams()
		if withAssertion(form, tt.assertion); tt.assertion == "" {
			form.Del("client_assertion")
			form.Del("client_assertion_type")
		}

		got := f.sendWithDPoP("POST", "/oauth2/par", "", "", form, map[string]any{"no proof": true})
		if tt.ok {
			assert.Equal(f.t, 201, got.Status, "%s: %s", name, got.Body)
		} else {
			assert.NotEqual(f.t, 201, got.Status, name)
			assert.Contains(f.t, []string{"invalid_client", "invalid_request"}, got.Field("error"), name)
		}
	}
}

func fapiPushes(f *fapiParty) {
	for name, pairs := range map[string][]string{
		"par-ensure-pkce-required":                         {"code_challenge", "", "code_challenge_method", ""},
		"par-ensure-plain-pkce-rejected":                   {"code_challenge_method", "plain"},
		"ensure-response-type-code-idtoken-fails":          {"response_type", "code id_token"},
		"ensure-response-type-token-fails":                 {"response_type", "token"},
		"ensure-registered-redirect-uri":                   {"redirect_uri", "https://evil.example/"},
		"ensure-request-object-without-redirect-uri":       {"redirect_uri", ""},
		"without a redirect URI, and without openid":       {"redirect_uri", "", "scope", "email"},
		"par-authorization-request-containing-request_uri": {"request_uri", "urn:ietf:params:oauth:request_uri:x"},
	} {
		got := f.sendWithDPoP("POST", "/oauth2/par", "", "", withAssertion(f.pkceParams(pairs...), f.newAssertion(nil)),
			map[string]any{"no proof": true})
		assert.Equal(f.t, 400, got.Status, "%s: %v", name, got.JSON)
		assert.NotNil(f.t, got.JSON["error"], name)
	}

	for _, method := range []string{"GET", "PUT"} {
		got := f.sendWithDPoP(method, "/oauth2/par", "", "", withAssertion(f.pkceParams(), f.newAssertion(nil)), map[string]any{"no proof": true})
		assert.Equal(f.t, 405, got.Status, method)
	}

	for name, change := range map[string]string{"par-incorrect-pkce-code-verifier-rejected": strings.Repeat("x", 43), "par-ensure-pkce-code-verifier-required": ""} {
		form := f.redeemForm(f.obtainCode())
		if form.Set("code_verifier", change); change == "" {
			form.Del("code_verifier")
		}
		resp := f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(form, f.newAssertion(nil)), nil)
		assert.Equal(f.t, 400, resp.Status, name)
		assert.Contains(f.t, []string{"invalid_grant", "invalid_request"}, resp.Field("error"), name)
	}

	// ensure-holder-of-key-required: no token without a proof.
	got := f.sendWithDPoP("POST", "/oauth2/token", "", "", withAssertion(f.redeemForm(f.obtainCode()), f.newAssertion(nil)),
		map[string]any{"no proof": true})
	assert.Equal(f.t, 400, got.Status, "no proof: %v", got.JSON)
}
