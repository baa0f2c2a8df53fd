package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/internal/net/member"
)

// statusTimeout limits one status request to another node.
const statusTimeout = time.Second

// Status returns this node's own status. It needs no leader.
func (n *Node) Status() member.Status {
	v := n.fsm.View()
	leader, _ := n.group.currentLeader()
	s := member.Status{
		NodeID: n.id.NodeID, State: strings.ToLower(n.group.raft.State().String()), LeaderID: leader, Term: n.group.raft.CurrentTerm(),
		AppliedIndex: v.Index(), CommitIndex: n.group.raft.CommitIndex(), LastIndex: n.group.raft.LastIndex(),
		Head: v.Head(), Epoch: v.Epoch(), FeatureLevel: v.Counters().Level, ClusterID: n.id.ClusterID,
		Version: n.cfg.Version, Queued: n.batcher.queue.queuedCommands() + n.forwarder.queue.queuedCommands(),
		ClockMillis: n.cfg.Now().UnixMilli(), LastContact: n.group.lastContact(),
		Chain: fmt.Sprintf("%x", v.Applied().Chain), Region: n.cfg.Region, LeaderRegions: n.cfg.LeaderRegions,
	}
	err := n.CheckReady()
	s.Healthy = err == nil
	if err != nil {
		s.Reason = err.Error()
	}
	return s
}

// lastContact returns the milliseconds since the last contact with the leader. It returns 0 on the leader and
// -1 if there was no contact.
func (g *group) lastContact() int64 {
	if g.isLeader() {
		return 0
	}
	at := g.raft.LastContact()
	if at.IsZero() {
		return -1
	}
	return time.Since(at).Milliseconds()
}

// Status reports this node's Raft progress, health and disk space to another node over gRPC.
func (s *server) Status(context.Context, *peer.StatusRequest) (*peer.StatusAnswer, error) {
	return s.node.peerStatus(), nil
}

func (n *Node) peerStatus() *peer.StatusAnswer {
	v := n.fsm.View()
	chain := v.Applied().Chain
	got := n.Status()
	var size, free uint64
	if disk := n.cfg.Disk; disk != nil {
		size, free, _ = disk(n.cfg.DataDir) // 0 means unknown
	}
	return n.health.addTo(&peer.StatusAnswer{
		DiskSize: size, DiskFree: free, Instance: n.instance,
		NodeId: got.NodeID, State: got.State, Term: got.Term, AppliedIndex: got.AppliedIndex, CommitIndex: got.CommitIndex,
		LastIndex: got.LastIndex, Head: got.Head, Epoch: got.Epoch, FeatureLevel: n.cfg.offeredLevel(v), Version: got.Version,
		Ready: got.Healthy, Reason: got.Reason, Clock: got.ClockMillis, Chain: chain[:], LastContactMs: got.LastContact,
	})
}

// ListMembers queries all known members in parallel for their status, with a timeout of one second. It needs
// no leader.
func (n *Node) ListMembers(ctx context.Context) ([]member.Node, error) {
	return n.group.listMembers(ctx)
}

func (g *group) listMembers(ctx context.Context) ([]member.Node, error) {
	servers, err := g.servers()
	if err != nil {
		return nil, err
	}

	suffrage, addr := map[string]string{}, map[string]string{}
	for _, s := range servers {
		suffrage[string(s.ID)], addr[string(s.ID)] = "nonvoter", string(s.Address)
		if s.Suffrage == raft.Voter {
			suffrage[string(s.ID)] = "voter"
		}
	}

	rows := g.fsm.View().Nodes()
	out := make([]member.Node, 0, len(rows))
	for _, r := range rows {
		if r.GetRemoved() {
			continue
		}
		m := member.Node{
			ID: r.GetId(), Role: "unknown", Suffrage: suffrage[r.GetId()], State: "unreachable", APIAddr: r.GetApiAddr(),
			ClusterAddr: cmp.Or(r.GetClusterAddr(), addr[r.GetId()]), GossipAddr: r.GetGossipAddr(), LastContact: -1, Version: r.GetVersion(),
			Region: r.GetRegion(),
		}
		if m.Suffrage == "" {
			m.Suffrage = "nonvoter"
			m.State = "joining"
		}
		out = append(out, m)
	}

	var wg sync.WaitGroup
	contacts := make([]map[string]int64, len(out))
	for i := range out {
		wg.Go(func() {
			if g.fillStatus(ctx, &out[i]); out[i].State != "unreachable" {
				contacts[i] = g.askContacts(ctx, out[i].ID)
			}
		})
	}
	wg.Wait()

	fillLastContacts(out, contacts)
	return out, nil
}

func (g *group) fillStatus(ctx context.Context, m *member.Node) {
	asked := g.cfg.Now().UnixMilli()
	s, err := g.queryStatus(ctx, m.ID)
	if err != nil {
		return
	}
	m.Role = s.GetState()
	m.AppliedIndex = s.GetAppliedIndex()
	m.LastContact = s.GetLastContactMs()
	m.Version = s.GetVersion()
	m.FeatureLevel = s.GetFeatureLevel()
	m.Head = s.GetHead()
	m.Epoch = s.GetEpoch()
	m.ClockOffset = g.clock.OffsetOf(s.GetClock(), asked)
	m.DiskSize = s.GetDiskSize()
	m.DiskFree = s.GetDiskFree()
	m.State = "ready"
	m.Reason = s.GetReason()
	if !s.GetReady() {
		m.State = "not_ready"
	}
}

// VoterStatus reports whether this node is a voter and whether it is meant to be one. The two differ while a
// new voter catches up.
func (n *Node) VoterStatus() (votes, should bool) {
	s, err := n.group.serverOf(n.id.NodeID)
	if err != nil {
		return false, false
	}
	row := n.fsm.View().Node(n.id.NodeID)
	return s != nil && s.Suffrage == raft.Voter, row != nil && !row.GetNonVoter()
}
