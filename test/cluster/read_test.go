package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestNonVoterDoesNotConfirmTheLeader checks that a leader that reaches only non-voters serves no
// linearizable read, even during its lease.
func TestNonVoterDoesNotConfirmTheLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{NonVoters: 2, Heartbeat: 800 * time.Millisecond})
		old := c.AwaitLeader()
		var voters, rest []*testcluster.Node
		for _, n := range c.Followers() {
			if n.Name[0] == 'n' {
				voters = append(voters, n)
			} else {
				rest = append(rest, n)
			}
		}

		for _, v := range voters {
			c.Net.CutBoth(old.Name, v.Name)
			for _, x := range rest {
				c.Net.CutBoth(x.Name, v.Name)
			}
		}

		reads := 0
		for old.Status().State == "leader" {
			ctx, cancel := ctxFor(50 * time.Millisecond)
			_, err := old.View(ctx, state.Linearizable)
			require.Error(t, err, "a leader without any other voter answered a linearizable read")
			cancel()
			reads++
		}
		assert.GreaterOrEqual(t, reads, 2, "only %d reads were tried before the lease ended", reads)

		leader := awaitNewLeader(t, voters...)
		mustRevoke(t, leader, "k2")
		ctx, cancel := ctxFor(100 * time.Millisecond)
		defer cancel()
		if v, err := old.View(ctx, state.Linearizable); err == nil && !isRevoked(v, "k2") {
			t.Error("I2: the old leader answers without the revocation")
		}

		c.Net.HealAll()
		assertRevokedAt(t, old, "k2")
		c.EqualChecksums()
	})
}

// TestLateAnswersNeverConfirm checks that responses to requests sent before a read began do not confirm
// that read.
func TestLateAnswersNeverConfirm(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		for range seedCount(2) {
			c := testcluster.Start(t, 3)
			old, others := c.AwaitLeader(), c.Followers()
			for _, o := range others {
				c.Net.HoldResponses(old.Name, o.Name) // they hear old, it doesn't hear them
				c.Net.CutLink(o.Name, old.Name)
			}
			early := startRead(t, old) // its requests arrive, but the responses are delayed
			mustRevoke(t, awaitNewLeader(t, others...), "k3")
			late := startRead(t, old)
			assertReadBlocked(t, late, "the leader hears nobody")
			c.Net.HealAll()
			<-early // began before the revocation: anything goes
			if r := <-late; r.err == nil && !isRevoked(r.view, "k3") {
				t.Error("I2: late answers confirmed a deposed leader")
			}
			assertRevokedAt(t, old, "k3")
		}
	})
}

// TestNewLeaderWaitsForItsTermStart checks that a new leader serves no read until it has applied its own
// first command.
func TestNewLeaderWaitsForItsTermStart(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		slow := newGate()
		c := testcluster.StartWith(t, 3, testcluster.Options{BeforeApply: func(node string, _ uint64) {
			if node == "n2" {
				slow.pass()
			}
		}})
		t.Cleanup(slow.open)

		n2 := c.Nodes()[1]
		if c.AwaitLeader() == n2 {
			require.NoError(t, n2.TransferLeader(timeoutContext(t, 10*time.Second), "n1"))
		}

		slow.close()
		mustRevoke(t, c.AwaitLeader(), "k4")
		require.NoError(t, c.AwaitLeader().TransferLeader(timeoutContext(t, 10*time.Second), "n2"))
		c.WaitFor("n2 leads", func() bool { return n2.Status().State == "leader" })

		here, ok := startRead(t, n2), startRead(t, c.Nodes()[2])
		assertReadBlocked(t, here, "the leader's state is behind its log")
		assertReadBlocked(t, ok, "the leader's state is behind its log")

		slow.open()
		for _, got := range []<-chan readResult{here, ok} {
			r := <-got
			require.NoError(t, r.err, "I2")
			assert.True(t, isRevoked(r.view, "k4"), "I2")
		}
		c.EqualChecksums()
	})
}

