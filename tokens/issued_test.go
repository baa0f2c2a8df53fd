package tokens_test

import (
	"strings"
	"testing"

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
		if !k.keys.IsSignedHere(k.view(), alg, token) {
			t.Errorf("%s: the node does not recognize its own token", alg)
		}
		dot := strings.LastIndexByte(token, '.')
		changed := []string{token[:dot] + other[strings.LastIndexByte(other, '.'):], token[:dot+1], token + "A"}
		for i := 0; i < len(token); i += 5 {
			changed = append(changed, token[:i]+string(token[i]^1)+token[i+1:])
		}
		for _, forged := range changed {
			require.NoError(t, k.revoke.RevokeToken(t.Context(), k.view(), client, forged))
			if k.keys.IsSignedHere(k.view(), alg, forged) || k.isActive(t, forged) {
				t.Errorf("%s: the changed token %s is accepted", alg, forged)
			}
		}
		if !k.isActive(t, token) {
			t.Errorf("%s: a changed token has revoked the real token", alg)
		}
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
	if k.keys.IsSignedHere(k.view(), "ES256", string(token)) {
		t.Error("the node takes another node's token for its own")
	}
	require.NoError(t, k.revoke.RevokeToken(t.Context(), k.view(), client, string(token)))
	if k.isActive(t, string(token)) {
		t.Error("the revoked token is active")
	}
}

func TestARecognizedTokenEndsWithItsKey(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.addKeys(t, "ES256", "ES256")
	k.addClient(t, &state.Client{Id: "orders"})
	token := k.mustMintJWT(t, k.claims("orders"))
	k.must(t, &command.RotateSigningKey{Tenant: "default", Alg: "ES256", To: k.keyIDs("ES256", "next")[0], LongestLifetime: 3600, RevokeOld: true})
	k.mustMintJWT(t, k.claims("orders"))
	if k.keys.IsSignedHere(k.view(), "ES256", token) || k.isActive(t, token) {
		t.Error("the token of a revoked key is accepted")
	}
}
