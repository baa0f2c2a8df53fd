package core_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestValidate(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(c.start())
	cfg.Audience = []string{"api", "api2"}
	cfg.APIs = []match.API{
		{Name: "orders", Scopes: []string{"read"}}, {Name: "admin", Scopes: []string{"read", "admin"}},
		{Name: "own", Audience: []string{"own"}}, {Name: "okta-only", KeyManagers: []string{"okta"}},
	}
	g, _ := startGateway(t, cfg)
	waitForSync(t, g, c)

	now := time.Now().Unix()
	good := c.mint(nil)
	foreign := newFakeCluster(t, "c1")
	flip := func(token string) string {
		i := strings.LastIndexByte(token, '.') + 5
		other := byte('A')
		if token[i] == 'A' {
			other = 'B'
		}
		return token[:i] + string(other) + token[i+1:]
	}

	tests := []struct {
		name string
		r    core.Request
		want core.Reason
	}{
		{"a good token passes", core.Request{Token: good}, ""},
		{"the scheme has no case", core.Request{Token: good, Scheme: "bEARER"}, ""},
		{"no token", core.Request{}, core.NoToken},
		{"another scheme", core.Request{Token: good, Scheme: "Basic"}, core.BadScheme},
		{"a bearer token with the scheme DPoP", core.Request{Token: good, Scheme: "DPoP", DPoP: "x"}, core.Unbound},
		{"an API with a scope that the token has", core.Request{Token: good, API: "orders"}, ""},
		{"an API with a scope that it lacks", core.Request{Token: good, API: "admin"}, core.InsufficientScope},
		{"an API with an audience of its own", core.Request{Token: good, API: "own"}, core.WrongAudience},
		{"that audience", core.Request{Token: c.mint(map[string]any{"aud": []string{"x", "own"}}), API: "own"}, ""},
		{"an API of another key manager", core.Request{Token: good, API: "okta-only"}, core.KeyManagerNotAtAPI},
		{"an API that is not known", core.Request{Token: good, API: "nowhere"}, core.UnknownAPI},
		{"a header that is not a token", core.Request{Token: "hello"}, core.Malformed},
		{"a very long token", core.Request{Token: strings.Repeat("a", 1<<20)}, core.Malformed},
		{"a flipped signature", core.Request{Token: flip(good)}, core.BadSignature},
		{"a key of the same name and another cluster", core.Request{Token: foreign.mint(nil)}, core.BadSignature},
		{"an issuer nobody vouches for", core.Request{Token: c.mint(map[string]any{"iss": "https://evil.example"})}, core.UnknownIssuer},
		{"an ID token", core.Request{
			Token: sign(t, c.keys[0], "JWT", map[string]any{"iss": issuer, "aud": "api", "exp": now + 60, "ev": "1.0"}),
		}, core.WrongType},
		{"a token that expired beyond the skew", core.Request{Token: c.mint(map[string]any{"exp": now - 61})}, core.Expired},
		{"one within it", core.Request{Token: c.mint(map[string]any{"exp": now - 50})}, ""},
		{"one that is not valid yet", core.Request{Token: c.mint(map[string]any{"nbf": now + 120})}, core.NotYetValid},
		{"one without exp", core.Request{Token: c.mint(map[string]any{"exp": nil})}, core.Malformed},
		{"one of ours without ev", core.Request{Token: c.mint(map[string]any{"ev": nil})}, core.Malformed},
		{"another audience", core.Request{Token: c.mint(map[string]any{"aud": "other"})}, core.WrongAudience},
		{"a token bound by DPoP sent as bearer", core.Request{Token: c.mint(map[string]any{"cnf": map[string]any{"jkt": "x"}})}, core.Bound},
		{"a token bound to something unknown", core.Request{Token: c.mint(map[string]any{"cnf": map[string]any{"zzz": "x"}})}, core.Bound},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			for _, what := range []string{"first", "again, cached"} {
				who, err := g.Validate(context.Background(), tt.r)
				assert.Equal(t, tt.want, reasonOrNone(err), what)
				assert.Equal(t, err != nil, who == nil, "%s: identity %v with error %v", what, who, err)
				if err != nil && len(tt.r.Token) > 8 && strings.Contains(err.Error(), tt.r.Token[:8]) {
					t.Errorf("%s: the error holds part of the token", what)
				}
			}
		})
	}

	who, err := g.Validate(context.Background(), core.Request{Token: good})
	require.NoError(t, err)
	assert.Equal(t, "alice", who.Subject)
	assert.Equal(t, "user", who.Principal)
	assert.Equal(t, "orders", who.ClientID)
	assert.Equal(t, "default", who.Tenant)
	assert.Equal(t, match.Resident, who.KeyManager)
	assert.Equal(t, "read write", who.Scope)
	assert.True(t, who.HasScope("write"), "%+v", who)
	assert.False(t, who.HasScope("rea"), "%+v", who)
	assert.Contains(t, who.Claims(), `"jti"`)
	assert.NotContains(t, fmt.Sprintf("%v %+v", who, who), "jti", "printing an identity shows its claims")
}

