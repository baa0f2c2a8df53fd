package core_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// startAt starts a member of the cluster at the given distance from the gateway.
func (c *fakeCluster) startAt(region string, roundTripMS int) *fakeNode {
	n := c.start()
	c.mu.Lock()
	defer c.mu.Unlock()
	n.region = region
	n.roundTrip = time.Duration(roundTripMS) * time.Millisecond
	c.members.Items = append(c.members.Items, wire.Member{ID: n.srv.URL, APIAddr: n.srv.URL, Region: region})
	return n
}

func assertFollowsAfter(t *testing.T, wait time.Duration, g *core.Gateway, want *fakeNode, why string) {
	t.Helper()
	time.Sleep(wait)
	assert.Equal(t, want.srv.URL, g.Status().Node, why)
}

func TestGatewayReturnsToTheNearestNode(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		far, middle, near := c.startAt("", 150), c.startAt("", 80), c.startAt("", 1)
		g, _ := startGateway(t, c.config(far))
		assertFollowsAfter(t, 3*time.Second, g, near, "after the start")
		near.freeze()
		assertFollowsAfter(t, 30*time.Second, g, middle, "while the near node is down")
		near.thaw()
		assertFollowsAfter(t, 15*time.Second, g, near, "when it is back")
		assert.EqualValues(t, 4, g.Status().Counts.NodeSwitches)
		assert.EqualValues(t, 1, g.Status().Counts.Snapshots)
	})
}

func TestFreshnessCountsBeforeRegionAndRegionBeforeRoundTrip(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		far, quick, home := c.startAt("east", 150), c.startAt("north", 1), c.startAt("west", 60)
		c.members.Items[2].APIAddr = "127.0.0.1:1" // the gateway knows it by another address
		cfg := c.config(far, home)
		cfg.Region = "west"
		g, _ := startGateway(t, cfg)
		assertFollowsAfter(t, 3*time.Second, g, home, "after the start")
		home.loseLeader()
		assertFollowsAfter(t, 15*time.Second, g, quick, "while the region is cut off")
		switches := g.Status().Counts.NodeSwitches
		time.Sleep(time.Minute)
		assert.Equal(t, switches, g.Status().Counts.NodeSwitches)
		home.interceptor.Store(nil)
		assertFollowsAfter(t, 15*time.Second, g, home, "when the region has a leader again")
	})
}

func TestGatewayStaysUnlessAnotherNodeIsClearlyNearer(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		listed, _, refusing := c.startAt("", 150), c.startAt("", 125), c.startAt("", 1)
		refusing.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			isPoll := r.URL.Path == "/gateway/v1/revocations"
			if isPoll {
				w.WriteHeader(http.StatusUnauthorized)
			}
			return isPoll
		})
		g, _ := startGateway(t, c.config(listed))
		time.Sleep(time.Minute)
		assert.EqualValues(t, 1, g.Status().Counts.NodeSwitches)
		assertReason(t, g, c.mint(nil), "")
	})
}

func TestGatewayAtANearNodeAsksNoOther(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		listed := c.startAt("", 5)
		c.startAt("", 1).intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			t.Errorf("the other node got a request for %s", r.URL.Path)
			return false
		})
		g, _ := startGateway(t, c.config(listed))
		assertFollowsAfter(t, time.Minute, g, listed, "in one data center")
	})
}
