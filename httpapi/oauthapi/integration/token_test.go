package integration

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/tokens"
)

const tokenForm = "grant_type=client_credentials"

var orders = clients.Registration{ClientID: "orders", Scope: "read write", Resources: []string{"https://api.example", "orders-api"}}

func TestClientCredentialsIssueAToken(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	resp := n.do(t, "POST", oauthapi.TokenPath, tokenForm+"&scope=write&resource=https://api.example", "Authorization", basicAuth("orders", secret))
	resp.expectStatus(t, 200, "")
	assert.Subset(t, resp.json, map[string]any{"token_type": "Bearer", "expires_in": 3600.0, "scope": "write"})
	assert.Nil(t, resp.json["refresh_token"])
	assert.Equal(t, "application/json", resp.header.Get("Content-Type"))
	assert.Equal(t, "no-cache", resp.header.Get("Pragma"))
	jwks := n.do(t, "GET", oauthapi.JWKSPath, "")
	var set jose.JSONWebKeySet
	require.NoError(t, json.Unmarshal([]byte(jwks.text), &set))
	parsed, err := jwt.ParseSigned(resp.json["access_token"].(string), []jose.SignatureAlgorithm{jose.ES256})
	require.NoError(t, err)
	var claims jwt.Claims
	require.NoError(t, parsed.Claims(set.Key(parsed.Headers[0].KeyID)[0].Key, &claims))
	assert.Equal(t, issuer, claims.Issuer)
	assert.Equal(t, "orders", claims.Subject)
	assert.True(t, slices.Equal(claims.Audience, []string{"https://api.example"}), "claims %+v", claims)
	all := n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret))
	assert.Equal(t, "read write", all.json["scope"], "without a scope: %s", all.text)
	n.do(t, "POST", oauthapi.TokenPath, tokenForm+"&scope=admin", "Authorization", basicAuth("orders", secret)).
		expectStatus(t, 400, "invalid_scope")
	assert.EqualValues(t, 2, n.granted.Load())
}

