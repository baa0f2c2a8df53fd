package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/state"
)

// server serves gRPC requests from other nodes. The TLS certificate alone identifies the caller.
type server struct {
	peer.UnsafePeerServer // makes a missing method a compile error
	node                  *Node
}

// Topic handles one kind of query between nodes, such as a query for gateway reports. from is the calling
// node's ID. A Topic must be safe for concurrent use. ctx has a deadline.
type Topic func(ctx context.Context, from string, body []byte) ([]byte, error)

// Ask passes another node's gRPC query to the handler for the query's topic and returns the response.
func (s *server) Ask(ctx context.Context, q *peer.AskRequest) (*peer.AskAnswer, error) {
	from, err := transport.PeerIdentity(ctx)
	if err != nil {
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	topic := s.node.topicHandler(q.GetTopic())
	if topic == nil {
		return nil, status.Errorf(codes.Unimplemented, "topic %q is unknown to this node", q.GetTopic())
	}
	body, err := topic(ctx, from.NodeID, q.GetBody())
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return &peer.AskAnswer{Body: body}, nil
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

// checkPeer checks that a peer with a verified certificate is a current cluster member. The certificate
// must not predate a cluster recovery. It must have that member's key, because a former member knows the CA's
// key and can copy everything else. A node whose state is empty or outdated accepts unknown peers, because it
// may need their data to catch up. It checks those peers again later.
func (n *Node) checkPeer(id ca.Identity) error {
	if id.Generation != n.id.Generation {
		return fmt.Errorf("it has recovery generation %d, but this cluster is at %d: it must join again", id.Generation, n.id.Generation)
	}
	v := n.fsm.View()
	if _, ok := v.Cluster(); !ok {
		return nil
	}
	row, ok := v.Node(id.NodeID)
	known := bytes.Equal(row.GetPublicKey(), id.KeyHash[:])
	if !known && (v.Index() < n.joinedAt.Load() || n.checkConfirmed() != nil) {
		return nil // the peer may have joined recently, and may be the leader
	}
	switch {
	case !ok:
		return errors.New("it is not a member of this cluster")
	case !known:
		return errors.New("its certificate is not this member's current certificate")
	case row.GetRemoved():
		return errors.New("it was removed from this cluster; it needs a new join token and an empty data folder")
	}
	return nil
}

// hasSerial reports whether serial belongs to the member's current or previous certificate.
func hasSerial(row *state.Node, serial string) bool {
	return serial != "" && (row.GetSerial() == serial || row.GetPreviousSerial() == serial)
}
