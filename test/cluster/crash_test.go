package cluster_test

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestRevokeOnFollowerSurvivesLeader checks I1 and I2: a revocation that a
// follower acknowledged is seen by every linearizable read after the leader dies.
func TestRevokeOnFollowerSurvivesLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		asked, other := c.Followers()[0], c.Followers()[1]
		mustRevoke(t, asked, "c1")
		c.AwaitLeader().Kill() // no transfer, no flush
		assertRevokedAt(t, other, "c1")
		c.EqualChecksums()
	})
}

// shortLog keeps almost no log behind a snapshot.
var shortLog = testcluster.Options{Trailing: 1}

func snapshot(t *testing.T, n *testcluster.Node) {
	t.Helper()
	if err := n.Snapshot(); err != nil {
		t.Fatalf("snapshot at %s: %v", n.Name, err)
	}
}

func TestANewNodeInstallsTheStateInsteadOfReplayingALongLog(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		var applied atomic.Int64
		count := func(node string, _ uint64) {
			if node == "x1" {
				applied.Add(1)
			}
		}
		c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: 50, LogBytes: 256 << 10, BeforeApply: count})
		revokeMany(t, c.Nodes()[0], "long", 200)

		assertRevokedAt(t, c.JoinNode("x1", false), "long-3")
		assert.Less(t, applied.Load(), int64(50))
		c.EqualChecksums()
	})
}

// TestCompactedEntriesSurviveACrash checks that entries compacted after a snapshot are durable in the state.
func TestCompactedEntriesSurviveACrash(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: 1})
		n := c.Nodes()[0]
		revokeMany(t, n, "before", 40)
		snapshot(t, n)
		revokeMany(t, n, "after", 5)
		for range 2 { // crash, and crash again at once
			n.Kill()
			n.Restart()
		}
		n.AwaitReady()
		assertRevokedAt(t, n, "before-0")
		assertRevokedAt(t, n, "before-39")
		assertRevokedAt(t, n, "after-4")
	})
}

// TestCrashBeforeTheSwapLosesNoEntry crashes after a snapshot is stored but before it replaces the state. The restart
// must restore it without losing entries.
func TestCrashBeforeTheSwapLosesNoEntry(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Level: level, Trailing: 1})
		n := c.Followers()[0]
		revokeMany(t, c.AwaitLeader(), "k7", 30)
		assertRevokedAt(t, n, "k7-29")
		snapshot(t, n)
		mustRevoke(t, c.AwaitLeader(), "k7-later")
		n.Kill()
		require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "state")))
		n.Restart()
		n.AwaitReady()
		assertRevokedAt(t, n, "k7-0")
		assertRevokedAt(t, n, "k7-later")
		c.EqualChecksums()
	})
}

// TestRestoreThatFailsBehindTheSwapEndsTheNode checks that a restore that fails after the swap stops the
// node, and that nothing is applied twice after a restart.
func TestRestoreThatFailsBehindTheSwapEndsTheNode(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Level: level, Trailing: 1})
		leader, n := c.AwaitLeader(), c.Followers()[0]
		n.Stop()
		revokeMany(t, leader, "k9", 20)
		snapshot(t, leader)
		block := filepath.Join(n.Dir, "state", "CURRENT.tmp")
		require.NoError(t, os.Mkdir(block, 0o700))
		n.Restart()
		assert.ErrorContains(t, n.AwaitFatal(20*time.Second), "restore")
		n.Kill()
		require.NoError(t, os.Remove(block))
		n.Restart()
		n.AwaitReady()
		assertRevokedAt(t, n, "k9-19")
		c.EqualChecksums()
	})
}

// corruptSnapshots flips a byte in the newest snapshots of a node.
func corruptSnapshots(t *testing.T, n *testcluster.Node, count int) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir, "snapshots", "*", "state.bin"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(files), count)
	for _, f := range files[len(files)-count:] { // names sort by term and index
		raw, err := os.ReadFile(f)
		require.NoError(t, err)
		raw[len(raw)/2] ^= 1
		require.NoError(t, os.WriteFile(f, raw, 0o600))
	}
}

