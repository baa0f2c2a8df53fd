package gateway_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/keyraft/keyraft/gateway"
	"github.com/keyraft/keyraft/gateway/wire"
	"github.com/keyraft/keyraft/internal/require"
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

// TestTheAgeOfTheNodeCounts checks that the time for which a node has been cut off from its leader counts
// toward MaxStaleness (MISS-R13).
func TestTheAgeOfTheNodeCounts(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	n := startAgedNode(c, "240000")
	k := newClock()
	cfg := c.config(n)
	cfg.Clock = k.clock()
	cfg.MaxStaleness = 5 * time.Minute
	g, _ := startGateway(t, cfg)
	token := c.mint(nil)
	require.Eventually(t, "a token to be accepted", func() bool { return rejectionReason(g, token) == "" })
	n.stop()
	k.suspend(61 * time.Second)
	assertReason(t, g, token, gateway.Stale)
}

// TestANodeWithOldDataIsLeft checks that a gateway prefers any other node to one whose data is too old.
func TestANodeWithOldDataIsLeft(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	cfg := c.config(startAgedNode(c, "3600000"), startAgedNode(c, "3600000"), startAgedNode(c, "0"))
	g, _ := startGateway(t, cfg)
	token := c.mint(nil)
	require.Eventually(t, "a token to be accepted", func() bool { return rejectionReason(g, token) == "" })
}
