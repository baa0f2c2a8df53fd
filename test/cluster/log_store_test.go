package cluster_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// inspectLog verifies the log of a stopped node and returns its span.
func inspectLog(t *testing.T, n *testcluster.Node) logstore.Stats {
	t.Helper()
	s, err := logstore.Open(filepath.Join(n.Dir, "raft.db"), logstore.Options{})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	span, err := s.Stats()
	require.NoError(t, errors.Join(err, s.Verify()))
	return span
}

// TestTheLogGoesOnAfterAGap covers the cases in which a log skips indexes: a follower that was away gets a
// snapshot, and a backup is restored.
func TestTheLogGoesOnAfterAGap(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		// The node that is away has no vote, so that no election changes who must send the snapshot.
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 2, Trailing: 1})
		leader, absentNode := c.Nodes()[0], c.Nodes()[1]
		backup, _ := mustBackup(t, leader)

		restore := func() {
			_, err := leader.Restore(timeoutContext(t, 30*time.Second), bytes.NewReader(backup), member.RestoreOptions{})
			require.NoError(t, err)
		}

		for round, makeGap := range []func(){func() { snapshot(t, leader) }, restore, func() { snapshot(t, leader) }} {
			name := fmt.Sprint("gap", round)
			absentNode.Kill()
			before := inspectLog(t, absentNode)
			revokeMany(t, leader, name, 4)
			makeGap()

			absentNode.Restart()
			assertRevokedAt(t, absentNode, name+"-3")
			mustRevoke(t, leader, name+" after")
			c.EqualChecksums()

			absentNode.Kill()
			require.Greater(t, inspectLog(t, absentNode).FirstIndex, before.LastIndex+1, "round %d", round)
			require.NoError(t, os.RemoveAll(filepath.Join(absentNode.Dir, "state"))) // the start must read the snapshot and the log
			absentNode.Restart()
			assertRevokedAt(t, absentNode, name+" after")
		}

		leader.Kill()
		leader.Restart()
		mustRevoke(t, leader, "at the end")
		c.EqualChecksums()
	})
}

// TestTheLogAloneKeepsEveryWrite kills each voter in turn while clients write, and then deletes every state (I1, I4).
func TestTheLogAloneKeepsEveryWrite(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		mustRevoke(t, c.AnyNode(), "before")
		stop := startWriteLoad(t, c)
		for _, n := range c.Nodes() {
			n.Kill()
			n.Restart()
			n.AwaitReady()
		}
		acked := append(stop(), "before")
		for _, n := range c.Nodes() {
			n.Kill()
		}
		for _, n := range c.Nodes() {
			inspectLog(t, n)
			require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "state"))) // the start must read the whole log
			n.Restart()
		}
		for _, n := range c.Nodes() {
			assertRevokedAt(t, n, "before") // waits until the node has replayed its log
		}
		assertWritesKept(t, c, acked)
	})
}

// TestADamagedLogKeepsTheVote checks that a damaged log is not rescued, and that the repair remembers the term.
func TestADamagedLogKeepsTheVote(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1})
		n := c.Nodes()[1]
		mustRevoke(t, n, "acknowledged")
		assertRevokedAt(t, n, "acknowledged")
		n.Kill()
		damageFiles(t, n, "raft.db", flipBitIn("acknowledged"))
		_, _, err := rescue(t, n.Dir)
		assert.Error(t, err, "the rescue has made a backup without the log")
		done, err := cluster.RepairFolder(n.Dir)
		require.NoError(t, err)
		raw, err := os.ReadFile(filepath.Join(n.Dir, "rejoin.json"))
		var plan struct{ Vote logstore.Vote }
		require.NoError(t, errors.Join(err, json.Unmarshal(raw, &plan)))
		kept, _ := filepath.Glob(filepath.Join(done.SetAside, "raft.db"))
		assert.NotZero(t, plan.Vote.Term, "%s", raw)
		assert.NotEmpty(t, kept)
		n.Restart()
		assertRevokedAt(t, n, "acknowledged")
	})
}
