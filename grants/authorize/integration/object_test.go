package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// signer is a client's key.
type signer struct{ key *ecdsa.PrivateKey }

func newSigner(t testing.TB) *signer {
	t.Helper()
	return &signer{must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)}
}

func (s *signer) jwks() []byte {
	return verify.AppendJWKS(nil, []verify.Key{{ID: "k1", Alg: verify.ES256, Public: s.key.Public()}})
}

func encodeSegment(t testing.TB, v any) string {
	t.Helper()
	return base64.RawURLEncoding.EncodeToString(must(json.Marshal(v))(t))
}

// signJWT returns a signed JWT. Header fields set to nil are omitted.
func (s *signer) signJWT(t testing.TB, header, payload map[string]any) string {
	t.Helper()
	h := map[string]any{"alg": "ES256", "kid": "k1", "typ": "oauth-authz-req+jwt"}
	maps.Copy(h, header)
	maps.DeleteFunc(h, func(_ string, v any) bool { return v == nil })
	text := encodeSegment(t, h) + "." + encodeSegment(t, payload)
	sum := sha256.Sum256([]byte(text))
	r, sig, err := ecdsa.Sign(rand.Reader, s.key, sum[:])
	require.NoError(t, err)
	raw := make([]byte, 64)
	r.FillBytes(raw[:32])
	sig.FillBytes(raw[32:])
	return text + "." + base64.RawURLEncoding.EncodeToString(raw)
}

// requestObject returns valid request object claims for the client "signed", modified by change. A nil value
// removes a claim.
func (w *testEnv) requestObject(change map[string]any) map[string]any {
	now := w.Now().Unix()
	o := map[string]any{
		"iss": "signed", "aud": testnode.Issuer, "exp": now + 60, "nbf": now, "jti": "j1", "client_id": "signed", "redirect_uri": callback,
		"response_type": "code", "scope": "openid read", "state": "inside", "nonce": "n2",
		"code_challenge": pkceChallenge(), "code_challenge_method": "S256",
		"max_age": 600, "claims": map[string]any{"userinfo": map[string]any{"name": nil}},
	}
	maps.Copy(o, change)
	maps.DeleteFunc(o, func(_ string, v any) bool { return v == nil })
	return o
}

func (w *testEnv) putSigningClient(t testing.TB, s *signer, change func(*state.Client)) {
	t.Helper()
	c := &state.Client{
		Tenant: "default", Id: "signed", AuthMethod: "none", GrantTypes: []string{"authorization_code"}, RedirectUris: []string{callback},
		Scopes: []string{"openid", "read"}, SkipConsent: true, Jwks: s.jwks(), RequestObjectAlg: "ES256",
		Approval: &state.Approval{By: "ops"},
	}
	if change != nil {
		change(c)
	}
	w.MustPropose(t, &command.PutClient{Client: c})
}

