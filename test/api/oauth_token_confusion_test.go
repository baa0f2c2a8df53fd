package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// sampleTokens returns a valid sample of each kind of token that the server issues or accepts, for one
// user and client.
func sampleTokens(t *testing.T, s *fixture, key *testproof.Key) map[string]string {
	t.Helper()

	notices := make(chan string, 4)
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.ParseForm() == nil {
			notices <- r.PostForm.Get("logout_token")
		}
	}))
	t.Cleanup(app.Close)

	s.patch("clients/web", 200,
		`{"backchannel_logout_uri":"`+app.URL+`/back","userinfo_signed_response_alg":"RS256","grant_types":["authorization_code","refresh_token","urn:ietf:params:oauth:grant-type:device_code","urn:ietf:params:oauth:grant-type:token-exchange","urn:ietf:params:oauth:grant-type:jwt-bearer"],"scope":"openid profile offline_access read"}`)
	own := apitest.BasicAuth("web", s.secret)

	answer := callbackParams(t,
		s.SubmitForm(t, s.signIn(s.Open(t, authorizePath("scope", "openid profile offline_access"))), "decision", "allow"))
	got := s.redeem(200, answer.Get("code"))
	all := map[string]string{}
	for kind, member := range map[string]string{
		"an access token": "access_token", "an ID token": "id_token", "a refresh token": "refresh_token",
	} {
		all[kind], _ = got[member].(string)
	}

	text := s.As("Bearer "+all["an access token"]).Send("GET", "/oauth2/userinfo", nil).Body
	all["a userinfo answer"] = text
	all["an introspection answer"] = s.As(own).Send("POST", "/oauth2/introspect", "token="+all["an access token"],
		"Accept", "application/token-introspection+jwt").Body

	all["a signed answer"] = callbackParams(t,
		s.Open(t, authorizePath("response_mode", "query.jwt", "scope", "openid profile offline_access"))).Get("response")
	all["a code"] = callbackParams(t, s.Open(t, authorizePath("scope", "openid profile offline_access"))).Get("code")
	uri, _ := s.As(own).Await(201, "POST", "/oauth2/par", authorizeForm()).JSON["request_uri"].(string)
	all["a request_uri"], all["what a request_uri holds"] = uri, strings.TrimPrefix(uri, "urn:ietf:params:oauth:request_uri:")
	all["a device code"], _ = s.As(own).Await(200, "POST", "/oauth2/device_authorization", "scope=openid").JSON["device_code"].(string)

	now := time.Now().Unix()
	all["a DPoP proof"] = key.SignProof(t, testproof.NewClaims("POST", s.issuer+"/oauth2/token", now))
	all["a request object"] = key.Sign(t, map[string]any{"alg": "ES256", "kid": "k1", "typ": "oauth-authz-req+jwt"},
		map[string]any{
			"iss": "signs", "aud": s.issuer, "exp": now + 60, "nbf": now, "iat": now, "client_id": "signs",
			"redirect_uri": callback, "response_type": "code", "scope": "openid",
		})
	all["a client assertion"] = key.Sign(t, map[string]any{"alg": "ES256", "kid": "k1"},
		map[string]any{"iss": "signs", "sub": "signs", "aud": s.issuer, "jti": "a1", "exp": now + 60, "iat": now})

	s.PostCrossSite(t, "/oauth2/logout", url.Values{
		"id_token_hint": {all["an ID token"]}, "post_logout_redirect_uri": {"https://app.example/bye"},
	})
	all["a logout token"] = testwait.Receive(t, "the logout token", notices)

	for kind, text := range all {
		require.GreaterOrEqual(t, len(text), 40, "%s is %q", kind, text)
	}
	return all
}

