package tokens_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// A node recognizes exactly the bytes that it has signed. Every other token gets a signature check.
func TestOnlyAnUnchangedTokenSkipsTheSignatureCheck(t *testing.T) {
	t.Parallel()
	for _, alg := range []string{"ES256", "EdDSA", "RS256"} {
		k := newTokenEnv(t, tokens.KeyJobConfig{})
		k.addKeys(t, alg)
		client := k.addClient(t, &state.Client{Id: "orders"})
		claims := k.claims("orders")
		claims.Alg = alg
		other := k.mustMintJWT(t, claims)
		token := k.mustMintJWT(t, claims)
		assert.True(t, k.keys.IsSignedHere(k.view(), alg, token), "%s: the node does not recognize its own token", alg)
		dot := strings.LastIndexByte(token, '.')
		changed := []string{token[:dot] + other[strings.LastIndexByte(other, '.'):], token[:dot+1], token + "A"}
		for i := 0; i < len(token); i += 5 {
			changed = append(changed, token[:i]+string(token[i]^1)+token[i+1:])
		}
		for _, forged := range changed {
			require.NoError(t, k.revoke.RevokeToken(t.Context(), k.view(), client, forged))
			assert.False(t, k.keys.IsSignedHere(k.view(), alg, forged), "%s: the changed token %s is accepted", alg, forged)
			assert.False(t, k.isActive(t, forged), "%s: the changed token %s is accepted", alg, forged)
		}
		assert.True(t, k.isActive(t, token), "%s: a changed token has revoked the real token", alg)
	}
}

func TestANodeRevokesATokenOfAnotherNode(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256")
	client := k.addClient(t, &state.Client{Id: "orders"})
	k.mustMintJWT(t, k.claims("orders"))
	otherNode, err := tokens.NewMinter(tokens.NewSigningKeys(k.ring), "n2")
	require.NoError(t, err)
	token, err := otherNode.AppendJWT(t.Context(), nil, k.view(), k.claims("orders"))
	require.NoError(t, err)
	assert.False(t, k.keys.IsSignedHere(k.view(), "ES256", string(token)), "the node takes another node's token for its own")
	require.NoError(t, k.revoke.RevokeToken(t.Context(), k.view(), client, string(token)))
	assert.False(t, k.isActive(t, string(token)), "the revoked token is active")
}

func TestARecognizedTokenEndsWithItsKey(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256", "ES256")
	k.addClient(t, &state.Client{Id: "orders"})
	token := k.mustMintJWT(t, k.claims("orders"))
	k.must(t, &command.RotateSigningKey{
		Tenant: "default", Alg: "ES256", To: k.keyIDs("ES256", "next")[0], LongestLifetime: 3600, RevokeOld: true,
	})
	k.mustMintJWT(t, k.claims("orders"))
	assert.False(t, k.keys.IsSignedHere(k.view(), "ES256", token), "the token of a revoked key is accepted")
	assert.False(t, k.isActive(t, token), "the token of a revoked key is accepted")
}