// TestInvalidTokenRequestsAreRefused checks the error for each invalid token request.
func TestInvalidTokenRequestsAreRefused(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	strict := n.createClient(t, clients.Registration{ClientID: "strict", AuthMethod: "client_secret_basic"})
	posted := n.createClient(t, clients.Registration{ClientID: "poster", AuthMethod: "client_secret_post", Scope: "read"})
	keys := newKeyPair(t)
	n.createClient(t, clients.Registration{ClientID: "signer", AuthMethod: "private_key_jwt", JWKS: keys.jwks})
	n.createClient(t, clients.Registration{ClientID: "spa", AuthMethod: "none"})
	n.createClient(t, clients.Registration{ClientID: "idle", GrantTypes: []string{}, AuthMethod: "client_secret_post"})

	auth := []string{"Authorization", basicAuth("orders", secret)}
	good := "client_id=poster&client_secret=" + posted
	form := func(extra string) string { return tokenForm + "&" + extra }
	assertion := "&client_assertion_type=" + url.QueryEscape("urn:ietf:params:oauth:client-assertion-type:jwt-bearer") + "&client_assertion=a.b.c"

	tests := []struct {
		name, method, path, body string
		header                   []string
		status                   int
		code                     string
	}{
		{"a GET with everything in the query", "GET", oauthapi.TokenPath + "?" + tokenForm + "&" + good, "", nil, 405, "invalid_request"},
		{"a parameter in the query", "POST", oauthapi.TokenPath + "?client_id=a", form(good), nil, 400, "invalid_request"},
		{"grant_type twice", "POST", oauthapi.TokenPath, form(tokenForm + "&" + good), nil, 400, "invalid_request"},
		{"scope twice, equal", "POST", oauthapi.TokenPath, form(good + "&scope=read&scope=read"), nil, 400, "invalid_request"},
		{"client_id twice", "POST", oauthapi.TokenPath, form(good + "&client_id=poster"), nil, 400, "invalid_request"},
		{"an empty secret is none", "POST", oauthapi.TokenPath, form("client_id=poster&client_secret="), nil, 401, "invalid_client"},
		{"an empty secret in Basic", "POST", oauthapi.TokenPath, tokenForm,
			[]string{"Authorization", basicAuth("orders", "")}, 401, "invalid_client"},
		{"grant_type empty", "POST", oauthapi.TokenPath, "grant_type=&" + good, nil, 400, "invalid_request"},
		{"a JSON body", "POST", oauthapi.TokenPath, `{"grant_type":"client_credentials"}`,
			[]string{"Content-Type", "application/json"}, 400, "invalid_request"},
		{"multipart", "POST", oauthapi.TokenPath, "--x--", []string{"Content-Type", "multipart/form-data; boundary=x"}, 400, "invalid_request"},
		{"UTF-16", "POST", oauthapi.TokenPath, form(good), []string{"Content-Type", "application/x-www-form-urlencoded; charset=utf-16"}, 400, "invalid_request"},
		{"a malformed escape", "POST", oauthapi.TokenPath, form("client_id=%zz"), nil, 400, "invalid_request"},
		{"NUL in the client id", "POST", oauthapi.TokenPath, form("client_id=poster%00x&client_secret=" + posted), nil, 400, "invalid_request"},
		{"overlong UTF-8", "POST", oauthapi.TokenPath, form("client_id=%c0%ae"), nil, 400, "invalid_request"},
		{"Basic that is not base64", "POST", oauthapi.TokenPath, tokenForm, []string{"Authorization", "Basic !!!"}, 401, "invalid_client"},
		{"Basic without a colon", "POST", oauthapi.TokenPath, tokenForm, []string{"Authorization", "Basic b3JkZXJz"}, 401, "invalid_client"},
		{"another scheme", "POST", oauthapi.TokenPath, form(""), []string{"Authorization", "Bearer abc"}, 401, "invalid_client"},
		{"Basic and a secret in the form", "POST", oauthapi.TokenPath, form(good), auth, 400, "invalid_request"},
		{"Basic and an assertion", "POST", oauthapi.TokenPath, tokenForm + assertion, auth, 400, "invalid_request"},
		{"a secret and an assertion", "POST", oauthapi.TokenPath, form(good) + assertion, nil, 400, "invalid_request"},
		{"Basic of one client, client_id of another", "POST", oauthapi.TokenPath, form("client_id=poster"), auth, 401, "invalid_client"},
		{"post by a client of basic", "POST", oauthapi.TokenPath, form("client_id=strict&client_secret=" + strict), nil, 401, "invalid_client"},
		{"basic by a client of post", "POST", oauthapi.TokenPath, tokenForm,
			[]string{"Authorization", basicAuth("poster", posted)}, 401, "invalid_client"},
		{"a secret by a client of private_key_jwt", "POST", oauthapi.TokenPath, form("client_id=signer&client_secret=x"), nil, 401, "invalid_client"},
		{"a secret by a public client", "POST", oauthapi.TokenPath, form("client_id=spa&client_secret=x"), nil, 401, "invalid_client"},
		{"a confidential client with its id alone", "POST", oauthapi.TokenPath, form("client_id=orders"), nil, 401, "invalid_client"},
		{"nothing at all", "POST", oauthapi.TokenPath, tokenForm, nil, 401, "invalid_client"},
		{"a wrong secret", "POST", oauthapi.TokenPath, tokenForm, []string{"Authorization", basicAuth("orders", "."+secret[1:])},
			401, "invalid_client"},
		{"an unknown client", "POST", oauthapi.TokenPath, tokenForm, []string{"Authorization", basicAuth("nobody", secret)},
			401, "invalid_client"},
		{"an unknown grant", "POST", oauthapi.TokenPath, "grant_type=urn:x&" + good, nil, 400, "unsupported_grant_type"},
		{"a grant that is not registered for it", "POST", oauthapi.TokenPath, form("client_id=spa"), nil, 400, "unauthorized_client"},
		{"a scope beyond", "POST", oauthapi.TokenPath, form("scope=admin"), auth, 400, "invalid_scope"},
		{"a scope with a quote", "POST", oauthapi.TokenPath, form("scope=%22"), auth, 400, "invalid_scope"},
		{"ten thousand scopes", "POST", oauthapi.TokenPath, form("scope=" + strings.Repeat("read+", 10_000) + "read"),
			auth, 400, "invalid_scope"},
		{"an unregistered resource", "POST", oauthapi.TokenPath, form("resource=https://evil.example"), auth, 400, "invalid_target"},
		{"a relative resource", "POST", oauthapi.TokenPath, form("resource=orders-api"), auth, 400, "invalid_target"},
		{"an unregistered audience", "POST", oauthapi.TokenPath, form("audience=x"), auth, 400, "invalid_target"},
		{"an assertion without its type", "POST", oauthapi.TokenPath, form("client_assertion=a.b.c"), nil, 400, "invalid_request"},
		{"a type without an assertion", "POST", oauthapi.TokenPath, form(assertion[1:strings.LastIndex(assertion, "&")]),
			nil, 400, "invalid_request"},
		{"an assertion of another type", "POST", oauthapi.TokenPath, form("client_assertion=a.b.c&client_assertion_type=saml"), nil, 400, "invalid_request"},
		{"a body over 64 KiB", "POST", oauthapi.TokenPath, form("x=" + strings.Repeat("a", 70_000)), nil, 413, "invalid_request"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			resp := n.do(t, tt.method, tt.path, tt.body, tt.header...)
			resp.expectStatus(t, tt.status, tt.code)
			challenge := resp.header.Get("WWW-Authenticate")
			usedBasic := len(tt.header) > 1 && strings.HasPrefix(tt.header[1], "Basic ")
			assert.Equal(t, tt.status == 401 && usedBasic, strings.HasPrefix(challenge, `Basic realm="keyraft"`), challenge)
			if tt.status == 405 && resp.header.Get("Allow") != "POST" {
				t.Errorf("Allow is %q", resp.header.Get("Allow"))
			}
		})
	}

	assert.NotContains(t, n.log.String(), secret, "a secret stands in the log")
	assert.NotContains(t, n.log.String(), posted, "a secret stands in the log")

	firstResp := n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", "."+secret[1:]))
	two := n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("nobody", secret))
	assert.Equal(t, two.text, firstResp.text, "%s for a wrong secret, %s for an unknown client", firstResp.text, two.text)
}