// TestNothingPassesForAnotherKind presents every kind of token at every endpoint that accepts tokens.
// Each kind must work only where it is intended.
func TestNothingPassesForAnotherKind(t *testing.T) {
	t.Parallel()

	s, key := newFixture(t), testproof.New(t)
	s.create("clients", map[string]any{
		"client_id": "signs", "token_endpoint_auth_method": "private_key_jwt", "jwks": json.RawMessage(key.JWKS(t, "k1")),
		"grant_types":    []string{"authorization_code"},
		"response_types": []string{"code"}, "redirect_uris": []string{callback}, "scope": "openid",
	})
	s.create("trusted-issuers", map[string]any{ // same key, so only the token kind differs
		"issuer": "signs", "jwks": json.RawMessage(key.JWKS(t, "k1")), "token_exchange": true,
	})
	all := sampleTokens(t, s, key)
	own := apitest.BasicAuth("web", s.secret)

	form := func(path, auth string, pairs ...string) func(string) (int, string) {
		return func(text string) (int, string) {
			f := url.Values{}
			for i := 0; i < len(pairs); i += 2 {
				f.Set(pairs[i], strings.ReplaceAll(pairs[i+1], "*", text))
			}
			status, body := statusAndBody(s.As(auth).Send("POST", path, f))
			var payload struct {
				Error  string
				Active *bool
			}
			_ = json.Unmarshal([]byte(body), &payload) // a non-JSON body has no fields
			if payload.Active != nil {
				return status, map[bool]string{true: "active", false: "inactive"}[*payload.Active]
			}
			return status, payload.Error
		}
	}

	bearer := func(path string) func(string) (int, string) {
		return func(text string) (int, string) {
			status := s.As("Bearer "+text).Send("GET", path, nil).Status
			return status, ""
		}
	}

	exchange := func(kind string) func(string) (int, string) {
		return form("/oauth2/token", own, "grant_type", "urn:ietf:params:oauth:grant-type:token-exchange",
			"subject_token", "*", "subject_token_type", "urn:ietf:params:oauth:token-type:"+kind)
	}

	assertion := "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
	for _, place := range []struct {
		name string
		ask  func(string) (int, string)
		fits []string // the kinds that this endpoint may accept
		bad  []string // the answers, as "status error"
	}{
		{"a bearer token at userinfo", bearer("/oauth2/userinfo"), []string{"an access token"}, []string{"401 "}},
		{"a bearer token at the admin API", bearer("/admin/v1/clients"), nil, []string{"401 ", "403 "}},
		{"a token at introspection", form("/oauth2/introspect", own, "token", "*"), []string{"an access token"}, []string{"200 inactive"}},
		{"a code", form("/oauth2/token", own,
			"grant_type", "authorization_code", "code", "*", "redirect_uri", callback, "code_verifier", verifier),
			[]string{"a code"}, []string{"400 invalid_grant"}},
		{"a refresh token", form("/oauth2/token", own, "grant_type", "refresh_token", "refresh_token", "*"),
			[]string{"a refresh token"}, []string{"400 invalid_grant"}},
		{"a device code", form("/oauth2/token", own, "grant_type", "urn:ietf:params:oauth:grant-type:device_code", "device_code", "*"),
			[]string{"a device code"}, []string{"400 invalid_grant"}},
		{"a grant's assertion", form("/oauth2/token", own, "grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer", "assertion", "*"),
			[]string{"a client assertion"}, []string{"400 invalid_grant"}},
		{"a client assertion", form("/oauth2/revoke", "", "token", "x", "client_assertion", "*", "client_assertion_type", assertion),
			[]string{"a client assertion"}, []string{"401 invalid_client", "400 invalid_request"}},
		{"an access token to exchange", exchange("access_token"), []string{"an access token"}, []string{"400 invalid_request"}},
		{"an ID token to exchange", exchange("id_token"), []string{"an ID token", "a client assertion"}, []string{"400 invalid_request"}},
		{"a JWT to exchange", exchange("jwt"), []string{"an access token", "a client assertion"}, []string{"400 invalid_request"}},
		{"a request object", func(text string) (int, string) {
			p := s.Open(t, "/oauth2/authorize?"+url.Values{"client_id": {"signs"}, "request": {text}, "redirect_uri": {callback}}.Encode())
			if p.ExternalURL != nil {
				return p.Status, p.ExternalURL.Query().Get("error")
			}
			return p.Status, ""
		}, []string{"a request object"}, []string{"303 invalid_request_object", "303 request_not_supported"}},
		{"a request_uri", func(text string) (int, string) {
			p := s.Open(t, "/oauth2/authorize?"+url.Values{
				"client_id": {"web"}, "request_uri": {"urn:ietf:params:oauth:request_uri:" + strings.TrimPrefix(text, "urn:ietf:params:oauth:request_uri:")},
			}.Encode())
			return p.Status, ""
		}, []string{"a request_uri", "what a request_uri holds"}, []string{"400 "}},
		{"an id_token_hint", func(text string) (int, string) {
			p := s.Open(t, authorizePath("prompt", "none", "id_token_hint", text))
			if p.ExternalURL != nil {
				return p.Status, p.ExternalURL.Query().Get("error")
			}
			return p.Status, ""
		}, nil, []string{"303 login_required"}},
		{"a hint of a logout", func(text string) (int, string) {
			// Only a verified hint names the client, which the redirect needs.
			p := s.Open(t, "/oauth2/logout?"+url.Values{"id_token_hint": {text}, "post_logout_redirect_uri": {"https://app.example/bye"}}.Encode())
			return p.Status, ""
		}, []string{"an ID token"}, []string{"200 "}},
		{"a DPoP proof", func(text string) (int, string) {
			r := s.As(own).Send("POST", "/oauth2/token", "grant_type=refresh_token&refresh_token=x", "DPoP", text)
			requireJSON(t, r)
			return r.Status, r.Field("error")
		}, []string{"a DPoP proof"}, []string{"400 invalid_dpop_proof"}},
	} {
		for kind, text := range all {
			status, body := place.ask(text)
			got := strings.TrimSpace(strconv.Itoa(status) + " " + body)
			refused := slices.ContainsFunc(place.bad, func(b string) bool { return strings.TrimSpace(b) == got })
			// The other places end with the session or need more parameters.
			simplePlaces := []string{"a client assertion", "a request object", "a request_uri", "a DPoP proof", "a hint of a logout"}
			if !slices.Contains(place.fits, kind) {
				assert.True(t, refused, "%s is accepted as %s: %s", kind, place.name, got)
			} else if slices.Contains(simplePlaces, place.name) {
				assert.False(t, refused, "%s is refused where it belongs: %s", kind, got)
			}
		}
	}
}
