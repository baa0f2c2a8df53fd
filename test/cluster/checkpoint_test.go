package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// The feature levels at which a snapshot holds portable rows, and is a checkpoint.
const (
	portable    = 2
	checkpoints = 3
)

// atBothLevels runs a test with each kind of snapshot.
func atBothLevels(t *testing.T, test func(t *testing.T, level uint32)) {
	t.Helper()
	for _, level := range []uint32{portable, checkpoints} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) { test(t, level) })
		})
	}
}

const (
	snapshotTables = "snapshots/*[0-9]/store/*.sst"
	stateTables    = "state/db-*/*.sst"
)

// snapshotRows returns the pattern of the files in which a snapshot has its rows.
func snapshotRows(level uint32) string {
	if level == portable {
		return "snapshots/*/state.bin"
	}
	return snapshotTables
}

// statFiles describes the files of a node that match the pattern.
func statFiles(n *testcluster.Node, pattern string) (files []os.FileInfo) {
	paths, _ := filepath.Glob(filepath.Join(n.Dir, pattern))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil { // a compaction may have deleted it
			files = append(files, info)
		}
	}
	return files
}

func countSameFiles(some, others []os.FileInfo) (count int) {
	for _, file := range some {
		if slices.ContainsFunc(others, func(other os.FileInfo) bool { return os.SameFile(file, other) }) {
			count++
		}
	}
	return count
}

func countSharedTables(n *testcluster.Node) int {
	return countSameFiles(statFiles(n, snapshotTables), statFiles(n, stateTables))
}

// flipInPlace flips a bit in the middle of a file as a disk does: for all its names, and without a new time of modification.
func flipInPlace(path string) error {
	info, err := os.Stat(path)
	raw, readErr := os.ReadFile(path)
	if err != nil || readErr != nil {
		return errors.Join(err, readErr)
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{raw[len(raw)/2] ^ 1}, int64(len(raw)/2))
	return errors.Join(err, file.Close(), os.Chtimes(path, info.ModTime(), info.ModTime()))
}

// keepTables turns compactions off, so that a test knows which tables there are.
func keepTables(cfg *cluster.Config) { cfg.Storage.NoCompactions = true }

func TestASnapshotRewritesNothing(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Trailing: 1, Change: keepTables})
		leader, absent := c.AwaitLeader(), c.Followers()[0]
		absent.Stop()
		for range 2 {
			writeNoise(t, leader, 2)
			snapshot(t, leader)
		}
		mustRevoke(t, leader, "last")
		absent.Restart()
		assertRevokedAt(t, absent, "last")

		for _, n := range []*testcluster.Node{leader, absent} {
			assert.Len(t, statFiles(n, "snapshots/*[0-9]"), 1, n.Name)
			require.NotEmpty(t, statFiles(n, snapshotTables), n.Name)
			assert.Len(t, statFiles(n, snapshotTables), countSharedTables(n), n.Name)
			assert.Less(t, readMetric(t, n, "keyraft_snapshot_files_bytes"), 10e3, n.Name)
		}
		c.WaitFor("the end of what the transfer has left", func() bool {
			return len(statFiles(absent, "snapshots/*")) == 1 && len(statFiles(absent, "state/db-*")) == 1
		})
		c.EqualChecksums()
	})
}

func TestALoneVoterCopiesEachTableOnce(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := testcluster.StartWith(t, 1, testcluster.Options{Trailing: 1, Change: keepTables}).Nodes()[0]
		writeNoise(t, n, 1)
		snapshot(t, n)
		before := statFiles(n, snapshotTables)
		require.NotEmpty(t, before)

		n.Kill()
		n.Restart()
		writeNoise(t, n, 1)
		snapshot(t, n)
		after := statFiles(n, snapshotTables)
		assert.Greater(t, len(after), len(before))
		assert.Len(t, before, countSameFiles(before, after), "copies that were taken over")
		assert.Zero(t, countSharedTables(n))
	})
}

// TestALoneVoterRecoversFromADamagedTable damages every table of the state after the log has lost its start. The node must get its
// data back without a backup, however it has come to be alone (I1).
func TestALoneVoterRecoversFromADamagedTable(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		voters  int
		prepare func(t *testing.T, c *testcluster.Cluster, n *testcluster.Node)
	}{
		"from the start": {1, func(*testing.T, *testcluster.Cluster, *testcluster.Node) {}},
		"after the others were removed": {3, func(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
			require.NotZero(t, countSharedTables(n))
			for _, other := range c.Followers() {
				require.NoError(t, n.Remove(timeoutContext(t, scrubPatience), other.Name, true))
				other.Kill()
			}
		}},
		"after an earlier repair": {1, func(t *testing.T, _ *testcluster.Cluster, n *testcluster.Node) {
			n.Kill()
			_, err := cluster.RepairFolder(n.Dir)
			require.NoError(t, err)
			n.Restart()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.StartWith(t, test.voters, testcluster.Options{Trailing: 1, Change: keepTables})
				n := c.AwaitLeader()
				mustRevoke(t, n, "in the snapshot")
				writeNoise(t, n, 1)
				snapshot(t, n)
				test.prepare(t, c, n)
				c.WaitFor("copies", func() bool { return len(statFiles(n, "snapshots/*")) == 1 && countSharedTables(n) == 0 })
				mustRevoke(t, n, "in the log")

				damageFiles(t, n, stateTables, flipInPlace)
				n.Kill()
				done, err := cluster.RepairFolder(n.Dir)
				require.NoError(t, err)
				assert.Contains(t, done.Next, "its own snapshot and log")
				n.Restart()
				assertRevokedAt(t, n, "in the snapshot")
				assertRevokedAt(t, n, "in the log")
			})
		})
	}
}

