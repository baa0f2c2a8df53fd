package transport

import (
	"crypto/x509"
	"errors"
	"io"
	"syscall"

	"github.com/hashicorp/raft"
)

// HasRaftConnFrom reports whether a Raft connection that the given node has opened is still open. A leader keeps one to each
// follower, and the kernel closes them all when its process ends.
func (m *Mux) HasRaftConnFrom(node string) bool { return len(m.raftConnsFrom(node)) > 0 }

func (m *Mux) raftConnsFrom(node string) (conns []*conn) {
	for _, c := range m.peerConns() {
		accepted := c.usage == x509.ExtKeyUsageClientAuth
		if accepted && c.peer.NodeID == node && c.ConnectionState().NegotiatedProtocol == protoRaft {
			conns = append(conns, c)
		}
	}
	return conns
}

// StandForElection gives this node's own Raft a TimeoutNow request (Ongaro's thesis, section 3.10). The node skips the pre-vote, and
// the others vote although they know a leader. It blocks until Raft has taken the request, or the transport is closed.
func (t *RaftTransport) StandForElection() {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	select {
	case t.out <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-t.done:
	}
}

// retryClosed repeats a request that has met a closed connection. The pool keeps connections to a process that has since
// restarted, and Raft asks for a vote only once in each election.
func (t *RaftTransport) retryClosed(send func() error) error {
	err := send()
	for left := t.maxPool; left > 0 && isClosedByPeer(err); left-- {
		err = send()
	}
	return err
}

func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
