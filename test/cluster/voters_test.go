package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestNoVoterIsMadeBesideOneThatLags checks that no node is promoted while a reachable voter lags. That
// voter would deny the new voter its vote, so losing the leader could block elections. Once it catches up,
// promotion and election must succeed.
func TestNoVoterIsMadeBesideOneThatLags(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var armed atomic.Bool
		hangs, release := make(chan struct{}), make(chan struct{})
		c := testcluster.StartWith(t, 2, testcluster.Options{NonVoters: 1, Heartbeat: 4 * time.Second, LogFault: func(node, op string) error {
			if node == "n2" && op == "store_logs" && armed.CompareAndSwap(true, false) {
				close(hangs)
				<-release // its disk
			}
			return nil
		}})

		old := c.Nodes()[0]
		if c.AwaitLeader() != old {
			require.NoError(t, c.AwaitLeader().TransferLeader(timeoutContext(t, 10*time.Second), old.Name))
			c.WaitFor("n1 to lead", func() bool { return old.Status().State == "leader" })
		}

		armed.Store(true)
		node := old.RunningNode()
		go func() { _, _ = node.Propose(context.Background(), revocation("it hangs on this")) }()
		<-hangs

		err := old.PromoteNode(timeoutContext(t, 5*time.Second), "x1")
		close(release)
		var refused *member.RefusedError
		require.ErrorAs(t, err, &refused, "a voter beside one that hangs")
		assert.Equal(t, member.Conflict, refused.Kind, "a voter beside one that hangs")
		assert.Equal(t, "behind", refused.Code, "a voter beside one that hangs")

		c.WaitFor("the promotion", func() bool { return old.PromoteNode(timeoutContext(t, 10*time.Second), "x1") == nil })
		c.AwaitVoters(3)

		for _, n := range c.Nodes()[1:] {
			c.Net.CutBoth(old.Name, n.Name)
		}
		mustRevoke(t, awaitNewLeader(t, c.Nodes()[1:]...), "elected")
		c.Net.HealAll()
		c.EqualChecksums()
	})
}