// TestADamagedTableNeverReplacesALoneVotersSnapshot damages a table of which the snapshot has no copy yet.
func TestADamagedTableNeverReplacesALoneVotersSnapshot(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{Trailing: 1, Change: keepTables})
		n := c.Nodes()[0]
		snapshot(t, n)
		mustRevoke(t, n, "before")
		writeNoise(t, n, 2)
		require.NoError(t, n.FSM().Flush())
		tables := statFiles(n, stateTables)
		damageFiles(t, n, "state/db-*/"+tables[len(tables)-1].Name(), flipInPlace)

		require.ErrorContains(t, n.Snapshot(), "checksum mismatch")
		assertStopsAndReturns(t, c, n, "checksum mismatch")
	})
}

// TestALeadersDamagedTableReachesNoFollower damages a table that the leader's state shares with its snapshot. The follower that needs the
// snapshot must refuse it, and the leader must stop and get its data back from the others (I1, I4).
func TestALeadersDamagedTableReachesNoFollower(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{NonVoters: 1, Trailing: 1, Change: keepTables})
		leader, absent := c.AwaitLeader(), c.Nodes()[3]
		absent.Stop()
		mustRevoke(t, leader, "before")
		writeNoise(t, leader, 4)
		snapshot(t, leader)
		largest := slices.MaxFunc(statFiles(leader, stateTables), func(a, b os.FileInfo) int { return int(a.Size() - b.Size()) })
		damageFiles(t, leader, "state/db-*/"+largest.Name(), flipInPlace)

		absent.Restart()
		assertRejoins(t, leader, "checksum mismatch")
		assertRevokedAt(t, absent, "before")
		c.EqualChecksums()
	})
}

// TestARepairFetchesASharedTableFromTheLeader damages state and snapshot at once, because they are the same files.
func TestARepairFetchesASharedTableFromTheLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Trailing: 1, Change: keepTables})
		n := c.Followers()[0]
		revokeMany(t, n, "before", 3)
		snapshot(t, n)
		n.Kill()
		damageFiles(t, n, stateTables, cutShort)
		assertStartRefused(t, n, "keyraft operator repair")

		done, err := cluster.RepairFolder(n.Dir)
		require.NoError(t, err)
		assert.Contains(t, done.Next, "from the leader")
		n.Restart()
		assertRevokedAt(t, n, "before-2")
		c.EqualChecksums()
	})
}

// TestSnapshotsFollowTheFeatureLevel checks that the snapshot store of format 2 reads what is written below level 3, and that a cluster
// moves to checkpoints by itself when it rises (I8).
func TestSnapshotsFollowTheFeatureLevel(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Trailing: 1, Level: portable})
		leader, follower := c.Nodes()[0], c.Nodes()[1]
		follower.Stop()
		revokeMany(t, leader, "early", 3)
		snapshot(t, leader)
		follower.Restart()
		assertRevokedAt(t, follower, "early-2")

		for _, n := range c.Nodes() {
			n.Stop()
			old, err := raft.NewFileSnapshotStoreWithLogger(n.Dir, 2, hclog.NewNullLogger())
			require.NoError(t, err)
			all, err := old.List()
			require.NoError(t, err)
			require.Len(t, all, 1, n.Name)
			_, rows, err := old.Open(all[0].ID)
			require.NoError(t, err)
			_, _, err = fsm.InspectSnapshot(rows)
			require.NoError(t, errors.Join(err, rows.Close()))
			require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) { cfg.Level = checkpoints }))
		}

		time.Sleep(20 * time.Second)
		for _, n := range c.Nodes() {
			c.WaitFor("a checkpoint in place of the rows", func() bool {
				return len(statFiles(n, snapshotTables)) > 0 && len(statFiles(n, "snapshots/*")) == 1
			})
			assertRevokedAt(t, n, "early-0")
		}
		c.EqualChecksums()
	})
}

// TestTheLogHasAFixedSize lets the state grow to many times the size after which a snapshot is due.
func TestTheLogHasAFixedSize(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		const logBytes = 100 << 10
		n := testcluster.StartWith(t, 1, testcluster.Options{LogBytes: logBytes}).Nodes()[0]
		for range 60 {
			writeNoise(t, n, 1)
			time.Sleep(time.Second)
		}
		assert.Greater(t, n.FSM().Stats().DiskBytes, uint64(16*logBytes))
		assert.LessOrEqual(t, readMetric(t, n, "keyraft_log_file_bytes"), float64(1<<20))
	})
}

func TestACrashAfterACalmLeavesLittleToApplyAgain(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1})
		leader, n := c.Nodes()[0], c.Nodes()[1]
		writeNoise(t, leader, 6)
		last := mustRevoke(t, n, "last")
		time.Sleep(2 * time.Second)

		leader.Kill()
		n.Kill()
		n.Restart()
		assert.GreaterOrEqual(t, n.LocalView().Index(), last.Index) // alone, the node cannot replay its log
	})
}