// TestReadWaitsForTheStateItself checks that reads wait for the FSM, not for raft's applied index, which
// advances when entries are queued.
func TestReadWaitsForTheStateItself(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		slow := newGate()
		c := testcluster.StartWith(t, 3, testcluster.Options{BeforeApply: func(node string, _ uint64) {
			if node == "n3" {
				slow.pass()
			}
		}})
		t.Cleanup(slow.open)
		n3 := c.Nodes()[2]
		if c.AwaitLeader() == n3 {
			require.NoError(t, n3.TransferLeader(timeoutContext(t, 10*time.Second), "n1"))
		}
		slow.close()
		revokeMany(t, c.AwaitLeader(), "k5", 20)
		got := startRead(t, n3)
		assertReadBlocked(t, got, "the state is behind")
		slow.open()
		r := <-got
		require.NoError(t, r.err, "I2")
		assert.True(t, isRevoked(r.view, "k5-19"), "I2")
	})
}

// TestReadsAnswerOnAnIdleCluster checks that reads complete when the last entries are configurations and
// no-ops, which the FSM never sees.
func TestReadsAnswerOnAnIdleCluster(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1})
		c.JoinNode("n9", true) // becomes a voter: a configuration is the last entry
		c.AwaitVoters(2)
		for _, n := range c.LiveNodes() {
			began := time.Now()
			if _, err := n.View(timeoutContext(t, 2*time.Second), state.Linearizable); err != nil {
				t.Errorf("%s after a configuration entry: %v (after %s)", n.Name, err, time.Since(began))
			}
		}
	})
}

// TestIsolatedLeaderRefuses checks that an isolated leader fails writes within their timeout and local
// reads after the staleness limit. The nodes must converge after the partition.
func TestIsolatedLeaderRefuses(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Staleness: time.Second, Write: 1500 * time.Millisecond})
		old, others := c.AwaitLeader(), c.Followers()
		c.Net.IsolateNode(old.Name)
		_, err := old.View(timeoutContext(t, time.Second), state.Local)
		assert.NoError(t, err, "local state right after the partition")
		began := time.Now()
		_, err = old.Propose(timeoutContext(t, 10*time.Second), revocation("minority"))
		if !errors.Is(err, command.ErrUnavailable) && !errors.Is(err, command.ErrOutcomeUnknown) {
			t.Errorf("a write at an isolated leader: %v", err)
		}
		assert.LessOrEqual(t, time.Since(began), 2500*time.Millisecond)
		c.WaitFor("the state to be called stale", func() bool {
			_, err := old.View(t.Context(), state.Local)
			return errors.Is(err, cluster.ErrStale)
		})
		assert.False(t, old.Status().Healthy, "I7: an isolated node calls itself ready")
		mustRevoke(t, awaitNewLeader(t, others...), "majority")
		c.Net.HealAll()
		assertRevokedAt(t, old, "majority")
		c.EqualChecksums()
	})
}

// TestOneWayLossDeposesOnlyAMuteLeader checks that a leader that can receive but not send steps down, and that a
// follower that receives nothing does not raise the term.
func TestOneWayLossDeposesOnlyAMuteLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		old, others := c.AwaitLeader(), c.Followers()
		c.Net.MuteNode(old.Name)
		leader := awaitNewLeader(t, others...)
		mustRevoke(t, leader, "n3")
		c.WaitFor("the old leader to step down", func() bool { return old.Status().State != "leader" })
		c.Net.HealAll()
		assertRevokedAt(t, old, "n3")

		leader = c.AwaitLeader()
		deaf := c.Followers()[0]
		term := leader.Status().Term
		for _, n := range c.LiveNodes() {
			if n != deaf {
				c.Net.CutLink(n.Name, deaf.Name)
			}
		}
		c.WaitFor("the deaf one to miss its leader", func() bool { return deaf.Status().LastContact > 3000 })
		mustRevoke(t, leader, "n3-deaf")
		c.Net.HealAll()
		assertRevokedAt(t, deaf, "n3-deaf")
		now := c.AwaitLeader().Status().Term
		assert.Equal(t, term, now, "a deaf follower moved the term from %d to %d", term, now)
		c.EqualChecksums()
	})
}
