package api

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// TestConformanceBasic follows the Basic OP plan: the code flow with a client secret and without PKCE.
func TestConformanceBasic(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	p.registerByAdmin(nil)

	for _, m := range []struct {
		name string
		run  func(*relyingParty)
	}{
		{"oidcc-server, oidcc-idtoken-signature: the code flow gives an ID token with kid and RS256", basicServer},
		{"oidcc-response-type-missing is told to the client", func(p *relyingParty) {
			got := p.authError(p.openAuthorize(p.authParams("response_type", "")))
			assert.Contains(p.t, []string{"invalid_request", "unsupported_response_type"}, got)
		}},
		{"oidcc-userinfo-get, -post-header, -post-body give the same", basicUserinfo},
		{"oidcc-ensure-request-without-nonce-succeeds-for-code-flow", func(p *relyingParty) {
			got := p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("nonce", "")).Get("code")))
			assert.Nil(p.t, jwtClaims(p.t, got["id_token"])["nonce"], "a nonce of nowhere")
		}},
		{"oidcc-scope-profile, -email, -address, -phone, -all, oidcc-ensure-other-scope-order-succeeds", basicScopes},
		{"oidcc-display-page, -popup, -ui-locales, -claims-locales, -login-hint, -unknown-parameter are no errors", func(p *relyingParty) {
			for _, pair := range [][2]string{
				{"display", "page"}, {"display", "popup"}, {"ui_locales", "se"}, {"ui_locales", "de fr-CA"}, {"claims_locales", "se"},
				{"login_hint", "buffy@example.com"}, {"extra", "foobar"}, {"resource_hint", "a b"},
			} {
				p.requestTokens(200, p.codeForm(p.runFlow(p.authParams(pair[0], pair[1])).Get("code")))
			}
		}},
		{"oidcc-prompt-login, oidcc-max-age-1: the user signs in anew, and auth_time moves", basicFresh},
		{"oidcc-prompt-none-logged-in, oidcc-max-age-10000, oidcc-id-token-hint: no page, the same login", basicQuiet},
		{"oidcc-prompt-none-not-logged-in", func(p *relyingParty) {
			stranger := *p
			other := *p.fixture
			other.Browser = testbrowser.New(http.DefaultClient, p.node.URL, func() string { return p.node.URL })
			stranger.fixture = &other
			got := stranger.authError(stranger.openAuthorize(stranger.authParams("prompt", "none")))
			assert.Equal(p.t, "login_required", got)
		}},
		{"oidcc-ensure-request-with-acr-values-succeeds: one of those that discovery names", func(p *relyingParty) {
			all := toStrings(p.As("").Await(200, "GET", "/.well-known/openid-configuration", nil).JSON["acr_values_supported"])
			for _, acr := range []string{strings.Join(all, " "), "1 2"} {
				got := jwtClaims(p.t, p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("acr_values", acr)).Get("code")))["id_token"])
				if acr != "1 2" && !slices.Contains(all, fmt.Sprint(got["acr"])) {
					p.t.Errorf("acr_values %s give %v", acr, got["acr"])
				}
			}
		}},
		{"oidcc-codereuse, oidcc-codereuse-30seconds: the second use fails, and ends the token of the first", func(p *relyingParty) {
			code := p.runFlow(p.authParams()).Get("code")
			first := p.requestTokens(200, p.codeForm(code))["access_token"].(string)
			p.userinfo(200, first)
			assert.Equal(p.t, "invalid_grant", p.requestTokens(400, p.codeForm(code))["error"])
			p.userinfo(401, first)
		}},
		{"oidcc-ensure-registered-redirect-uri, -redirect-uri-in-authorization-request: an error page, and no redirect", func(p *relyingParty) {
			for _, uri := range []string{p.at.URL + "/callback/other", "https://evil.example/", p.redirect + "?a=b", ""} {
				page := p.openAuthorize(p.authParams("redirect_uri", uri))
				assert.Nil(p.t, page.ExternalURL, "%q", uri)
				assert.Equal(p.t, 400, page.Status, "%q", uri)
				assert.Contains(p.t, page.Text, "<h1>", "%q", uri)
			}
		}},
		{"oidcc-ensure-post-request-succeeds", func(p *relyingParty) {
			q := p.authParams()
			params, _ := p.authResponse(p.completeLogin(p.PostCrossSite(p.t, "/oauth2/authorize", q)))
			p.requestTokens(200, p.codeForm(params.Get("code")))
		}},
		{"oidcc-server-client-secret-post", basicSecretPost},
		{"oidcc-unsigned-request-object-supported-correctly-or-rejected-as-unsupported, -ensure-request-object-with-redirect-uri", func(p *relyingParty) {
			q := p.authParams()
			got := p.authError(p.openAuthorize(p.authParams("request", unsignedObject(p.t, q))))
			assert.Equal(p.t, "request_not_supported", got)
		}},
		{"oidcc-claims-essential: the claim is told by userinfo", func(p *relyingParty) {
			got := p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("claims", `{"userinfo":{"name":{"essential":true}}}`)).Get("code")))
			assert.Equal(p.t, "Bob Builder", p.userinfo(200, got["access_token"].(string))["name"])
		}},
		{"oidcc-refresh-token: another client's is refused, and the ID token stays of the same login", basicRefresh},
		{"oidcc-ensure-request-with-valid-pkce-succeeds", func(p *relyingParty) {
			q := p.authParams("code_challenge", authorizeForm().Get("code_challenge"), "code_challenge_method", "S256")
			f := p.codeForm(p.runFlow(q).Get("code"))
			f.Set("code_verifier", verifier)
			p.requestTokens(200, f)
		}},
	} {
		t.Run(m.name, func(t *testing.T) {
			own := *p
			own.fixture = p.forTest(t)
			m.run(&own)
		})
	}
}

