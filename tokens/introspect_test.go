package tokens_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// forEachTokenFormat runs a test for each token format, both uncached and cached.
func forEachTokenFormat(t *testing.T, run func(t *testing.T, k *tokenEnv, token func() string)) {
	t.Helper()
	for _, form := range []string{"jwt", "jwt, remembered", "opaque", "opaque, remembered"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			k := newTokenEnv(t, tokens.KeyJobConfig{})
			k.addKeys(t, "ES256")
			client := k.addClient(t, &state.Client{Id: "orders", Application: "shop"})

			run(t, k, func() string {
				remembered := func(token string) string {
					if strings.HasSuffix(form, "remembered") && !k.isActive(t, token) {
						t.Fatal("a new token is not active")
					}
					return token
				}

				if strings.HasPrefix(form, "jwt") {
					c := k.claims("orders")
					c.Application = "shop"
					return remembered(k.mustMintJWT(t, c))
				}

				c := k.view().Client("default", "orders")
				if c == nil {
					c = client
				}
				tenant := k.view().Tenant("default")
				claims := k.claims("orders")
				claims.Application = "shop"
				out, err := k.opaque.AppendToken(context.Background(), nil, k.view(), tenant, c, claims)
				require.NoError(t, err)
				return remembered(string(out))
			})
		})
	}
}

// TestUnauthorizedCallerSeesInactiveToken checks that an unauthorized caller gets the inactive response.
func TestUnauthorizedCallerSeesInactiveToken(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, k *tokenEnv, token func() string) {
		tests := []struct {
			name   string
			caller tokens.Caller
			sees   bool
		}{
			{"the client that got it", tokens.Caller{Client: &state.Client{Tenant: "default", Id: "orders"}}, true},
			{"the API that it is for, by resource", tokens.Caller{
				Client: audienceOf("https://api.example"),
			}, true},
			{"another client that may ask for the same API",
				tokens.Caller{Client: &state.Client{Tenant: "default", Id: "shop", Resources: []string{"https://api.example"}}}, false},
			{"an API of another resource", tokens.Caller{
				Client: audienceOf("https://api.example/other"),
			}, false},
			{"the same API with a slash", tokens.Caller{
				Client: audienceOf("https://api.example/"),
			}, true},
			{"the API that it is for, by client id", tokens.Caller{Client: &state.Client{Tenant: "default", Id: "https://api.example"}}, true},
			{"a client that may see any", auditor("default", "audit"), true},
			{"another client", tokens.Caller{Client: &state.Client{Tenant: "default", Id: "other"}}, false},
			{"an API with a prefix of the audience",
				tokens.Caller{Client: &state.Client{Tenant: "default", Id: "api", Resources: []string{"https://api"}}}, false},
			{"a client of the same id in another tenant", auditor("acme", "orders"), false},
			{"a gateway of all tenants", tokens.Caller{}, true},
			{"a gateway of this tenant", tokens.Caller{Tenants: []string{"default"}}, true},
			{"a gateway of another tenant", tokens.Caller{Tenants: []string{"acme"}}, false},
		}

		text := token()
		for _, tt := range tests {
			a, err := k.intro.Introspect(k.view(), &tt.caller, text)
			require.NoError(t, err, tt.name)
			assert.Equal(t, tt.sees, a.Active, tt.name)
			got := string(a.AppendJSON(nil))
			if !tt.sees && got != `{"active":false}` {
				t.Errorf("%s: %s", tt.name, got)
			}
			if detailed := strings.Contains(got, `"ev":"1.`); tt.sees && detailed != (tt.caller.Client == nil) {
				t.Errorf("%s: %s", tt.name, got)
			}
		}
	})
}

func TestIntrospectionResponseIsComplete(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, k *tokenEnv, token func() string) {
		a, err := k.intro.Introspect(k.view(), &tokens.Caller{}, token())
		require.NoError(t, err)
		var got map[string]any
		require.NoError(t, json.Unmarshal(a.AppendJSON(nil), &got))
		now := float64(k.now().Unix())
		for name, want := range map[string]any{
			"active": true, "scope": "read write", "client_id": "orders", "sub": "orders", "aud": "https://api.example",
			"iss": "https://sts.example", "iat": now, "exp": now + 3600, "token_type": "Bearer", "app": "shop", "gid": got["jti"],
		} {
			assert.Equal(t, want, got[name], name)
		}
		who, err := k.intro.SubjectOf(k.view(), token())
		require.NoError(t, err, "Authenticate")
		require.NotNil(t, who, "Authenticate")
		assert.False(t, who.Bound, "Authenticate")
		assert.Equal(t, "orders", who.ClientID, "Authenticate")
		assert.Equal(t, "default", who.Tenant, "Authenticate")
	})
}