func TestSecretsWithOddCharactersInBasic(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, clients.Registration{ClientID: "a:b"})
	n.token(t, "a:b", secret, "")
	raw := "bAsIc " + base64.StdEncoding.EncodeToString([]byte("a%3ab:"+secret))
	n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", raw).expectStatus(t, 200, "")
}

// TestDisabledClientOrTenantGetsNoToken checks that disabling a client or tenant takes effect at the token endpoint.
func TestDisabledClientOrTenantGetsNoToken(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	ask := func() *response {
		return n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret))
	}
	ask().expectStatus(t, 200, "")
	off := false
	disabled := orders
	disabled.Enabled = &off
	_, err := n.svc.Clients.Update(context.Background(), n.view(), "default", "orders", &disabled, 0)
	require.NoError(t, err)
	ask().expectStatus(t, 401, "invalid_client")
	enabled := orders
	enabled.Enabled = new(true)
	_, err = n.svc.Clients.Update(context.Background(), n.view(), "default", "orders", &enabled, 0)
	require.NoError(t, err)
	ask().expectStatus(t, 200, "")
	tenant := n.view().Tenant("default")
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "default", Disabled: true}, Expect: tenant.GetGeneration()})
	ask().expectStatus(t, 401, "invalid_client")
}

// TestTenantSettingsShapeTheToken tests tenant settings for scope narrowing, default audience, lifetimes and signing
// algorithm.
func TestTenantSettingsShapeTheToken(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	tenant := n.view().Tenant("default")
	n.must(t, &command.PutTenant{Expect: tenant.GetGeneration(), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{
		NarrowScopes: true, DefaultAudience: "https://all.example", AccessTokenLifetime: 120, SigningAlg: "EdDSA",
	}}})
	resp := n.do(t, "POST", oauthapi.TokenPath, tokenForm+"&scope=admin+read", "Authorization", basicAuth("orders", secret))
	resp.expectStatus(t, 200, "")
	assert.Equal(t, "read", resp.json["scope"], "answer %s", resp.text)
	assert.Equal(t, 120.0, resp.json["expires_in"])
	parsed, err := jwt.ParseSigned(resp.json["access_token"].(string), []jose.SignatureAlgorithm{jose.EdDSA})
	require.NoError(t, err)
	var claims jwt.Claims
	err = parsed.UnsafeClaimsWithoutVerification(&claims)
	require.NoError(t, err, "%v", claims.Audience)
	assert.True(t, slices.Equal(claims.Audience, []string{"https://all.example"}), "%v", claims.Audience)
}

