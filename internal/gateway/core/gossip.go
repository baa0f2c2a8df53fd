package core

import (
	"context"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"time"
)

// confirmLook is the poll interval until the cluster ID is known.
const confirmLook = 50 * time.Millisecond

// Gossip is a gateway's membership in the gossip pool. It is opaque, so that the SDK can name it without GossipHost.
type Gossip struct {
	run func(context.Context, GossipHost)
}

// NewGossip returns a Gossip whose function takes part in the pool until ctx ends. Gateway.Run calls it once, after a
// node has confirmed the cluster's ID, and waits for it to return.
func NewGossip(run func(ctx context.Context, host GossipHost)) *Gossip { return &Gossip{run} }

// GossipHost is what a gateway offers to its Gossip. The functions are safe for concurrent use and do not block.
type GossipHost struct {
	Cluster  string // the cluster's ID
	Instance string // see Config.Instance
	Logger   *slog.Logger

	// Position returns the gateway's position in the event log.
	Position func() (epoch, head uint64)
	// Seeds returns the gossip addresses that the nodes have reported. Do not change the slice.
	Seeds func() []string
	// OnHead takes a position that a member has announced. It may be forged, so it causes no more than a poll.
	OnHead func(epoch, head uint64)
	// OnNodes takes the API addresses of all nodes in the pool. The gateway uses those that it can authenticate.
	OnNodes func(addrs []string)
}

// startGossip joins the gateway gossip pool in the background once the cluster ID is known. The returned
// function leaves the pool and waits for shutdown. Gossip is optional and never trusted.
func (g *Gateway) startGossip(ctx context.Context, s *syncer) (stop func()) {
	if g.cfg.Gossip == nil || g.cfg.Gossip.run == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.runGossip(ctx, s)
	}()
	return func() {
		cancel()
		<-done
	}
}

func (g *Gateway) runGossip(ctx context.Context, s *syncer) {
	for !g.confirmed.Load() {
		sleepFor(ctx, confirmLook)
		if ctx.Err() != nil {
			return
		}
	}
	g.cfg.Gossip.run(ctx, GossipHost{
		Cluster:  g.clusterID(),
		Instance: g.cfg.Instance,
		Logger:   g.cfg.Logger,
		Position: func() (epoch, head uint64) {
			v := g.view.Load()
			return v.epoch, v.head
		},
		Seeds: g.gossipSeeds,
		OnHead: func(epoch, head uint64) {
			select {
			case s.kick <- hint{epoch, head}:
			default: // a hint is already queued
			}
		},
		OnNodes: func(addrs []string) { g.nodes.setDiscovered(byGossip, g.trustedNodeURLs(addrs)) },
	})
}

func (g *Gateway) gossipSeeds() []string {
	if seeds := g.seeds.Load(); seeds != nil {
		return *seeds
	}
	return nil
}

// trustedNodeURLs returns the gossiped node addresses that may safely receive the gateway's credential. An
// HTTPS address qualifies only if custom root CAs are configured, because anyone can get a public
// certificate. A loopback address qualifies if a configured node is also on loopback.
func (g *Gateway) trustedNodeURLs(addrs []string) []string {
	hasOwnCAs := g.cfg.RootCAs != nil || g.cfg.TLS != nil && g.cfg.TLS.RootCAs != nil
	hasLocalNode := slices.ContainsFunc(g.cfg.Nodes, func(n string) bool {
		u, err := url.Parse(n)
		return err == nil && isLoopback(u)
	})

	var urls []string
	for _, addr := range addrs {
		u, err := url.Parse(g.nodeURL(addr))
		if err != nil || u.Host == "" {
			continue
		}
		canAuthenticate := u.Scheme == "https" && hasOwnCAs
		if canAuthenticate || hasLocalNode && isLoopback(u) {
			urls = append(urls, u.String())
		}
	}
	return urls
}

func isLoopback(u *url.URL) bool {
	ip := net.ParseIP(u.Hostname())
	return ip != nil && ip.IsLoopback()
}
