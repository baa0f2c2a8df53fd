package cluster_test

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestAnUnconfirmedWriteSucceedsOnceAtTheNextLeader checks that a redemption that the old leader could not confirm
// is retried with its key at the new leader, and succeeds once.
func TestAnUnconfirmedWriteSucceedsOnceAtTheNextLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Write: 15 * time.Second})
		old, others := c.AwaitLeader(), c.Followers()
		before := others[0].Status().LastIndex
		code := &command.Consume{Tenant: tenant, ValueKind: "code", Id: "k14", ExpiresAt: time.Now().Unix() + 600}

		for _, o := range others {
			c.Net.HoldResponses(old.Name, o.Name) // they store it; the leader never learns
		}

		type answer struct {
			r   command.Result
			err error
		}
		got, node := make(chan answer, 1), old.RunningNode()
		go func() {
			r, err := node.Propose(context.Background(), code)
			got <- answer{r, err}
		}()

		c.WaitFor("the followers to store it", func() bool { return others[0].Status().LastIndex > before })
		leader := awaitNewLeader(t, others...)
		c.WaitFor("the new leader to apply it", func() bool { return leader.FSM().View().Index() > before })

		c.Net.HealAll()
		a := <-got
		require.NoError(t, a.err, "I3")
		assert.NoError(t, a.r.Err(), "I3")

		for _, n := range c.LiveNodes() {
			r, err := n.Propose(timeoutContext(t, 10*time.Second), code)
			assert.NoError(t, err, n.Name)
			assert.Equal(t, command.AlreadyUsed, r.Reject, "I3: another redemption at %s", n.Name)
		}
		c.EqualChecksums()
	})
}

// diskFaults injects faults into one node's log store.
type diskFaults struct {
	mu   sync.Mutex
	node string
	do   func(op string) error
}

func (f *diskFaults) set(node string, do func(op string) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.node = node
	f.do = do
}

func (f *diskFaults) inject(node, op string) error {
	f.mu.Lock()
	do := f.do
	if node != f.node {
		do = nil
	}
	f.mu.Unlock()
	if do == nil {
		return nil
	}
	return do(op)
}

// proposeInBackground proposes a command without waiting, so that the node writes to its log.
func proposeInBackground(n *testcluster.Node) {
	node := n.RunningNode()
	go func() { _, _ = node.Propose(context.Background(), revocation("background")) }()
}

// TestHungLogStoreStopsTheLeader checks that a leader with a hanging disk stops and is replaced, although its
// heartbeats continue.
func TestHungLogStoreStopsTheLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disk diskFaults
		c := testcluster.StartWith(t, 3, testcluster.Options{LogFault: disk.inject, Storage: storage.Options{Stall: 1200 * time.Millisecond}})
		old, others := c.AwaitLeader(), c.Followers()
		hang := make(chan struct{})
		disk.set(old.Name, func(op string) error {
			if op == "store_logs" {
				<-hang
			}
			return nil
		})
		proposeInBackground(old)
		err := old.AwaitFatal(10 * time.Second)
		assert.ErrorIs(t, err, storage.ErrBroken)
		assert.ErrorContains(t, err, "has not returned")
		close(hang)
		disk.set("", nil)
		old.Kill()
		mustRevoke(t, awaitNewLeader(t, others...), "k17")
		old.Restart()
		old.AwaitReady()
		assertRevokedAt(t, old, "k17")
		c.EqualChecksums()
	})
}

// TestLogStoreErrorStopsTheLeader checks that the first disk error stops the leader, so it cannot win the next
// election.
func TestLogStoreErrorStopsTheLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disk diskFaults
		c := testcluster.StartWith(t, 3, testcluster.Options{LogFault: disk.inject})
		old, others := c.AwaitLeader(), c.Followers()
		disk.set(old.Name, func(string) error { return syscall.EIO })
		proposeInBackground(old)
		assert.ErrorIs(t, old.AwaitFatal(5*time.Second), syscall.EIO)
		disk.set("", nil)
		old.Kill()
		mustRevoke(t, awaitNewLeader(t, others...), "k18")
		old.Restart()
		old.AwaitReady()
		assertRevokedAt(t, old, "k18")
		c.EqualChecksums()
	})
}

