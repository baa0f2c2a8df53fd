package cluster

import (
	"bytes"
	"context"
	"encoding/json"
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
func (s *server) Ask(ctx context.Context, req *peer.AskRequest) (*peer.AskAnswer, error) {
	from, err := transport.PeerIdentity(ctx)
	if err != nil {
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	topic := s.node.topicHandler(req.GetTopic())
	if topic == nil {
		return nil, status.Errorf(codes.Unimplemented, "topic %q is unknown to this node", req.GetTopic())
	}
	body, err := topic(ctx, from.NodeID, req.GetBody())
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return &peer.AskAnswer{Body: body}, nil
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
	if v.Cluster() == nil {
		return nil
	}
	row := v.Node(id.NodeID)
	if isPredecessor(row, id.Serial) { // even without a leader, or two processes could vote under one ID
		return errors.New("it was removed from this cluster, and another node has its ID now")
	}
	known := bytes.Equal(row.GetPublicKey(), id.KeyHash[:])
	if !known && (v.Index() < n.joinedAt.Load() || n.reader.checkConfirmed() != nil) {
		return nil // the peer may have joined recently, and may be the leader
	}
	switch {
	case row == nil:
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

// isPredecessor reports whether serial belongs to the removed node that had the member's ID before.
func isPredecessor(row *state.Node, serial string) bool {
	return serial != "" && row.GetPredecessorSerial() == serial
}

// topicHandler returns the handler for the named kind of node-to-node query, or nil if there is none.
func (n *Node) topicHandler(name string) Topic {
	switch name {
	case topicGossipKeys:
		return func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(n.gossiper.installedKeys()) }
	case topicAuthorities:
		return func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(n.id.trust.Load()) }
	case topicSealing:
		return func(context.Context, string, []byte) ([]byte, error) { return json.Marshal(n.ownSealing()) }
	case topicChain:
		return n.integrity.answerChain
	case topicDigest:
		return n.scrubber.answerDigest
	case topicHello:
		return n.locator.answerHello
	case topicContacts:
		return n.group.answerContacts
	case topicLeaderLost:
		return n.failover.answerLeaderLost
	case topicCandidacy:
		return n.transferrer.answerCandidacy
	case topicLeft:
		return n.answerLeft
	case topicRestore:
		return n.backups.answerJob
	case topicCopy:
		return n.locator.answerCopy
	}
	return n.cfg.Topics[name]
}
