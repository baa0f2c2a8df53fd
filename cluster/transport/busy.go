package transport

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// install holds the term and leader of the Raft snapshot that this node is currently installing.
type install struct {
	term   uint64
	leader []byte
}

// installPollInterval is how often to check if raft is installing a snapshot while a heartbeat is waiting.
const installPollInterval = 10 * time.Millisecond

// Consumer returns the channel from which raft receives RPCs.
func (t *RaftTransport) Consumer() <-chan raft.RPC { return t.out }

// Close closes the transport and its stream layer. It can be called more than once.
func (t *RaftTransport) Close() error {
	t.cancel()
	t.notices.close()
	err := errors.Join(t.side.Close(), t.NetworkTransport.Close())
	t.wg.Wait()
	return err
}

// forwardRPCs passes incoming RPCs to raft. If raft is busy, each RPC waits on its own goroutine, so
// connections do not block each other.
func (t *RaftTransport) forwardRPCs() {
	in := t.NetworkTransport.Consumer()
	for {
		select {
		case <-t.done:
			return
		case rpc := <-in:
			if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && len(req.ID) > 0 {
				t.contacts.note(string(req.ID))
			}

			if t.answerTermQuery(rpc) {
				continue
			}
			if t.refuseVote(rpc) || t.forgetSilentLeader(rpc) || t.refuseEntries(rpc) {
				continue
			}
			if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				t.wg.Go(func() { t.receiveRows(rpc) })
				continue
			}

			t.matchSnapshotEnd(rpc)
			select {
			case t.out <- rpc:
			default:
				t.wg.Go(func() { t.wait(rpc) })
			}
		}
	}
}

// wait passes an RPC to raft's main loop and blocks until the loop takes it. If the loop is busy installing a
// snapshot and the RPC is a heartbeat from the leader that sent it, wait answers the RPC itself.
func (t *RaftTransport) wait(rpc raft.RPC) {
	tick := time.NewTicker(installPollInterval)
	defer tick.Stop()
	for {
		if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.installing.Load().isFrom(req) {
			rpc.Respond(&raft.AppendEntriesResponse{
				RPCHeader: raft.RPCHeader{ProtocolVersion: req.ProtocolVersion}, Term: req.Term, Success: true,
			}, nil)
			return
		}
		select {
		case t.out <- rpc:
			return
		case <-tick.C:
		case <-t.done:
			rpc.Respond(nil, raft.ErrTransportShutdown)
			return
		}
	}
}

// isFrom reports whether req is a heartbeat from the leader and term that sent the snapshot being installed.
func (i *install) isFrom(req *raft.AppendEntriesRequest) bool {
	sameLeader := i != nil && req.Term == i.term && bytes.Equal(req.Addr, i.leader)
	namesNoEntry := req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && req.LeaderCommitIndex == 0
	return sameLeader && len(req.Entries) == 0 && namesNoEntry
}

// trackInstall passes a snapshot to raft, and sets t.installing until raft responds.
func (t *RaftTransport) trackInstall(req *raft.InstallSnapshotRequest, data io.Reader) raft.RPCResponse {
	answered := make(chan raft.RPCResponse, 1)
	select {
	case t.out <- raft.RPC{Command: req, Reader: data, RespChan: answered}:
	case <-t.done:
		return raft.RPCResponse{Error: raft.ErrTransportShutdown}
	}

	current := &install{term: req.Term, leader: bytes.Clone(req.Addr)}
	t.installing.Store(current)
	defer t.installing.CompareAndSwap(current, nil)
	select {
	case answer := <-answered:
		return answer
	case <-t.done:
		return raft.RPCResponse{Error: raft.ErrTransportShutdown}
	}
}