// TestOnlySignedParametersOfRequestObjectCount checks that only signed parameters are used. An incorrectly signed object must not cause
// a redirect to its own URI.
func TestOnlySignedParametersOfRequestObjectCount(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	key, other := newSigner(t), newSigner(t)
	w.putSigningClient(t, key, nil)
	now := w.Now().Unix()
	good := func(change map[string]any) string { return key.signJWT(t, nil, w.requestObject(change)) }
	outside := func(object string, pairs ...string) form {
		f := form{"client_id": {"signed"}, "request": {object}}
		for i := 0; i < len(pairs); i += 2 {
			f[pairs[i]] = []string{pairs[i+1]}
		}
		return f
	}

	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
		outside(good(nil), "scope", "admin", "redirect_uri", "https://evil.example", "state", "outside", "prompt", "none")))(t)
	assert.Equal(t, "openid read", r.GetScope())
	assert.Equal(t, "inside", r.GetState())
	assert.Equal(t, callback, r.GetRedirectUri())
	assert.Empty(t, r.GetPrompt())
	assert.EqualValues(t, 600, r.GetMaxAge())
	assert.NotEmpty(t, r.GetClaims())

	tests := []struct {
		name string
		form form
		told bool
		code oauth.Code
	}{
		{
			name: "alg none", form: outside(encodeSegment(t, map[string]any{"alg": "none"}) + "." + encodeSegment(t, w.requestObject(nil)) + "."),
			code: oauth.InvalidRequestObject,
		},
		{
			name: "alg none, and an address that is proved",
			form: outside(encodeSegment(t, map[string]any{"alg": "none"})+"."+encodeSegment(t, w.requestObject(nil))+".",
				"redirect_uri", callback), told: true, code: oauth.InvalidRequestObject,
		},
		{name: "an address that is not", form: outside("x.y.z", "redirect_uri", "https://evil.example"), code: oauth.InvalidRequestObject},
		{name: "another's key", form: outside(other.signJWT(t, nil, w.requestObject(nil))), code: oauth.InvalidRequestObject},
		{
			name: "an unknown key", form: outside(key.signJWT(t, map[string]any{"kid": "k2"}, w.requestObject(nil))),
			code: oauth.InvalidRequestObject,
		},
		{name: "another audience", form: outside(good(map[string]any{"aud": "https://other.example"})), code: oauth.InvalidRequestObject},
		{name: "another issuer", form: outside(good(map[string]any{"iss": "spa"})), code: oauth.InvalidRequestObject},
		{name: "expired", form: outside(good(map[string]any{"exp": now - 120})), code: oauth.InvalidRequestObject},
		{name: "of long ago", form: outside(good(map[string]any{"nbf": now - 3700})), code: oauth.InvalidRequestObject},
		{name: "no end", form: outside(good(map[string]any{"exp": nil})), code: oauth.InvalidRequestObject},
		{name: "a far end", form: outside(good(map[string]any{"exp": now + 86400})), code: oauth.InvalidRequestObject},
		{name: "another client inside", form: outside(good(map[string]any{"client_id": "spa"})), code: oauth.InvalidRequestObject},
		{name: "an object in it", form: outside(good(map[string]any{"request": "x.y.z"})), code: oauth.InvalidRequestObject},
		{name: "a request_uri in it", form: outside(good(map[string]any{"request_uri": "urn:x"})), code: oauth.InvalidRequestObject},
		{name: "a client assertion", form: outside(good(map[string]any{"sub": "signed"})), code: oauth.InvalidRequestObject},
		{name: "typ JWT", form: outside(key.signJWT(t, map[string]any{"typ": "JWT"}, w.requestObject(nil))), code: oauth.InvalidRequestObject},
		{name: "both", form: outside(good(nil), "request_uri", "https://app.example/r"), code: oauth.InvalidRequest},
		{
			name: "an address to fetch from", form: form{"client_id": {"signed"}, "request_uri": {"http://0.0.0.0:0/"}},
			code: oauth.InvalidRequestURI,
		},
		{name: "a parameter of another kind", form: outside(good(map[string]any{"scope": []string{"openid"}})), code: oauth.InvalidRequestObject},
		{name: "a bad request inside", form: outside(good(map[string]any{"scope": "admin"})), told: true, code: oauth.InvalidScope},
		{
			name: "an address inside that is not registered", form: outside(good(map[string]any{"redirect_uri": "https://evil.example"})),
			code: oauth.InvalidRequest,
		},
	}

	for _, tt := range tests {
		_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", tt.form)
		var failure *authorize.Failure
		assert.ErrorIs(t, err, tt.code, tt.name)
		if assert.ErrorAs(t, err, &failure, tt.name) {
			assert.Equal(t, tt.told, failure.Request != nil, "%s: whether the error goes to the client", tt.name)
		}
	}

	r = must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
		outside(key.signJWT(t, map[string]any{"typ": nil}, w.requestObject(nil)))))(t)
	assert.Equal(t, "inside", r.GetState(), "without typ")

	client := w.FSM.View().Client("default", "signed")
	r = must(w.svc.Engine.Push(t.Context(), w.FSM.View(), client, form{"request": {good(nil)}}))(t)
	assert.Equal(t, "inside", r.GetState(), "a pushed object")
}

// TestClientsThatMustSign tests clients that require a signed request object (RFC 9101 §10.5).
func TestClientsThatMustSign(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.putSigningClient(t, newSigner(t), func(c *state.Client) { c.RequireRequestObject = true })
	plain := validRequest("client_id", "signed", "scope", "openid")
	_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", plain)
	w.assertError("a plain request", err, oauth.InvalidRequest)
	client := w.FSM.View().Client("default", "signed")
	_, err = w.svc.Engine.Push(t.Context(), w.FSM.View(), client, plain)
	w.assertError("a plain pushed one", err, oauth.InvalidRequest)
}

