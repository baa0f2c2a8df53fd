package core_test

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startAgedNode starts a node that reports data of the given age, in milliseconds.
func startAgedNode(c *fakeCluster, age string) *fakeNode {
	n := c.start()
	n.intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set(wire.HeaderAge, age)
		return false
	})
	return n
}

// TestNodeDataAgeAddsToStaleness checks that the time for which a node has been cut off from its leader counts
// toward MaxStaleness.
func TestNodeDataAgeAddsToStaleness(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	n := startAgedNode(c, "240000")
	k := newClock()
	cfg := c.config(n)
	cfg.Clock = k.clock()
	cfg.MaxStaleness = 5 * time.Minute
	g, _ := startGateway(t, cfg)
	token := c.mint(nil)
	testwait.Until(t, "a token to be accepted", func() bool { return rejectionReason(g, token) == "" })
	n.stop()
	k.suspend(61 * time.Second)
	assertReason(t, g, token, core.Stale)
}

// TestANodeWithOldDataIsLeft checks that a gateway prefers any other node to one whose data is too old.
func TestANodeWithOldDataIsLeft(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(startAgedNode(c, "3600000"), startAgedNode(c, "3600000"), startAgedNode(c, "0"))
	g, _ := startGateway(t, cfg)
	token := c.mint(nil)
	testwait.Until(t, "a token to be accepted", func() bool { return rejectionReason(g, token) == "" })
}

// loseLeader makes a node keep its present data, which grows older from now on.
func (n *fakeNode) loseLeader() {
	lost := time.Now()
	n.c.mu.Lock()
	n.limit.Store(n.c.head)
	n.c.mu.Unlock()
	n.intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set(wire.HeaderAge, strconv.FormatInt(time.Since(lost).Milliseconds(), 10))
		return false
	})
}

// TestAnAgingNodeIsLeftLongBeforeTheBound uses a bound of an hour. Only one of four nodes has new data.
func TestAnAgingNodeIsLeftLongBeforeTheBound(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		nodes := []*fakeNode{c.start(), c.start(), c.start(), c.start()}
		cfg := c.config(nodes...)
		cfg.MaxStaleness = time.Hour
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		for i, n := range nodes {
			if n.srv.URL == g.Status().Node {
				n.loseLeader()
				nodes[(i+1)%4].loseLeader()
				nodes[(i+2)%4].freeze()
			}
		}
		token := c.mint(nil)
		c.revoke("client", "orders")
		time.Sleep(8 * time.Second)
		assertReason(t, g, token, core.Revoked)
		assert.EqualValues(t, 2, g.Status().Counts.NodeSwitches)
	})
}

// TestEquallyOldNodesAreNotSwapped checks that a gateway stays with its node while the whole cluster has no
// leader, even beyond its bound, and that it finds the first node that has one again.
func TestEquallyOldNodesAreNotSwapped(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		nodes := []*fakeNode{c.start(), c.start(), c.start()}
		g, _ := startGateway(t, c.config(nodes...))
		waitForSync(t, g, c)
		var other *fakeNode
		for _, n := range nodes {
			n.loseLeader()
			time.Sleep(200 * time.Millisecond)
			if n.srv.URL != g.Status().Node {
				other = n
			}
		}
		time.Sleep(time.Minute)
		s := g.Status()
		assert.EqualValues(t, 1, s.Counts.NodeSwitches)
		assert.Equal(t, core.StaleNow, s.State)
		assert.LessOrEqual(t, other.polls.Load(), int64(60))
		other.interceptor.Store(nil)
		time.Sleep(3 * time.Second)
		s = g.Status()
		assert.Equal(t, other.srv.URL, s.Node, "the node with a leader is not followed")
		assert.Equal(t, core.Synced, s.State, "the node with a leader is not followed")
	})
}
