package tokens_test

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

func (k *tokenEnv) runKeyJob(t testing.TB) {
	t.Helper()
	require.NoError(t, k.job.Run(context.Background()))
}

// keyIDs returns the ids of a tenant's keys with that algorithm and status.
func (k *tokenEnv) keyIDs(alg, status string) []string {
	var ids []string
	for _, row := range k.view().SigningKeys("default") {
		if row.GetAlg() == alg && row.GetStatus() == status {
			ids = append(ids, row.GetId())
		}
	}
	return ids
}

func (k *tokenEnv) publishedKeyIDs(t testing.TB) []string {
	t.Helper()
	text, err := k.keys.JWKS(k.view(), "default")
	require.NoError(t, err)
	var set struct{ Keys []struct{ Kid string } }
	require.NoError(t, json.Unmarshal(text, &set))
	var ids []string
	for _, key := range set.Keys {
		ids = append(ids, key.Kid)
	}
	return ids
}

// TestKeyIsPublishedBeforeAndAfterItSigns follows a scheduled rotation. A key is published before it signs, stays valid for its tokens
// after retirement, and is then removed.
func TestKeyIsPublishedBeforeAndAfterItSigns(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	k := newTokenEnv(t, tokens.KeyJobConfig{Rotation: 30 * day, Lead: 2 * day})
	k.addClient(t, &state.Client{Id: "orders"})

	k.runKeyJob(t)
	first := k.keyIDs("ES256", "active")[0]
	planned := k.job.NextRotation(k.view().SigningKeys("default"), "ES256")
	want := k.Now().Add(30 * day).UnixMilli()
	assert.GreaterOrEqual(t, planned, want-1000)
	assert.LessOrEqual(t, planned, want)

	k.advanceClock(27 * day)
	k.runKeyJob(t)
	require.Empty(t, k.keyIDs("ES256", "next"), "a successor three days early")

	k.advanceClock(day)
	k.runKeyJob(t)
	next := k.keyIDs("ES256", "next")
	require.Len(t, next, 1)
	require.Contains(t, k.publishedKeyIDs(t), next[0])
	again := k.job.NextRotation(k.view().SigningKeys("default"), "ES256")
	assert.Equal(t, planned, again, "with its successor published, the rotation moved from %d to %d", planned, again)

	k.advanceClock(day)
	k.runKeyJob(t)
	require.Equal(t, first, k.keyIDs("ES256", "active")[0], "rotated before its time")

	k.advanceClock(day - time.Minute)
	old := k.mustMintJWT(t, k.claims("orders"))
	k.advanceClock(2 * time.Minute)
	k.runKeyJob(t)
	got := k.keyIDs("ES256", "active")
	require.Len(t, got, 1)
	require.Equal(t, next[0], got[0])
	assert.True(t, k.isActive(t, old), "a token of the retired key is refused before its end")
	assert.Contains(t, k.publishedKeyIDs(t), first, "a token of the retired key is refused before its end")
	assert.True(t, k.isActive(t, k.mustMintJWT(t, k.claims("orders"))), "the new key does not sign")

	k.advanceClock(2 * time.Hour)
	k.must(t, &command.ClockAdvance{To: k.clock.Load() + 1})
	k.runKeyJob(t)
	assert.NotContains(t, k.publishedKeyIDs(t), first, "a key whose last token has expired is still there")
	assert.Empty(t, k.keyIDs("ES256", "retired"), "a key whose last token has expired is still there")
}

func TestRotateByCall(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.runKeyJob(t)
	first := k.keyIDs("ES256", "active")[0]
	r, err := k.job.RotateKey(context.Background(), "default", "ES256", false)
	require.NoError(t, err, "%+v, %v: a planned rotation must publish for twice the cache time first", r, err)
	require.False(t, r.Active, "%+v, %v: a planned rotation must publish for twice the cache time first", r, err)
	require.GreaterOrEqual(t, r.SignsFrom-k.clock.Load(), (2 * tokens.DefaultJWKSCache).Milliseconds(), "%+v, %v: a planned rotation must publish for twice the cache time first", r, err)
	k.runKeyJob(t)
	require.Equal(t, first, k.keyIDs("ES256", "active")[0], "signs before it was published long enough")
	k.advanceClock(2*tokens.DefaultJWKSCache + time.Second)
	k.runKeyJob(t)
	assert.Equal(t, r.KeyID, k.keyIDs("ES256", "active")[0], "the job did not finish what was asked for")
	_, err = k.job.RotateKey(context.Background(), "default", "HS256", false)
	assert.ErrorIs(t, err, oauth.InvalidRequest, "algorithm HS256")
	_, err = k.job.RotateKey(context.Background(), "nobody", "ES256", false)
	assert.ErrorIs(t, err, oauth.InvalidRequest, "an unknown tenant")
}

// TestEmergencyRotationRejectsOldTokensAtOnce checks that the old key's tokens are rejected immediately, whatever head they claim,
// and that the new key signs immediately.
func TestEmergencyRotationRejectsOldTokensAtOnce(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addClient(t, &state.Client{Id: "orders"})
	k.runKeyJob(t)
	old := k.mustMintJWT(t, k.claims("orders"))
	// caches the token
	require.True(t, k.isActive(t, old), "a new token is not active")
	revoked := k.keyIDs("ES256", "active")[0]
	r, err := k.job.RotateKey(context.Background(), "default", "ES256", true)
	require.NoError(t, err)
	require.True(t, r.Active)
	require.NotZero(t, r.Seq)
	assert.False(t, k.isActive(t, old), "the old key is still good")
	assert.NotContains(t, k.publishedKeyIDs(t), revoked, "the old key is still good")
	assert.True(t, k.isActive(t, k.mustMintJWT(t, k.claims("orders"))), "the new key does not sign")
}

