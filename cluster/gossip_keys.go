package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
)

// States of a gossip encryption key during rotation. A "next" key is being installed on all nodes. The
// "active" key encrypts, a "retired" key only decrypts, and a "gone" key is uninstalled. For gossip with
// gateways, a retired key stays until the next rotation, because operators must give gateways the new key.
const (
	gossipNext    = "next"
	gossipActive  = "active"
	gossipRetired = "retired"
	gossipGone    = "gone"
)

// topicGossipKeys is the RPC topic for listing the keys of a node's gossip pools.
const topicGossipKeys = "gossip-keys"

// heldKeys holds the IDs of the gossip encryption keys installed on a node, with the active key first. It has
// one entry for gossip between nodes and one for gossip with gateways.
type heldKeys map[string][]string

// RotateGossipKey creates a new key for a pool ("nodes" or "gateways"). The leader activates it once every
// node has installed it, and then retires the old key.
func (n *Node) RotateGossipKey(ctx context.Context, pool string) (version uint32, err error) {
	name, ok := map[string]string{"nodes": keyGossip, "gateways": keyGatewayGossip}[pool]
	if !ok {
		return 0, member.Refuse(member.Invalid, "invalid", "pool must be nodes or gateways")
	}
	for _, k := range n.fsm.View().ClusterKeys(name) {
		if k.GetStatus() == gossipNext {
			return 0, member.Refuse(member.Conflict, "rotation_running", "version %d is still being installed at every node; wait for it", k.GetVersion())
		}
		version = max(version, k.GetVersion())
	}
	version++
	fresh := seal.GenerateKey()
	sealed, err := n.keys.Seal(keyLabel(name, version), fresh[:])
	if err != nil {
		return 0, err
	}
	r, err := n.writer.propose(ctx, &command.PutClusterKey{NewVersion: true, Key: &state.ClusterKey{
		Name: name, Version: version, Sealed: sealed, Status: gossipNext, CreatedAt: n.cfg.Now().UnixMilli(),
	}})
	if err != nil {
		return 0, err
	}
	return version, r.Err()
}

// gossipKeyLoop installs the current gossip encryption keys from the replicated state once a second. It
// covers both the gossip between nodes and the gossip with gateways.
func (g *gossiper) gossipKeyLoop(ctx context.Context) {
	for ctx.Err() == nil {
		g.pools.mu.Lock()
		pools := map[string]*gossip.Pool{keyGossip: g.pools.nodes, keyGatewayGossip: g.pools.gateways}
		g.pools.mu.Unlock()
		for name, pool := range pools {
			if pool == nil {
				continue
			}
			err := g.installKeys(pool, name)
			if err != nil && g.logThrottle.shouldLog("keys/"+name, err.Error(), time.Now()) {
				g.log.Warn("gossip keys could not be brought up to date; trying again", "pool", name, "error", err)
			}
		}
		restFor(ctx, time.Second)
	}
}

func (g *gossiper) installKeys(pool *gossip.Pool, name string) error {
	rows := g.fsm.View().ClusterKeys(name)
	for _, pass := range []func(*state.ClusterKey, []byte) error{
		func(k *state.ClusterKey, key []byte) error { // first install all keys for decryption
			if k.GetStatus() == gossipGone {
				return nil
			}
			return pool.InstallKey(key)
		},
		func(k *state.ClusterKey, key []byte) error {
			if k == newestActiveKey(rows) {
				return pool.UseKey(key)
			}
			return nil
		},
		func(k *state.ClusterKey, key []byte) error {
			if k.GetStatus() == gossipGone {
				return pool.RemoveKey(key)
			}
			return nil
		},
	} {
		for _, k := range rows {
			key, err := g.keys.Open(keyLabel(name, k.GetVersion()), k.GetSealed())
			if err != nil {
				return err
			}
			if err := pass(k, key); err != nil {
				return err
			}
		}
	}
	return nil
}

