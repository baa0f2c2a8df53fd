package transport

import (
	"context"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/ca"
)

// Route returns the address at which a node is reached now, given its address in the Raft configuration.
// An error prevents the RPC. A Route must be fast and safe for concurrent use.
type Route func(node, configured string) (string, error)

// Ballot reports whether this node may consider a candidate whose log ends at the given term and index.
// A Ballot must be fast and safe for concurrent use.
type Ballot func(lastTerm, lastIndex uint64) bool

// nodeMark separates the expected node ID from the address in a target for raftLayer.Dial.
const nodeMark = "@"

// routeTo returns the target that raftLayer.Dial needs to reach exactly the node id. Without the ID, a node
// at another member's former address would answer for both members, and its vote would count twice.
func (t *RaftTransport) routeTo(id raft.ServerID, configured raft.ServerAddress) (raft.ServerAddress, error) {
	if t.route == nil {
		return configured, nil
	}
	addr, err := t.route(string(id), string(configured))
	return raft.ServerAddress(string(id) + nodeMark + addr), err
}

// splitTarget returns the node ID and the address in a target. The ID is empty if the target has none.
func splitTarget(target raft.ServerAddress) (node, addr string) {
	if node, addr, ok := strings.Cut(string(target), nodeMark); ok {
		return node, addr
	}
	return "", string(target)
}

// AppendEntries sends entries or a heartbeat to the node id.
func (t *RaftTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	at, err := t.routeTo(id, at)
	if err != nil {
		return err
	}
	if answer, ok := t.repeats.recall(id, at, req, t.heartbeatGap()); ok {
		*resp = answer
		return nil
	}
	sent := time.Now()
	if err := t.appendAndTrack(id, at, req, resp); err != nil {
		t.repeats.note(id, at, req, nil)
		return err
	}
	t.repeats.note(id, at, req, resp)
	t.distances.note(id, at, time.Since(sent))
	t.contacts.note(string(id))
	return nil
}

// RequestVote asks the node id for its vote.
func (t *RaftTransport) RequestVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	at, err := t.routeTo(id, at)
	if err != nil {
		return err
	}
	return t.retryClosed(func() error { return t.NetworkTransport.RequestVote(id, at, req, resp) })
}

// RequestPreVote asks the node id whether it would grant its vote.
func (t *RaftTransport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	at, err := t.routeTo(id, at)
	if err != nil {
		return err
	}
	return t.retryClosed(func() error { return t.NetworkTransport.RequestPreVote(id, at, req, resp) })
}

// TimeoutNow tells the node id to start an election.
func (t *RaftTransport) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	at, err := t.routeTo(id, at)
	if err != nil {
		return err
	}
	return t.NetworkTransport.TimeoutNow(id, at, req, resp)
}

// refuseVote answers a request for a vote with no if the Ballot excludes the candidate. It reports whether
// it has answered.
func (t *RaftTransport) refuseVote(rpc raft.RPC) bool {
	if t.ballot == nil {
		return false
	}
	switch q := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		if !t.ballot(q.LastLogTerm, q.LastLogIndex) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}}, nil)
			return true
		}
	case *raft.RequestPreVoteRequest:
		if !t.ballot(q.LastLogTerm, q.LastLogIndex) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}}, nil)
			return true
		}
	}
	return false
}

// forgetSilentLeader lets this node vote if its leader has been silent for RaftConfig.LeaderTimeout. Raft
// refuses all candidates until its own heartbeat timeout ends. The result reports whether the RPC is answered.
//
// Raft still compares terms and logs, and stores the vote. Only a pre-vote is granted here, and a pre-vote
// binds nobody.
func (t *RaftTransport) forgetSilentLeader(rpc raft.RPC) bool {
	if t.timeout == nil {
		return false
	}
	timeout := t.timeout()
	if timeout == 0 {
		return false
	}
	silent := time.Since(t.heardAt) > timeout && t.installing.Load() == nil
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest, *raft.InstallSnapshotRequest:
		t.heardAt = time.Now()
	case *raft.RequestVoteRequest:
		q.LeadershipTransfer = q.LeadershipTransfer || silent // raft then ignores its known leader
	case *raft.RequestPreVoteRequest:
		if silent {
			rpc.Respond(&raft.RequestPreVoteResponse{
				RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}, Term: q.Term, Granted: true,
			}, nil)
			return true
		}
	}
	return false
}

// Identify returns the identity of the member that answers at addr, as its certificate proves it.
func (m *Mux) Identify(ctx context.Context, addr string) (ca.Identity, error) {
	c, err := m.dial(ctx, addr, protoRaft, "")
	if err != nil {
		return ca.Identity{}, err
	}
	defer func() { _ = c.Close() }()
	return ca.IdentityOf(c.ConnectionState().PeerCertificates[0])
}
