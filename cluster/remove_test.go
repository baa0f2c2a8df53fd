package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestOneOfTwoVotersLeaves checks that the remaining voter of two can lead alone before the removed node's
// connections are rejected. Otherwise the cluster could never elect a leader again.
func TestOneOfTwoVotersLeaves(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 2)
		leader, x := c.AwaitLeader(), c.Followers()[0]
		ctx, stop := context.WithCancel(t.Context())
		var looking sync.WaitGroup
		looking.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Microsecond) { // quicker than a packet
				if row := leader.FSM().View().Node(x.Name); row != nil && row.GetRemoved() {
					c.Net.FreezeNode(x.Name)
					return
				}
			}
		})
		defer looking.Wait()
		defer stop()
		require.NoError(t, leader.Remove(ctx, x.Name, false))
		_, err := leader.Propose(ctx, revokeClient("afterwards"))
		assert.NoError(t, err, "the one that is left takes no writes")
	})
}