// TestRevokedKeyIgnoresHeads checks that a revoked key's tokens are rejected with any head, because an
// attacker can forge it.
func TestRevokedKeyIgnoresHeads(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	k.addClient(t, &state.Client{Id: "orders"})
	kid := k.keyIDs("ES256", "active")[0]
	before := k.view() // the key is still valid in this view
	k.must(t, &command.PutSigningKey{Key: mustKey(t, k, "ES256")})
	next := k.keyIDs("ES256", "next")[0]
	k.must(t, &command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: next, LongestLifetime: 3600, RevokeOld: true})
	for range 5 { // the head moves on
		k.must(t, &command.Revoke{Tenant: "default", TargetKind: "subject", Target: "x", ExpiresAt: k.now().Unix() + 9000})
	}
	_, hit := k.view().IsRevoked("default", "", "key", kid, 0, k.now().Unix())
	require.True(t, hit, "the key's revocation is not in the state")
	late := verify.Claims{KeyID: kid, Head: math.MaxUint64, IssuedAt: k.now().Unix()}
	assert.True(t, tokens.IsRevoked(k.view(), "default", &late), "a head that was made up escapes the key's revocation")
	token, err := k.minter.AppendJWT(context.Background(), nil, before, k.claims("orders"))
	require.NoError(t, err)
	assert.False(t, k.isActive(t, string(token)), "a token of the revoked key is active")
}

func mustKey(t testing.TB, k *tokenEnv, alg string) *state.SigningKey {
	t.Helper()
	row, err := tokens.NewSigningKey(k.ring, "default", alg)
	require.NoError(t, err)
	return row
}

func TestKeyJobConfigRefusals(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	good := tokens.KeyJobConfig{View: w.View, Propose: w.Propose, Ring: w.ring, Now: w.now}
	_, err := tokens.NewKeyJob(good)
	require.NoError(t, err)
	short := good
	short.Rotation = time.Minute
	short.CacheFor = time.Hour
	negative := good
	negative.Lead = -1
	for name, cfg := range map[string]tokens.KeyJobConfig{"nothing": {}, "a rotation shorter than the cache": short, "a negative lead": negative} {
		_, err := tokens.NewKeyJob(cfg)
		assert.Error(t, err, "%s was taken", name)
	}
}

// TestSealedKeysAreBound checks that a sealed key is unusable in another row or with another keyring.
func TestSealedKeysAreBound(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	a, b := mustKey(t, k, "ES256"), mustKey(t, k, "ES256")
	a.Sealed = b.GetSealed()
	k.must(t, &command.PutSigningKey{Key: a})
	_, err := k.minter.AppendJWT(context.Background(), nil, k.view(), k.claims("orders"))
	assert.ErrorIs(t, err, seal.ErrSealed)
}

// TestFirstKeyWhenItIsNeeded checks that a missing key is created on demand, once for all concurrent callers.
func TestFirstKeyWhenItIsNeeded(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	k.runKeyJob(t)
	k.keys.EnsureKey = k.job.EnsureKey
	minter, err := tokens.NewMinter(k.keys, "n9")
	require.NoError(t, err)

	v := k.view()
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			_, err := minter.AppendSigned(t.Context(), nil, v, "acme", "EdDSA", "x+jwt", []byte(`{}`))
			assert.NoError(t, err)
		})
	}
	all.Wait()

	var algs []string
	for _, key := range k.view().SigningKeys("acme") {
		algs = append(algs, key.GetAlg()+" "+key.GetStatus())
	}
	slices.Sort(algs)
	assert.Equal(t, []string{"ES256 active", "EdDSA active"}, algs)

	for _, tenant := range []string{"nobodys", "suspended"} {
		if tenant == "suspended" {
			k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: tenant, Disabled: true}})
		}
		_, err := k.job.EnsureKey(t.Context(), tenant, "")
		assert.ErrorIs(t, err, tokens.ErrNoKey, tenant)
	}
}

// TestKeyJobScansOnlyWhenWorkIsDue checks that the job does not scan all tenants every second, but still runs when work is
// due.
func TestKeyJobScansOnlyWhenWorkIsDue(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	k := newTokenEnv(t, tokens.KeyJobConfig{Rotation: 30 * day, Lead: 2 * day})
	k.runKeyJob(t)
	k.runKeyJob(t)
	k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	k.runKeyJob(t)
	n := len(k.view().SigningKeys("acme"))
	assert.Zero(t, n, "it looked again at once, and made %d keys", n)
	k.advanceClock(time.Minute)
	k.runKeyJob(t)
	n = len(k.view().SigningKeys("acme"))
	assert.Equal(t, 1, n, "after a minute there are %d keys", n)
}

// TestAKeyThatWasNotCommittedIsNeverUsed loses a new key before its commit.
func TestAKeyThatWasNotCommittedIsNeverUsed(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	var lost []string
	k.testEnv.propose = func(c command.Command) error {
		if put, ok := c.(*command.PutSigningKey); ok {
			lost = append(lost, put.GetKey().GetId())
			return command.ErrUnavailable
		}
		return nil
	}
	err := k.job.Run(context.Background())
	require.Error(t, err)
	require.NotEmpty(t, lost)
	assert.Empty(t, k.publishedKeyIDs(t), "published without a commit")
	k.testEnv.propose = func(command.Command) error { return nil }
	k.runKeyJob(t)
	active := k.keyIDs("ES256", "active")
	require.Len(t, active, 1)
	assert.Contains(t, k.publishedKeyIDs(t), active[0])
}