// TestTenantsAreApart checks that client credentials are invalid in another tenant, and that each tenant's
// tokens have its own issuer.
func TestTenantsAreApart(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	row, err := tokens.NewSigningKey(n.ring, "acme", "ES256")
	require.NoError(t, err)
	n.must(t, &command.PutSigningKey{Key: row})
	secret := n.createClient(t, orders)
	acme := n.createTenantClient(t, "acme", orders)
	n.do(t, "POST", "/t/acme"+oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret)).expectStatus(t,
		401, "invalid_client")
	n.do(t, "POST", "/t/nobody"+oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret)).expectStatus(t,
		401, "invalid_client")
	resp := n.do(t, "POST", "/t/acme"+oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", acme))
	resp.expectStatus(t, 200, "")
	parsed, err := jwt.ParseSigned(resp.json["access_token"].(string), []jose.SignatureAlgorithm{jose.ES256})
	require.NoError(t, err)
	var claims jwt.Claims
	err = parsed.UnsafeClaimsWithoutVerification(&claims)
	require.NoError(t, err)
	assert.Equal(t, issuer+"/t/acme", claims.Issuer)
	assert.True(t, slices.Equal(claims.Audience, []string{issuer + "/t/acme"}), "%+v", claims)
	// A client of the root sees nothing of acme's token, at either address.
	n.introspect(t, "orders", secret, resp.json["access_token"].(string)).wantInactive(t)
}

// startWithRemoteRegistry is like start, but the test changes clients through a second node
// that never lags.
func startWithRemoteRegistry(t *testing.T) *node {
	t.Helper()
	n := start(t)
	other, err := testserver.Assemble(n.Node, testserver.Config{Now: n.Now})
	require.NoError(t, err)
	n.svc.Clients = other.Clients
	return n
}

// TestLaggingNodeFindsNewClientsAndSecrets checks that a lagging node finds clients, secrets and permissions added
// on another node. A write based on a stale record must be reevaluated.
func TestLaggingNodeFindsNewClientsAndSecrets(t *testing.T) {
	t.Parallel()
	n := startWithRemoteRegistry(t)
	n.lagging.Store(n.view())
	opaque := orders
	opaque.AccessTokenFormat = "opaque"
	secret := n.createClient(t, opaque)
	n.token(t, "orders", secret, "")
	n.lagging.Store(n.view())
	wider := opaque
	wider.Scope = "read write admin"
	_, err := n.svc.Clients.Update(context.Background(), n.testEnv.view(), "default", "orders", &wider, 0)
	require.NoError(t, err)
	n.token(t, "orders", secret, "&scope=admin") // refused on the old record, granted on the new
	n.lagging.Store(n.lagging.Load())
	n.token(t, "orders", secret, "&scope=read") // granted on the old one, refused by Apply as stale, decided again
	off := false
	wider.Enabled = &off
	_, err = n.svc.Clients.Update(context.Background(), n.testEnv.view(), "default", "orders", &wider, 0)
	require.NoError(t, err)
	resp := n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret))
	resp.expectStatus(t, 401, "invalid_client")
}

// TestRetryOnAFreshViewAuthenticatesAgain checks that a retry on a fresh view authenticates the client again.
// Otherwise the token's newer head would escape the revocation made with the rotation.
func TestRetryOnAFreshViewAuthenticatesAgain(t *testing.T) {
	t.Parallel()
	for name, format := range map[string]string{"refused by Apply as stale": "opaque", "a scope that the old record lacks": "jwt"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startWithRemoteRegistry(t)
			reg := orders
			reg.AccessTokenFormat = format
			leaked := n.createClient(t, reg)
			n.lagging.Store(n.view())
			reg.Scope += " admin"
			ctx := context.Background()
			_, err := n.svc.Clients.Update(ctx, n.testEnv.view(), "default", "orders", &reg, 0)
			require.NoError(t, err)
			for range 2 { // two secrets are live at most
				_, err := n.svc.Clients.RotateSecret(ctx, n.testEnv.view(), "default", "orders", clients.UntilNext, 0)
				require.NoError(t, err)
			}
			scope := "&scope=read"
			if format == "jwt" {
				scope = "&scope=admin"
			}
			resp := n.do(t, "POST", oauthapi.TokenPath, "grant_type=client_credentials"+scope, "Authorization", basicAuth("orders", leaked))
			resp.expectStatus(t, 401, "invalid_client")
		})
	}
}