// TestEncryptedTokenIsRefusedUntilDecrypted checks that a gateway rejects a token encrypted for a resource server. After the key's
// owner decrypts it, the inner token is validated normally.
func TestEncryptedTokenIsRefusedUntilDecrypted(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		cfg := c.config(c.start())
		cfg.Audience = []string{"api"}
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)

		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		signed := c.mint(nil)
		encrypter, err := jose.NewEncrypter(jose.A128GCM, jose.Recipient{Algorithm: jose.ECDH_ES, Key: &key.PublicKey},
			(&jose.EncrypterOptions{}).WithContentType("JWT"))
		require.NoError(t, err)
		object, err := encrypter.Encrypt([]byte(signed))
		require.NoError(t, err)
		encrypted, err := object.CompactSerialize()
		require.NoError(t, err)

		who, err := g.Validate(t.Context(), core.Request{Token: encrypted})
		assert.Nil(t, who, "a gateway without the key: %v", err)
		assert.Equal(t, core.Malformed, core.ReasonOf(err), "a gateway without the key")

		object, err = jose.ParseEncryptedCompact(encrypted, []jose.KeyAlgorithm{jose.ECDH_ES}, []jose.ContentEncryption{jose.A128GCM})
		require.NoError(t, err)
		inner, err := object.Decrypt(key)
		require.NoError(t, err, "its owner")
		require.Equal(t, signed, string(inner), "its owner")

		who, err = g.Validate(t.Context(), core.Request{Token: string(inner)})
		require.NoError(t, err, "the token inside")
		assert.Equal(t, "alice", who.Subject, "the token inside")
	})
}

func TestExpiryReachesTheCache(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		k := newClock()
		cfg := c.config(c.start())
		cfg.Clock = k.clock()
		cfg.MaxStaleness = time.Hour
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		token := c.mint(map[string]any{"exp": time.Now().Unix() + 30})
		assertReason(t, g, token, "")
		k.suspend(85 * time.Second)
		assertReason(t, g, token, "")
		k.suspend(6 * time.Second)
		assertReason(t, g, token, core.Expired)
		assertReason(t, g, token, core.Expired)
	})
}

// TestOpaqueTokensAreIntrospectedAndCached checks that concurrent callers share one introspection, the result is cached briefly, and a
// revocation applies immediately.
func TestOpaqueTokensAreIntrospectedAndCached(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		n := c.start()
		k := newClock()
		cfg := c.config(n)
		cfg.Clock = k.clock()
		cfg.MaxStaleness = time.Hour
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		now := time.Now().Unix()
		answer := func(client string) map[string]any {
			return map[string]any{
				"active": true, "client_id": client, "sub": "bob", "jti": "j-" + client, "scope": "read", "exp": now + 600, "ev": "1.0", "iss": issuer,
			}
		}
		bound := answer("c")
		bound["cnf"] = map[string]any{"jkt": "x"}
		c.mu.Lock()
		c.opaque["kr1_aaaa"], c.opaque["kr1_bbbb"], c.opaque["kr1_cccc"] = answer("a"), answer("b"), bound
		delete(c.opaque["kr1_bbbb"], "iss")
		c.mu.Unlock()

		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { assertReason(t, g, "kr1_aaaa", "") })
		}
		wg.Wait()
		assert.EqualValues(t, 1, n.introspections.Load())
		assertReason(t, g, "kr1_bbbb", "")
		assertReason(t, g, "kr1_cccc", core.Bound)
		assertReason(t, g, "kr1_unknown", core.Inactive)
		assertReason(t, g, "kr1_a b", core.Malformed)
		assertReason(t, g, "kr1_"+strings.Repeat("a", 600), core.Malformed)

		c.revoke("token", "j-a")
		c.revoke("client", "b")
		waitForSync(t, g, c)
		assertReason(t, g, "kr1_aaaa", core.Revoked) // from memory: the node would still say active
		assertReason(t, g, "kr1_bbbb", core.Revoked)

		asked := n.introspections.Load()
		c.mu.Lock()
		c.opaque["kr1_dddd"] = answer("d")
		c.mu.Unlock()
		assertReason(t, g, "kr1_dddd", "")
		c.mu.Lock()
		delete(c.opaque, "kr1_dddd")
		c.mu.Unlock()
		assertReason(t, g, "kr1_dddd", "") // within the bound
		k.suspend(6 * time.Second)
		assertReason(t, g, "kr1_dddd", core.Inactive)
		assert.EqualValues(t, 2, n.introspections.Load()-asked)
		n.stop()
		assertReason(t, g, "kr1_eeee", core.Unreachable)
	})
}

