package cluster

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/cluster/transport"
)

const (
	// claimEvery is the pause between two looks at the addresses of silent members, and claimTimeout limits each look.
	claimEvery   = time.Second
	claimTimeout = 2 * time.Second

	// ClaimWithin is how long a running cluster needs to find a stranger at the address of one of its members.
	ClaimWithin = 2*claimEvery + claimTimeout + time.Second
)

// Claim tells a node that another cluster, which has the same sealing key, lists it as a member. The node has then
// most likely lost its disk, and founded a second cluster (ADR 20).
type Claim struct {
	ClusterID string `json:"cluster_id"`
	CreatedAt int64  `json:"created_at"` // Unix milliseconds
	HasLeader bool   `json:"has_leader"`
	From      string `json:"from"` // the API address of the member that claims

	// The member that is meant.
	NodeID      string `json:"node_id"`
	ClusterAddr string `json:"cluster_addr"`
}

// claims sends and receives Claims.
type claims struct {
	*env
	group *group
}

// claimLoop claims each node of another cluster that answers at the address of a silent member.
func (c *claims) claimLoop(ctx context.Context) {
	for restFor(ctx, claimEvery) {
		silent := c.findSilentMembers()
		var round sync.WaitGroup
		for _, id := range slices.Sorted(maps.Keys(silent)) {
			round.Go(func() { c.claimMember(ctx, id, silent[id]) })
		}
		round.Wait()
	}
}

// findSilentMembers returns the cluster addresses of the members that this node should hear and does not, by ID. A follower
// leaves that to its leader.
func (c *claims) findSilentMembers() map[string]string {
	if c.fsm.View().Cluster() == nil || c.group.hasLeader() && !c.group.isLeader() {
		return nil
	}

	silent := c.group.peerAddrs()
	for id, age := range c.group.transport.ContactAges() {
		if age < claimEvery {
			delete(silent, id)
		}
	}
	return silent
}

// claimMember reports no failure, because at most such addresses nobody answers, or the member itself does.
func (c *claims) claimMember(ctx context.Context, id, addr string) {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	conn, err := c.group.mux.DialStranger(ctx, addr)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()

	sealed, err := c.sealClaim(conn, Claim{
		ClusterID: c.id.ClusterID, CreatedAt: c.fsm.View().Cluster().GetCreatedAt(), HasLeader: c.group.hasLeader(), From: c.cfg.APIAddr,
		NodeID: id, ClusterAddr: addr,
	})
	if err != nil {
		return
	}
	_ = conn.SetDeadline(time.Now().Add(claimTimeout))
	_ = writeMessage(conn, joinRequest{Claim: sealed})
}

func (c *claims) sealClaim(conn net.Conn, claim Claim) ([]byte, error) {
	label, err := claimLabel(conn)
	if err != nil {
		return nil, err
	}
	plain, err := json.Marshal(claim)
	if err != nil {
		return nil, err
	}
	return c.keys.Seal(label, plain)
}

// receiveClaim passes a claim on to Config.Claimed, if its sender has the sealing key and means this node. Only a founder
// listens, since a node that has joined cannot have started a second cluster.
func (c *claims) receiveClaim(conn net.Conn, sealed []byte) {
	if c.cfg.Claimed == nil || !c.id.isFounder() {
		return
	}
	label, err := claimLabel(conn)
	if err != nil {
		return
	}
	plain, err := c.keys.Open(label, sealed)
	if err != nil {
		return
	}

	var claim Claim
	if json.Unmarshal(plain, &claim) == nil && (claim.NodeID == c.id.NodeID || claim.ClusterAddr == c.group.ownAddr()) {
		c.cfg.Claimed(claim, c.fsm.View())
	}
}

// claimLabel ties a sealed claim to its connection, so that nobody can repeat it or pass it on.
func claimLabel(conn net.Conn) (string, error) {
	binding, err := transport.ChannelBinding(conn)
	return "member-claim/" + hex.EncodeToString(binding), err
}

func (id *identity) isFounder() bool { return id.IntroducerID == "" }

// IsFounder reports whether this node has created its cluster, and not joined it.
func (n *Node) IsFounder() bool { return n.id.isFounder() }
