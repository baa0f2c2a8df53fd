package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/tokens"
)

// TestNodeWithoutTheNewSealingKeyIsNotReady gives one node a new first sealing key, and rotates a key there. The other
// node must not be ready until it has the new sealing key, too.
func TestNodeWithoutTheNewSealingKeyIsNotReady(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		old := seal.GenerateKey()
		before, err := seal.NewKeyring(old)
		require.NoError(t, err)
		after, err := seal.NewKeyring(seal.GenerateKey(), old)
		require.NoError(t, err)

		clusterKey, err := tokens.NewClusterKey(after, tokens.KeyHash, 2, time.Now())
		require.NoError(t, err)
		signingKey, err := tokens.NewSigningKey(after, tenant, "EdDSA")
		require.NoError(t, err)

		for _, rotation := range []command.Command{&command.RotateClusterKey{Key: clusterKey}, &command.PutSigningKey{Key: signingKey}} {
			c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Keys: before, Write: time.Minute})
			restart := func(n *testcluster.Node) {
				n.Stop()
				require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) { cfg.Keyring = after }))
				n.AwaitReady()
			}

			first, second := c.Nodes()[0], c.Nodes()[1]
			restart(second)

			require.NoError(t, command.Propose(second.Propose).Commit(t.Context(), rotation))
			c.WaitFor("a node that names the missing key", func() bool {
				s := first.Status()
				return !s.Healthy && strings.Contains(s.Reason, after.KeyID())
			})

			second.AwaitReady()
			restart(first)
		}
	})
}
