package tokens_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

// classicAlgs are the algorithms that go-jose knows.
var classicAlgs = new(state.Tenant).AllowedAlgs()

// tokenEnv extends testEnv with this package's services.
type tokenEnv struct {
	*testEnv
	keys   *tokens.SigningKeys
	shared *tokens.ClusterKeys
	minter *tokens.Minter
	opaque *tokens.Opaque
	intro  *tokens.Introspector
	revoke *tokens.Revoker
	job    *tokens.KeyJob
}

func newTokenEnv(t testing.TB, rotation tokens.KeyJobConfig) *tokenEnv {
	t.Helper()
	w := newTestEnv(t)
	k := &tokenEnv{testEnv: w, keys: tokens.NewSigningKeys(w.ring), shared: tokens.NewClusterKeys(w.ring)}
	k.keys.KeepOwnFingerprints()
	var errs [6]error
	k.minter, errs[0] = tokens.NewMinter(k.keys, "n1")
	k.opaque, errs[1] = tokens.NewOpaque(k.minter, k.shared, w.Propose)
	k.intro, errs[2] = tokens.NewIntrospector(tokens.IntrospectorConfig{Signing: k.keys, Shared: k.shared, Now: w.now})
	k.revoke, errs[3] = tokens.NewRevoker(k.intro, w.View, w.Propose)
	rotation.View = w.View
	rotation.Propose = w.Propose
	rotation.Ring = w.ring
	rotation.Now = w.now
	rotation.RSAKeys = testkey.GenerateRSA
	k.job, errs[4] = tokens.NewKeyJob(rotation)
	require.NoError(t, errors.Join(errs[:]...))
	return k
}

// addKeys gives the default tenant one active key of each algorithm.
func (k *tokenEnv) addKeys(t testing.TB, algs ...string) {
	t.Helper()
	for _, alg := range algs {
		row, err := tokens.NewSigningKey(k.ring, "default", alg)
		require.NoError(t, err)
		k.must(t, &command.PutSigningKey{Key: row})
	}
}

func (k *tokenEnv) addClient(t testing.TB, c *state.Client) *state.Client {
	t.Helper()
	if c.Tenant == "" {
		c.Tenant = "default"
	}
	k.must(t, &command.PutClient{Client: c})
	stored := k.view().Client(c.Tenant, c.Id)
	return stored
}

func (k *tokenEnv) claims(client string) *tokens.Claims {
	now := k.now().Unix()
	return &tokens.Claims{
		Tenant: "default", Subject: client, ClientID: client, Scope: "read write", Audience: []string{"https://api.example"},
		IssuedAt: now, Expires: now + 3600,
	}
}

func (k *tokenEnv) mustMintJWT(t testing.TB, c *tokens.Claims) string {
	t.Helper()
	out, err := k.minter.AppendJWT(context.Background(), nil, k.view(), c)
	require.NoError(t, err)
	return string(out)
}

// TestMintedTokensVerifyWithAnotherLibrary takes go-jose as oracle for every
// algorithm, with the keys as they are published.
func TestMintedTokensVerifyWithAnotherLibrary(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, classicAlgs...)
	published, err := k.keys.JWKS(k.view(), "default")
	require.NoError(t, err)
	var set jose.JSONWebKeySet
	err = json.Unmarshal(published, &set)
	require.NoError(t, err, "published keys")
	require.Len(t, set.Keys, 4, "published keys")

	for _, alg := range classicAlgs {
		t.Run(alg, func(t *testing.T) {
			t.Parallel()
			c := k.claims("orders")
			c.Alg = alg
			c.Application = "shop"
			c.Subject = "a\"b\\c\n\u00e9\x01</x>"

			for range 20 { // the width of an ECDSA signature's parts varies
				token := k.mustMintJWT(t, c)
				parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.SignatureAlgorithm(alg)})
				require.NoError(t, err)
				assert.Equal(t, "at+jwt", parsed.Headers[0].ExtraHeaders[jose.HeaderType])

				keys := set.Key(parsed.Headers[0].KeyID)
				require.Len(t, keys, 1)
				var std jwt.Claims
				var own map[string]any
				require.NoError(t, parsed.Claims(keys[0].Key, &std, &own))

				err = std.Validate(jwt.Expected{Issuer: "https://sts.example", Subject: c.Subject, AnyAudience: c.Audience, Time: k.now()})
				assert.NoError(t, err)
				for name, want := range map[string]any{
					"client_id": "orders", "scope": "read write", "app": "shop", "gid": own["jti"], "aud": "https://api.example",
				} {
					assert.Equal(t, want, own[name], name)
				}
				assert.Equal(t, "1."+uint64String(k.view().Head()), own["ev"])
			}
		})
	}
}

