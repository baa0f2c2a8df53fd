package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

func mustBackup(t *testing.T, n *testcluster.Node) ([]byte, fsm.Header) {
	t.Helper()
	var out bytes.Buffer
	h, err := n.Backup(timeoutContext(t, 10*time.Second), &out)
	if err != nil {
		t.Fatalf("backup at %s: %v", n.Name, err)
	}
	return out.Bytes(), h
}

// TestRestoreOfAnOlderBackupLosesNoRevocation checks that a restore gives a new epoch, a higher head and identical
// nodes. No revocation may be lost, even one acknowledged during the restore (I2, I4, I5).
func TestRestoreOfAnOlderBackupLosesNoRevocation(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		leader, follower, absentNode := c.AwaitLeader(), c.Followers()[0], c.Followers()[1]
		mustRevoke(t, follower, "s6-before")
		old, h := mustBackup(t, follower)
		header, _, err := fsm.InspectSnapshot(bytes.NewReader(old))
		require.NoError(t, err)
		require.Equal(t, h, header, "the header in the backup")
		head := mustRevoke(t, follower, "s6-after").Head
		absentNode.Kill() // comes back later, with the old state

		var acked []string
		var wg sync.WaitGroup
		stop := make(chan struct{})
		node := leader.RunningNode()
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(loopPause):
				}
				id := "s6-during-" + time.Duration(i).String()
				if r, err := node.Propose(context.Background(), revocation(id)); err == nil && r.Err() == nil {
					acked = append(acked, id)
				}
			}
		})
		ctx := timeoutContext(t, 30*time.Second)
		got, err := follower.Restore(ctx, bytes.NewReader(old), member.RestoreOptions{})
		for errors.Is(err, command.ErrUnavailable) && ctx.Err() == nil { // the load may change the leader
			got, err = follower.Restore(ctx, bytes.NewReader(old), member.RestoreOptions{})
		}
		close(stop)
		wg.Wait()
		require.NoError(t, err, "restore")
		assert.Equal(t, h.Epoch+1, got.Epoch, "%d %d", h.Epoch, head)
		assert.Greater(t, got.Head, head+fsm.HeadMargin/2)
		absentNode.Restart()
		absentNode.AwaitReady()
		for _, n := range c.LiveNodes() {
			for _, id := range append(acked, "s6-before", "s6-after") {
				assertRevokedAt(t, n, id)
			}
			if e := n.FSM().View().Epoch(); e != got.Epoch {
				t.Errorf("%s is at epoch %d, want %d", n.Name, e, got.Epoch)
			}
		}
		next := mustRevoke(t, absentNode, "s6-later")
		assert.Greater(t, next.Seq, got.Head, "I5")
		assert.Equal(t, got.Epoch, next.Epoch, "I5")
		c.EqualChecksums()
		for _, n := range c.Nodes() {
			n.Kill()
		}
		for _, n := range c.Nodes() {
			n.Restart()
		}
		c.AwaitVoters(3)
		assertRevokedAt(t, c.AwaitLeader(), "s6-after")
		c.EqualChecksums()
	})
}

// TestTwoRestoresAtOnce checks that concurrent restores run in sequence or only one succeeds, and that all
// nodes agree.
func TestTwoRestoresAtOnce(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		mustRevoke(t, c.AnyNode(), "s10")
		old, h := mustBackup(t, c.AnyNode())

		done := make(chan error, 2)
		for _, n := range c.Followers() {
			node := n.RunningNode()
			go func() {
				_, err := node.Restore(timeoutContext(t, 20*time.Second), bytes.NewReader(old), member.RestoreOptions{})
				done <- err
			}()
		}

		good := 0
		for range cap(done) {
			if err := <-done; err == nil {
				good++
			} else {
				t.Logf("refused: %v", err)
			}
		}
		assert.NotZero(t, good, "neither restore was done")

		assertRevokedAt(t, c.AwaitLeader(), "s10")
		c.EqualChecksums()
		got := c.AwaitLeader().FSM().View().Epoch()
		assert.Equal(t, h.Epoch+uint64(good), got, "%d %d", good, h.Epoch)
	})
}

func TestTheLeaderRestoresNothingForAnEndedCaller(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		old, h := mustBackup(t, c.AwaitLeader())
		ctx := command.WithCaller(timeoutContext(t, 20*time.Second), &state.CallerToken{AdminToken: bytes.Repeat([]byte("x"), 32)})
		for _, n := range c.Nodes() {
			_, err := n.RunningNode().Restore(ctx, bytes.NewReader(old), member.RestoreOptions{Exact: true})
			assert.ErrorContains(t, err, "the token has ended")
		}
		assert.Equal(t, h.Epoch, c.AwaitLeader().FSM().View().Epoch())
	})
}

