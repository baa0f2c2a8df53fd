package cluster_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// scrubPatience limits a wait for something that must happen.
const scrubPatience = 30 * time.Second

func scrubOften(cfg *cluster.Config) { cfg.ScrubEvery = 100 * time.Millisecond }

// TestTheScrubRepairs damages files that a running node can write anew. The node must go on, and its
// next start must work although it has no other node to ask (I1).
func TestTheScrubRepairs(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		pattern string
		change  func(string) error
	}{
		"a bit in an old log entry":  {"raft.db", flipAt("in the log")},
		"a bit in a snapshot":        {"snapshots/*/state.bin", flipAt("")},
		"a bit in its rows":          {"", flipInPlace},
		"its rows are deleted":       {"", os.Remove},
		"a bit in a list of members": {"snapshots/*/meta.json", flipAt(`"ID":"n1`)},
		"the snapshot is deleted":    {"snapshots/*", os.RemoveAll},
		"its data is deleted":        {"snapshots/*/state.bin", os.Remove},
		"node.json is deleted":       {"node.json", os.Remove},
		"node.json is cut short":     {"node.json", cutShort},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			atBothLevels(t, func(t *testing.T, level uint32) {
				c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: 1, Change: scrubOften})
				n := c.Nodes()[0]
				revokeMany(t, n, "in a snapshot", 3)
				snapshot(t, n)
				mustRevoke(t, n, "in the log")
				mustRevoke(t, n, "at the end")

				damageFiles(t, n, cmp.Or(test.pattern, snapshotRows(level)), test.change)
				c.WaitFor("a repair", func() bool { return readMetric(t, n, "keyraft_scrub_repairs_total") > 0 })
				awaitScrubs(t, c, n)
				c.WaitFor("node.json", func() bool { return cluster.CheckDataFolder(n.Dir) == nil })

				n.Kill()
				require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "state"))) // the start must read the snapshot and the log
				n.Restart()
				for _, target := range []string{"in a snapshot-0", "in the log", "at the end"} {
					assertRevokedAt(t, n, target)
				}
			})
		})
	}
}

// awaitScrubs waits until a whole scrub has run at n.
func awaitScrubs(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()
	before := readMetric(t, n, "keyraft_scrub_passes_total")
	c.WaitFor("two scrubs", func() bool { return readMetric(t, n, "keyraft_scrub_passes_total") >= before+2 })
}

// assertStopsAndReturns checks that n rejoins by itself, or names a repair that works.
func assertStopsAndReturns(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, reason string) {
	t.Helper()
	alone := len(c.Nodes()) == 1
	err := n.AwaitFatal(scrubPatience)
	require.ErrorContains(t, err, reason, "the node stops with")
	require.NotEqual(t, alone, errors.Is(err, cluster.ErrRejoin), "the node stops with: %v", err)
	require.Error(t, n.CheckReady(), "the node stops with")
	n.Kill()
	if alone {
		assert.ErrorContains(t, err, "keyraft operator repair "+n.Dir, "no advice in")
		_, err := cluster.RepairFolder(n.Dir)
		require.NoError(t, err)
	}
	n.Restart()
	assertRevokedAt(t, n, "before")
	c.EqualChecksums()
}

// TestFilesAreDeletedUnderARunningNode deletes files that a node cannot write anew. A node with healthy
// peers must rejoin by itself, and a single node must name the repair (I1, I4).
func TestFilesAreDeletedUnderARunningNode(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		voters       int
		pattern, why string
	}{
		{3, "raft.db", "was deleted or replaced"},
		{1, "state/CURRENT", "CURRENT is gone"},
		{1, "state/db-*/MANIFEST-*", "MANIFEST"},
	} {
		t.Run(test.why, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.StartWith(t, test.voters, testcluster.Options{Change: scrubOften})
				n := c.Nodes()[test.voters-1]
				mustRevoke(t, n, "before")
				damageFiles(t, n, test.pattern, os.Remove)
				assertStopsAndReturns(t, c, n, test.why)
			})
		})
	}
}

