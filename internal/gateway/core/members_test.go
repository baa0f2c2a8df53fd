package core_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/gossip"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	netgossip "github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestMembersAreLearned checks that a gateway learns the other nodes from its only configured node, and fails
// over to them without gossip.
func TestMembersAreLearned(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		first, second := c.start(), c.start()
		c.members = wire.Members{Cluster: "c1", Items: []wire.Member{
			{ID: "n1", APIAddr: first.srv.Listener.Addr().String()},
			{ID: "n2", APIAddr: second.srv.Listener.Addr().String()},
			{ID: "n3", APIAddr: "https://" + second.srv.Listener.Addr().String()}, // another scheme
			{ID: "n4", APIAddr: "0.0.0.0:1"},
			{ID: "n5"},
		}}
		cfg := c.config(first)
		cfg.UseShortTimeouts()
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)

		testwait.Until(t, "the second node to be known", func() bool { return len(g.Status().Nodes) == 2 })
		for _, n := range g.Status().Nodes {
			assert.Contains(t, []string{first.srv.URL, second.srv.URL}, n.URL)
			assert.Equal(t, n.URL == second.srv.URL, n.FromMembers, "FromMembers of %s", n.URL)
		}

		c.mu.Lock()
		c.members.Items = c.members.Items[1:2] // the first one has left
		c.mu.Unlock()
		first.stop()
		testwait.Until(t, "the second node to be followed", func() bool { return g.Status().Node == second.srv.URL })

		token := c.mint(nil)
		c.revoke("client", "orders")
		waitForSync(t, g, c)
		assertReason(t, g, token, core.Revoked)
		assert.Equal(t, 2, len(g.Status().Nodes))
	})
}

// TestMembersOfAnotherClusterAreNotTaken checks that a member list from another cluster is ignored.
func TestMembersOfAnotherClusterAreNotTaken(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		c.members = wire.Members{Cluster: "c2", Items: []wire.Member{{ID: "n9", APIAddr: "127.0.0.1:9"}}}
		var said lockedBuffer
		cfg := c.config(c.start())
		cfg.Logger = slog.New(slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelDebug}))
		g, _ := startGateway(t, cfg)
		testwait.Until(t, "the answer to be dropped", func() bool { return strings.Contains(said.String(), "of another cluster") })
		waitForSync(t, g, c)
		assert.Len(t, g.Status().Nodes, 1)
	})
}

// TestGossipSeedsAreLearned checks that gossip seeds come from the nodes if none are configured.
func TestGossipSeedsAreLearned(t *testing.T) {
	t.Parallel()
	c := newFakeCluster(t, "c1")
	key := bytes.Repeat([]byte{7}, 32)
	pool, err := netgossip.Start(netgossip.Config{
		Label: "c1", Name: "n1", BindAddr: "127.0.0.1:0", Keys: [][]byte{key},
		Info: func() member.Info { return member.Info{ID: "n1", Kind: member.KindNode, Level: 1, Instance: 1} },
	})
	require.NoError(t, err)
	defer func() { _ = pool.Close() }()
	c.members = wire.Members{Cluster: "c1", Items: []wire.Member{{ID: "n1", GossipAddr: pool.Addr()}, {ID: "n2", GossipAddr: "no address"}}}
	cfg := c.config(c.start())
	cfg.Gossip, err = gossip.New(gossip.Config{BindAddr: "127.0.0.1:0", Key: key})
	require.NoError(t, err)
	_, stop := startGateway(t, cfg)
	testwait.Until(t, "the gateway to join the pool", func() bool { return len(pool.Members()) == 2 })
	stop()
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
