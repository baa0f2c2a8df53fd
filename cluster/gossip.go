package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
)

// gossiper runs the gossip among the nodes and with the gateways, and rotates its keys.
type gossiper struct {
	*env
	group  *group
	reader *reader
	writer *writer

	pools pools
}

// pools holds the node and gateway gossip pools. A pool is nil if it is not running.
type pools struct {
	mu       sync.Mutex
	nodes    *gossip.Pool
	gateways *gossip.Pool
}

// gossipPause is the least time between two announcements of a node's head. Every member of a pool repeats
// each announcement several times. A member needs one only if its own source of events has failed.
const gossipPause = 500 * time.Millisecond

// gossipLoop starts gossip once its encryption keys are available. It then gossips this node's status after
// new events, such as revocations, and at least once a minute.
func (g *gossiper) gossipLoop(ctx context.Context) {
	for ctx.Err() == nil {
		moved := g.progress.headMoved()
		wait := 200 * time.Millisecond
		started := g.startPools()
		g.pools.announceAll()
		if started {
			wait = time.Minute
			restFor(ctx, gossipPause)
		}
		restUntil(ctx, moved, wait)
	}
}

// startPools starts gossip (memberlist) among the nodes and gossip with the gateways, each only if it is
// configured. It returns false if either could not start yet.
func (g *gossiper) startPools() bool {
	g.pools.mu.Lock()
	defer g.pools.mu.Unlock()

	ok := true
	fail := func(key string, err error) {
		ok = false
		if g.logThrottle.shouldLog("gossip/"+key, err.Error(), time.Now()) {
			g.log.Warn("gossip could not be started; trying again", "pool", key, "error", err)
		}
	}
	start := func(pool **gossip.Pool, bind, advertise, key string, rejoin func() []string) {
		if *pool != nil || bind == "" || g.ctx.Err() != nil {
			return
		}

		keys, err := g.gossipKeys(key)
		if err != nil {
			fail(key, err)
			return
		}
		if len(keys) == 0 {
			ok = false // the keys are not replicated yet
			return
		}

		*pool, err = gossip.Start(gossip.Config{
			Label: g.id.ClusterID, Name: g.id.NodeID, BindAddr: bind, AdvertiseAddr: advertise, Keys: keys, Info: g.gossipInfo,
			OnHead: g.onGossipHead, Logger: g.log, Rejoin: rejoin,
		})
		if err != nil {
			fail(key, err)
		}
	}

	start(&g.pools.nodes, g.cfg.GossipAddr, g.cfg.GossipAdvertiseAddr, keyGossip, g.nodeGossipAddrs)
	start(&g.pools.gateways, g.cfg.GatewayGossipAddr, g.cfg.GatewayGossipAdvertiseAddr, keyGatewayGossip, g.gatewayGossipAddrs)
	return ok
}

// onGossipHead catches up with the leader if gossip shows that this node is missing events. epoch counts
// restores from backup, and head is the latest event number. Both are untrusted hints.
func (g *gossiper) onGossipHead(epoch, head uint64) {
	if v := g.fsm.View(); epoch < v.Epoch() || epoch == v.Epoch() && head <= v.Head() {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, freshnessTimeout)
	defer cancel()
	_ = g.reader.confirmFresh(ctx)
}

// gossipKeys returns the decrypted keys that encrypt gossip messages, with the active key first. name selects
// the key for gossip among nodes or the key for gossip with gateways.
func (g *gossiper) gossipKeys(name string) ([][]byte, error) {
	rows := g.fsm.View().ClusterKeys(name)
	var out [][]byte
	for i := len(rows) - 1; i >= 0; i-- {
		if rows[i].GetStatus() == gossipGone {
			continue
		}
		plain, err := g.keys.Open(keyLabel(name, rows[i].GetVersion()), rows[i].GetSealed())
		if err != nil {
			return nil, err
		}
		if rows[i] == newestActiveKey(rows) {
			out = append([][]byte{plain}, out...)
		} else {
			out = append(out, plain)
		}
	}
	return out, nil
}

// GatewayGossipKey returns the key of the gateway gossip pool, for use in gateway credentials.
func (n *Node) GatewayGossipKey() ([]byte, error) {
	keys, err := n.gossiper.gossipKeys(keyGatewayGossip)
	if err != nil || len(keys) == 0 {
		return nil, errors.Join(err, errors.New("this node's state holds no gossip key for gateways yet"))
	}
	return keys[0], nil
}

func (g *gossiper) gossipInfo() member.Info {
	v := g.fsm.View()
	return member.Info{
		ID: g.id.NodeID, Kind: member.KindNode, APIAddr: g.cfg.APIAddr, ClusterAddr: g.group.ownAddr(),
		Level: command.Level, Epoch: v.Epoch(), Head: v.Head(), Region: g.cfg.Region,
	}
}

func (g *gossiper) nodeGossipAddrs() []string { return g.gossipAddrs((*state.Node).GetGossipAddr) }

func (g *gossiper) gatewayGossipAddrs() []string {
	return g.gossipAddrs((*state.Node).GetGatewayGossipAddr)
}

func (g *gossiper) gossipAddrs(addrOf func(*state.Node) string) (out []string) {
	for _, r := range g.fsm.View().Nodes() {
		if a := addrOf(r); a != "" && r.GetId() != g.id.NodeID && !r.GetRemoved() {
			out = append(out, a)
		}
	}
	return out
}

func (p *pools) listenAddrs() (nodes, gateways string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.nodes != nil {
		nodes = p.nodes.Addr()
	}
	if p.gateways != nil {
		gateways = p.gateways.Addr()
	}
	return nodes, gateways
}

func (p *pools) forEach(do func(*gossip.Pool)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pool := range []*gossip.Pool{p.nodes, p.gateways} {
		if pool != nil {
			do(pool)
		}
	}
}

func (p *pools) announceAll() { p.forEach((*gossip.Pool).AnnounceInfo) }

// leaveAll leaves both pools at once, because each takes several rounds of gossip.
func (p *pools) leaveAll() {
	var leaving sync.WaitGroup
	p.forEach(func(g *gossip.Pool) { leaving.Go(func() { _ = g.Leave(2 * time.Second) }) })
	leaving.Wait()
}

func (p *pools) close() { p.forEach(func(g *gossip.Pool) { _ = g.Close() }) }

// GossipAddrs returns this node's gossip addresses. An address is empty if its pool is not running.
func (n *Node) GossipAddrs() (nodes, gateways string) { return n.gossiper.pools.listenAddrs() }