// TestOpaqueTokenOfAnotherTenantIsRefused checks that a gateway accepts only its own tenant's opaque tokens,
// although it can introspect those of all tenants. Otherwise users with the same name could be confused.
// A node forgets an expired opaque token, and could then no longer revoke it.
func TestNoIntrospectionIsCachedBeyondTheTokensExpiry(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		c.mu.Lock()
		c.opaque["kr1_aaaa"] = map[string]any{
			"active": true, "client_id": "a", "sub": "bob", "jti": "j", "exp": time.Now().Unix() + 1, "ev": "1.0", "iss": issuer,
		}
		c.mu.Unlock()
		assertReason(t, g, "kr1_aaaa", "")
		c.mu.Lock()
		delete(c.opaque, "kr1_aaaa")
		c.mu.Unlock()
		time.Sleep(time.Second)
		assertReason(t, g, "kr1_aaaa", core.Inactive)
	})
}

func TestOpaqueTokenOfAnotherTenantIsRefused(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		c.others = []wire.Issuer{{Tenant: "acme", Issuer: issuer + "/t/acme", JWKS: c.jwks()}}
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		for token, iss := range map[string]string{"kr1_acme": issuer + "/t/acme", "kr1_gone": issuer + "/t/gone"} {
			c.mu.Lock()
			c.opaque[token] = map[string]any{
				"active": true, "client_id": "orders", "sub": "alice", "jti": token, "scope": "read",
				"exp": time.Now().Unix() + 600, "ev": "1.0", "iss": iss,
			}
			c.mu.Unlock()
			assertReason(t, g, token, core.UnknownIssuer)
		}
	})
}

// TestJWTOfAnotherTenantIsRefused checks that a gateway for acme's APIs accepts only tokens from acme or its key
// managers. The same username in another tenant is a different user.
func TestJWTOfAnotherTenantIsRefused(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		c.others = []wire.Issuer{{Tenant: "acme", Issuer: issuer + "/t/acme", JWKS: c.jwks()}}
		cfg := c.config(c.start())
		cfg.Tenant = "acme"
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		assertReason(t, g, c.mint(map[string]any{"iss": issuer + "/t/acme"}), "")
		for range 2 { // uncached, then cached
			assertReason(t, g, c.mint(map[string]any{"jti": "one"}), core.UnknownIssuer)
		}
	})
}

// TestTenantRestrictsRequestsWithoutAPI checks that naming a tenant, or using a single-tenant credential, restricts
// tokens to that tenant. Otherwise JWTs of all the credential's tenants are accepted.
func TestTenantRestrictsRequestsWithoutAPI(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		credential, config, request string // the tenant that each one names
		own, acme                   core.Reason
	}{
		"nobody says":                    {},
		"the credential is for both":     {credential: "acme default"},
		"the credential is for all":      {credential: wire.AllTenants},
		"the credential is for default":  {credential: "default", acme: core.UnknownIssuer},
		"the credential is for acme":     {credential: "acme", own: core.UnknownIssuer},
		"the configuration says default": {config: "default", acme: core.UnknownIssuer},
		"it goes before the credential":  {credential: "default", config: "acme", own: core.UnknownIssuer},
		"the request says default":       {request: "default", acme: core.UnknownIssuer},
		"it goes before both":            {credential: "acme", config: "acme", request: "default", acme: core.UnknownIssuer},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				c := newFakeCluster(t, "c1")
				c.others = []wire.Issuer{{Tenant: "acme", Issuer: issuer + "/t/acme", JWKS: c.jwks()}}
				c.covers = tt.credential
				cfg := c.config(c.start())
				cfg.Tenant = tt.config
				cfg.APIs = []match.API{{Name: "local"}}
				g, _ := startGateway(t, cfg)
				waitForSync(t, g, c)

				for iss, reason := range map[string]core.Reason{issuer: tt.own, issuer + "/t/acme": tt.acme} {
					token := c.mint(map[string]any{"iss": iss})
					for _, api := range []string{"", "", "local"} { // uncached, cached, and at an API of the gateway's own
						_, err := g.Validate(t.Context(), core.Request{Token: token, Tenant: tt.request, API: api})
						assert.Equal(t, reason, reasonOrNone(err), "a token of %s", iss)
					}
				}
			})
		})
	}
}

