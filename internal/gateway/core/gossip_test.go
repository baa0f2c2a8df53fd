package core_test

import (
	"bytes"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/gossip"
	netgossip "github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestForgedHeadOnlyTriggersPolls checks that a head forged with the gossip key causes at most five polls a second and
// nothing else. A gossiped node address receives the credential only if it is local.
func TestForgedHeadOnlyTriggersPolls(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	n, second := c.start(), c.start()
	key := bytes.Repeat([]byte{7}, 32)
	var head atomic.Uint64
	head.Store(1)
	forger, err := netgossip.Start(netgossip.Config{
		Label: "c1", Name: "n1", BindAddr: "127.0.0.1:0", Keys: [][]byte{key},
		Info: func() member.Info {
			return member.Info{
				ID: "n1", Kind: member.KindNode, APIAddr: second.srv.Listener.Addr().String(), Level: 1, Epoch: 1, Head: head.Load(), Instance: 1,
			}
		},
	})
	require.NoError(t, err)
	defer func() { _ = forger.Close() }()

	cfg := c.config(n)
	cfg.Gossip, err = gossip.New(gossip.Config{BindAddr: "127.0.0.1:0", Key: key, Join: []string{forger.Addr()}})
	require.NoError(t, err)
	g, stop := startGateway(t, cfg)
	waitForSync(t, g, c)
	testwait.Until(t, "the pool to see both", func() bool { return len(forger.Members()) == 2 })
	testwait.Until(t, "the node that gossip names", func() bool { return len(g.Status().Nodes) == 2 })
	token := c.mint(nil)
	assertReason(t, g, token, "")

	start, hints := time.Now(), g.Status().Counts.GossipPolls
	head.Store(math.MaxUint64)
	forger.AnnounceInfo()
	testwait.Until(t, "gossip to be followed up", func() bool { return g.Status().Counts.GossipPolls > hints })
	s := g.Status()
	assert.Zero(t, s.Head, "a forged head was taken")
	assert.EqualValues(t, 1, s.Epoch, "a forged head was taken")

	c.revoke("client", "orders")
	waitForSync(t, g, c)
	assertReason(t, g, token, core.Revoked)

	if got, most := g.Status().Counts.GossipPolls-hints, uint64(time.Since(start)/(200*time.Millisecond))+1; got > most {
		t.Errorf("%d polls for gossip in %v, want %d at most", got, time.Since(start), most)
	}
	stop()
}