// TestSignedResponsesHaveIssuerAudienceAndExpiry checks that signed responses, including errors, have an issuer, audience and expiry in
// every response mode.
func TestSignedResponsesHaveIssuerAudienceAndExpiry(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	v := w.FSM.View()

	read := func(text string) map[string]any {
		t.Helper()
		token := must(verify.Parse(text))(t)
		keys := must(verify.ParseJWKS(must(w.svc.SigningKeys.JWKS(v, "default"))(t)))(t)
		key, ok := must(verify.NewKeySet(keys))(t).Lookup(token.Header.KeyID)
		require.True(t, ok, "the answer is not signed: %s", text)
		require.NoError(t, token.Verify(key), "the answer is not signed")

		var said map[string]any
		require.NoError(t, json.Unmarshal([]byte(token.Claims.Raw), &said))
		end, _ := said["exp"].(float64)
		assert.Equal(t, testnode.Issuer, said["iss"])
		assert.Equal(t, "spa", said["aud"])
		assert.LessOrEqual(t, int64(end), w.Now().Unix()+600)
		assert.Equal(t, "s&t", said["state"])
		return said
	}

	for mode, begins := range map[string]string{
		"jwt": callback + "?response=", "query.jwt": callback + "?response=", "fragment.jwt": callback + "#response=",
	} {
		r := must(w.svc.Engine.Parse(t.Context(), v, "default", validRequest("response_mode", mode)))(t)
		answer := must(w.svc.Engine.FinishRequest(t.Context(), v, r, w.who))(t)
		assert.Regexp(t, "^"+regexp.QuoteMeta(begins), answer.RedirectURL(), mode)
		assert.Len(t, answer.Params, 1, mode)

		code, _ := read(answer.Params[0][1])["code"].(string)
		_, err := w.redeem("spa", code)
		assert.NoError(t, err, mode)
	}

	_, err := w.svc.Engine.Parse(t.Context(), v, "default", validRequest("response_mode", "form_post.jwt", "scope", "admin"))
	var failure *authorize.Failure
	require.ErrorAs(t, err, &failure)
	require.NotNil(t, failure.Request)
	refused := must(w.svc.Engine.ErrorResponse(t.Context(), v, failure.Request, failure.Err))(t)
	said := read(refused.Params[0][1])
	assert.True(t, refused.IsFormPost())
	assert.Equal(t, "invalid_scope", said["error"])
}

// TestFrontChannelTokensNeedPermissionAndAreBound checks that front-channel tokens must be enabled for tenant and client, never appear
// in a query, and are bound by nonce and hashes.
func TestFrontChannelTokensNeedPermissionAndAreBound(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	front := &state.Client{
		Tenant: "default", Id: "front", AuthMethod: "none", GrantTypes: []string{"authorization_code", "implicit"},
		RedirectUris:  []string{callback},
		ResponseTypes: []string{"code", "id_token", "id_token token", "code id_token token"},
		Scopes:        []string{"openid", "read"}, SkipConsent: true,
		Approval: &state.Approval{By: "ops"},
	}
	w.MustPropose(t, &command.PutClient{Client: front})

	ask := func(pairs ...string) (url.Values, error) {
		v := w.FSM.View()
		r, err := w.svc.Engine.Parse(t.Context(), v, "default",
			validRequest(append([]string{"client_id", "front", "scope", "openid read"}, pairs...)...))
		if err != nil {
			return nil, err
		}

		answer, err := w.svc.Engine.FinishRequest(t.Context(), v, r, w.who)
		if err != nil {
			return nil, err
		}

		at := must(url.Parse(answer.RedirectURL()))(t)
		assert.Empty(t, at.RawQuery, "%v", pairs)
		return must(url.ParseQuery(at.Fragment))(t), nil
	}

	_, err := ask("response_type", "id_token")
	w.assertError("a tenant that does not allow it", err, oauth.UnsupportedResponseType)

	tenant := w.FSM.View().Tenant("default")
	w.MustPropose(t, &command.PutTenant{Expect: tenant.GetGeneration(), Tenant: &state.Tenant{
		Id: "default", Settings: &state.TenantSettings{GrantTypes: []string{"authorization_code", "implicit"}},
	}})
	for _, bad := range []struct {
		pairs []string
		code  oauth.Code
	}{
		{[]string{"response_type", "id_token", "response_mode", "query"}, oauth.InvalidRequest},
		{[]string{"response_type", "id_token", "response_mode", "query.jwt"}, oauth.InvalidRequest},
		{[]string{"response_type", "id_token", "nonce", ""}, oauth.InvalidRequest},
		{[]string{"response_type", "id_token", "scope", "read"}, oauth.InvalidRequest},
		{[]string{"response_type", "token"}, oauth.UnsupportedResponseType},
		{[]string{"response_type", "id_token code"}, oauth.UnsupportedResponseType},
		{[]string{"response_type", "code code"}, oauth.UnsupportedResponseType},
		{[]string{"response_type", "code token"}, oauth.UnauthorizedClient},
		{[]string{"response_type", "id_token", "client_id", "spa"}, oauth.UnauthorizedClient},
	} {
		_, err := ask(bad.pairs...)
		w.assertError(strings.Join(bad.pairs, " "), err, bad.code)
	}

	got := must(ask("response_type", "id_token"))(t)
	assert.NotEmpty(t, got.Get("id_token"), "id_token")
	assert.False(t, got.Has("access_token"), "id_token: %v", got)
	assert.False(t, got.Has("code"), "id_token: %v", got)

	got = must(ask("response_type", "code id_token token"))(t)
	said := must(verify.Parse(got.Get("id_token")))(t).Claims.Raw
	for _, member := range []string{`"at_hash":`, `"c_hash":`, `"s_hash":`, `"nonce":"n1"`} {
		assert.Contains(t, said, member, "the ID token lacks %s", member)
	}
	assert.Equal(t, "Bearer", got.Get("token_type"))
	assert.NotEmpty(t, got.Get("expires_in"))
	assert.NotEmpty(t, got.Get("access_token"))

	_, err = w.redeem("front", got.Get("code"))
	assert.NoError(t, err)
}