// TestOnlyWritesFailWithoutAQuorum checks that requests that write get 503 with Retry-After, and that others succeed. An
// unknown client is not reported as invalid while that cannot be confirmed.
func TestOnlyWritesFailWithoutAQuorum(t *testing.T) {
	t.Parallel()
	n := start(t)
	jwtSecret := n.createClient(t, orders)
	opaqueSecret := n.createClient(t, clients.Registration{ClientID: "opaque", AccessTokenFormat: "opaque"})
	token := n.token(t, "orders", jwtSecret, "")
	errNoQuorum := command.ErrUnavailable
	n.mu.Lock()
	n.propose = func(command.Command) error { return fmt.Errorf("ask the leader: %w", errNoQuorum) }
	n.mu.Unlock()
	n.token(t, "orders", jwtSecret, "")
	resp := n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("opaque", opaqueSecret))
	resp.expectStatus(t, 503, "temporarily_unavailable")
	assert.NotEmpty(t, resp.header.Get("Retry-After"), "Retry-After is missing")
	resp = n.do(t, "POST", oauthapi.RevokePath, "token="+token, "Authorization", basicAuth("orders", jwtSecret))
	resp.expectStatus(t, 503, "temporarily_unavailable") // 2xx only after the commit
	n.mu.Lock()
	errNoQuorum = command.ErrOutcomeUnknown
	n.mu.Unlock()
	n.do(t, "POST", oauthapi.RevokePath, "token="+token, "Authorization", basicAuth("orders", jwtSecret)).expectStatus(t,
		503, "outcome_unknown")
	for err, status := range map[error]bool{
		command.ErrUnavailable: true, command.ErrOutcomeUnknown: true, command.EpochChanged: true, errors.New("x"): false,
	} {
		assert.Equal(t, status, oauthapi.TranslateError(err) != nil, "Translate(%v) gives an answer", err)
	}
}

// TestNodePausedWhileSigningWithholdsTheToken checks that a node withholds a signed token if it can no longer
// confirm that its state is fresh.
func TestNodePausedWhileSigningWithholdsTheToken(t *testing.T) {
	t.Parallel()
	n := start(t)
	secret := n.createClient(t, orders)
	n.token(t, "orders", secret, "")
	n.paused.Store(2) // the request's view, and nothing after it
	resp := n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", secret))
	resp.expectStatus(t, 503, "temporarily_unavailable")
	assert.Nil(t, resp.json["access_token"])
	assert.NotEmpty(t, resp.header.Get("Retry-After"))
	n.paused.Store(3)
	resp = n.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("orders", "wrong"))
	resp.expectStatus(t, 401, "invalid_client") // a linearizable read needs no extra freshness check
	n.paused.Store(0)
	n.token(t, "orders", secret, "")
}

