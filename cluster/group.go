package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
)

func (n *Node) raftServers() ([]raft.Server, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, err
	}
	return f.Configuration().Servers, nil
}

// raftVoters returns the voters in the latest raft configuration.
func (n *Node) raftVoters() ([]raft.Server, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, err
	}
	var out []raft.Server
	for _, s := range f.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			out = append(out, s)
		}
	}
	return out, nil
}

func (n *Node) serverOf(id string) (*raft.Server, error) {
	all, err := n.raftServers()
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

// addrOf returns the address at which other nodes reach a member. It prefers the raft configuration, which
// can be newer than the member's record in the state machine.
func (n *Node) addrOf(id string) (string, error) {
	s, err := n.serverOf(id)
	if err != nil {
		return "", err
	}
	if s != nil {
		return string(s.Address), nil
	}
	if addr := n.addrs.addrOf(id, ""); addr != "" {
		return addr, nil
	}
	row, ok := n.fsm.View().Node(id)
	if !ok || row.GetRemoved() {
		return "", fmt.Errorf("node %q is not a member", id)
	}
	return row.GetClusterAddr(), nil
}

// NodeIDs returns the IDs of all members, including this node.
func (n *Node) NodeIDs() []string {
	var out []string
	for _, r := range n.fsm.View().Nodes() {
		if !r.GetRemoved() {
			out = append(out, r.GetId())
		}
	}
	return out
}

// peerAddrs returns the addresses of the other members by node ID. It combines the stored node records, the
// raft configuration and the address used to join, because the records may be missing after a crash.
func (n *Node) peerAddrs() map[string]string {
	out := map[string]string{}
	if n.id.IntroducerID != "" {
		out[n.id.IntroducerID] = n.id.IntroducerAddr
	}
	servers, _ := n.raftServers() // if raft has stopped, use only the state
	for _, s := range servers {
		out[string(s.ID)] = string(s.Address)
	}
	for _, row := range n.fsm.View().Nodes() {
		switch {
		case row.GetRemoved():
			delete(out, row.GetId())
		case row.GetClusterAddr() != "":
			out[row.GetId()] = row.GetClusterAddr()
		}
	}
	delete(out, n.id.NodeID)
	return out
}

// queryStatus requests the status of one member, which may be this node.
func (n *Node) queryStatus(ctx context.Context, id string) (*peer.StatusAnswer, error) {
	if id == n.id.NodeID {
		return (&server{node: n}).Status(ctx, nil)
	}
	addr, err := n.addrOf(id)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	client, err := n.peers.clientFor(id, addr)
	if err != nil {
		return nil, err
	}
	return client.Status(ctx, &peer.StatusRequest{})
}

// queryOthers returns the status of each other voter that answers, the longest log first.
func (n *Node) queryOthers(ctx context.Context, voters []raft.Server) []*peer.StatusAnswer {
	all := make([]*peer.StatusAnswer, len(voters))
	var wg sync.WaitGroup
	for i, v := range voters {
		if string(v.ID) != n.id.NodeID {
			wg.Go(func() { all[i], _ = n.queryStatus(ctx, string(v.ID)) })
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
	if id == n.id.NodeID {
		answer := n.topicHandler(topic)
		if answer == nil {
			return nil, fmt.Errorf("topic %q is unknown", topic)
		}
		return answer(ctx, id, body)
	}
	addr, err := n.addrOf(id)
	if err != nil {
		return nil, err
	}
	client, err := n.peers.clientFor(id, addr)
	if err != nil {
		return nil, err
	}
	a, err := client.Ask(ctx, &peer.AskRequest{Topic: topic, Body: body})
	if err != nil {
		return nil, fmt.Errorf("ask node %s: %w", id, err)
	}
	return a.GetBody(), nil
}

// askJSON sends a query to a node and decodes its answer.
func (n *Node) askJSON(ctx context.Context, id, topic string, query, answer any) error {
	body, err := json.Marshal(query)
	if err != nil {
		return err
	}
	if body, err = n.Ask(ctx, id, topic, body); err != nil {
		return err
	}
	return json.Unmarshal(body, answer)
}
