package cluster_test

import (
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// leaveTransferStuck sets raft's "transfer in progress" flag, as a transfer that races with a step-down can
// leave it (hashicorp/raft #696). The race itself cannot be forced from outside.
func leaveTransferStuck(t *testing.T, n *testcluster.Node) {
	t.Helper()
	raft := reflect.ValueOf(n.RunningNode()).Elem().FieldByName("group").Elem().FieldByName("raft").Elem()
	flag := raft.FieldByName("leaderState").FieldByName("leadershipTransferInProgress")
	require.True(t, flag.IsValid(), "the library keeps its flag elsewhere: look at what it does now, and at R12")
	require.Equal(t, reflect.Int32, flag.Kind(), "the library keeps its flag elsewhere: look at what it does now, and at R12")
	atomic.StoreInt32((*int32)(flag.Addr().UnsafePointer()), 1)
}

// TestStuckTransferStopsTheLeader checks that a leader with a stuck transfer flag stops and is replaced. The flag
// is either left from an earlier term or found at the next transfer.
func TestStuckTransferStopsTheLeader(t *testing.T) {
	t.Parallel()
	for name, arrange := range map[string]func(t *testing.T, c *testcluster.Cluster) (stuck *testcluster.Node){
		"elected with it": func(t *testing.T, c *testcluster.Cluster) *testcluster.Node {
			next := c.Followers()[0]
			leaveTransferStuck(t, next)
			if err := c.AwaitLeader().TransferLeader(timeoutContext(t, 10*time.Second), next.Name); err != nil {
				t.Logf("hand over: %v", err)
			}
			return next
		},
		"met while leading": func(t *testing.T, c *testcluster.Cluster) *testcluster.Node {
			leader := c.AwaitLeader()
			leaveTransferStuck(t, leader)
			err := leader.TransferLeader(timeoutContext(t, 5*time.Second), "")
			assert.Error(t, err, "a transfer went through although the library refuses all")
			return leader
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 3)
				mustRevoke(t, c.AnyNode(), "before")

				stuck := arrange(t, c)
				assert.ErrorContains(t, stuck.AwaitFatal(10*time.Second), "a leadership transfer never ended")

				stuck.Kill()
				mustRevoke(t, c.AnyNode(), "after")

				stuck.Restart()
				stuck.AwaitReady()
				assertRevokedAt(t, stuck, "after")
				c.EqualChecksums()
			})
		})
	}
}