func uint64String(n uint64) string { b, _ := json.Marshal(n); return string(b) }

func TestTokenIDsAreUnique(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	again, err := tokens.NewMinter(k.keys, "n1") // the same node after a restart
	require.NoError(t, err)
	seen := map[string]bool{}
	for range 1000 {
		for _, id := range []string{k.minter.NextID(), again.NextID()} {
			require.False(t, seen[id], "id %s came twice", id)
			seen[id] = true
		}
	}
	_, err = tokens.NewMinter(k.keys, "")
	assert.Error(t, err, "a minter without a node id was made")
}

func TestSeveralAudiencesAreAnArray(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "EdDSA")
	c := k.claims("orders")
	c.Alg = "EdDSA"
	c.Audience = []string{"a", "b"}
	parsed, err := verify.Parse(k.mustMintJWT(t, c))
	require.NoError(t, err)
	assert.Equal(t, "a b", strings.Join(parsed.Claims.Audience, " "))
}

func TestMintWithoutAKeyIsTemporary(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	_, err := k.minter.AppendJWT(context.Background(), nil, k.view(), k.claims("orders"))
	assert.ErrorContains(t, err, "temporarily_unavailable")
	assert.ErrorIs(t, k.keys.CheckReady(k.view(), "default"), tokens.ErrNoKey)
	k.addKeys(t, "ES256")
	assert.NoError(t, k.keys.CheckReady(k.view(), "default"))
}

// TestRSALaneIsBounded fills the RSA signing queue. Excess requests must fail immediately with Retry-After,
// and other algorithms must be unaffected.
func TestRSALaneIsBounded(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256", "PS256")
	ps := k.claims("orders")
	ps.Alg = "PS256"
	k.mustMintJWT(t, ps) // opened

	ctx, cancel := context.WithTimeout(context.Background(), testwait.Patience)
	defer cancel()
	const callers = 2000
	results := make(chan error, callers)
	start := make(chan struct{})
	for range callers {
		go func() {
			<-start
			_, err := k.minter.AppendJWT(ctx, nil, k.view(), ps)
			results <- err
		}()
	}

	close(start)
	k.mustMintJWT(t, k.claims("orders"))
	served, refused := 0, 0
	for range callers {
		if err := <-results; err == nil {
			served++
		} else if strings.Contains(err.Error(), "temporarily_unavailable") {
			refused++
		} else {
			t.Fatal(err)
		}
	}

	assert.NotZero(t, served)
	assert.NotZero(t, refused)
	queued, counted := k.keys.RSALoad()
	assert.Zero(t, queued, "%d", refused)
	assert.Equal(t, uint64(refused), counted)
}

func BenchmarkMint(b *testing.B) {
	k := newTokenEnv(b, tokens.KeyJobConfig{})
	k.addKeys(b, "ES256", "EdDSA")
	for _, alg := range []string{"ES256", "EdDSA"} {
		b.Run(alg, func(b *testing.B) {
			c, v, buf := k.claims("orders"), k.view(), make([]byte, 0, 1024)
			c.Alg = alg
			b.ReportAllocs()
			for b.Loop() {
				var err error
				if buf, err = k.minter.AppendJWT(context.Background(), buf[:0], v, c); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