// TestTheScrubFindsAFlipInAColdTable flips a bit in rows that nothing reads. Only the scrub can find it (I4).
func TestTheScrubFindsAFlipInAColdTable(t *testing.T) {
	t.Parallel()
	for others, name := range []string{"the only node", "a node with a peer"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: others})
				n := c.Nodes()[others]
				mustRevoke(t, n, "before")
				writeNoise(t, n, 1)
				snapshot(t, n)
				// A state that is built from a snapshot has one table, which no compaction reads or replaces.
				n.Kill()
				require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "state")))
				n.Restart()
				n.Kill()
				damageFiles(t, n, "state/db-*/*.sst", func(path string) error {
					raw, err := os.ReadFile(path)
					return errors.Join(err, os.WriteFile(path, flipBit(raw), 0o600)) // the noise fills the middle
				})
				require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) { cfg.ScrubEvery = 500 * time.Millisecond }))
				assertStopsAndReturns(t, c, n, "checksum mismatch")
			})
		})
	}
}

// TestTheOnlyLogIsDeleted checks that the only node saves a backup with every acknowledged write before it
// stops (I1).
func TestTheOnlyLogIsDeleted(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := testcluster.StartWith(t, 1, testcluster.Options{Change: scrubOften}).Nodes()[0]
		last := mustRevoke(t, n, "acknowledged")
		damageFiles(t, n, "raft.db", os.Remove)
		path := filepath.Join(n.Dir, "last-backup.snap")
		err := n.AwaitFatal(scrubPatience)
		require.ErrorContains(t, err, path, "the node stops with")
		require.ErrorContains(t, err, "snapshot restore", "the node stops with")
		backup, err := os.ReadFile(path)
		require.NoError(t, err)
		h, _, err := fsm.InspectSnapshot(bytes.NewReader(backup))
		require.NoError(t, err, "the backup")
		assert.GreaterOrEqual(t, h.Index, last.Index, "the backup")
	})
}

// TestRowsThatDifferAreFound adds a row behind the back of the state machine, so that the hash chain and
// all block checksums stay right. Only the comparison of all rows can find it (I4).
func TestRowsThatDifferAreFound(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Change: scrubOften})
		leader, outlier := c.Nodes()[0], c.Nodes()[1]

		round := 0
		writeUntil := func(what string, done func() bool) {
			c.WaitFor(what, func() bool {
				round++
				mustRevoke(t, leader, fmt.Sprint("round-", round))
				time.Sleep(300 * time.Millisecond) // an idle time lets both nodes capture the same entry
				return done()
			})
		}
		writeUntil("equal checksums", func() bool { return readMetric(t, outlier, "keyraft_scrub_comparisons_total") > 0 })

		outlier.Stop()
		db, err := storage.Open(filepath.Join(outlier.Dir, "state", "db-000001"), storage.Options{})
		require.NoError(t, err)
		b := db.NewBatch()
		b.Set(storage.Key(0x12, tenant, "mallory"), []byte("admin")) // a user name
		require.NoError(t, errors.Join(b.Commit(), db.Close()))
		outlier.Restart()

		writeUntil("the odd node to stop", func() bool {
			err := outlier.CheckReady()
			return err != nil && strings.Contains(err.Error(), "checksum of its rows")
		})
		assertRejoins(t, outlier, "checksum of its rows")
		c.EqualChecksums()
	})
}

// TestTheScrubFindsNothingUnderLoad runs the scrub beside writes, flushes, compactions and snapshots. Files
// that come and go in the normal way must not look like damage.
func TestTheScrubFindsNothingUnderLoad(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Trailing: 1, Change: func(cfg *cluster.Config) {
			cfg.ScrubEvery = 20 * time.Millisecond
		}})
		for round := range 8 {
			for _, n := range c.Nodes() {
				revokeMany(t, n, fmt.Sprint(n.Name, round), 2)
				snapshot(t, n)
			}
		}
		for _, n := range c.Nodes() {
			awaitScrubs(t, c, n)
			if repairs := readMetric(t, n, "keyraft_scrub_repairs_total"); repairs != 0 {
				t.Errorf("%s has made %v repairs", n.Name, repairs)
			}
		}
	})
}
