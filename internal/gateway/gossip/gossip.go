// Package gossip lets a gateway join the cluster's gossip pool, where it hears of new events and of more nodes. It is
// optional: a gateway that only polls gets the same revocations, and does not link memberlist.
//
// Gossip is never trusted. A message can trigger a poll, but only a node's response changes what the gateway accepts.
package gossip

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
)

const (
	retryInterval = 2 * time.Second        // if gossip cannot start
	readInterval  = 500 * time.Millisecond // for the member list
	leaveTimeout  = 2 * time.Second
)

// Config configures a gateway's membership in the pool.
type Config struct {
	BindAddr      string   // host:port; port 0 picks one
	AdvertiseAddr string   // address that other members dial; default BindAddr
	Key           []byte   // 32 bytes, handed out with the credential
	Join          []string // host:port of members; if empty, obtained from the nodes
}

// New returns the value for [core.Config.Gossip], or an error if the key has the wrong length. The port is opened
// when the gateway runs. If that fails, the gateway logs a warning, keeps polling and tries again.
func New(cfg Config) (*core.Gossip, error) {
	if len(cfg.Key) != 32 {
		return nil, fmt.Errorf("gateway: the gossip key has %d bytes; it must have 32", len(cfg.Key))
	}
	return core.NewGossip(cfg.run), nil
}

func (c Config) run(ctx context.Context, host core.GossipHost) {
	if len(c.Join) > 0 {
		host.Seeds = func() []string { return c.Join }
	}
	for {
		pool, err := c.startPool(host)
		if err == nil {
			exchangeNews(ctx, pool, host)
			_ = pool.Leave(leaveTimeout)
			_ = pool.Close()
			return
		}
		host.Logger.Warn("gossip could not be started; the gateway polls without it", "error", err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryInterval):
		}
	}
}

func (c Config) startPool(host core.GossipHost) (*gossip.Pool, error) {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	instance := binary.BigEndian.Uint64(b[:])
	return gossip.Start(gossip.Config{
		Label:         host.Cluster,
		Name:          gossip.GatewayName(host.Instance),
		BindAddr:      c.BindAddr,
		AdvertiseAddr: c.AdvertiseAddr,
		Keys:          [][]byte{c.Key},
		Info: func() member.Info {
			epoch, head := host.Position()
			return member.Info{ID: host.Instance, Kind: member.KindGateway, Level: 1, Epoch: epoch, Head: head, Instance: instance}
		},
		OnHead: host.OnHead,
		Logger: host.Logger,
		Rejoin: host.Seeds,
	})
}

// exchangeNews joins new seeds, tells the gateway of the pool's nodes and announces its head, until ctx ends.
func exchangeNews(ctx context.Context, pool *gossip.Pool, host core.GossipHost) {
	ticker := time.NewTicker(readInterval)
	defer ticker.Stop()
	_, lastHead := host.Position()
	var lastSeeds []string
	for {
		if seeds := host.Seeds(); !slices.Equal(seeds, lastSeeds) {
			lastSeeds = seeds
			if _, err := pool.Join(seeds); err != nil {
				host.Logger.Warn("no gossip member has responded yet; retrying", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		host.OnNodes(nodeAddrs(pool.Members()))
		if _, head := host.Position(); head != lastHead {
			lastHead = head
			pool.AnnounceInfo()
		}
	}
}

// nodeAddrs returns the API addresses of the members that are nodes.
func nodeAddrs(members []member.Info) []string {
	var addrs []string
	for _, m := range members {
		if m.Kind == member.KindNode && m.APIAddr != "" {
			addrs = append(addrs, m.APIAddr)
		}
	}
	return addrs
}
