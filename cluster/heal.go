package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/internal/net/member"
)

const (
	// minVoters is the number of voters below which none loses its vote. Two voters survive no more failures than two
	// of three, and could not count on the third when it returns.
	minVoters = 3
	// lostAfter is the number of heartbeat timeouts for which a member must be silent before it can be replaced.
	lostAfter = 3
)

// isDead reports whether a member has been silent for the given time, and does not answer now either. Only the leader
// hears from all members, so only it may ask, and the time before its term does not count.
func (g *group) isDead(ctx context.Context, id string, silence time.Duration) bool {
	if id == g.id.NodeID || g.leadership.termAge() < silence {
		return false
	}
	if age, heard := g.transport.ContactAges()[id]; heard && age < silence {
		return false
	}
	_, err := g.queryStatus(ctx, id)
	return err != nil && ctx.Err() == nil
}

// demoteDeadJob takes the vote from a voter that has been silent for Config.DeadVoterTimeout. The node stays a member,
// because it may only be cut off, and promoteJob gives the vote back when it returns (ADR 20).
func (m *membership) demoteDeadJob(ctx context.Context) error {
	if m.cfg.DeadVoterTimeout == 0 {
		return nil
	}
	voters := m.group.readPlacement()
	for _, id := range m.group.voterIDs() {
		if voters.canSpare(id) && m.group.isDead(ctx, id, m.cfg.DeadVoterTimeout) {
			return m.demoteDead(ctx, id)
		}
	}
	return nil
}

func (m *membership) demoteDead(ctx context.Context, id string) error {
	m.voting <- struct{}{}
	defer func() { <-m.voting }()
	if !m.group.readPlacement().canSpare(id) { // an operator has just removed another voter
		return nil
	}
	if err := m.checkQuorumWithout(ctx, id); err != nil {
		return err
	}
	if err := m.group.raft.DemoteVoter(raft.ServerID(id), 0, changeTimeout).Error(); err != nil {
		return err
	}
	m.log.Warn("removed a dead voter from the quorum; it votes again when it returns", "node", id, "after", m.cfg.DeadVoterTimeout.String())
	return nil
}

// canSpare reports whether enough voters remain without this one, and whether they survive the loss of the same regions.
func (p placement) canSpare(id string) bool {
	if len(p) <= minVoters {
		return false
	}
	rest := maps.Clone(p)
	delete(rest, id)
	critical := p.criticalRegions()
	return !slices.ContainsFunc(rest.criticalRegions(), func(region string) bool { return !slices.Contains(critical, region) })
}

// RemoveLost removes a member that has lost its data, so that a new node can join under its ID. The caller must have
// evidence of the loss. Unlike Remove, it returns a *member.RefusedError while the leader still hears from the member.
func (n *Node) RemoveLost(ctx context.Context, id string) error {
	return n.membership.requestChange(ctx, &peer.ChangeRequest{Kind: changeLost, NodeId: id})
}

func (m *membership) removeLostAsLeader(ctx context.Context, id string) error {
	silence := lostAfter * m.cfg.HeartbeatTimeout
	row := m.fsm.View().Node(id)
	joining := row.GetClusterAddr() == "" && m.cfg.Now().Sub(time.UnixMilli(row.GetJoinedAt())) < joinTimeout
	if joining || !m.group.isDead(ctx, id, silence) {
		return member.Refuse(member.Conflict, "alive", "node %s may still run; it can be replaced once it has been silent for %s", id, silence)
	}
	return m.removeAsLeader(ctx, id, false)
}
