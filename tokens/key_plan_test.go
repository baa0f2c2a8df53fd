package tokens_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

const lead = 75 * time.Minute

// newFetchedEnv returns a default tenant with the client "orders", whose key set a verifier has fetched.
func newFetchedEnv(t *testing.T) *tokenEnv {
	k := newTokenEnv(t, tokens.KeyJobConfig{MinPublication: lead})
	k.addClient(t, &state.Client{Id: "orders"})
	k.runKeyJob(t)
	_, isNoted := k.job.NoteFetch(k.view(), "default")
	require.True(t, isNoted)
	return k
}

// pass lets time pass at the node and in the cluster, and runs the job.
func (k *tokenEnv) pass(t *testing.T, d time.Duration) {
	t.Helper()
	k.advanceClock(d)
	k.must(t, &command.ClockAdvance{To: k.clock.Load() + 1})
	k.runKeyJob(t)
	k.runKeyJob(t) // for what the first run has made possible
}

func (k *tokenEnv) chooseForTenant(t *testing.T, alg string) {
	t.Helper()
	old := k.view().Tenant("default")
	next := proto.CloneOf(old)
	next.Settings = &state.TenantSettings{SigningAlg: alg}
	k.must(t, &command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
	require.NoError(t, k.job.SettleKeys(t.Context(), "default"))
}

func (k *tokenEnv) putClient(t *testing.T, c *state.Client) {
	t.Helper()
	old := k.view().Client("default", c.GetId())
	c.Tenant = "default"
	k.must(t, &command.PutClient{Client: c, Expect: old.GetGeneration()})
	require.NoError(t, k.job.PublishKeys(t.Context(), "default", c.GetId()))
}

// algFor returns the algorithm that signs for the client, and requires that its key is active.
func (k *tokenEnv) algFor(t *testing.T, id string, use state.KeyUse) string {
	t.Helper()
	client := k.view().Client("default", id)
	alg, err := k.minter.ChooseAlg(k.view(), client, use)
	require.NoError(t, err)
	require.NoError(t, k.minter.EnsureSigner(t.Context(), k.view(), "default", alg))
	return alg
}

// publishedAlgs returns the algorithm of each key in the set.
func (k *tokenEnv) publishedAlgs(t *testing.T) string {
	t.Helper()
	text, err := k.keys.JWKS(k.view(), "default")
	require.NoError(t, err)
	var set struct{ Keys []struct{ Alg string } }
	require.NoError(t, json.Unmarshal(text, &set))
	var algs []string
	for _, key := range set.Keys {
		algs = append(algs, key.Alg)
	}
	return strings.Join(algs, " ")
}

func TestATenantsNewAlgorithmIsPublishedAhead(t *testing.T) {
	t.Parallel()
	for _, alg := range state.SigningAlgs()[1:] {
		k := newFetchedEnv(t)
		require.Equal(t, "ES256", k.publishedAlgs(t))
		k.chooseForTenant(t, alg)
		assert.Equal(t, "ES256 "+alg, k.publishedAlgs(t))
		k.pass(t, lead-time.Minute)
		assert.Equal(t, "ES256", k.algFor(t, "orders", state.ForAccessToken))
		old := k.mustMintJWT(t, k.claims("orders"))

		k.pass(t, time.Minute)
		assert.Equal(t, alg, k.algFor(t, "orders", state.ForAccessToken))
		assert.Equal(t, alg+" ES256", k.publishedAlgs(t))
		assert.True(t, k.isActive(t, old), "a token of the former algorithm")
		k.pass(t, 2*time.Hour)
		assert.Equal(t, alg, k.publishedAlgs(t))
	}
}

func TestANewAlgorithmSignsAtOnceIfNobodyHasFetchedTheKeys(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.runKeyJob(t)
	k.chooseForTenant(t, "PS256")
	k.putClient(t, &state.Client{Id: "orders"})
	k.putClient(t, &state.Client{Id: "own", SigningAlg: "EdDSA"})
	assert.Equal(t, "PS256", k.algFor(t, "orders", state.ForAccessToken))
	assert.Equal(t, "EdDSA", k.algFor(t, "own", state.ForAccessToken))
}

func TestAFetchThatCannotBeRecordedIsReported(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.testEnv.propose = func(command.Command) error { return errors.New("no leader") }
	_, isNoted := k.job.NoteFetch(k.view(), "default")
	assert.False(t, isNoted)
}

func TestAChangeThatIsTakenBackLeavesNoKey(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	k.chooseForTenant(t, "ML-DSA-44")
	k.chooseForTenant(t, "EdDSA")
	assert.Equal(t, "ES256 EdDSA", k.publishedAlgs(t))
	assert.Equal(t, "ES256", k.algFor(t, "orders", state.ForAccessToken))
	k.chooseForTenant(t, "")
	assert.Equal(t, "ES256", k.publishedAlgs(t))

	k.putClient(t, &state.Client{Id: "orders", SigningAlg: "EdDSA"})
	k.runKeyJob(t)
	k.putClient(t, &state.Client{Id: "orders"})
	k.pass(t, 5*time.Second)
	assert.Equal(t, "ES256", k.publishedAlgs(t))
}

func TestAClientKeepsItsFormerAlgorithmUntilTheNewKeyIsKnown(t *testing.T) {
	t.Parallel()
	all := func(alg string) *state.Client {
		return &state.Client{Id: "web", SigningAlg: alg, IdTokenAlg: alg, UserinfoAlg: alg, AuthorizationAlg: alg, IntrospectionAlg: alg}
	}
	k := newFetchedEnv(t)
	k.putClient(t, all("EdDSA"))
	k.pass(t, lead)
	k.putClient(t, all("PS256"))
	k.pass(t, lead/2)
	k.putClient(t, all("PS256")) // another update does not end the wait
	for use := range state.KeyUses {
		assert.Equal(t, "EdDSA", k.algFor(t, "web", use), "use %d", use)
	}
	k.pass(t, lead/2)
	for use := range state.KeyUses {
		assert.Equal(t, "PS256", k.algFor(t, "web", use), "use %d", use)
	}
	k.pass(t, 2*time.Hour)
	assert.Equal(t, "ES256 PS256", k.publishedAlgs(t))
}

func TestANewClientsIDTokensDoNotEndTheWaitOfAccessTokens(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	k.chooseForTenant(t, "RS256")
	k.putClient(t, &state.Client{Id: "web", GrantTypes: []string{"authorization_code"}, Scopes: []string{"openid"}})
	k.putClient(t, &state.Client{Id: "own", SigningAlg: "RS256"})
	k.pass(t, time.Minute)
	assert.Equal(t, "RS256", k.algFor(t, "web", state.ForIDToken))
	for _, id := range []string{"web", "own"} {
		assert.Equal(t, "ES256", k.algFor(t, id, state.ForAccessToken), id)
	}
	k.pass(t, lead)
	assert.Equal(t, "RS256", k.algFor(t, "own", state.ForAccessToken))
}

func TestKeysForAccessTokensComeFirst(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	k.putClient(t, &state.Client{Id: "web", IdTokenAlg: "EdDSA"})
	k.putClient(t, &state.Client{Id: "own", SigningAlg: "RS256"})
	active := k.keyIDs("ES256", "active")[0]
	_, err := k.job.RotateKey(t.Context(), "default", "ES256", false)
	require.NoError(t, err)
	assert.Equal(t, "ES256 ES256 RS256 EdDSA", k.publishedAlgs(t))
	assert.Equal(t, active, k.publishedKeyIDs(t)[0])
}

func TestAnEmergencyEndsTheWaitAndRenewsNoUnusedKey(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	k.chooseForTenant(t, "EdDSA")
	_, err := k.job.ReplaceKeys(t.Context(), tokens.Emergency{Tenant: "default", Alg: "EdDSA"})
	require.NoError(t, err)
	k.pass(t, time.Second)
	assert.Equal(t, "EdDSA", k.algFor(t, "orders", state.ForAccessToken))
	assert.Equal(t, "EdDSA", k.publishedAlgs(t))
}

func TestMLDSALeavesTheSetWithTheTenantsChoice(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	k.chooseForTenant(t, "ML-DSA-44")
	k.putClient(t, &state.Client{Id: "own", SigningAlg: "ML-DSA-65", IdTokenAlg: "ML-DSA-65"})
	k.pass(t, lead)
	require.Equal(t, "ML-DSA-65", k.algFor(t, "own", state.ForAccessToken))
	k.chooseForTenant(t, "")
	k.pass(t, lead/2)
	assert.Contains(t, k.publishedAlgs(t), "RS256")
	assert.Equal(t, "ML-DSA-65", k.algFor(t, "own", state.ForIDToken), "until verifiers can know the key that replaces it")
	k.pass(t, lead)
	assert.Equal(t, "RS256", k.algFor(t, "own", state.ForIDToken))
	k.pass(t, 2*time.Hour)
	assert.Equal(t, "ES256 RS256", k.publishedAlgs(t))
	assert.Equal(t, "ES256", k.algFor(t, "own", state.ForAccessToken))
	_, err := k.job.EnsureKey(t.Context(), "default", "ML-DSA-65")
	assert.ErrorIs(t, err, tokens.ErrNoKey)
}

func TestAKeyThatWasAskedForWaitsADayForItsUse(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	r, err := k.job.RotateKey(t.Context(), "default", "EdDSA", false)
	require.NoError(t, err)
	assert.False(t, r.Active)
	k.pass(t, 24*time.Hour)
	assert.Len(t, k.keyIDs("EdDSA", "active"), 1)
	k.pass(t, 2*time.Hour)
	k.pass(t, 2*time.Hour)
	assert.Equal(t, "ES256", k.publishedAlgs(t))
}

func TestClientsThatComeAndGoCannotFillTheSet(t *testing.T) {
	t.Parallel()
	k := newFetchedEnv(t)
	for i := range 10 {
		id := fmt.Sprint("c", i)
		k.putClient(t, &state.Client{Id: id, IdTokenAlg: "EdDSA"})
		k.must(t, &command.DeleteClient{Tenant: "default", Id: id})
		k.pass(t, time.Minute)
	}
	assert.Equal(t, 4, strings.Count(k.publishedAlgs(t), "EdDSA"))
}
