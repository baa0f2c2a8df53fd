package testcluster_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/cluster/member"
	"github.com/keyraft/keyraft/internal/require"
	"github.com/keyraft/keyraft/internal/testcluster"
)

// inspectLog returns the kind and the span of a stopped node's log.
func inspectLog(t *testing.T, n *testcluster.Node) (logstore.Kind, logstore.Stats) {
	t.Helper()
	s, err := logstore.Open(filepath.Join(n.Dir, "raft.db"), logstore.Options{})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	span, err := s.Stats()
	require.NoError(t, errors.Join(err, s.Verify()))
	return s.Kind(), span
}

// TestTheLogGoesOnAfterAGap covers the cases in which a log skips indexes. Consul's first release with raft-wal
// failed in them: a follower that was away gets a snapshot, and a backup is restored (ADR 84).
func TestTheLogGoesOnAfterAGap(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"wal", "bolt"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			// The node that is away has no vote, so that no election changes who must send the snapshot.
			c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 2, Trailing: 1, LogStore: store})
			leader, away := c.Nodes()[0], c.Nodes()[1]
			backup, _ := mustBackup(t, leader)
			restore := func() {
				_, err := leader.Restore(timeoutContext(t, 30*time.Second), bytes.NewReader(backup), member.RestoreOptions{})
				require.NoError(t, err)
			}
			for round, makeGap := range []func(){func() { snapshot(t, leader) }, restore, func() { snapshot(t, leader) }} {
				name := fmt.Sprint("gap", round)
				away.Kill()
				_, before := inspectLog(t, away)
				revokeMany(t, leader, name, 4)
				makeGap()
				away.Restart()
				assertRevokedAt(t, away, name+"-3")
				mustRevoke(t, leader, name+" after")
				c.EqualChecksums()
				away.Kill()
				if kind, after := inspectLog(t, away); string(kind) != store || after.FirstIndex <= before.LastIndex+1 {
					t.Fatalf("round %d: the log in %s was %+v and is %+v", round, kind, before, after)
				}
				require.NoError(t, os.RemoveAll(filepath.Join(away.Dir, "state"))) // the start must read the snapshot and the log
				away.Restart()
				assertRevokedAt(t, away, name+" after")
			}
			leader.Kill()
			leader.Restart()
			mustRevoke(t, leader, "at the end")
			c.EqualChecksums()
		})
	}
}

// TestTheLogMovesAtTheStart changes the store of each voter in turn, while clients write (I1, I4).
func TestTheLogMovesAtTheStart(t *testing.T) {
	t.Parallel()
	c := testcluster.StartWith(t, 3, testcluster.Options{LogStore: "bolt"})
	mustRevoke(t, c.AnyNode(), "before")
	stop := startWriteLoad(t, c)
	for _, n := range c.Nodes() {
		n.Kill()
		require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) { cfg.LogStore = "wal" }))
		n.AwaitReady()
	}
	acked := append(stop(), "before")
	for _, n := range c.Nodes() {
		n.Kill()
	}
	for _, n := range c.Nodes() {
		if kind, _ := inspectLog(t, n); kind != logstore.WAL {
			t.Errorf("the log of %s is in %s", n.Name, kind)
		}
		require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "state"))) // the start must read the whole log
		n.Restart()                                                     // moves it back
	}
	for _, n := range c.Nodes() {
		assertRevokedAt(t, n, "before") // waits until the node has replayed its log
	}
	assertWritesKept(t, c, acked)
}

// TestTheLogStaysOnAFullDisk checks that a node starts although its disk has no room for a move.
func TestTheLogStaysOnAFullDisk(t *testing.T) {
	t.Parallel()
	n := testcluster.StartWith(t, 1, testcluster.Options{LogStore: "bolt"}).Nodes()[0]
	mustRevoke(t, n, "before")
	n.Stop()
	require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) {
		cfg.LogStore = "wal"
		cfg.Reserve = cluster.Reserve{Low: 4 << 10, Full: 4 << 10}
		cfg.Disk = func(string) (size, free uint64, err error) { return 1 << 30, 16 << 10, nil }
	}))
	assertRevokedAt(t, n, "before")
	n.Stop()
	if kind, _ := inspectLog(t, n); kind != logstore.Bolt {
		t.Errorf("the log is in %s", kind)
	}
}

// TestADamagedSegmentKeepsTheVote checks that a damaged log is neither moved nor rescued, and that the repair
// remembers the term, although the log cannot be opened.
func TestADamagedSegmentKeepsTheVote(t *testing.T) {
	t.Parallel()
	c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, LogStore: "wal"})
	n := c.Nodes()[1]
	mustRevoke(t, n, "acknowledged")
	assertRevokedAt(t, n, "acknowledged")
	n.Kill()
	damageFiles(t, n, "wal/*.wal", cutTo(100))
	if _, err := cluster.MoveLog(n.Dir, "bolt"); err == nil || !strings.Contains(err.Error(), "operator repair") {
		t.Errorf("the move: %v", err)
	}
	if _, _, err := rescue(t, n.Dir); err == nil {
		t.Error("the rescue has made a backup without the log")
	}
	done, err := cluster.RepairFolder(n.Dir)
	require.NoError(t, err)
	raw, err := os.ReadFile(filepath.Join(n.Dir, "rejoin.json"))
	var plan struct{ Vote logstore.Vote }
	require.NoError(t, errors.Join(err, json.Unmarshal(raw, &plan)))
	if kept, _ := filepath.Glob(filepath.Join(done.SetAside, "wal", "*.wal")); plan.Vote.Term == 0 || len(kept) == 0 {
		t.Errorf("the repair has kept the segments %v and the plan %s", kept, raw)
	}
	n.Restart()
	assertRevokedAt(t, n, "acknowledged")
}
