package cluster_test

import (
	"errors"
	"fmt"
	"sync"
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

// assertReadsOwnWrite checks that every kind of read at n includes the write that n has just answered with r.
// JWTs are issued from the Local view. A read may fail, but it must never return older data.
func assertReadsOwnWrite(t *testing.T, n *cluster.Node, in input, r command.Result) {
	t.Helper()
	check := func(kind string, v *state.View) {
		created := v.Client(tenant, in.key) != nil
		read := fmt.Sprintf("a %s read at %s after the write of %s", kind, n.ID(), in.key)
		assert.GreaterOrEqual(t, v.Index(), r.Index, "the index of %s", read)
		assert.GreaterOrEqual(t, v.Head(), r.Head, "the head of %s", read)
		switch in.op {
		case opRevoke:
			assert.True(t, isRevoked(v, in.key), "%s lacks the revocation", read)
		case opCreate:
			assert.True(t, created, "%s lacks the client", read)
		}
	}
	check("unchecked", n.LocalView())
	for kind, f := range map[string]state.Freshness{"stale": state.Stale, "local": state.Local, "monotonic": state.Monotonic(0)} {
		if v, err := n.View(t.Context(), f); err == nil {
			check(kind, v)
		}
	}
}

// startWithoutCommitTimeout starts three voters and a non-voter. The followers learn of the last commit only
// from a commit notice. Each node's background read also brings a notice, once a second. A test must therefore
// wait for more notices than its deadline has seconds.
func startWithoutCommitTimeout(t *testing.T) *testcluster.Cluster {
	t.Helper()
	return testcluster.StartWith(t, 3, testcluster.Options{
		NonVoters: 1, Heartbeat: 2 * time.Second, Write: 20 * time.Second,
		Change: func(c *cluster.Config) { c.CommitTimeout = time.Hour },
	})
}

// TestEveryNodeReadsItsOwnWrites writes at every node, first alone and then at all nodes at once. No write may
// wait for raft's CommitTimeout, and each node must read what it has answered (ADR 10).
func TestEveryNodeReadsItsOwnWrites(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := startWithoutCommitTimeout(t)
		write := func(n *testcluster.Node, name string, count int) {
			ctx := timeoutContext(t, 30*time.Second)
			for i := range count {
				in := input{op: i % 3, key: fmt.Sprint(name, n.Name, "-", i)}
				r, err := n.Propose(ctx, commandOf(in))
				if !assert.NoError(t, errors.Join(err, r.Err()), "write %s", in.key) {
					return
				}
				assertReadsOwnWrite(t, n.Node, in, r)
			}
		}
		for _, n := range c.Nodes() {
			write(n, "alone-", 60)
		}
		var wg sync.WaitGroup
		for _, n := range c.Nodes() {
			wg.Go(func() { write(n, "first-", 15) })
			wg.Go(func() { write(n, "second-", 15) })
		}
		wg.Wait()

		// Only the reader's own request can bring this commit, because the write is no event.
		for _, n := range c.Followers() {
			r, err := c.AwaitLeader().Propose(t.Context(), commandOf(input{opConsume, "read-" + n.Name}))
			require.NoError(t, err)
			c.WaitFor("a linearizable read", func() bool {
				v, err := n.View(t.Context(), state.Linearizable)
				if err == nil && v.Index() < r.Index {
					t.Errorf("%s reads index %d after the write at %d", n.Name, v.Index(), r.Index)
				}
				return err == nil
			})
		}
		assertEventsReachAll(t, c)
		c.EqualChecksums()
	})
}

// assertEventsReachAll checks that revocations reach the nodes that have asked for nothing.
func assertEventsReachAll(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	ctx := timeoutContext(t, 30*time.Second)
	leader := c.AwaitLeader()
	for i := range 60 {
		r := mustRevoke(t, leader, fmt.Sprint("event-", i))
		for _, n := range c.Nodes() {
			for moved := n.HeadMoved(); n.LocalView().Head() < r.Head; moved = n.HeadMoved() {
				select {
				case <-moved:
				case <-ctx.Done():
					t.Fatalf("%s still waits for revocation %d", n.Name, i)
				}
			}
		}
	}
}