// TestRevocationCoversOnlyEarlierTokens checks that each kind of revocation covers earlier tokens but not later ones, even
// within the same second.
func TestRevocationCoversOnlyEarlierTokens(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, k *tokenEnv, token func() string) {
		for _, target := range []tokens.Target{{ClientID: "orders"}, {Subject: "orders"}, {Application: "shop"}} {
			before := token()
			r, err := k.revoke.RevokeTarget(context.Background(), k.view(), "default", &target)
			require.NoError(t, err, "%+v", target)
			require.NotZero(t, r.Seq, "%+v", target)
			require.GreaterOrEqual(t, r.Head, r.Seq, "%+v", target)
			assert.False(t, k.isActive(t, before), "%+v left an older token active", target)
			assert.True(t, k.isActive(t, token()), "%+v took a newer token back", target)
		}
		one, two := token(), token()
		_, err := k.revoke.RevokeTarget(context.Background(), k.view(), "default", &tokens.Target{Token: one})
		require.NoError(t, err)
		assert.False(t, k.isActive(t, one), "revoking one token took none or both")
		assert.True(t, k.isActive(t, two), "revoking one token took none or both")
		_, err = k.revoke.RevokeTarget(context.Background(), k.view(), "default",
			&tokens.Target{Subject: "orders", IssuedBefore: k.now().Unix() - 10})
		require.NoError(t, err)
		assert.True(t, k.isActive(t, two), "issued_before took a token back that was issued later")
		k.must(t, &command.Revoke{
			Tenant: "default", TargetKind: "keymanager", Target: tokens.ResidentKeyManager, ExpiresAt: k.now().Unix() + 9000,
		})
		assert.False(t, k.isActive(t, two), "the key manager's revocation left its token active")
	})
}

func TestDisabledOrGoneIsInactive(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, k *tokenEnv, token func() string) {
		text := token()
		c := k.view().Client("default", "orders")
		k.must(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "orders", Disabled: true}, Expect: c.GetGeneration()})
		assert.False(t, k.isActive(t, text), "active though its client is disabled")
		c = k.view().Client("default", "orders")
		k.must(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "orders"}, Expect: c.GetGeneration()})
		assert.False(t, k.isActive(t, text), "active again after its client was enabled again")
		text = token()
		tenant := k.view().Tenant("default")
		k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "default", Disabled: true}, Expect: tenant.GetGeneration()})
		assert.False(t, k.isActive(t, text), "active though its tenant is suspended")
		tenant = k.view().Tenant("default")
		k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "default"}, Expect: tenant.GetGeneration()})
		k.must(t, &command.DeleteClient{Tenant: "default", Id: "orders"})
		assert.False(t, k.isActive(t, text), "active though its client is gone")
	})
}

// TestARememberedTokenIsDecidedAnew checks that a cached signature check does not skip the expiry and key
// checks, or apply to a similar token.
func TestARememberedTokenIsDecidedAnew(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, k *tokenEnv, token func() string) {
		text := token()
		last := text[len(text)-2]
		other := byte('A')
		if last == other {
			other = 'Q'
		}
		assert.False(t, k.isActive(t, text[:len(text)-2]+string(other)+text[len(text)-1:]), "a forged signature of a genuine token is active")
		for range 2 {
			assert.True(t, k.isActive(t, text), "a genuine token is not active")
		}
		k.advanceClock(3600 * time.Second)
		assert.False(t, k.isActive(t, text), "active though its time is over")
	})
}

// TestKeysAreLookedUpByIssuerThenKid checks that keys are looked up by issuer and then kid, never globally. Former issuer URLs
// are still recognized.
func TestKeysAreLookedUpByIssuerThenKid(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	k.addClient(t, &state.Client{Id: "orders"})
	token := k.mustMintJWT(t, k.claims("orders"))

	other := newTokenEnv(t, tokens.KeyJobConfig{})
	other.addKeys(t, "ES256")
	assert.False(t, k.isActive(t, other.mustMintJWT(t, other.claims("orders"))), "a token of another cluster's key is active")

	k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	k.addClient(t, &state.Client{Tenant: "acme", Id: "orders"})
	row, err := tokens.NewSigningKey(k.ring, "acme", "ES256")
	require.NoError(t, err)
	k.must(t, &command.PutSigningKey{Key: row})
	acme := k.claims("orders")
	acme.Tenant = "acme"

	a, err := k.intro.Introspect(k.view(), &tokens.Caller{}, k.mustMintJWT(t, acme))
	require.NoError(t, err, "a token of the tenant acme")
	assert.True(t, a.Active, "a token of the tenant acme")
	assert.Equal(t, "https://sts.example/t/acme", a.Issuer, "a token of the tenant acme")

	k.must(t, &command.SetIssuer{Issuer: "https://new.example"})
	assert.True(t, k.isActive(t, token), "a token of the former issuer is inactive")
	got, err := k.keys.Issuer(k.view(), "acme")
	require.NoError(t, err)
	assert.Equal(t, "https://new.example/t/acme", got)
	a, _ = k.intro.Introspect(k.view(), &tokens.Caller{}, k.mustMintJWT(t, k.claims("orders")))
	assert.Equal(t, "https://new.example", a.Issuer, "a new token is of issuer %q", a.Issuer)
}