// installedKeys returns the IDs of the encryption keys that this node has installed for gossip among nodes
// and for gossip with gateways.
func (g *gossiper) installedKeys() heldKeys {
	g.pools.mu.Lock()
	defer g.pools.mu.Unlock()
	out := heldKeys{}
	if g.pools.nodes != nil {
		out[keyGossip] = g.pools.nodes.KeyIDs()
	}
	if g.pools.gateways != nil {
		out[keyGatewayGossip] = g.pools.gateways.KeyIDs()
	}
	return out
}

// gossipKeyJob advances a gossip key rotation by one step when all members are ready. An unreachable member
// blocks the rotation and is named in the error.
func (g *gossiper) gossipKeyJob(ctx context.Context) error {
	v := g.fsm.View()
	for _, name := range []string{keyGossip, keyGatewayGossip} {
		rows := v.ClusterKeys(name)
		at := func(status string) *state.ClusterKey {
			i := slices.IndexFunc(rows, func(k *state.ClusterKey) bool { return k.GetStatus() == status })
			if i < 0 {
				return nil
			}
			return rows[i]
		}
		next := at(gossipNext)
		active := at(gossipActive)
		retired := at(gossipRetired)

		switch {
		case active != newestActiveKey(rows): // an earlier run failed between activating and retiring
			if err := g.writer.setKeyStatus(ctx, active, gossipRetired); err != nil {
				return err
			}
		case next != nil && retired != nil: // only one old key at a time
			if err := g.writer.setKeyStatus(ctx, retired, gossipGone); err != nil {
				return err
			}
		case next != nil:
			if err := g.checkKeyInstalled(ctx, name, next, false); err != nil {
				return err
			}
			// Activate before retiring, so that a key is always active. The newer active key encrypts.
			if err := g.writer.setKeyStatus(ctx, next, gossipActive); err != nil {
				return err
			}
			if active != nil {
				if err := g.writer.setKeyStatus(ctx, active, gossipRetired); err != nil {
					return err
				}
			}
		case active != nil && retired != nil && name == keyGossip:
			if err := g.checkKeyInstalled(ctx, name, active, true); err != nil {
				return err
			}
			if err := g.writer.setKeyStatus(ctx, retired, gossipGone); err != nil {
				return err
			}
		}
	}
	return nil
}

// newestActiveKey returns the last active key in rows, which is the one in use, or nil. During
// a key rotation, two keys are briefly active.
func newestActiveKey(rows []*state.ClusterKey) *state.ClusterKey {
	for _, k := range slices.Backward(rows) {
		if k.GetStatus() == gossipActive {
			return k
		}
	}
	return nil
}

func (w *writer) setKeyStatus(ctx context.Context, k *state.ClusterKey, status string) error {
	r, err := w.propose(ctx, &command.PutClusterKey{Key: &state.ClusterKey{
		Name: k.GetName(), Version: k.GetVersion(), Sealed: k.GetSealed(), PublicPart: k.GetPublicPart(),
		Status: status, CreatedAt: k.GetCreatedAt(),
	}})
	if err != nil {
		return err
	}
	return r.Err()
}

// checkKeyInstalled checks that every member has installed gossip key k. If first is true, k must also be
// each member's active key.
func (g *gossiper) checkKeyInstalled(ctx context.Context, name string, k *state.ClusterKey, first bool) error {
	plain, err := g.keys.Open(keyLabel(name, k.GetVersion()), k.GetSealed())
	if err != nil {
		return err
	}
	want := gossip.KeyID(plain)

	var missing []string
	for _, id := range g.group.memberIDs() {
		ask, cancel := context.WithTimeout(ctx, statusTimeout)
		var held heldKeys
		err := g.group.askJSON(ask, id, topicGossipKeys, nil, &held)
		cancel()
		keys, runs := held[name]
		installed := slices.Contains(keys, want) && (!first || keys[0] == want)
		if err != nil || runs && !installed {
			missing = append(missing, id)
		}
	}

	if len(missing) > 0 {
		return fmt.Errorf("the rotation of the %s key waits for %s", name, strings.Join(missing, ", "))
	}
	return nil
}
