package cluster_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

func rescue(t *testing.T, dir string) (cluster.RescueResult, []byte, error) {
	t.Helper()
	return rescueBefore(t, dir, 0)
}

func rescueBefore(t *testing.T, dir string, index uint64) (cluster.RescueResult, []byte, error) {
	t.Helper()
	var out bytes.Buffer
	options := cluster.RescueOptions{Scratch: t.TempDir(), Before: index, Logger: slog.New(slog.DiscardHandler)}
	got, err := cluster.RescueData(dir, &out, options)
	return got, out.Bytes(), err
}

// fileChecksums returns the checksums of all files in dir.
func fileChecksums(t *testing.T, dir string) map[string][32]byte {
	t.Helper()
	out := map[string][32]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		raw, err := os.ReadFile(path)
		out[path] = sha256.Sum256(raw)
		return err
	})
	require.NoError(t, err)
	return out
}

// TestOneSurvivorIsRescued recovers a new cluster from one of three data folders, without modifying it.
// Acknowledged writes in that folder must survive, and the epoch and sequence numbers must increase (I5).
func TestOneSurvivorIsRescued(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		keys, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		opts := shortLog
		opts.Keys = keys
		old := testcluster.StartWith(t, 3, opts)
		survivor := old.Followers()[0]
		var acked []string
		write := func(name string) {
			mustRevoke(t, survivor, name) // it has applied what it acknowledges
			acked = append(acked, name)
		}
		write("before the snapshot")
		revokeMany(t, survivor, "filling", 20)
		snapshot(t, survivor)
		write("behind it")
		before, name := survivor.Status(), old.AnyNode().ClusterID()
		for _, n := range old.Nodes() {
			n.Kill() // nothing is flushed
		}
		oldSums := fileChecksums(t, survivor.Dir)
		got, stream, err := rescue(t, survivor.Dir)
		require.NoError(t, err)
		assert.True(t, maps.Equal(oldSums, fileChecksums(t, survivor.Dir)), "the rescue has changed the folder")
		assert.GreaterOrEqual(t, got.LastIndex, before.AppliedIndex)
		assert.NotZero(t, got.LastTerm)
		assert.Equal(t, before.Head, got.Head)
		assert.Equal(t, name, got.ClusterID)
		assert.Equal(t, survivor.Name, got.NodeID)
		h, _, err := fsm.InspectSnapshot(bytes.NewReader(stream))
		require.NoError(t, err)
		assert.Equal(t, before.Head, h.Head)
		assert.Equal(t, got.Clock, h.TakenAt)

		opts = testcluster.Options{Keys: keys}
		fresh := testcluster.StartWith(t, 3, opts)
		restored, err := fresh.Followers()[0].Restore(timeoutContext(t, 20e9), bytes.NewReader(stream), member.RestoreOptions{Foreign: true})
		require.NoError(t, err)
		assert.Greater(t, restored.Epoch, before.Epoch)
		assert.Greater(t, restored.Head, before.Head)
		assert.NotEqual(t, name, fresh.AnyNode().ClusterID())
		assertWritesKept(t, fresh, acked)
		mustRevoke(t, fresh.AnyNode(), "the new cluster writes")
	})
}