// TestConcurrentValidationSeesPublishedRevocations validates concurrently with the sync loop. Every call that starts
// after a head is published must reject tokens revoked up to that head.
func TestConcurrentValidationSeesPublishedRevocations(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(c.start())
	var head atomic.Uint64
	cfg.OnSync = func(_, h uint64) { head.Store(h) }
	g, _ := startGateway(t, cfg)
	waitForSync(t, g, c)
	tokens := make([]string, 40)
	for i := range tokens {
		tokens[i] = c.mint(map[string]any{"jti": fmt.Sprint("j", i), "ev": "1.0"})
	}

	done := make(chan struct{})
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				n := i % len(tokens)
				known := head.Load()
				if got := rejectionReason(g, tokens[n]); uint64(n) < known && got != core.Revoked {
					t.Errorf("token %d at head %d gets %q", n, known, got)
					return
				}
			}
		})
	}

	for i := range tokens {
		c.revoke("token", fmt.Sprint("j", i))
	}
	waitForSync(t, g, c)
	close(done)
	wg.Wait()

	for _, token := range tokens {
		assertReason(t, g, token, core.Revoked)
	}
}

func TestNewRefusesInvalidConfig(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	good := c.config(c.start())

	tests := []struct {
		name   string
		change func(*core.Config)
	}{
		{"no nodes", func(c *core.Config) { c.Nodes = nil }},
		{"a node that is no URL", func(c *core.Config) { c.Nodes = []string{"sts:9443"} }},
		{"a node with a password", func(c *core.Config) { c.Nodes = []string{"https://a:b@sts"} }},
		{"no credential", func(c *core.Config) { c.CredentialFile = "" }},
		{"two credentials", func(c *core.Config) { c.Credential = func(context.Context) (string, error) { return "x", nil } }},
		{"a credential file that is not there", func(c *core.Config) { c.CredentialFile += "x" }},
		{"an unknown fail mode", func(c *core.Config) { c.FailMode = "ajar" }},
		{"a bound that is too short", func(c *core.Config) { c.MaxStaleness = time.Millisecond }},
		{"an instance that would need escapes", func(c *core.Config) { c.Instance = "a&b" }},
		{"an API twice", func(c *core.Config) { c.APIs = []match.API{{Name: "a"}, {Name: "a"}} }},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := good
			tt.change(&cfg)
			_, err := core.New(cfg)
			assert.Error(t, err, "taken")
		})
	}
}

func TestAnIntrospectedTokenFromTheFutureNeverPasses(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		now := time.Now().Unix()
		c.mu.Lock()
		c.opaque["kr1_aaaa"] = map[string]any{"active": true, "client_id": "a", "iat": now + 3600, "exp": now + 7200, "ev": "1.0"}
		c.mu.Unlock()
		assertReason(t, g, "kr1_aaaa", core.NotYetValid)
	})
}

func TestARefusalNamesTheScopeOrAudienceThatATokenLacks(t *testing.T) {
	c := newFakeCluster(t, "c1")
	cfg := c.config(c.start())
	cfg.Audience = []string{"api"}
	cfg.APIs = []match.API{
		{Name: "all", Scopes: []string{"read", "admin"}}, {Name: "own", Audience: []string{"https://own.example"}},
		{Name: "any", Operations: []match.Operation{{Path: "/*", Scopes: []string{"audit", "admin"}}}},
	}
	g, _ := startGateway(t, cfg)
	waitForSync(t, g, c)

	for advice, r := range map[string]core.Request{
		"get one with read and admin":     {Token: c.mint(nil), API: "all"},
		"get one with audit or admin":     {Token: c.mint(nil), API: "any", Method: "GET", URL: "/1"},
		"get one for https://own.example": {Token: c.mint(nil), API: "own"},
		"get one for api":                 {Token: c.mint(map[string]any{"aud": "other"})},
	} {
		_, err := g.Validate(t.Context(), r)
		var refusal *core.Refusal
		require.ErrorAs(t, err, &refusal)
		assert.Contains(t, string(refusal.Body()), advice)
	}
}