// TestTransferBesideStepDownLeavesNoStuckLeader checks that losing the quorum during a transfer leaves no leader
// that rejects all writes.
func TestTransferBesideStepDownLeavesNoStuckLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: quickHeartbeat})
		for range seedCount(3) {
			old, others := c.AwaitLeader(), c.Followers()
			done := make(chan struct{})
			node := old.RunningNode()
			go func() {
				defer close(done)
				_ = node.TransferLeader(context.Background(), others[0].Name) // either way
			}()

			c.Net.IsolateNode(old.Name)
			awaitNewLeader(t, others...)
			c.Net.HealAll()
			<-done

			c.WaitFor("the old leader to follow", func() bool { return old.Status().LeaderID != "" })
			if err := c.AnyNode().TransferLeader(timeoutContext(t, 10*time.Second), old.Name); err != nil {
				t.Logf("back to %s: %v", old.Name, err)
			}

			began := time.Now()
			mustRevoke(t, c.AnyNode(), "k15")
			took := time.Since(began)
			assert.LessOrEqual(t, took, 10*time.Second, "the first write after the transfers took %s", took)
		}

		c.EqualChecksums()
	})
}

// TestTransferToTheLeaderIsDone checks that transferring leadership to the current leader, as a retry would,
// succeeds and changes nothing.
func TestTransferToTheLeaderIsDone(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		to := c.Followers()[0]
		for range 2 {
			if err := c.AnyNode().TransferLeader(timeoutContext(t, 10*time.Second), to.Name); err != nil {
				t.Errorf("hand over to %s: %v", to.Name, err)
			}
			c.WaitFor("it to lead", func() bool { return to.Status().State == "leader" })
		}
		c.EqualChecksums()
	})
}

// TestSlowJobsBlockNoLeaderChange checks that slow leader jobs do not block leadership changes.
func TestSlowJobsBlockNoLeaderChange(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Jobs: []cluster.Job{{
			Name: "slow", Every: time.Hour, Run: func(ctx context.Context) error { <-ctx.Done(); return nil },
		}}})
		for i := range 20 {
			if err := c.AwaitLeader().TransferLeader(timeoutContext(t, 10*time.Second), ""); err != nil {
				t.Logf("transfer %d: %v", i, err)
			}
		}
		ctx := timeoutContext(t, 5*time.Second)
		r, err := c.Followers()[0].Propose(ctx, revocation("k21"))
		require.NoError(t, err, "a write after all that")
		assert.NoError(t, r.Err(), "a write after all that")
		c.EqualChecksums()
	})
}

// TestSnapshotOfAnIdleClusterSucceeds takes a snapshot when the last entry is a configuration change.
func TestSnapshotOfAnIdleClusterSucceeds(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1})
		x := c.Nodes()[1]
		require.NoError(t, c.AwaitLeader().Remove(timeoutContext(t, 10*time.Second), x.Name, false))
		x.Kill()
		snapshot(t, c.AwaitLeader())
	})
}

// TestDrainHandsOver checks that a leader shuts down quickly without failing any write.
func TestDrainHandsOver(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: 3 * time.Second}) // an election takes longer than this test allows
		old, other := c.AwaitLeader(), c.Followers()[0]

		stop, done := make(chan struct{}), make(chan error, 1)
		node := other.RunningNode()
		go func() {
			var err error
			for i := 0; err == nil; i++ {
				select {
				case <-stop:
					done <- nil
					return
				case <-time.After(loopPause):
					_, err = node.Propose(context.Background(), revocation("drain"))
				}
			}
			done <- err
		}()

		began := time.Now()
		old.Stop()
		assert.LessOrEqual(t, time.Since(began), 4*time.Second)

		began = time.Now()
		mustRevoke(t, other, "drained")
		took := time.Since(began)
		assert.LessOrEqual(t, took, 2*time.Second, "the first write after the drain took %s", took)

		close(stop)
		err := <-done
		assert.NoError(t, err, "a write at another node during the drain")

		old.Restart()
		old.AwaitReady()
		assertRevokedAt(t, old, "drained")
		c.EqualChecksums()
	})
}

// TestWritesResumeAfterTheLeaderDies allows four heartbeat timeouts, and as much again for split votes.
func TestWritesResumeAfterTheLeaderDies(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		old, other := c.AwaitLeader(), c.Followers()[0]
		began := time.Now()
		old.Kill()
		mustRevoke(t, other, "after the kill")
		assert.LessOrEqual(t, time.Since(began), 8*time.Second)
	})
}
