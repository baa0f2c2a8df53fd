package cluster_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// nodeClocks gives each node a clock that a test can set.
type nodeClocks struct{ offsets sync.Map }

func (c *nodeClocks) set(node string, offset time.Duration) { c.offsets.Store(node, offset) }

func (c *nodeClocks) now(node string) time.Time {
	stored, _ := c.offsets.Load(node)
	offset, _ := stored.(time.Duration)
	return time.Now().Add(offset)
}

// assertClusterTime checks that the cluster time on n is not ahead of the real time.
func assertClusterTime(t *testing.T, n *testcluster.Node) {
	t.Helper()
	if ahead := time.Until(time.UnixMilli(n.LocalView().Clock())); ahead > 5*time.Second {
		t.Errorf("the cluster time on %s is %s ahead", n.Name, ahead)
	}
}

// assertRefuses checks that n serves nothing that depends on the time, and that its reason contains text.
func assertRefuses(t *testing.T, n *testcluster.Node, text string) {
	t.Helper()
	readyErr := n.CheckReady()
	assert.ErrorIs(t, readyErr, clock.ErrWrong, n.Name)
	assert.ErrorContains(t, readyErr, text, n.Name)
	for _, f := range []state.Freshness{state.Local, state.Linearizable, state.Monotonic(0)} {
		if _, err := n.View(timeoutContext(t, 10*time.Second), f); err == nil {
			t.Errorf("%s serves a read of the kind %v", n.Name, f)
		}
	}
}

// TestLeaderWithAClockAheadHandsOver sets the leader's clock two hours ahead while writes come. The cluster time must
// not follow, and the leader must hand over, also if only one other voter runs.
func TestLeaderWithAClockAheadHandsOver(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"all voters run", "one voter is down"} {
		t.Run(name, func(t *testing.T) {
			faketime.Run(t, func(t *testing.T) {
				var clocks nodeClocks
				c := testcluster.StartWith(t, 3, testcluster.Options{Now: clocks.now})
				skewedNode := c.AwaitLeader()
				others := without(c.Nodes(), skewedNode)
				if name == "one voter is down" {
					others[1].Stop()
					others = others[:1]
				}
				clocks.set(skewedNode.Name, 2*time.Hour)
				assertRefuses(t, skewedNode, "ahead of the other voters")
				revokeMany(t, others[0], "ahead", 130)
				assertClusterTime(t, others[0])
				awaitNewLeader(t, others...)
				others[0].AwaitReady()

				clocks.set(skewedNode.Name, 0)
				skewedNode.AwaitReady()
				mustRevoke(t, skewedNode, "right again")
				assertClusterTime(t, skewedNode)
			})
		})
	}
}

func without(nodes []*testcluster.Node, n *testcluster.Node) (out []*testcluster.Node) {
	for _, other := range nodes {
		if other != n {
			out = append(out, other)
		}
	}
	return out
}

// TestNodeWithAWrongClockServesNothing checks that a voter or non-voter with a wrong clock serves nothing and says why,
// also after a restart. The other nodes go on.
func TestNodeWithAWrongClockServesNothing(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var clocks nodeClocks
		c := testcluster.StartWith(t, 3, testcluster.Options{NonVoters: 1, Now: clocks.now})
		healthyNode := c.Nodes()[0]

		for _, n := range c.Nodes()[2:] {
			for offset, text := range map[time.Duration]string{-time.Hour: "behind the other voters", time.Minute: "ahead of the other voters"} {
				clocks.set(n.Name, offset)
				c.WaitFor("the verdict of a majority", func() bool { return strings.Contains(n.Status().Reason, text) })
				assertRefuses(t, n, text)
				require.NoError(t, healthyNode.CheckClock())
				clocks.set(n.Name, 0)
				n.AwaitReady()
			}

			n.Stop()
			clocks.set(n.Name, 10*time.Minute)
			n.Restart()
			c.WaitFor("the verdict after a start", func() bool {
				err := n.CheckReady()
				if err == nil {
					t.Fatalf("%s is ready before it has compared its clock", n.Name)
				}
				return errors.Is(err, clock.ErrWrong)
			})

			clocks.set(n.Name, 0)
			n.AwaitReady()
		}
	})
}

// TestClusterTimeIsSetBack lets all clocks run two hours ahead for so long that the cluster time follows. When
// the clocks are right again, every node must name the command that helps, and the command must help.
func TestClusterTimeIsSetBack(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var all offsetClock
		c := testcluster.StartWith(t, 3, testcluster.Options{Now: func(string) time.Time { return all.now() }})
		n := c.Followers()[0]
		_, err := n.ClockReset()
		assert.Error(t, err, "a right cluster time can be reset")
		all.add(2 * time.Hour)
		c.WaitFor("the cluster time to follow", func() bool { return time.Until(time.UnixMilli(n.LocalView().Clock())) > time.Hour })
		c.AwaitVoters(3)

		all.add(-2 * time.Hour)
		for _, n := range c.Nodes() {
			c.WaitFor("the advice", func() bool { return strings.Contains(n.Status().Reason, "reset-clock") })
			assertRefuses(t, n, "ahead of the voters' clocks")
		}
		c.WaitFor("the reset", func() bool {
			if reset, err := n.ClockReset(); err == nil {
				_, _ = n.Propose(t.Context(), reset) // the outcome may be unknown
			}
			return n.CheckClock() == nil
		})
		c.AwaitVoters(3)
		mustRevoke(t, n, "after the reset")
		assertClusterTime(t, n)
		c.EqualChecksums()
	})
}

// TestClusterTimeCatchesUp restarts a cluster after three days.
func TestClusterTimeCatchesUp(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var all offsetClock
		c := testcluster.StartWith(t, 3, testcluster.Options{Now: func(string) time.Time { return all.now() }})
		for _, n := range c.Nodes() {
			n.Kill()
		}
		all.add(72 * time.Hour)
		for _, n := range c.Nodes() {
			n.Restart()
		}
		c.AwaitVoters(3)
		c.WaitFor("the cluster time to catch up", func() bool {
			return time.Until(time.UnixMilli(c.AnyNode().LocalView().Clock())) > 71*time.Hour
		})
	})
}