// TestRestoreRefusesDamage checks that a damaged backup is rejected and changes nothing.
func TestRestoreRefusesDamage(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		n := c.Nodes()[0]
		mustRevoke(t, n, "kept")
		good, h := mustBackup(t, n)
		for _, bad := range [][]byte{nil, good[:len(good)-1], good[:len(good)/2], append(bytes.Clone(good), 1), flipBit(good)} {
			if _, err := n.Restore(timeoutContext(t, 10*time.Second), bytes.NewReader(bad), member.RestoreOptions{}); err == nil {
				t.Errorf("a stream of %d bytes was restored", len(bad))
			}
		}
		assertRevokedAt(t, n, "kept")
		assert.Equal(t, h.Epoch, n.FSM().View().Epoch())
	})
}

func flipBit(b []byte) []byte {
	out := bytes.Clone(b)
	out[len(out)/2] ^= 1
	return out
}

// TestBackupBesideWritesIsConsistent checks that a backup taken during writes has a header consistent with its rows.
func TestBackupBesideWritesIsConsistent(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		n := c.Nodes()[0]
		stop := startWriteLoad(t, c)
		for range 20 {
			b, _ := mustBackup(t, n)
			// Restore compares header and rows
			_, err := n.Restore(timeoutContext(t, 10*time.Second), bytes.NewReader(b), member.RestoreOptions{})
			require.NoError(t, err, "a backup that was taken under load")
		}
		stop()
	})
}

// TestANodeRecoversFromASnapshotShorterThanItsLog sends a deposed leader a snapshot shorter than its log. Plain
// raft would resend it forever. The node must stop and recover on restart.
func TestANodeRecoversFromASnapshotShorterThanItsLog(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		// The old leader must keep its lease until it has appended its own entries.
		c := testcluster.StartWith(t, 3, testcluster.Options{Trailing: 1, Heartbeat: 3 * time.Second})
		old, others := c.AwaitLeader(), c.Followers()
		revokeMany(t, old, "common", 5)

		for _, o := range others {
			c.Net.CutBoth(old.Name, o.Name)
		}
		node := old.RunningNode()
		for range 4 { // entries that nobody else ever gets
			for range command.MaxCommands { // only a full entry follows an uncommitted one
				go func() { _, _ = node.Propose(context.Background(), revocation("orphan")) }()
			}
			time.Sleep(100 * time.Millisecond)
		}

		leader := awaitNewLeader(t, others...)
		c.WaitFor("the new term to start", func() bool {
			_, err := leader.View(timeoutContext(t, time.Second), state.Linearizable)
			return err == nil
		})
		orphans, at := old.Status().LastIndex, leader.Status().LastIndex
		require.Greater(t, orphans, at, "the old leader's log ends at %d, the new one's at %d already", orphans, at)

		snapshot(t, leader)
		c.Net.HealAll()
		if err := old.AwaitFatal(20 * time.Second); err == nil {
			t.Fatal("no reason")
		} else {
			t.Log(err)
		}

		old.Kill()
		old.Restart()
		old.AwaitReady()
		mustRevoke(t, old, "again")
		c.EqualChecksums()
	})
}

// TestRestoreThatLostItsMajorityFails partitions the leader during a restore. The restore must not report
// success, and the others keep the old state. The isolated node must stop with a clear error.
func TestRestoreThatLostItsMajorityFails(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var c *testcluster.Cluster
		var armed atomic.Bool
		// A long lease, so that the leader still leads when it comes from BeforeMerge to raft.
		c = testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: 2 * time.Second, BeforeMerge: func(node string) {
			if armed.CompareAndSwap(true, false) {
				c.Net.IsolateNode(node)
			}
		}})

		mustRevoke(t, c.AnyNode(), "k11")
		old, h := mustBackup(t, c.AnyNode())
		lead := c.AwaitLeader()

		armed.Store(true)
		got, err := lead.Restore(timeoutContext(t, 20*time.Second), bytes.NewReader(old), member.RestoreOptions{})
		assert.Error(t, err, "a restore without a majority was reported as done: %+v", got)
		require.False(t, armed.Load(), "the leader was never cut off")

		// The simulation found this with seed 5001: a gateway took the lost epoch, and then refused every node.
		if v, err := lead.View(timeoutContext(t, 100*time.Millisecond), state.Local); err == nil && v.Epoch() != h.Epoch {
			t.Errorf("the isolated node serves epoch %d, which the cluster has not committed", v.Epoch())
		}

		var rest []*testcluster.Node
		for _, n := range c.Nodes() {
			if n != lead {
				rest = append(rest, n)
			}
		}
		next := mustRevoke(t, rest[0], "k11-after")

		c.Net.HealAll()
		err = lead.AwaitFatal(30 * time.Second)
		assert.ErrorContains(t, err, "join again", "what stops it doesn't say what to do")
		lead.Kill()

		assert.Equal(t, h.Epoch, next.Epoch)
		assert.Equal(t, h.Epoch, rest[1].FSM().View().Epoch())
		c.EqualChecksums()
	})
}