// TestARescueStopsBeforeAnEntryThatHaltsEveryNode commits a command that no node can apply, and a revocation behind it.
func TestARescueStopsBeforeAnEntryThatHaltsEveryNode(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		keys, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		opts := shortLog
		opts.Keys = keys
		opts.Level = level
		old := testcluster.StartWith(t, 3, opts)
		leader := old.AwaitLeader()
		mustRevoke(t, leader, "before the snapshot")
		snapshot(t, leader)
		mustRevoke(t, leader, "behind it")
		row := []byte(`{"actor":"ann","action":"update","kind":"client","target":"shop"}`)
		fatal := &command.Audited{Tenant: tenant, Row: row, Of: uint32(command.KindPutClient), Version: command.Version, Payload: []byte{0xff}}
		_, _ = leader.Propose(timeoutContext(t, 2e9), fatal)
		_, _ = leader.Propose(timeoutContext(t, 2e9), revocation("too late"))
		var failed *fsm.EntryError
		for _, n := range old.Nodes() {
			err := n.AwaitFatal(20e9)
			require.ErrorAs(t, err, &failed)
			assert.ErrorContains(t, err, fmt.Sprintf("snapshot rescue --before %d", failed.Index))
		}
		for _, n := range old.Nodes() {
			n.Kill()
		}

		_, _, err = rescue(t, leader.Dir)
		require.ErrorContains(t, err, fmt.Sprintf("--before %d", failed.Index), "a plain rescue says what to do")
		_, _, err = rescueBefore(t, leader.Dir, 1)
		require.ErrorContains(t, err, "snapshot already includes")
		_, _, err = rescueBefore(t, leader.Dir, failed.Index+1000)
		require.ErrorContains(t, err, "log ends at")

		got, stream, err := rescueBefore(t, leader.Dir, failed.Index)
		require.NoError(t, err)
		assert.Equal(t, failed.Index-1, got.LastIndex)
		var named []string
		for _, c := range got.LeftOut {
			named = append(named, strings.TrimSpace(fmt.Sprintln(c.Command, c.Tenant, c.Target, c.Actor)))
		}
		assert.Subset(t, named, []string{"unreadable, of kind 7 default shop ann", "Revoke default token too late"})

		fresh := testcluster.StartWith(t, 3, testcluster.Options{Keys: keys})
		_, err = fresh.AnyNode().Restore(timeoutContext(t, 20e9), bytes.NewReader(stream), member.RestoreOptions{Foreign: true})
		require.NoError(t, err)
		assertWritesKept(t, fresh, []string{"before the snapshot", "behind it"})
		assert.False(t, isRevoked(fresh.AnyNode().LocalView(), "too late"))
		mustRevoke(t, fresh.AnyNode(), "the new cluster writes")
	})
}

// TestTwoRescuesStayApart rescues two survivors of one cluster. The second new cluster is then told to join
// the first. The two must not merge.
func TestTwoRescuesStayApart(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		keys, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		opts := testcluster.Options{Keys: keys}

		old := testcluster.StartWith(t, 3, opts)
		survivors := old.Followers()
		for _, n := range survivors {
			mustRevoke(t, n, "before")
		}
		for _, n := range old.Nodes() {
			n.Kill()
		}

		rebuild := func(survivor *testcluster.Node) *testcluster.Cluster {
			_, backup, err := rescue(t, survivor.Dir)
			require.NoError(t, err)
			c := testcluster.StartWith(t, 1, opts)
			_, err = c.AnyNode().Restore(timeoutContext(t, 20e9), bytes.NewReader(backup), member.RestoreOptions{Foreign: true})
			require.NoError(t, err)
			assertRevokedAt(t, c.AnyNode(), "before")
			return c
		}

		first, second := rebuild(survivors[0]), rebuild(survivors[1])
		assert.NotEqual(t, second.AnyNode().ClusterID(), first.AnyNode().ClusterID(), "both rescues have the same cluster ID")

		stray := second.AnyNode()
		stray.Stop()
		err = stray.TryRestartWith(func(cfg *cluster.Config) { cfg.Join = &cluster.JoinPlan{Token: first.Token(false)} })
		mustRevoke(t, first.AnyNode(), "only in the first")
		members := first.AnyNode().NodeIDs()
		assert.Len(t, members, 1, "the first cluster has the members %v", members)
		if err == nil && isRevoked(stray.LocalView(), "only in the first") {
			t.Error("the second cluster has a write of the first")
		}
	})
}

// TestRescueRefusesFoldersWithoutAValidState checks that folders without a valid cluster state are rejected.
func TestRescueRefusesFoldersWithoutAValidState(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		removed, hole := c.Followers()[0], c.Followers()[1]
		require.NoError(t, c.AwaitLeader().Remove(timeoutContext(t, 20e9), removed.Name, false))
		<-removed.Gone
		removed.Stop()
		revokeMany(t, hole, "fill", 3)
		for _, n := range c.LiveNodes() {
			n.Kill()
		}
		require.NoError(t, os.Remove(filepath.Join(hole.Dir, "raft.db")))
		require.NoError(t, os.RemoveAll(filepath.Join(hole.Dir, "state")))
		for dir, want := range map[string]string{
			t.TempDir(): "holds no node's state",
			removed.Dir: "was removed from its cluster",
			hole.Dir:    "had not got the cluster's state",
		} {
			_, out, err := rescue(t, dir)
			require.ErrorContains(t, err, want)
			assert.Empty(t, out)
		}
	})
}
