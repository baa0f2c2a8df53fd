package transport

import (
	"net"

	"github.com/hashicorp/raft"
)

// QueryTerm returns the term that the node id has when the query arrives there (ADR 9). It blocks for
// up to RaftConfig.Timeout, and it is safe for concurrent use.
//
// The query is an AppendEntries request of term 0. Every node rejects that request, changes nothing, and
// reports its current term (Raft paper, figure 2). A connection carries one request at a time and is closed
// after a timeout. An answer to an earlier query can therefore never be taken for this one.
func (t *RaftTransport) QueryTerm(id raft.ServerID, at raft.ServerAddress) (uint64, error) {
	target, err := t.routeTo(id, at)
	if err != nil {
		return 0, err
	}
	req := raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	var resp raft.AppendEntriesResponse
	if err := t.side.AppendEntries(id, target, &req, &resp); err != nil {
		return 0, err
	}
	return resp.Term, nil
}

// answerTermQuery answers a request from QueryTerm, so that a read does not wait while raft's main loop writes
// to the disk. It changes no state. It reports whether it has answered.
func (t *RaftTransport) answerTermQuery(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := t.raft.Load()
	if !ok || req.Term != 0 || r == nil {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: req.ProtocolVersion}, Term: r.CurrentTerm()}, nil)
	return true
}

// dialOnly is a stream layer that dials like another layer, but accepts no connections.
type dialOnly struct {
	raft.StreamLayer
	closed chan struct{}
}

// Accept blocks until Close.
func (l dialOnly) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close unblocks Accept, and leaves the other layer open. Call it only once.
func (l dialOnly) Close() error {
	close(l.closed)
	return nil
}
