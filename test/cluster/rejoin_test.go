package cluster_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestARejoiningNodeVotesWhenItsLeaderDies kills the leader while a node rejoins. The third node needs the
// vote of the rejoining node.
func TestARejoiningNodeVotesWhenItsLeaderDies(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var held atomic.Value // name of the node that may not apply entries
		resume := make(chan struct{})
		release := sync.OnceFunc(func() { close(resume) })
		defer release()
		c := testcluster.StartWith(t, 3, testcluster.Options{BeforeApply: func(node string, _ uint64) {
			if held.Load() == node {
				<-resume
			}
		}})

		emptied := c.Followers()[0]
		mustRevoke(t, emptied, "before")
		c.EqualChecksums()

		emptied.Stop()
		_, err := cluster.RepairFolder(emptied.Dir)
		require.NoError(t, err)
		held.Store(emptied.Name)
		emptied.Restart()
		c.WaitFor("the emptied node to know the leader", emptied.HasLeader)

		c.AwaitLeader().Kill()
		c.AwaitLeader()

		release()
		emptied.AwaitReady()
		assertRevokedAt(t, emptied, "before")
		c.EqualChecksums()
	})
}
