package gateway

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
)

const (
	confirmLook = 50 * time.Millisecond  // poll interval until the cluster ID is known
	gossipRetry = 2 * time.Second        // retry interval if gossip cannot start
	hintEvery   = 500 * time.Millisecond // interval for reading the member list
	leaveLimit  = 2 * time.Second
)

// startGossip joins the gateway gossip pool in the background once the cluster ID is known. The returned
// function leaves the pool and waits for shutdown. Gossip is optional and never trusted.
func (g *Gateway) startGossip(ctx context.Context, s *syncer) (stop func()) {
	if g.cfg.Gossip == nil {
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
	var pool *gossip.Pool
	for pool == nil {
		wait := confirmLook
		if g.confirmed.Load() {
			var err error
			if pool, err = g.startPool(s); err == nil {
				break
			}
			g.cfg.Logger.Warn("gossip could not be started; the gateway polls without it", "error", err)
			wait = gossipRetry
		}
		sleepFor(ctx, wait)
		if ctx.Err() != nil {
			return
		}
	}
	look := time.NewTicker(hintEvery)
	defer look.Stop()
	head := g.view.Load().head
	var called *[]string
	for {
		if seeds := g.seeds.Load(); len(g.cfg.Gossip.Join) == 0 && seeds != called {
			called = seeds
			g.joinSeeds(pool)
		}
		select {
		case <-ctx.Done():
			_ = pool.Leave(leaveLimit)
			_ = pool.Close()
			return
		case <-look.C:
			g.nodes.setDiscovered(byGossip, g.trustedNodeURLs(pool.Members()))
			if now := g.view.Load().head; now != head {
				head = now
				pool.AnnounceInfo()
			}
		}
	}
}

func (g *Gateway) startPool(s *syncer) (*gossip.Pool, error) {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	instance := binary.BigEndian.Uint64(b[:])
	c := g.cfg.Gossip
	pool, err := gossip.Start(gossip.Config{
		Label: g.clusterID(), Name: gossip.GatewayName(g.cfg.Instance), BindAddr: c.BindAddr, AdvertiseAddr: c.AdvertiseAddr,
		Keys: [][]byte{c.Key},
		Info: func() member.Info {
			v := g.view.Load()
			return member.Info{ID: g.cfg.Instance, Kind: member.KindGateway, Level: 1, Epoch: v.epoch, Head: v.head, Instance: instance}
		},
		OnHead: func(epoch, head uint64) {
			select {
			case s.kick <- hint{epoch, head}:
			default: // a hint is already queued
			}
		},
		Logger: g.cfg.Logger,
		Rejoin: g.gossipSeeds,
	})
	if err != nil {
		return nil, err
	}
	if len(c.Join) > 0 {
		g.joinSeeds(pool)
	}
	return pool, nil
}

func (g *Gateway) joinSeeds(pool *gossip.Pool) {
	if _, err := pool.Join(g.gossipSeeds()); err != nil {
		g.cfg.Logger.Warn("no gossip member has responded yet; retrying", "error", err)
	}
}

// gossipSeeds returns the configured gossip addresses, or else the addresses reported by the nodes.
func (g *Gateway) gossipSeeds() []string {
	if join := g.cfg.Gossip.Join; len(join) > 0 {
		return join
	}
	if seeds := g.seeds.Load(); seeds != nil {
		return *seeds
	}
	return nil
}

// trustedNodeURLs returns the gossiped node addresses that may safely receive the gateway's credential. An
// HTTPS address qualifies only if custom root CAs are configured, because anyone can get a public
// certificate. A loopback address qualifies if a configured node is also on loopback.
func (g *Gateway) trustedNodeURLs(members []member.Info) []string {
	own := g.cfg.TLS != nil && g.cfg.TLS.RootCAs != nil
	local := slices.ContainsFunc(g.cfg.Nodes, func(n string) bool {
		u, err := url.Parse(n)
		return err == nil && isLoopback(u)
	})
	var urls []string
	for _, m := range members {
		if m.Kind != member.KindNode || m.APIAddr == "" {
			continue
		}
		u, err := url.Parse(g.nodeURL(m.APIAddr))
		if err != nil || u.Host == "" {
			continue
		}
		if u.Scheme == "https" && own || local && isLoopback(u) {
			urls = append(urls, u.String())
		}
	}
	return urls
}

func isLoopback(u *url.URL) bool {
	ip := net.ParseIP(u.Hostname())
	return ip != nil && ip.IsLoopback()
}
