package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// announceEvery is how often a node checks that the cluster has its current addresses.
const announceEvery = 5 * time.Second

// announceLoop asks the leader to add this node to the cluster. It then keeps this node's membership record,
// such as its addresses, up to date until ctx is done.
func (n *Node) announceLoop(ctx context.Context) {
	for ctx.Err() == nil {
		moved := n.leadership.nextChange()
		wait := announceEvery
		if err := n.announceOnce(ctx); err != nil && ctx.Err() == nil {
			var refused *member.RefusedError
			if errors.As(err, &refused) {
				n.log.Warn("the leader refuses this node", "reason", refused.Reason)
			} else {
				wait = 100 * time.Millisecond
			}
		}
		select {
		case <-ctx.Done():
		case <-moved:
		case <-time.After(wait):
		}
	}
}

// announceOnce updates this node's addresses and version in the cluster's records if they are out of date.
func (n *Node) announceOnce(ctx context.Context) error {
	if n.removed.Load() {
		return nil
	}
	s, err := n.serverOf(n.id.NodeID)
	if err != nil {
		return err
	}
	addr := n.mux.Addr().String()
	if s == nil || string(s.Address) != addr {
		if err := n.enterCluster(ctx, addr); err != nil {
			return err
		}
	}
	if n.confirmedAt.Load() == 0 { // a replayed record may be old, and writing it back would undo later changes
		return ErrStale
	}
	row, ok := n.fsm.View().Node(n.id.NodeID)
	if !ok {
		return errors.New("this node's record has not been replicated yet")
	}
	want := cloneNode(row)
	want.ApiAddr, want.ClusterAddr = n.cfg.APIAddr, addr
	want.GossipAddr, want.GatewayGossipAddr = n.pools.listenAddrs()
	want.FeatureLevel, want.Version = command.Level, n.cfg.Version
	if sameNode(row, want) {
		return nil
	}
	r, err := n.Propose(ctx, &command.PutNode{Node: want})
	if err != nil {
		return err
	}
	return r.Err()
}

func sameNode(a, b *state.Node) bool {
	return a.GetApiAddr() == b.GetApiAddr() && a.GetClusterAddr() == b.GetClusterAddr() && a.GetGossipAddr() == b.GetGossipAddr() &&
		a.GetGatewayGossipAddr() == b.GetGatewayGossipAddr() && a.GetFeatureLevel() == b.GetFeatureLevel() && a.GetVersion() == b.GetVersion()
}

// enterCluster asks the leader to add this node to the raft configuration. A new or moved node knows no
// leader, so it sends the request through any other member.
func (n *Node) enterCluster(ctx context.Context, addr string) error {
	if id, _ := n.currentLeader(); id != "" {
		return n.requestChange(ctx, &peer.ChangeRequest{Kind: "enter", NodeId: n.id.NodeID, Address: addr})
	}
	err := command.ErrUnavailable
	for id, at := range n.peerAddrs() {
		if err = n.enterVia(ctx, id, at, addr); err == nil {
			return nil
		}
	}
	return err
}

func (n *Node) enterVia(ctx context.Context, via, at, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout/2)
	defer cancel()
	client, err := n.peers.clientFor(via, at)
	if err != nil {
		return err
	}
	a, err := client.Change(ctx, &peer.ChangeRequest{Kind: "introduce", NodeId: n.id.NodeID, Address: addr})
	if err != nil {
		return err
	}
	if a.GetCode() != 0 {
		return fmt.Errorf("entering the cluster: %s", a.GetReason())
	}
	return nil
}