// TestANodeStopsDuringARestore stops a node while its state machine installs a backup. hashicorp/raft v1.7
// panics if it is shut down at that moment.
func TestANodeStopsDuringARestore(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{})
		n := c.AwaitLeader()
		mustRevoke(t, n, "kept")
		old, h := mustBackup(t, n)

		var armed atomic.Bool
		installing := make(chan struct{})
		slowInstall := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpRename && filepath.Dir(op.Path) == filepath.Join(n.Dir, "snapshots") && armed.CompareAndSwap(true, false) {
				close(installing)
				time.Sleep(500 * time.Millisecond)
			}
			return nil
		})

		n.Stop()
		require.NoError(t, n.TryRestartWith(func(c *cluster.Config) { c.Storage.FS = errorfs.Wrap(vfs.Default, slowInstall) }))
		n.AwaitReady()

		armed.Store(true)
		running := n.RunningNode()
		restored := make(chan error, 1)
		go func() {
			_, err := running.Restore(timeoutContext(t, time.Minute), bytes.NewReader(old), member.RestoreOptions{})
			restored <- err
		}()
		select {
		case <-installing:
		case err := <-restored:
			t.Fatalf("the restore ended before it installed the backup: %v", err)
		}

		n.Stop()
		<-restored // the outcome may be unknown to the caller

		n.Restart()
		n.AwaitReady()
		assertRevokedAt(t, n, "kept")
		assert.Equal(t, h.Epoch+1, n.RunningNode().LocalView().Epoch(), "%d", h.Epoch)
	})
}

func TestARestoreNeedsItsSafetyBackup(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		leader, follower := c.AwaitLeader(), c.Followers()[0]
		old, taken := mustBackup(t, follower)
		head := mustRevoke(t, follower, "later").Head

		restore := func(opts member.RestoreOptions) (member.RestoreResult, error) {
			return follower.Restore(timeoutContext(t, time.Minute), bytes.NewReader(old), opts)
		}

		dir := filepath.Join(leader.Dir, "safety-backups")
		require.NoError(t, os.WriteFile(dir, nil, 0o600)) // a file is in the folder's way
		var refused *member.RefusedError
		_, err := restore(member.RestoreOptions{})
		require.ErrorAs(t, err, &refused)
		require.Equal(t, "safety_backup_failed", refused.Code)

		got, err := restore(member.RestoreOptions{DryRun: true})
		require.NoError(t, err)
		require.Equal(t, taken.Epoch, got.Epoch)

		require.NoError(t, os.Remove(dir))
		for range 4 {
			got, err := restore(member.RestoreOptions{})
			require.NoError(t, err)
			saved, err := os.ReadFile(filepath.Join(leader.Dir, got.SafetyBackup.File))
			require.NoError(t, err)
			header, _, err := fsm.InspectSnapshot(bytes.NewReader(saved))
			require.NoError(t, err)
			assert.Equal(t, head, header.Head)
			head = got.Head
		}

		files, _ := os.ReadDir(dir)
		assert.Len(t, files, 3)
	})
}

// TestARestoreLosesNoWriteOfAnotherLeader moves the leadership away and back while a restore is prepared.
func TestARestoreLosesNoWriteOfAnotherLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var meanwhile func()
		c := testcluster.StartWith(t, 3, testcluster.Options{BeforeMerge: func(string) { meanwhile() }})
		leader, other := c.AwaitLeader(), c.Followers()[0]
		old, _ := mustBackup(t, leader)
		ctx := timeoutContext(t, time.Minute)
		meanwhile = func() {
			require.NoError(t, leader.TransferLeader(ctx, other.ID()))
			mustRevoke(t, other, "meanwhile")
			require.NoError(t, other.TransferLeader(ctx, leader.ID()))
			c.AwaitLeader()
		}
		_, err := leader.Restore(ctx, bytes.NewReader(old), member.RestoreOptions{})
		assert.ErrorIs(t, err, command.ErrUnavailable)
		assertRevokedAt(t, leader, "meanwhile")
	})
}
