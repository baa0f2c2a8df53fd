package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
)

// group is the Raft group as this node sees it: who belongs to it, who leads, and how to reach each member.
type group struct {
	*env
	clock *clock.Clock

	raft       *raft.Raft
	mux        *transport.Mux
	transport  *transport.RaftTransport
	peers      *peers
	addrs      addressBook
	leadership *leadership

	// These answer the queries that this node sends to itself.
	ownStatus func() *peer.StatusAnswer
	handlerOf func(topic string) Topic
}

func (g *group) servers() ([]raft.Server, error) {
	f := g.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, err
	}
	return f.Configuration().Servers, nil
}

// voters returns the voters in the latest raft configuration.
func (g *group) voters() ([]raft.Server, error) {
	servers, err := g.servers()
	var out []raft.Server
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			out = append(out, s)
		}
	}
	return out, err
}

// voterIDs returns the IDs of the voters. There are none after raft has stopped.
func (g *group) voterIDs() []string {
	voters, _ := g.voters()
	ids := make([]string, len(voters))
	for i, v := range voters {
		ids[i] = string(v.ID)
	}
	return ids
}

func (g *group) ownAddr() string { return g.mux.Addr().String() }

func (g *group) hasLeader() bool { id, _ := g.currentLeader(); return id != "" }

func (g *group) serverOf(id string) (*raft.Server, error) {
	all, err := g.servers()
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		if string(s.ID) == id {
			return &s, nil
		}
	}
	return nil, nil
}

// clientOf returns the gRPC client for a member. It prefers the address in the raft configuration, which
// can be newer than the member's record in the state machine.
func (g *group) clientOf(id string) (peer.PeerClient, error) {
	s, err := g.serverOf(id)
	if err != nil {
		return nil, err
	}
	if s != nil {
		return g.peers.clientFor(id, string(s.Address))
	}
	if addr := g.addrs.addrOf(id, ""); addr != "" {
		return g.peers.clientFor(id, addr)
	}
	row := g.fsm.View().Node(id)
	if row == nil || row.GetRemoved() {
		return nil, fmt.Errorf("node %q is not a member", id)
	}
	return g.peers.clientFor(id, row.GetClusterAddr())
}

// leaderClient returns the leader's gRPC client and ID, or command.ErrUnavailable if no leader is known.
func (g *group) leaderClient() (peer.PeerClient, string, error) {
	id, addr := g.currentLeader()
	if id == "" {
		return nil, "", command.ErrUnavailable
	}
	client, err := g.peers.clientFor(id, addr)
	return client, id, err
}

// NodeIDs returns the IDs of all members, including this node.
func (n *Node) NodeIDs() []string { return n.group.memberIDs() }

func (g *group) memberIDs() []string {
	var out []string
	for _, r := range g.fsm.View().Nodes() {
		if !r.GetRemoved() {
			out = append(out, r.GetId())
		}
	}
	return out
}

// peerAddrs returns the addresses of the other members by node ID. It combines the stored node records, the
// raft configuration and the address used to join, because the records may be missing after a crash.
func (g *group) peerAddrs() map[string]string {
	out := map[string]string{}
	if g.id.IntroducerID != "" {
		out[g.id.IntroducerID] = g.id.IntroducerAddr
	}
	servers, _ := g.servers() // if raft has stopped, use only the state
	for _, s := range servers {
		out[string(s.ID)] = string(s.Address)
	}
	for _, row := range g.fsm.View().Nodes() {
		switch {
		case row.GetRemoved():
			delete(out, row.GetId())
		case row.GetClusterAddr() != "":
			out[row.GetId()] = row.GetClusterAddr()
		}
	}
	delete(out, g.id.NodeID)
	return out
}

// queryStatus requests the status of one member, which may be this node.
func (g *group) queryStatus(ctx context.Context, id string) (*peer.StatusAnswer, error) {
	if id == g.id.NodeID {
		return g.ownStatus(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	client, err := g.clientOf(id)
	if err != nil {
		return nil, err
	}
	return client.Status(ctx, &peer.StatusRequest{})
}

// queryOthers returns the status of each other voter that answers, the longest log first.
func (g *group) queryOthers(ctx context.Context, voters []raft.Server) []*peer.StatusAnswer {
	all := make([]*peer.StatusAnswer, len(voters))
	var wg sync.WaitGroup
	for i, v := range voters {
		if string(v.ID) != g.id.NodeID {
			wg.Go(func() { all[i], _ = g.queryStatus(ctx, string(v.ID)) })
		}
	}
	wg.Wait()
	all = slices.DeleteFunc(all, func(s *peer.StatusAnswer) bool { return s == nil })
	slices.SortFunc(all, func(a, b *peer.StatusAnswer) int { return cmp.Compare(b.GetLastIndex(), a.GetLastIndex()) })
	return all
}

// Ask sends body to the node with the given ID and returns its response. topic names the handler to run on
// that node. If id is this node, Ask calls the handler directly.
func (n *Node) Ask(ctx context.Context, id, topic string, body []byte) ([]byte, error) {
	return n.group.ask(ctx, id, topic, body)
}

func (g *group) ask(ctx context.Context, id, topic string, body []byte) ([]byte, error) {
	if id == g.id.NodeID {
		answer := g.handlerOf(topic)
		if answer == nil {
			return nil, fmt.Errorf("topic %q is unknown", topic)
		}
		return answer(withoutValues{ctx}, id, body)
	}
	client, err := g.clientOf(id)
	if err != nil {
		return nil, err
	}
	resp, err := client.Ask(ctx, &peer.AskRequest{Topic: topic, Body: body})
	if err != nil {
		return nil, fmt.Errorf("ask node %s: %w", id, err)
	}
	return resp.GetBody(), nil
}

// withoutValues gives a handler on this node what one on another node gets: the end of the caller's context, and none of its values.
// With the caller's idempotency key, the handler's own write would count as a repeat.
type withoutValues struct{ context.Context }

func (withoutValues) Value(any) any { return nil }

// askJSON sends a query to a node and decodes its answer.
func (g *group) askJSON(ctx context.Context, id, topic string, query, answer any) error {
	body, err := json.Marshal(query)
	if err != nil {
		return err
	}
	if body, err = g.ask(ctx, id, topic, body); err != nil {
		return err
	}
	return json.Unmarshal(body, answer)
}