// TestClientAssertionsAreValidated checks the validation of client assertions.
func TestClientAssertionsAreValidated(t *testing.T) {
	t.Parallel()
	n := start(t)
	keys, thief := newKeyPair(t), newKeyPair(t)
	n.createClient(t, clients.Registration{ClientID: "signer", AuthMethod: "private_key_jwt", JWKS: keys.jwks})
	n.createClient(t, clients.Registration{ClientID: "old", AuthMethod: "private_key_jwt", JWKS: keys.jwks, AudienceIsEndpoint: true})
	n.createClient(t, clients.Registration{ClientID: "strict", AuthMethod: "private_key_jwt", JWKS: keys.jwks, AuthSigningAlg: "ES256"})

	now, serial := n.now().Unix(), 0
	claims := func(change map[string]any) map[string]any {
		serial++
		out := map[string]any{"iss": "signer", "sub": "signer", "aud": issuer, "jti": fmt.Sprint("j", serial), "iat": now, "exp": now + 60}
		for name, value := range change {
			if out[name] = value; value == nil {
				delete(out, name)
			}
		}
		return out
	}

	type m = map[string]any
	old := m{"iss": "old", "sub": "old"}
	with := func(base m, extra m) m {
		out := m{}
		for _, from := range []m{base, extra} {
			for name, value := range from {
				out[name] = value
			}
		}
		return out
	}

	tests := []struct {
		name, typ string
		change    m
		extra     string
		by        *keyPair
		ok        bool
	}{
		{name: "as it should be", ok: true},
		{name: "with the explicit type", typ: "client-authentication+jwt", ok: true},
		{name: "typ JWT", typ: "JWT", ok: true},
		{name: "aud in a list of one", change: m{"aud": []string{issuer}}, ok: true},
		{name: "its client_id beside it", extra: "&client_id=signer", ok: true},
		{name: "signed by somebody else", by: thief},
		{name: "another client_id beside it", extra: "&client_id=old"},
		{name: "aud is the token endpoint", change: m{"aud": issuer + oauthapi.TokenPath}},
		{name: "aud is the introspection endpoint", change: m{"aud": issuer + oauthapi.IntrospectPath}},
		{name: "aud is the PAR endpoint", change: m{"aud": issuer + oauthapi.PARPath}},
		{name: "aud in other letters", change: m{"aud": strings.ToUpper(issuer)}},
		{name: "aud is empty", change: m{"aud": []string{}}},
		{name: "aud has another server beside us", change: m{"aud": []string{issuer, "https://other.example"}}},
		{name: "aud is another tenant", change: m{"aud": issuer + "/t/acme"}},
		{name: "aud with a slash at the end", change: m{"aud": issuer + "/"}},
		{name: "aud is a number", change: m{"aud": 5}},
		{name: "aud is missing", change: m{"aud": nil}},
		{name: "the token endpoint, by a client registered for it", change: with(old, m{"aud": issuer + oauthapi.TokenPath}), ok: true},
		{name: "the issuer, by a client registered for the endpoint", change: old, ok: true},
		{name: "another endpoint, by a client registered for the token endpoint", change: with(old, m{"aud": issuer + oauthapi.RevokePath})},
		{name: "iss is not sub", change: m{"iss": "old"}},
		{name: "no sub", change: m{"sub": nil}},
		{name: "no jti", change: m{"jti": nil}},
		{name: "a jti of a kilobyte", change: m{"jti": strings.Repeat("a", 1024)}},
		{name: "no exp", change: m{"exp": nil}},
		{name: "expired", change: m{"exp": now - 61, "iat": now - 100}},
		{name: "a life of two hours", change: m{"exp": now + 7200}},
		{name: "exp far ahead without iat", change: m{"exp": now + 1_000_000, "iat": nil}},
		{name: "iat in the future", change: m{"iat": now + 600, "exp": now + 660}},
		{name: "an unknown client", change: m{"iss": "nobody", "sub": "nobody"}},
		{name: "an algorithm that the client did not register", change: m{"iss": "strict", "sub": "strict"}},
		{name: "typ of an access token", typ: "at+jwt"},
		{name: "typ of a DPoP proof", typ: "dpop+jwt"},
	}

	send := func(assertion, extra string) *response {
		return n.do(t, "POST", oauthapi.TokenPath, tokenForm+extra+"&client_assertion="+assertion+
			"&client_assertion_type="+url.QueryEscape("urn:ietf:params:oauth:client-assertion-type:jwt-bearer"))
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			by := keys
			if tt.by != nil {
				by = tt.by
			}
			resp := send(by.sign(t, tt.typ, claims(tt.change)), tt.extra)
			if tt.ok {
				resp.expectStatus(t, 200, "")
			} else {
				resp.expectStatus(t, 401, "invalid_client")
			}
		})
	}

	once := keys.sign(t, "", claims(nil))
	send(once, "").expectStatus(t, 200, "")
	send(once, "").expectStatus(t, 401, "invalid_client")
	second := serve(t, n.testEnv) // another node of the same cluster, and the same node after a restart
	second.do(t, "POST", oauthapi.TokenPath, tokenForm+"&client_assertion="+once+
		"&client_assertion_type="+url.QueryEscape("urn:ietf:params:oauth:client-assertion-type:jwt-bearer")).expectStatus(t, 401, "invalid_client")

	// The jti is stored while the assertion is valid. At exp + skew it has expired and its row is deleted.
	n.advanceClock(119 * time.Second)
	n.must(t, &command.Expire{UpTo: n.clock.Load(), Limit: 100})
	send(once, "").expectStatus(t, 401, "invalid_client")
	n.advanceClock(2 * time.Minute)
	n.must(t, &command.Expire{UpTo: n.clock.Load(), Limit: 100})
	send(once, "").expectStatus(t, 401, "invalid_client")

	// An access token is not accepted as an assertion.
	secret := n.createClient(t, orders)
	send(n.token(t, "orders", secret, ""), "").expectStatus(t, 401, "invalid_client")
}