func toStrings(list any) (all []string) {
	items, _ := list.([]any)
	for _, item := range items {
		all = append(all, fmt.Sprint(item))
	}
	return all
}

func basicServer(p *relyingParty) {
	q := p.authParams()
	got := p.requestTokens(200, p.codeForm(p.runFlow(q).Get("code")))
	c := p.checkIDToken(got["id_token"], q)
	assert.Equal(p.t, q.Get("nonce"), c["nonce"])
	assert.Equal(p.t, "Bearer", got["token_type"])
	assert.NotNil(p.t, got["expires_in"])
	header, err := base64.RawURLEncoding.DecodeString(strings.Split(got["id_token"].(string), ".")[0])
	require.NoError(p.t, err)
	assert.Contains(p.t, string(header), `"alg":"RS256"`)
	assert.Contains(p.t, string(header), `"kid":`)
}

func basicUserinfo(p *relyingParty) {
	got := p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("scope", "openid profile")).Get("code")))
	token := got["access_token"].(string)
	want := jwtClaims(p.t, got["id_token"])["sub"]
	for _, claims := range []map[string]any{
		p.userinfo(200, token),
		p.As("Bearer "+token).Await(200, "POST", "/oauth2/userinfo", nil).JSON,
		p.As("").Await(200, "POST", "/oauth2/userinfo", url.Values{"access_token": {token}}).JSON,
	} {
		assert.Equal(p.t, want, claims["sub"], "%v", claims)
		assert.Equal(p.t, "Bob Builder", claims["name"], "%v", claims)
	}
}

func basicScopes(p *relyingParty) {
	profile := []string{
		"name", "family_name", "given_name", "middle_name", "nickname", "preferred_username", "profile", "picture", "website", "gender",
		"birthdate", "zoneinfo", "locale", "updated_at",
	}
	email, phone := []string{"email", "email_verified"}, []string{"phone_number", "phone_number_verified"}
	for scope, names := range map[string][]string{
		"openid profile": profile, "openid email": email, "openid address": {"address"}, "openid phone": phone, "email openid": email,
		"openid profile email address phone": slices.Concat(profile, email, phone, []string{"address"}),
	} {
		got := p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("scope", scope)).Get("code")))
		claims := p.userinfo(200, got["access_token"].(string))
		absentFields := missingFields(claims, slices.Clone(names)...)
		assert.Empty(p.t, absentFields, scope)
		assert.Len(p.t, claims, len(names)+1, scope)
		if claims["address"] != nil {
			address, _ := claims["address"].(map[string]any)
			assert.Equal(p.t, "GB", address["country"], "the address is %v", claims["address"])
		}
		// With an access token, only userinfo returns these claims (OpenID Connect Core §5.4).
		id := jwtClaims(p.t, got["id_token"])
		assert.Len(p.t, missingFields(id, slices.Clone(names)...), len(names), "%s: the ID token says %v", scope, id)
	}
}