// TestRevokeTargetRefusals tests invalid and mistyped revocation targets.
func TestRevokeTargetRefusals(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	k.addClient(t, &state.Client{Id: "orders"})
	active := k.view().SigningKeys("default")[0].GetId()
	for name, target := range map[string]tokens.Target{
		"nothing": {}, "two things": {ClientID: "a", Subject: "b"}, "a negative time": {ClientID: "a", IssuedBefore: -1},
		"bytes that are no text": {Subject: "\xff"}, "a long subject": {Subject: strings.Repeat("a", 2000)},
		"no token": {Token: "abc"}, "the key that signs": {KeyID: active},
	} {
		_, err := k.revoke.RevokeTarget(context.Background(), k.view(), "default", &target)
		assert.ErrorIs(t, err, oauth.InvalidRequest, name)
	}
	token := k.mustMintJWT(t, k.claims("orders"))
	_, err := k.revoke.RevokeTarget(context.Background(), k.view(), "default", &tokens.Target{Subject: "*"})
	require.NoError(t, err)
	assert.True(t, k.isActive(t, token), "a wildcard is a subject like any other, yet it matched")
	far := k.now().Unix() + 1_000_000
	_, err = k.revoke.RevokeTarget(context.Background(), k.view(), "default", &tokens.Target{ClientID: "orders", IssuedBefore: far})
	require.NoError(t, err)
	assert.False(t, k.isActive(t, token), "an issued_before in the future did not cover the present")
	assert.True(t, k.isActive(t, k.mustMintJWT(t, k.claims("orders"))), "an issued_before in the future covers what was decided later")
}

func TestAnExpiredTokenIsRevocableWhileAGatewayMayAcceptIt(t *testing.T) {
	t.Parallel()
	forEachTokenFormat(t, func(t *testing.T, k *tokenEnv, token func() string) {
		byClient, byOperator := token(), token()
		client := k.view().Client("default", "orders")
		info, err := k.intro.AccessToken(k.view(), byClient)
		require.NoError(t, err)
		k.advanceClock(time.Unix(info.Claims.Expires, 0).Sub(k.now()) + 10*time.Minute - time.Second)

		head := k.view().Head()
		require.NoError(t, k.revoke.RevokeToken(t.Context(), k.view(), &state.Client{Tenant: "default", Id: "other"}, byClient))
		require.Equal(t, head, k.view().Head(), "another client has revoked it")
		require.NoError(t, k.revoke.RevokeToken(t.Context(), k.view(), client, byClient))
		assert.True(t, tokens.IsRevoked(k.view(), "default", &info.Claims))
		_, err = k.revoke.RevokeTarget(t.Context(), k.view(), "default", &tokens.Target{Token: byOperator})
		require.NoError(t, err)

		k.advanceClock(time.Hour)
		_, err = k.revoke.RevokeTarget(t.Context(), k.view(), "default", &tokens.Target{Token: byOperator})
		assert.ErrorIs(t, err, oauth.InvalidRequest)
	})
}

// TestRevocationIsKeptLongEnough checks that a revocation outlives the longest token that the client could
// ever have received.
func TestRevocationIsKeptLongEnough(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	c := k.addClient(t, &state.Client{Id: "orders", AccessTokenLifetime: 100_000})
	k.must(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "orders", AccessTokenLifetime: 60}, Expect: c.GetGeneration()})
	for _, target := range []tokens.Target{{ClientID: "orders"}, {Subject: "u"}, {Root: "r"}} {
		r, err := k.revoke.RevokeTarget(context.Background(), k.view(), "default", &target)
		require.NoError(t, err)
		err = k.view().EachEvent(r.Seq-1, func(e *state.Event) bool {
			assert.GreaterOrEqual(t, e.GetExpiresAt()-k.now().Unix(), int64(100_000+60), "%+v", target)
			return false
		})
		require.NoError(t, err)
	}
}

func TestJWTIsNeverAnError(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	k.addClient(t, &state.Client{Id: "orders"})
	token := k.mustMintJWT(t, k.claims("orders"))
	parts := strings.Split(token, ".")
	for _, bad := range []string{
		"a.b.c", "..", token + ".", parts[0] + "." + parts[1] + ".", parts[0] + "." + parts[1] + "." + parts[2][:10],
		parts[1] + "." + parts[0] + "." + parts[2], strings.Repeat("a", verify.MaxSize+1), token + " ", "{}", "\x00",
		"eyJhbGciOiJub25lIn0." + parts[1] + ".AA",
	} {
		a, err := k.intro.Introspect(k.view(), &tokens.Caller{}, bad)
		require.NoError(t, err, "%.40q", bad)
		assert.False(t, a.Active, "%.40q", bad)
	}
}

var approved = &state.Approval{By: "ops"}

// audienceOf returns a client that may introspect the tokens for a resource.
func audienceOf(resource string) *state.Client {
	return &state.Client{Tenant: "default", Id: "api", IntrospectAudience: true, Resources: []string{resource}, Approval: approved}
}

// auditor returns a client that may introspect any token of its tenant.
func auditor(tenant, id string) tokens.Caller {
	return tokens.Caller{Client: &state.Client{Tenant: tenant, Id: id, IntrospectAny: true, Approval: approved}}
}