// TestAssertionIsAcceptedOnceAcrossNodes checks that only one of many concurrent uses on two nodes succeeds (I3).
func TestAssertionIsAcceptedOnceAcrossNodes(t *testing.T) {
	t.Parallel()
	n := start(t)
	keys := newKeyPair(t)
	n.createClient(t, clients.Registration{ClientID: "signer", AuthMethod: "private_key_jwt", JWKS: keys.jwks})
	nodes := []*node{n, serve(t, n.testEnv)}
	now := n.now().Unix()
	body := tokenForm + "&client_assertion=" + keys.sign(t, "", map[string]any{
		"iss": "signer", "sub": "signer", "aud": issuer, "jti": "one", "exp": now + 60,
	}) +
		"&client_assertion_type=" + url.QueryEscape("urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
	statuses := make(chan int, 40)
	for i := range cap(statuses) {
		go func() { statuses <- nodes[i%2].do(t, "POST", oauthapi.TokenPath, body).status }()
	}
	granted := 0
	for range cap(statuses) {
		switch s := <-statuses; s {
		case 200:
			granted++
		case 401:
		default:
			t.Errorf("status %d", s)
		}
	}
	assert.Equal(t, 1, granted)
}

// tokenContext returns a token request context and the handler to call with it.
func (n *node) tokenContext(t testing.TB, id, secret string) (*fasthttp.RequestCtx, func(*fasthttp.RequestCtx, *state.View) error) {
	t.Helper()
	i := slices.IndexFunc(n.routes, func(r httpapi.Route) bool { return r.Path == oauthapi.TokenPath })
	c := new(fasthttp.RequestCtx)
	c.Request.Header.SetMethod("POST")
	c.Request.Header.SetContentType("application/x-www-form-urlencoded")
	c.Request.Header.Set("Authorization", basicAuth(id, secret))
	c.Request.SetBodyString(tokenForm + "&scope=read")
	return c, n.routes[i].Serve
}

// TestTokenAllocations checks that the handler makes at most five allocations. EdDSA signing itself
// makes at most one.
func TestTokenAllocations(t *testing.T) {
	if raceEnabled {
		// KEYRAFT_REQUIRE does not apply, because no program is missing. make test runs this without -race.
		t.Skip("the race detector empties pools at random")
	}
	n := start(t)
	eddsa := orders
	eddsa.ClientID = "eddsa"
	eddsa.SigningAlg = "EdDSA"
	c, serve := n.tokenContext(t, "eddsa", n.createClient(t, eddsa))
	v := n.view()
	got := testing.AllocsPerRun(500, func() {
		if err := serve(c, v); err != nil {
			t.Fatal(err)
		}
	})
	assert.LessOrEqual(t, got, float64(5))
}

func BenchmarkTokenHandler(b *testing.B) {
	n := start(b)
	for _, alg := range []string{"ES256", "EdDSA"} {
		b.Run(alg, func(b *testing.B) {
			r := orders
			r.ClientID = alg
			r.SigningAlg = alg
			c, serve := n.tokenContext(b, alg, n.createClient(b, r))
			v := n.view()
			b.ReportAllocs()
			for b.Loop() {
				if err := serve(c, v); err != nil {
					b.Fatal(err)
				}
			}
		})
	}

	b.Run("opaque", func(b *testing.B) {
		r := orders
		r.ClientID = "opaque"
		r.AccessTokenFormat = "opaque"
		c, serve := n.tokenContext(b, "opaque", n.createClient(b, r))
		v := n.view()
		b.ReportAllocs()
		for b.Loop() {
			if err := serve(c, v); err != nil {
				b.Fatal(err)
			}
		}
	})
}
