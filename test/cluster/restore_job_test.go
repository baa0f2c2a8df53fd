package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// interrupted reads the backup, and calls meanwhile before its last byte.
func interrupted(backup []byte, meanwhile func()) io.Reader {
	last := len(backup) - 1
	return io.MultiReader(bytes.NewReader(backup[:last]), callOnRead(meanwhile), bytes.NewReader(backup[last:]))
}

type callOnRead func()

func (f callOnRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// startWithPauseHook starts a cluster whose leader calls *inPause while a restore pauses writes.
func startWithPauseHook(t *testing.T, voters int, change func(*cluster.Config)) (c *testcluster.Cluster, inPause *func()) {
	inPause = new(func() {})
	hook := func(string) { (*inPause)() }
	return testcluster.StartWith(t, voters, testcluster.Options{BeforeMerge: hook, Change: change}), inPause
}

func TestWritesPauseOnlyForTheLastStepOfARestore(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, inPause := startWithPauseHook(t, 3, nil)
		leader, follower := c.AwaitLeader(), c.Followers()[0]
		old, _ := mustBackup(t, leader)

		refusals := 0
		*inPause = func() {
			time.Sleep(15 * time.Minute)
			for _, n := range c.Nodes() {
				_, err := n.Propose(t.Context(), revocation("in the pause"))
				assert.ErrorIs(t, err, command.ErrUnavailable)
				assert.EqualError(t, err, command.ErrRestoring.Error())
				refusals++

				_, err = n.View(t.Context(), state.Linearizable)
				assert.NoError(t, err, "reads go on")
				assert.Equal(t, member.PhaseInstalling, n.RunningNode().LastRestore(t.Context()).Phase)
			}
		}
		_, err := follower.Restore(t.Context(), interrupted(old, func() {
			for _, n := range c.Nodes() {
				mustRevoke(t, n, "during the upload at "+n.Name)
			}
		}), member.RestoreOptions{})

		require.NoError(t, err)
		assert.Equal(t, 3, refusals)
		for _, n := range c.Nodes() {
			assertRevokedAt(t, follower, "during the upload at "+n.Name)
			mustRevoke(t, n, "afterwards")
		}
		c.EqualChecksums()
	})
}

func TestARestoreOutlivesItsCallerOnlyAfterTheUpload(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, inPause := startWithPauseHook(t, 3, nil)
		leader, follower := c.AwaitLeader(), c.Followers()[0]
		old, taken := mustBackup(t, leader)
		awaitEnd := func() (job *member.RestoreJob) {
			c.WaitFor("the end of the restore", func() bool {
				job = follower.RunningNode().LastRestore(t.Context())
				return job != nil && job.State != member.RestoreRunning
			})
			return job
		}
		assert.Nil(t, follower.RunningNode().LastRestore(t.Context()))

		ctx, leave := context.WithCancel(t.Context())
		_, err := leader.Restore(ctx, interrupted(old, func() { leave(); time.Sleep(time.Second) }), member.RestoreOptions{})
		require.Error(t, err)
		job := awaitEnd()
		assert.Equal(t, member.RestoreFailed, job.State)
		assert.Contains(t, job.Error, "the connection ended")
		assert.Equal(t, taken.Epoch, leader.FSM().View().Epoch())

		ctx, leave = context.WithCancel(t.Context())
		*inPause = func() { leave(); time.Sleep(time.Second) }
		_, err = follower.Restore(ctx, bytes.NewReader(old), member.RestoreOptions{})
		require.ErrorIs(t, err, command.ErrOutcomeUnknown)
		job = awaitEnd()
		assert.Equal(t, member.RestoreDone, job.State)
		assert.Equal(t, taken.Epoch+1, job.Epoch)
		assert.FileExists(t, filepath.Join(leader.Dir, job.SafetyBackup.File))

		mustRevoke(t, follower, "it has the restored state")
		leader.Kill()
		job = awaitEnd()
		assert.Equal(t, member.RestoreJob{State: member.RestoreDone, Epoch: taken.Epoch + 1, EndedAt: job.EndedAt}, *job)
		assert.NotZero(t, job.EndedAt)
	})
}

