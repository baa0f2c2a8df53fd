package cluster_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// copyFolder returns a copy of a stopped node's data folder.
func copyFolder(t *testing.T, n *testcluster.Node) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(to, os.DirFS(n.Dir)))
	return to
}

func setAsideFolders(t *testing.T, n *testcluster.Node) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(n.Dir, "set-aside", "*"))
	require.NoError(t, err)
	return all
}

// assertRejoins checks that n stops serving, says why, and serves again after a restart.
func assertRejoins(t *testing.T, n *testcluster.Node, reason string) {
	t.Helper()
	fatalErr := n.AwaitFatal(30 * time.Second)
	assert.ErrorIs(t, fatalErr, cluster.ErrRejoin, n.Name)
	assert.ErrorContains(t, fatalErr, reason, n.Name)
	assertNotServing(t, n)
	n.Kill()
	n.Restart()
	n.AwaitReady()
}

func assertNotServing(t *testing.T, n *testcluster.Node) {
	t.Helper()
	if n.CheckReady() == nil {
		t.Errorf("%s is ready", n.Name)
	}
	for name, f := range map[string]state.Freshness{
		"local": state.Local, "linearizable": state.Linearizable, "gateway's": state.Monotonic(0),
	} {
		if _, err := n.View(timeoutContext(t, 200*time.Millisecond), f); err == nil {
			t.Errorf("%s answers a %s read", n.Name, name)
		}
	}
}

// TestANodeNoticesThatTheClusterLostWrites sets n2 back to an older copy, so that n2 and n3 go on without writes
// that n1 has applied. n1 must notice, keep its old data, and end with the cluster's data.
func TestANodeNoticesThatTheClusterLostWrites(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		since    int // writes of n2 and n3 before n1 returns
		snapshot bool
		crash    bool
	}{
		"the cluster's log is shorter":          {since: 1},
		"the cluster's log is longer":           {since: 40},
		"the lost writes are in a snapshot":     {since: 40, snapshot: true},
		"the only node with the writes crashes": {since: 1, crash: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.StartWith(t, 3, testcluster.Options{Trailing: 1})
				n1, n2, n3 := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]

				n2.Stop()
				older := copyFolder(t, n2)

				n3.Stop()
				n2.Restart()
				revokeMany(t, n1, "lost", 20)
				if test.snapshot {
					snapshot(t, n1)
				}
				lostTerm := n1.Status().Term

				n2.Kill()
				if test.crash {
					time.Sleep(2 * time.Second)
					n1.Kill()
				} else {
					n1.Stop()
				}

				require.NoError(t, os.RemoveAll(n2.Dir))
				require.NoError(t, os.Rename(older, n2.Dir))
				n2.Restart()
				n3.Restart()
				c.WaitFor("a term above that of the lost writes", func() bool { // or n1 might win, and lose nothing
					_ = n2.TransferLeader(timeoutContext(t, 5*time.Second), "")
					return c.AwaitLeader().Status().Term > lostTerm
				})
				revokeMany(t, n2, "since", test.since)

				n1.Restart()
				assertRejoins(t, n1, "lost acknowledged writes")
				assertRevokedAt(t, n1, "since-0")
				mustRevoke(t, n1, "afterwards")
				c.EqualChecksums()

				kept := setAsideFolders(t, n1)
				require.Len(t, kept, 1, "set aside")
				_, backup, err := rescue(t, kept[0])
				assert.NoError(t, err)
				assert.True(t, bytes.Contains(backup, []byte("lost-19")), "the backup from %s lacks the lost writes", kept[0])
			})
		})
	}
}

// spoiler changes one node's state behind Raft's back, as a bug or bad memory would.
type spoiler struct {
	t      *testing.T
	victim atomic.Pointer[cluster.Node]
}

// beforeApply is an Options.BeforeApply.
func (s *spoiler) beforeApply(node string, _ uint64) {
	n := s.victim.Load()
	if n == nil || n.ID() != node || !s.victim.CompareAndSwap(n, nil) {
		return
	}
	assert.NoError(s.t, addTenant(n.FSM()))
}

// addTenant adds a row to a state without changing its applied index.
func addTenant(f *fsm.FSM) error {
	b := state.NewBatch(f.View())
	defer b.Close()
	b.PutTenant(&state.Tenant{Id: "only-here"})
	if _, err := b.Commit(f.View().Index(), f.View().Applied().Term); err != nil {
		return err
	}
	s, err := f.Snapshot(0)
	if err != nil {
		return err
	}
	var stream bytes.Buffer
	_, err = s.WriteTo(&stream)
	s.Release()
	return errors.Join(err, f.Restore(&stream))
}

// TestTheOddNodeRejoins checks that the node whose chain differs from the majority's rejoins, even if it
// is the leader, and that the other nodes keep their data.
func TestTheOddNodeRejoins(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				spoil := &spoiler{t: t}
				c := testcluster.StartWith(t, 3, testcluster.Options{BeforeApply: spoil.beforeApply})
				outlier := c.AwaitLeader()
				if role == "follower" {
					outlier = c.Followers()[0]
				}
				spoil.victim.Store(outlier.RunningNode())
				proposeInBackground(outlier)
				assertRejoins(t, outlier, "differs from the data of 2 of the 3 voters")
				c.AwaitVoters(3)
				c.EqualChecksums()
				assert.Nil(t, outlier.LocalView().Tenant("only-here"), "the wrong row has survived")
			})
		})
	}
}

// TestNoMajorityDecides checks that a follower that differs from the leader does not serve, but keeps
// its data for as long as no third voter can tell which of the two is right.
func TestNoMajorityDecides(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		spoil := &spoiler{t: t}
		c := testcluster.StartWith(t, 3, testcluster.Options{BeforeApply: spoil.beforeApply})
		third := c.Followers()[0]
		third.Stop()
		outlier := c.Followers()[0]
		spoil.victim.Store(outlier.RunningNode())
		mustRevoke(t, c.AwaitLeader(), "spoil")
		var doubter *testcluster.Node
		c.WaitFor("the follower to see the difference", func() bool {
			doubter = c.Followers()[0]
			return strings.Contains(doubter.Status().Reason, "differs from the leader's")
		})
		assertNotServing(t, doubter)
		_, err := os.Stat(filepath.Join(doubter.Dir, "rejoin.json"))
		assert.Error(t, err, "the follower gives up its data on the word of one node")
		third.Restart()
		assertRejoins(t, outlier, "differs from the data of 2 of the 3 voters")
		c.AwaitVoters(3)
		c.EqualChecksums()
	})
}

// TestARejoiningNodeElectsNoLeaderThatLacksItsWrites empties one of the two nodes that hold a write, while the
// other is down. The emptied node must not elect the third node, which lacks the write (I1).
func TestARejoiningNodeElectsNoLeaderThatLacksItsWrites(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		holder, emptied, behind := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
		behind.Stop()
		mustRevoke(t, emptied, "held by two")
		holder.Kill()
		emptied.Stop()
		_, err := cluster.RepairFolder(emptied.Dir)
		require.NoError(t, err)
		emptied.Restart()
		behind.Restart()
		for until := time.Now().Add(4 * time.Second); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
			require.False(t, behind.HasLeader(), "the two nodes without the write have elected a leader")
			require.False(t, emptied.HasLeader(), "the two nodes without the write have elected a leader")
		}
		behind.Stop() // the holder's log is new enough for the emptied node's vote
		holder.Restart()
		emptied.AwaitReady()
		assertRevokedAt(t, emptied, "held by two")
		c.EqualChecksums()
	})
}