// TestAuthorizationDetails checks that details need a type that tenant and client allow, are shown to the
// user, appear in tokens, and never exceed the grant (RFC 9396).
func TestAuthorizationDetails(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const pay = `[{"type":"payment","amount":"9"},{"type":"payment","amount":"1"}]`
	w.MustPropose(t, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "pays", AuthMethod: "none", GrantTypes: []string{"authorization_code", "refresh_token"},
		RedirectUris: []string{callback},
		Scopes:       []string{"openid", "offline_access"}, DetailsTypes: []string{"payment"},
	}})
	parse := func(details string) (*state.AuthorizationRequest, error) {
		return w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
			validRequest("client_id", "pays", "scope", "openid offline_access", "authorization_details", details))
	}
	_, err := parse(pay)
	w.assertError("a type that the tenant does not know", err, oauth.InvalidAuthorizationDetails)
	tenant := w.FSM.View().Tenant("default")
	w.MustPropose(t, &command.PutTenant{
		Expect: tenant.GetGeneration(), Tenant: &state.Tenant{
			Id: "default", Settings: &state.TenantSettings{DetailsTypes: []string{"payment", "other"}},
		},
	})
	for _, bad := range []string{
		`{}`, `[]`, `[1]`, `[{}]`, `[{"type":"other"}]`, `[{"Type":"payment"}]`, `[{"type":"payment","type":"payment"}]`,
		`[{"type":"payment"}`, "[" + strings.Repeat(`{"type":"payment"},`, 16) + `{"type":"payment"}]`,
		`[{"type":"payment","x":` + strings.Repeat("[", 9) + strings.Repeat("]", 9) + "}]",
	} {
		_, err := parse(bad)
		w.assertError(bad, err, oauth.InvalidAuthorizationDetails)
	}
	r := must(parse(" " + strings.ReplaceAll(pay, ",", " , ")))(t)
	w.MustPropose(t, &command.PutConsent{
		Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "pays", Scopes: []string{"openid", "offline_access"}},
	})
	v := w.FSM.View()
	step := must(w.svc.Engine.Next(v, r, w.who))(t)
	assert.Equal(t, authorize.Consent, step, "step %d: nobody is asked about the details", step)
	code := must(w.svc.Engine.FinishRequest(t.Context(), v, r, w.who))(t).Params[0][1]
	_, err = w.redeem("pays", code, "authorization_details", `[{"type":"payment","amount":"99"}]`)
	w.assertError("more than was granted", err, oauth.InvalidAuthorizationDetails)
	first := must(w.redeem("pays", code))(t)
	assert.Equal(t, pay, string(first.Details), "%s in %s", first.Details, first.Token)
	assert.Contains(t, must(verify.Parse(string(first.Token)))(t).Claims.Raw, `"authorization_details":`+pay)
	w.AdvanceClock(time.Second)
	second := must(w.requestToken("pays", "refresh_token", "refresh_token", string(first.Refresh),
		"authorization_details", `[{"type":"payment","amount":"1"}]`))(t)
	assert.Equal(t, `[{"type":"payment","amount":"1"}]`, string(second.Details), "%s", second.Details)

	w.setTenantSettings(&state.TenantSettings{DetailsTypes: []string{"other"}})
	_, err = w.refresh("pays", string(second.Refresh))
	w.assertError("a refresh after the type was withdrawn", err, oauth.InvalidGrant)
	_, err = w.svc.Engine.Next(w.FSM.View(), r, w.who)
	w.assertError("a login that began before that", err, oauth.InvalidAuthorizationDetails)
}
