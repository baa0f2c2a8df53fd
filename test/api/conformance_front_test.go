package api

import (
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// halfHash is at_hash or c_hash of a value, for RS256 (OpenID Connect Core §3.1.3.6).
func halfHash(value string) string {
	sum := sha256.Sum256([]byte(value))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// TestConformanceFrontChannel follows the Implicit, Hybrid and Form Post plans. It checks the parameters,
// response mode and ID token hashes of each response type.
func TestConformanceFrontChannel(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	p.redirect = "https://party.example/callback"
	types := []string{"code", "id_token", "id_token token", "code id_token", "code token", "code id_token token"}
	p.registerByAdmin(map[string]any{"grant_types": []string{"authorization_code", "refresh_token", "implicit"}, "response_types": types})
	// A new node is still creating its keys. Only the token endpoint can ask the client to retry.
	p.requestTokens(200, p.codeForm(p.runFlow(p.authParams()).Get("code")))

	for _, mode := range []string{"fragment", "form_post"} {
		for _, kind := range types {
			if kind == "code" && mode == "fragment" {
				continue
			}
			t.Run(kind+" by "+mode, func(t *testing.T) {
				own := *p
				own.fixture = p.forTest(t)
				own.runResponseType(kind, mode)
			})
		}
	}

	for _, kind := range types[1:] {
		t.Run("oidcc-ensure-request-without-nonce-fails, oidcc-response-mode-query: "+kind, func(t *testing.T) {
			own := *p
			own.fixture = p.forTest(t)
			if !strings.Contains(kind, "id_token") { // a nonce applies only to ID tokens
				return
			}

			got := own.authError(own.openAuthorize(own.authParams("response_type", kind, "nonce", "")))
			assert.Equal(t, "invalid_request", got, "no nonce")
			got = own.authError(own.openAuthorize(own.authParams("response_type", kind, "response_mode", "query")))
			assert.Equal(t, "invalid_request", got, "tokens in a query")
		})
	}
}

// runResponseType runs one response type.
func (p *relyingParty) runResponseType(kind, mode string) {
	p.t.Helper()
	q := p.authParams("response_type", kind, "scope", "openid email")
	if mode == "form_post" {
		q.Set("response_mode", mode)
	}

	params, by := p.authResponse(p.completeLogin(p.openAuthorize(q)))
	require.Equal(p.t, mode, by)
	require.Equal(p.t, q.Get("state"), params.Get("state"))
	require.Empty(p.t, params.Get("error"))

	gives := func(word string) bool {
		for w := range strings.FieldsSeq(kind) {
			if w == word {
				return true
			}
		}
		return false
	}
	require.Equal(p.t, params.Has("code"), gives("code"), "%s gives %v", kind, params)
	require.Equal(p.t, params.Has("id_token"), gives("id_token"), "%v", params)
	require.Equal(p.t, params.Has("access_token"), gives("token"), "%v", params)

	sub := any(nil)
	if gives("id_token") {
		sub = p.checkFrontChannelIDToken(q, params, kind == "id_token")
	}

	if gives("token") {
		assert.Equal(p.t, "Bearer", params.Get("token_type"), "beside the token")
		assert.NotEmpty(p.t, params.Get("expires_in"), "beside the token")
		info := p.userinfo(200, params.Get("access_token"))
		assert.Equal(p.t, "bob@example.com", info["email"])
		if sub != nil {
			assert.Equal(p.t, sub, info["sub"])
		}
	}

	if gives("code") {
		got := p.requestTokens(200, p.codeForm(params.Get("code")))
		tokenClaims := p.checkIDToken(got["id_token"], q)
		if sub != nil && tokenClaims["sub"] != sub {
			p.t.Errorf("two subjects: %v and %v", sub, tokenClaims["sub"])
		}
		assert.Equal(p.t, tokenClaims["sub"], p.userinfo(200, got["access_token"].(string))["sub"])
	}
}

// checkFrontChannelIDToken checks an ID token against the rest of the authorization response. Without
// an access token, it must contain the claims of the scopes (OpenID Connect Core §5.4).
func (p *relyingParty) checkFrontChannelIDToken(q, params url.Values, alone bool) (sub any) {
	p.t.Helper()
	c := p.checkIDToken(params.Get("id_token"), q)
	assert.Equal(p.t, q.Get("nonce"), c["nonce"])
	if token := params.Get("access_token"); token != "" && c["at_hash"] != halfHash(token) {
		p.t.Errorf("at_hash %v of a token", c["at_hash"])
	}
	if code := params.Get("code"); code != "" && c["c_hash"] != halfHash(code) {
		p.t.Errorf("c_hash %v of a code", c["c_hash"])
	}
	assert.Equal(p.t, c["email"] == "bob@example.com", alone, "%v", c)
	return c["sub"]
}

func TestACodeEndsWithItsRedirectURI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("clients/web", 200, `{"skip_consent":true}`)
	code := callbackParams(t, s.signIn(s.Open(t, authorizePath()))).Get("code")
	control := callbackParams(t, s.Open(t, authorizePath())).Get("code")
	s.patch("clients/web", 200, `{"redirect_uris":["https://elsewhere.example/cb","`+callback+`"]}`)
	s.redeem(200, control)
	s.patch("clients/web", 200, `{"redirect_uris":["https://elsewhere.example/cb"]}`)
	s.redeem(400, code)
}

func TestTheBrowsersTokenEndsWithTheGrantOfItsCode(t *testing.T) {
	t.Parallel()
	p := newRelyingParty(t)
	p.redirect = "https://party.example/callback"
	p.registerByAdmin(object{"grant_types": []string{"authorization_code", "implicit"}, "response_types": []string{"code", "code token"}})
	p.requestTokens(200, p.codeForm(p.runFlow(p.authParams()).Get("code")))
	params, _ := p.authResponse(p.completeLogin(p.openAuthorize(p.authParams("response_type", "code token"))))
	p.requestTokens(200, p.codeForm(params.Get("code")))
	assert.False(t, p.isRevoked(params.Get("access_token")))
	p.requestTokens(400, p.codeForm(params.Get("code")))
	assert.True(t, p.isRevoked(params.Get("access_token")))
}
