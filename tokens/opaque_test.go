package tokens_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

func (k *tokenEnv) mustIssueOpaque(t testing.TB, client *state.Client) string {
	t.Helper()
	tenant := k.view().Tenant("default")
	out, err := k.opaque.AppendToken(context.Background(), nil, k.view(), tenant, client, k.claims(client.GetId()))
	require.NoError(t, err)
	return string(out)
}

func (k *tokenEnv) isActive(t testing.TB, token string) bool {
	t.Helper()
	a, err := k.intro.Introspect(k.view(), &tokens.Caller{}, token)
	require.NoError(t, err)
	return a.Active
}

// TestOpaqueTokenVariantsAreRefused checks that only the exact token is accepted, and that variants are rejected without a
// table lookup.
func TestOpaqueTokenVariantsAreRefused(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	token := k.mustIssueOpaque(t, k.addClient(t, &state.Client{Id: "orders"}))
	require.True(t, k.isActive(t, token), "a new token is inactive")
	uncached := k.mustIssueOpaque(t, k.addClient(t, &state.Client{Id: "billing"}))

	// With the store closed, every lookup returns an error.
	require.NoError(t, k.FSM.Close())
	_, err := k.intro.Introspect(k.view(), &tokens.Caller{}, uncached)
	require.Error(t, err, "a lookup in the closed store succeeded")

	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	forged := []string{
		"", "kr1_", token[:len(token)-1], token + "A", token + "=", " " + token, token + "\n", token[:20] + "\n" + token[21:],
		strings.ToUpper(token), "KR1_" + token[4:], "kr2_" + token[4:], strings.ReplaceAll(token, "_", "/"), token[4:],
	}
	for i := 4; i < len(token); i++ { // every other character at every place, the tail bits among them
		for _, c := range []byte(alphabet) {
			if c != token[i] {
				forged = append(forged, token[:i]+string(c)+token[i+1:])
			}
		}
	}

	for _, f := range forged {
		if f == token {
			continue
		}
		a, err := k.intro.Introspect(k.view(), &tokens.Caller{}, f)
		require.NoError(t, err, "a forged token")
		require.False(t, a.Active, "a forged token")
	}
}

func TestTokensEndExactly(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	opaque, jwt := k.mustIssueOpaque(t, k.addClient(t, &state.Client{Id: "orders"})), k.mustMintJWT(t, k.claims("orders"))
	k.advanceClock(3599 * time.Second)
	assert.True(t, k.isActive(t, opaque), "inactive a second before its end")
	assert.True(t, k.isActive(t, jwt), "inactive a second before its end")
	k.advanceClock(time.Second)
	assert.False(t, k.isActive(t, opaque), "active at its end")
	assert.False(t, k.isActive(t, jwt), "active at its end")
}

// TestSlowClockTakesNoExpiredToken checks that a node with a slow clock uses the cluster clock.
func TestSlowClockTakesNoExpiredToken(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	client := k.addClient(t, &state.Client{Id: "orders"})
	opaque, jwt := k.mustIssueOpaque(t, client), k.mustMintJWT(t, k.claims("orders"))
	k.advanceClock(2 * time.Hour)
	k.must(t, &command.ClockAdvance{To: k.clock.Load() + 1})
	k.advanceClock(-2 * time.Hour)
	assert.False(t, k.isActive(t, opaque), "an expired token is active for a slow clock")
	assert.False(t, k.isActive(t, jwt), "an expired token is active for a slow clock")
}

func TestRotatedClusterKeysStillKnowOldTokens(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	client := k.addClient(t, &state.Client{Id: "orders"})
	old := k.mustIssueOpaque(t, client)
	for _, name := range []string{tokens.KeyHash, tokens.KeyTag} {
		row, err := tokens.NewClusterKey(k.ring, name, 2, k.now())
		require.NoError(t, err)
		k.must(t, &command.PutClusterKey{Key: row, NewVersion: true})
	}
	_, version, err := k.shared.NewestKeyAndVersion(k.view(), tokens.KeyHash)
	require.NoError(t, err)
	assert.EqualValues(t, 2, version)
	assert.True(t, k.isActive(t, old), "a token is unknown after the rotation")
	assert.True(t, k.isActive(t, k.mustIssueOpaque(t, client)), "a token is unknown after the rotation")
	_, err = k.shared.KeyByVersion(k.view(), tokens.KeyHash, 3)
	assert.Error(t, err, "a version that is not there was found")
}

// TestIssueOpaqueOnAChangedClient checks that a token based on a stale client record is not stored.
func TestIssueOpaqueOnAChangedClient(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	old := k.addClient(t, &state.Client{Id: "orders"})
	k.must(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "orders", Name: "x"}, Expect: old.GetGeneration()})
	tenant := k.view().Tenant("default")
	out, err := k.opaque.AppendToken(context.Background(), nil, k.view(), tenant, old, k.claims("orders"))
	assert.ErrorIs(t, err, command.Stale)
	assert.Empty(t, out)
}
