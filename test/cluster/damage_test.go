package cluster_test

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// damageFiles calls change for each file in a node's folder that matches the pattern.
func damageFiles(t *testing.T, n *testcluster.Node, pattern string, change func(path string) error) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir, pattern))
	require.NoError(t, err, "no file matches %s", pattern)
	require.NotEmpty(t, files, "no file matches %s", pattern)
	for _, f := range files {
		require.NoError(t, change(f))
	}
}

func cutTo(size int64) func(string) error {
	return func(path string) error { return os.Truncate(path, size) }
}

// flipBitIn flips one bit in each occurrence of text in a file.
func flipBitIn(text string) func(string) error {
	return func(path string) error {
		raw, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, bytes.ReplaceAll(raw, []byte(text), flipBit([]byte(text))), 0o600)
	}
}

func assertStartRefused(t *testing.T, n *testcluster.Node, want string) {
	t.Helper()
	err := n.TryRestart()
	require.ErrorContains(t, err, want)
	require.NotContains(t, err.Error(), "\n")
}

// TestDamagedFilesNameTheRepair damages each kind of file in turn. The start must fail with the command
// that helps, and the node must have the cluster's data after that command.
func TestDamagedFilesNameTheRepair(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		n := c.Nodes()[1]

		for _, test := range []struct {
			name, pattern string
			change        func(string) error
			next          string
		}{
			{"a bit near the end of the log", "raft.db", flipBitIn("not-the-last"), "from the leader"},
			{"a meta page of the log", "raft.db", flipAt(""), "from the leader"},
			{"the log is cut short", "raft.db", cutTo(9000), "from the leader"},
			{"the log is empty", "raft.db", cutTo(0), "from the leader"},
			{"the log is missing", "raft.db", os.Remove, "from the leader"},
			{"MANIFEST is cut short", "state/db-*/MANIFEST-*", cutTo(20), "its own snapshot and log"},
			{"OPTIONS is cut short", "state/db-*/OPTIONS-*", cutTo(15), "its own snapshot and log"},
			{"CURRENT is empty", "state/CURRENT", cutTo(0), "its own snapshot and log"},
			{"the tables are missing", "state/db-*/*.sst", os.Remove, "its own snapshot and log"},
		} {
			t.Log(test.name)
			mustRevoke(t, n, "not-the-last "+test.name)
			mustRevoke(t, n, test.name)

			n.Stop()
			damageFiles(t, n, test.pattern, test.change)
			assertStartRefused(t, n, "'keyraft operator repair "+n.Dir+"'")

			done, err := cluster.RepairFolder(n.Dir)
			require.NoError(t, err, "the repair")
			require.Contains(t, done.Next, test.next, "the repair")

			n.Restart()
			n.AwaitReady()
			assertRevokedAt(t, n, test.name)
			c.EqualChecksums()
			require.NoError(t, os.RemoveAll(done.SetAside))
		}
	})
}

// TestRepairOfTheOnlyNode checks that the only node rebuilds its state from its own files, that the
// number of set-aside folders has a limit, and that a repair never gives up the only log.
func TestRepairOfTheOnlyNode(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: 1})
		n := c.Nodes()[0]
		revokeMany(t, n, "early", 3)
		snapshot(t, n)
		revokeMany(t, n, "late", 3)
		for range 3 {
			n.Stop()
			_, err := cluster.RepairFolder(n.Dir)
			require.NoError(t, err)
			n.Restart()
			assertRevokedAt(t, n, "early-0")
			assertRevokedAt(t, n, "late-2")
		}
		n.Stop()
		_, err := cluster.RepairFolder(n.Dir)
		require.Error(t, err, "the fourth repair")
		assert.Len(t, setAsideFolders(t, n), 3, "the fourth repair")
		damageFiles(t, n, "set-aside", os.RemoveAll)
		damageFiles(t, n, "raft.db", flipBitIn("late-1"))
		_, err = cluster.RepairFolder(n.Dir)
		require.ErrorContains(t, err, "snapshot restore", "the repair of the only log")
		assert.Empty(t, setAsideFolders(t, n), "the repair of the only log")
	})
}

// TestOldDataNeverGetsANewIdentity checks that old data never gets a new identity, neither by a join nor by
// another cluster's node.json. Package server tests the same for a bootstrap.
func TestOldDataNeverGetsANewIdentity(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := testcluster.Start(t, 1).Nodes()[0]
		other := testcluster.StartWith(t, 1, testcluster.Options{Keys: n.Keyring()})
		n.Stop()
		file := filepath.Join(n.Dir, "node.json")
		require.NoError(t, os.Remove(file))
		err := n.TryRestartWith(func(cfg *cluster.Config) {
			cfg.NodeID = "n9"
			cfg.Join = &cluster.JoinPlan{Token: other.Token(false)}
		})
		require.ErrorContains(t, err, "node.json is missing", "a join over old data")
		foreign, err := os.ReadFile(filepath.Join(other.Nodes()[0].Dir, "node.json"))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, foreign, 0o600))
		assertStartRefused(t, n, "the state belongs to cluster")
	})
}

// TestDamagedSnapshotAtTheLeaderBlocksNoJoin checks that a node can join although the leader's newest snapshot is
// damaged or missing.
func TestDamagedSnapshotAtTheLeaderBlocksNoJoin(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		pattern string
		change  func(string) error
	}{
		"a bit is flipped":             {"snapshots/*/state.bin", flipInPlace},
		"a bit in the rows is flipped": {"", flipInPlace},
		"the metadata is cut short":    {"snapshots/*/meta.json", cutTo(10)},
		"the snapshot is deleted":      {"snapshots/*", os.RemoveAll},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			atBothLevels(t, func(t *testing.T, level uint32) {
				c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: 1})
				leader := c.Nodes()[0]
				revokeMany(t, leader, "r22", 5)
				snapshot(t, leader)
				damageFiles(t, leader, cmp.Or(test.pattern, snapshotRows(level)), test.change)
				assertRevokedAt(t, c.JoinNode("x1", false), "r22-3")
				c.EqualChecksums()
			})
		})
	}
}