// TestDamagedSnapshotNeverLeavesAGap checks that a node never starts with a gap between its state and its log.
func TestDamagedSnapshotNeverLeavesAGap(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		trailing  uint64
		damaged   int
		loseState bool
		starts    bool
	}{
		"the state is past it":                      {1, 1, false, true},
		"an older one and the log behind it":        {1000, 1, true, true},
		"an older one, but the log was cut":         {1, 1, true, false},
		"both, and the log was cut":                 {1, 2, true, false},
		"both, but the log is whole from its start": {1000, 2, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			atBothLevels(t, func(t *testing.T, level uint32) {
				c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: test.trailing})
				n := c.Nodes()[0]

				revokeMany(t, n, "first", 12)
				snapshot(t, n)
				revokeMany(t, n, "second", 12)
				snapshot(t, n)
				mustRevoke(t, n, "last")

				n.Kill()
				if level == checkpoints { // only the newest is kept
					damageFiles(t, n, snapshotTables, flipInPlace)
				} else {
					corruptSnapshots(t, n, test.damaged)
				}
				if test.loseState {
					require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "state")))
				}

				err := n.TryRestart()
				if !test.starts {
					require.ErrorContains(t, err, "join again", "it should refuse to start and say what to do")
					return
				}
				require.NoError(t, err)

				n.AwaitReady()
				for _, target := range []string{"first-0", "second-0", "second-11", "last"} {
					assertRevokedAt(t, n, target)
				}
			})
		})
	}
}

// TestAllNodesKilledAtOnce checks that the state and checksum survive a crash of all nodes (I1, I4).
func TestAllNodesKilledAtOnce(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		revokeMany(t, c.AwaitLeader(), "all", 30)
		c.EqualChecksums()
		before, sum, err := c.AwaitLeader().FSM().Checksum()
		require.NoError(t, err)

		done := make(chan struct{})
		for _, n := range c.Nodes() {
			go func() { n.Kill(); done <- struct{}{} }()
		}
		for range c.Nodes() {
			<-done
		}

		for i := range c.Nodes() {
			c.Nodes()[2-i].Restart()
		}

		for _, n := range c.Nodes() {
			if _, err := n.View(t.Context(), state.Local); err == nil && n.CheckReady() != nil {
				t.Errorf("%s serves before its first proof", n.Name)
			}
			n.AwaitReady()
			assertRevokedAt(t, n, "all-29")
		}

		c.EqualChecksums()
		index, after, err := c.AwaitLeader().FSM().Checksum()
		require.NoError(t, err)
		assert.Greater(t, index, before)
		assert.NotEqual(t, sum, after)
	})
}

// TestAValueIsConsumedOnceAcrossNodes checks that a value is consumed only once across nodes, restarts and snapshot
// installs (I3).
func TestAValueIsConsumedOnceAcrossNodes(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, shortLog)

		use := func(n *testcluster.Node, id string) error {
			r, err := proposeWithRetry(t, n, &command.Consume{Tenant: tenant, ValueKind: "jti", Id: id, ExpiresAt: time.Now().Unix() + 600})
			if err != nil {
				t.Fatalf("consume at %s: %v", n.Name, err)
			}
			return r.Err()
		}

		require.NoError(t, use(c.Followers()[0], "t2"))
		again := func(stage string) {
			t.Helper()
			for _, n := range c.LiveNodes() {
				if err := use(n, "t2"); err != command.AlreadyUsed {
					t.Errorf("I3: used again at %s %s: %v", n.Name, stage, err)
				}
			}
		}
		again("at once")

		absentNode := c.Followers()[1]
		absentNode.Stop()
		revokeMany(t, c.AwaitLeader(), "t2", 10)
		snapshot(t, c.AwaitLeader())
		absentNode.Restart()
		absentNode.AwaitReady()
		again("after an installed snapshot")

		for _, n := range c.Nodes() {
			n.Kill()
		}
		for _, n := range c.Nodes() {
			n.Restart()
		}
		again("after a restart of all")

		c.EqualChecksums()
	})
}