func basicFresh(p *relyingParty) {
	first := jwtClaims(p.t, p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("max_age", "10000")).Get("code")))["id_token"])
	authTime, _ := first["auth_time"].(float64)
	for _, pair := range [][2]string{{"prompt", "login"}, {"max_age", "1"}} {
		for float64(time.Now().Unix()) < authTime+2 { // the plan waits, too: auth_time has whole seconds
			<-time.After(50 * time.Millisecond)
		}
		q := p.authParams(pair[0], pair[1])
		page := p.openAuthorize(q)
		require.NotEmpty(p.t, page.Forms, "%v shows %s", pair, page.Text)
		require.True(p.t, strings.HasSuffix(page.Forms[0].Action, "/login"), "%v", pair)
		params, _ := p.authResponse(p.completeLogin(page))
		next := jwtClaims(p.t, p.requestTokens(200, p.codeForm(params.Get("code")))["id_token"])
		assert.Greater(p.t, next["auth_time"], authTime, "%v", pair)
		assert.Equal(p.t, first["sub"], next["sub"], "%v", pair)
		authTime, _ = next["auth_time"].(float64)
	}
}

func basicQuiet(p *relyingParty) {
	got := p.requestTokens(200, p.codeForm(p.runFlow(p.authParams("max_age", "10000")).Get("code")))
	first := jwtClaims(p.t, got["id_token"])
	for _, pairs := range [][]string{{"prompt", "none"}, {"max_age", "10000"}, {"prompt", "none", "id_token_hint", got["id_token"].(string)}} {
		q := p.authParams(pairs...)
		params, _ := p.authResponse(p.openAuthorize(q))
		next := jwtClaims(p.t, p.requestTokens(200, p.codeForm(params.Get("code")))["id_token"])
		assert.Equal(p.t, first["sub"], next["sub"], "%v", pairs)
		if next["auth_time"] != nil {
			assert.Equal(p.t, first["auth_time"], next["auth_time"], "%v", pairs)
		}
	}
}

func basicSecretPost(p *relyingParty) {
	other := p.create("clients", map[string]any{
		"grant_types": []string{"authorization_code"}, "redirect_uris": []string{p.redirect}, "scope": "openid",
		"token_endpoint_auth_method": "client_secret_post",
	})
	p.id = fmt.Sprint(other["client_id"])
	f := p.codeForm(p.runFlow(p.authParams()).Get("code"))
	f.Set("client_id", p.id)
	f.Set("client_secret", fmt.Sprint(other["client_secret"]))
	p.As("").Await(200, "POST", "/oauth2/token", f)
}

func basicRefresh(p *relyingParty) {
	q := p.authParams("scope", "openid offline_access", "prompt", "consent", "max_age", strconv.Itoa(10000))
	got := p.requestTokens(200, p.codeForm(p.runFlow(q).Get("code")))
	f := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {fmt.Sprint(got["refresh_token"])}}
	// The client "web" presents the relying party's refresh token.
	bad := p.webToken(400, "grant_type", "refresh_token", "refresh_token", f.Get("refresh_token"))
	assert.Equal(p.t, "invalid_grant", bad["error"], "another client's refresh token")
	next := p.requestTokens(200, f)
	first, second := jwtClaims(p.t, got["id_token"]), jwtClaims(p.t, next["id_token"])
	for _, name := range []string{"iss", "sub", "aud", "auth_time"} {
		assert.Equal(p.t, second[name], first[name], name)
	}
	assert.NotEqual(p.t, got["access_token"], next["access_token"], "the access token is the same")
	p.userinfo(200, next["access_token"].(string))
}

// unsignedObject is a request object of alg none.
func unsignedObject(t *testing.T, q url.Values) string {
	t.Helper()
	return signingInput(t, map[string]any{"alg": "none"}, paramsToClaims(q)) + "."
}
