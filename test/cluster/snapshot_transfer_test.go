package cluster_test

import (
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// diskWatch calls a function before each disk operation of each node. The function can be set while they run.
type diskWatch struct {
	before atomic.Pointer[func(node string, op errorfs.Op)]
}

func (w *diskWatch) configure(cfg *cluster.Config) {
	keepTables(cfg)
	cfg.Storage.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if before := w.before.Load(); before != nil {
			(*before)(cfg.NodeID, op)
		}
		return nil
	}))
}

func (w *diskWatch) set(before func(node string, op errorfs.Op)) { w.before.Store(&before) }

// readsSnapshot reports whether op reads the rows of a complete snapshot.
func readsSnapshot(op errorfs.Op, level uint32) bool {
	hasRows := strings.HasSuffix(op.Path, ".sst") || level == portable && strings.HasSuffix(op.Path, "state.bin")
	isRead := op.Kind == errorfs.OpFileRead || op.Kind == errorfs.OpFileReadAt
	return isRead && hasRows && strings.Contains(op.Path, "/snapshots/") && !strings.Contains(op.Path, ".tmp")
}

// leaveBehind stops a follower, and gives the leader a snapshot of several tables that this follower will need.
func leaveBehind(t *testing.T, leader, follower *testcluster.Node) {
	t.Helper()
	follower.Stop()
	for range 4 {
		writeNoise(t, leader, 5)
		require.NoError(t, leader.FSM().Flush())
	}
	mustRevoke(t, leader, "in the snapshot")
	snapshot(t, leader)
}

func TestTheLeaderReadsNoSnapshotForAMemberThatIsDown(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		var disks diskWatch
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Trailing: 1, Level: level, Change: disks.configure})
		leader, absent := c.Nodes()[0], c.Nodes()[1]
		leaveBehind(t, leader, absent)

		var reads atomic.Int64
		disks.set(func(node string, op errorfs.Op) {
			if node == leader.Name && readsSnapshot(op, level) {
				reads.Add(1)
			}
		})
		time.Sleep(40 * time.Second)
		assert.Zero(t, reads.Load())

		absent.Restart()
		time.Sleep(11 * time.Second) // raft's longest pause between two tries
		assertRevokedAt(t, absent, "in the snapshot")
		assert.NotZero(t, reads.Load())
	})
}

// TestAFollowerVotesWhileItsLeaderHangsInASnapshot freezes the leader in the middle of a transfer. The other two must elect a leader and
// take a write, for which the follower also needs the new leader's snapshot.
func TestAFollowerVotesWhileItsLeaderHangsInASnapshot(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		var disks diskWatch
		c := testcluster.StartWith(t, 3, testcluster.Options{Trailing: 1, Level: level, Change: disks.configure})
		leader, absent, other := c.AwaitLeader(), c.Followers()[0], c.Followers()[1]
		leaveBehind(t, leader, absent)
		assertRevokedAt(t, other, "in the snapshot")
		snapshot(t, other)

		hang := newGate()
		hang.close()
		defer hang.open()
		var reads atomic.Int64
		disks.set(func(node string, op errorfs.Op) {
			if node == leader.Name && readsSnapshot(op, level) && reads.Add(1) > 2 {
				hang.pass()
			}
		})
		absent.Restart()
		c.WaitFor("the transfer", func() bool { return reads.Load() > 2 && len(statFiles(absent, "snapshots/*.tmp")) > 0 })
		c.Net.FreezeNode(leader.Name)

		time.Sleep(8 * time.Second) // less than the deadline of the transfer
		assert.Equal(t, "leader", other.Status().State)
		mustRevoke(t, other, "meanwhile")
		assertRevokedAt(t, absent, "meanwhile")

		hang.open()
		c.Net.HealAll()
		assertRevokedAt(t, leader, "meanwhile")
		c.EqualChecksums()
	})
}

// TestATransferGoesOnWhereItBrokeOff also lets the leader take another snapshot in between.
func TestATransferGoesOnWhereItBrokeOff(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disks diskWatch
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Trailing: 1, Change: disks.configure})
		leader, follower := c.Nodes()[0], c.Nodes()[1]
		leaveBehind(t, leader, follower)
		tables := statFiles(leader, snapshotTables)

		hang := newGate()
		hang.close()
		defer hang.open()
		var mu sync.Mutex
		opened := map[string]int{}
		disks.set(func(node string, op errorfs.Op) {
			if node != leader.Name || op.Kind != errorfs.OpOpen || !strings.HasSuffix(op.Path, ".sst") || strings.Contains(op.Path, ".tmp") ||
				!strings.Contains(op.Path, "/snapshots/") {
				return
			}
			mu.Lock()
			opened[filepath.Base(op.Path)]++
			mu.Unlock()
			if filepath.Base(op.Path) == tables[2].Name() {
				hang.pass()
			}
		})
		follower.Restart()
		c.WaitFor("two tables", func() bool { return len(statFiles(follower, "snapshots/inbox.tmp/*.sst")) > 2 })
		c.Net.CutLink(leader.Name, follower.Name)
		hang.open()

		mustRevoke(t, leader, "later")
		snapshot(t, leader)
		c.Net.HealAll()
		assertRevokedAt(t, follower, "later")
		c.EqualChecksums()

		mu.Lock()
		defer mu.Unlock()
		assert.Equal(t, []int{1, 1, 2}, []int{opened[tables[0].Name()], opened[tables[1].Name()], opened[tables[2].Name()]})
	})
}

// TestASlowFollowerCatchesUpUnderSteadyWrites lets a transfer take longer than any time-out, and as long as many snapshots.
func TestASlowFollowerCatchesUpUnderSteadyWrites(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disks diskWatch
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Trailing: 1, LogBytes: 128 << 10, Change: disks.configure})
		leader, follower := c.Nodes()[0], c.Nodes()[1]
		leaveBehind(t, leader, follower)

		var installed atomic.Int64
		disks.set(func(node string, op errorfs.Op) {
			switch {
			case node != follower.Name:
			case op.Kind == errorfs.OpCreate && strings.Contains(op.Path, "inbox.tmp"):
				time.Sleep(2 * time.Second)
			case op.Kind == errorfs.OpMkdirAll && strings.HasSuffix(op.Path, "inbox.tmp"):
				installed.Add(1)
			}
		})
		follower.Restart()
		began := time.Now()
		for follower.CheckReady() != nil {
			require.Less(t, time.Since(began), 2*time.Minute, "the follower never catches up")
			writeNoise(t, leader, 1)
			time.Sleep(time.Second)
		}
		assert.Greater(t, time.Since(began), 15*time.Second)
		assert.EqualValues(t, 1, installed.Load(), "transfers")
		c.EqualChecksums()
	})
}