func TestAFollowerGivesUpOnALeaderThatFallsSilentInARestore(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, inPause := startWithPauseHook(t, 3, nil)
		leader, follower := c.AwaitLeader(), c.Followers()[0]
		old, _ := mustBackup(t, leader)
		gaveUp := make(chan struct{})
		*inPause = func() {
			c.Net.IsolateNode(leader.Name)
			<-gaveUp
		}

		_, err := follower.Restore(timeoutContext(t, time.Hour), bytes.NewReader(old), member.RestoreOptions{})
		close(gaveUp)

		assert.ErrorIs(t, err, command.ErrOutcomeUnknown)
		assert.NotContains(t, err.Error(), "deadline")
	})
}

// tightDisks gives the nodes watermarks of next to nothing, so that only the size of a restore counts.
func tightDisks(free func(node string) uint64) func(*cluster.Config) {
	return func(cfg *cluster.Config) {
		cfg.Reserve = space.Reserve{Low: 8, Full: 4}
		cfg.Disk = func(dir string) (size, _ uint64, err error) { return 1 << 40, free(filepath.Base(dir)), nil }
	}
}

func TestARestoreNeedsRoomAtTheLeaderAndAtAMajority(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var tight atomic.Value
		tight.Store("")
		c, inPause := startWithPauseHook(t, 3, tightDisks(func(node string) uint64 {
			if strings.Contains(tight.Load().(string), node) {
				return 2 << 10
			}
			return enoughSpace
		}))
		leader, followers := c.AwaitLeader(), c.Followers()
		old, taken := mustBackup(t, leader)
		*inPause = func() { t.Error("writes were paused") }

		for nodes, reason := range map[string]string{
			leader.Name: "the disk of the leader", followers[0].Name + " " + followers[1].Name: "too few voters have room",
		} {
			tight.Store(nodes)
			_, err := leader.Restore(t.Context(), bytes.NewReader(old), member.RestoreOptions{})
			refused, ok := errors.AsType[*member.RefusedError](err)
			require.True(t, ok, "%v", err)
			assert.Equal(t, "disk_full", refused.Code)
			assert.Contains(t, refused.Reason, reason)
			assert.NoDirExists(t, filepath.Join(leader.Dir, "restore"))
		}
		assert.Equal(t, taken.Epoch, leader.FSM().View().Epoch())
	})
}

func TestASafetyCheckpointStaysUntilItsFileIsWritten(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, inPause := startWithPauseHook(t, 1, nil)
		n := c.AwaitLeader()
		old, _ := mustBackup(t, n)
		head := mustRevoke(t, n, "later").Head
		dir := filepath.Join(n.Dir, "safety-backups")
		obstacle := filepath.Join(dir, "unfinished")
		*inPause = func() { assert.NoError(t, os.MkdirAll(filepath.Join(obstacle, "in the way"), 0o700)) }

		got, err := n.Restore(t.Context(), bytes.NewReader(old), member.RestoreOptions{})
		require.NoError(t, err)
		assert.Contains(t, strings.Join(got.Warnings, "\n"), "is not written yet")
		file := filepath.Join(n.Dir, got.SafetyBackup.File)
		require.NoFileExists(t, file)

		n.Kill()
		require.NoError(t, os.RemoveAll(obstacle))
		n.Restart()
		c.WaitFor("only the file to be left", func() bool {
			entries, _ := os.ReadDir(dir)
			return len(entries) == 1 && entries[0].Name() == filepath.Base(file)
		})

		saved, err := os.ReadFile(file)
		require.NoError(t, err)
		header, _, err := fsm.InspectSnapshot(bytes.NewReader(saved))
		require.NoError(t, err)
		assert.Equal(t, head, header.Head)
	})
}

