package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
)

// TestAForgottenValueKeepsItsSealingKey puts a sealed value into a table that resealing does not know.
func TestAForgottenValueKeepsItsSealingKey(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	old, err := seal.NewKeyring(seal.GenerateKey())
	require.NoError(t, err)
	w.sealing = []member.Sealing{{Node: "n1", Keys: []string{w.ring.KeyID(), old.KeyID()}, Needs: []string{w.ring.KeyID()}}}
	stateOfOld := func() any {
		return w.expectJSON(200, "POST", "/admin/v1/cluster/sealing-keys/reseal", "")["items"].([]any)[1].(map[string]any)["state"]
	}
	assert.Equal(t, "unused", stateOfOld())

	sealed, err := old.Seal("forgotten", []byte("secret"))
	require.NoError(t, err)
	secret := &state.SecretHash{Id: "s1", Hash: w.Hash("secret"), Sealed: sealed}
	w.mustApply(&command.PutClient{Client: &state.Client{Tenant: "acme", Id: "shop", Secrets: []*state.SecretHash{secret}}})
	assert.Equal(t, "needed", stateOfOld())
}
