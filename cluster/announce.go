package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/net/member"
)

// announceEvery is how often a node checks that the cluster has its current addresses.
const announceEvery = 5 * time.Second

// announceLoop asks the leader to add this node to the cluster. It then keeps this node's membership record,
// such as its addresses, up to date until ctx is done.
func (m *membership) announceLoop(ctx context.Context) {
	for ctx.Err() == nil {
		moved := m.group.leadership.nextChange()
		wait := announceEvery
		if err := m.announceOnce(ctx); err != nil && ctx.Err() == nil {
			if refused, ok := errors.AsType[*member.RefusedError](err); ok {
				m.log.Warn("the leader refuses this node", "reason", refused.Reason)
			} else {
				wait = 100 * time.Millisecond
			}
		}
		restUntil(ctx, moved, wait)
	}
}

// announceOnce updates this node's addresses and version in the cluster's records if they are out of date.
func (m *membership) announceOnce(ctx context.Context) error {
	if m.removal.removed.Load() {
		return nil
	}

	s, err := m.group.serverOf(m.id.NodeID)
	if err != nil {
		return err
	}
	addr := m.group.ownAddr()
	if s == nil || string(s.Address) != addr {
		if err := m.enterCluster(ctx, addr); err != nil {
			return err
		}
	}

	if m.progress.confirmedAt.Load() == 0 { // a replayed record may be old, and writing it back would undo later changes
		return ErrStale
	}
	row := m.fsm.View().Node(m.id.NodeID)
	if row == nil {
		return errors.New("this node's record has not been replicated yet")
	}

	want := cloneNode(row)
	want.ApiAddr = m.cfg.APIAddr
	want.ClusterAddr = addr
	want.GossipAddr, want.GatewayGossipAddr = m.gossiper.pools.listenAddrs()
	want.FeatureLevel = m.cfg.offeredLevel(m.fsm.View())
	want.Version = m.cfg.Version
	want.Region = m.cfg.Region
	if proto.Equal(row, want) {
		return nil
	}

	r, err := m.writer.propose(ctx, &command.PutNode{Node: want})
	if err != nil {
		return err
	}
	return r.Err()
}

// HasPublishedRegion reports whether this node's record has its current region.
func (n *Node) HasPublishedRegion() bool { return n.regionOf(n.id.NodeID) == n.cfg.Region }

// enterCluster asks the leader to add this node to the raft configuration. A new or moved node knows no
// leader, so it sends the request through any other member.
func (m *membership) enterCluster(ctx context.Context, addr string) error {
	if id, _ := m.group.currentLeader(); id != "" {
		return m.requestChange(ctx, &peer.ChangeRequest{Kind: changeEnter, NodeId: m.id.NodeID, Address: addr})
	}
	err := command.ErrUnavailable
	for id, at := range m.group.peerAddrs() {
		if err = m.enterVia(ctx, id, at, addr); err == nil {
			return nil
		}
	}
	return err
}

func (m *membership) enterVia(ctx context.Context, via, at, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout/2)
	defer cancel()
	client, err := m.group.peers.clientFor(via, at)
	if err != nil {
		return err
	}
	resp, err := client.Change(ctx, &peer.ChangeRequest{Kind: changeIntroduce, NodeId: m.id.NodeID, Address: addr})
	if err != nil {
		return err
	}
	if resp.GetCode() != 0 {
		return fmt.Errorf("entering the cluster: %s", resp.GetReason())
	}
	return nil
}