func TestFollowersServeTheOldStateUntilARestoreIsCommitted(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var spared atomic.Value // if set, the only node with room
		c, inPause := startWithPauseHook(t, 3, tightDisks(func(node string) uint64 {
			if only, _ := spared.Load().(string); only != "" && only != node {
				return 100
			}
			return enoughSpace
		}))
		leader := c.AwaitLeader()
		old, taken := mustBackup(t, leader)
		*inPause = func() { spared.Store(leader.Name) }
		restored := make(chan error, 1)
		go func() {
			_, err := leader.Restore(t.Context(), bytes.NewReader(old), member.RestoreOptions{})
			restored <- err
		}()
		c.WaitFor("the leader to hold the restored state", func() bool { return leader.FSM().View().Epoch() > taken.Epoch })
		time.Sleep(time.Minute) // much longer than a confirmation lasts

		for _, n := range c.Followers() {
			v, err := n.View(t.Context(), state.Local)
			require.NoError(t, err)
			assert.Equal(t, taken.Epoch, v.Epoch())
		}
		_, err := leader.View(t.Context(), state.Local)
		assert.ErrorIs(t, err, command.ErrRestoring)

		spared.Store("")
		require.NoError(t, <-restored)
		c.EqualChecksums()
	})
}

func TestGatewaysAreAskedForTheirHeadBeforeWritesPause(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		const reported = 1 << 30
		var leader *testcluster.Node
		c, _ := startWithPauseHook(t, 1, func(cfg *cluster.Config) {
			cfg.ReportedHead = func(context.Context) uint64 {
				mustRevoke(t, leader, "while a member hangs")
				return reported
			}
		})
		leader = c.AwaitLeader()
		old, _ := mustBackup(t, leader)

		got, err := leader.Restore(t.Context(), bytes.NewReader(old), member.RestoreOptions{})
		require.NoError(t, err)
		assert.Greater(t, got.Head, uint64(reported))
		assertRevokedAt(t, leader, "while a member hangs")
	})
}

func TestABrokenUploadIsNotBlamedOnTheFile(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, _ := startWithPauseHook(t, 3, nil)
		leader := c.AwaitLeader()
		old, _ := mustBackup(t, leader)

		for _, n := range []*testcluster.Node{leader, c.Followers()[0]} {
			broken := io.MultiReader(bytes.NewReader(old[:len(old)/2]), iotest.ErrReader(io.ErrUnexpectedEOF))
			_, err := n.Restore(t.Context(), broken, member.RestoreOptions{})
			assert.ErrorContains(t, err, "the connection ended")
			c.WaitFor("the leader to give up", func() bool { return leader.RunningNode().LastRestore(t.Context()).State == member.RestoreFailed })
			assert.Contains(t, leader.RunningNode().LastRestore(t.Context()).Error, "the connection ended")
		}
	})
}

func TestARestoreThatMayHaveFailedDeletesNoSafetyBackup(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, _ := startWithPauseHook(t, 1, nil)
		n := c.AwaitLeader()
		old, _ := mustBackup(t, n)
		var first member.RestoreResult
		for i := range 3 {
			got, err := n.Restore(t.Context(), bytes.NewReader(old), member.RestoreOptions{})
			require.NoError(t, err)
			if i == 0 {
				first = got
			}
		}

		dir := filepath.Join(n.Dir, "safety-backups")
		_, err := n.FSM().Checkpoint(filepath.Join(dir, "epoch-000004.checkpoint")) // as a crash in the pause leaves it
		require.NoError(t, err)
		n.Kill()
		n.Restart()
		c.WaitFor("the fourth file", func() bool {
			_, err := os.Stat(filepath.Join(dir, "epoch-000004.snap"))
			return err == nil
		})
		time.Sleep(time.Second)
		assert.FileExists(t, filepath.Join(n.Dir, first.SafetyBackup.File))
	})
}
