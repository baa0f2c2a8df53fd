package transport

import (
	"bytes"
	"errors"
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
	t.closing.Do(func() { close(t.done) })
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
			if q, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && len(q.ID) > 0 {
				t.contacts.note(string(q.ID))
			}
			if t.answerTermQuery(rpc) {
				continue
			}
			if t.refuseVote(rpc) || t.forgetSilentLeader(rpc) || t.refuseData(rpc) {
				continue
			}
			if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				t.wg.Go(func() { t.trackInstall(rpc) })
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
		if q, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.installing.Load().isFrom(q) {
			rpc.Respond(&raft.AppendEntriesResponse{
				RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}, Term: q.Term, Success: true,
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

// isFrom reports whether q is a heartbeat from the leader and term that sent the snapshot being installed.
func (i *install) isFrom(q *raft.AppendEntriesRequest) bool {
	sameLeader := i != nil && q.Term == i.term && bytes.Equal(q.Addr, i.leader)
	namesNoEntry := q.PrevLogEntry == 0 && q.PrevLogTerm == 0 && q.LeaderCommitIndex == 0
	return sameLeader && len(q.Entries) == 0 && namesNoEntry
}

// trackInstall passes an InstallSnapshot RPC to raft and sets t.installing until raft responds.
func (t *RaftTransport) trackInstall(rpc raft.RPC) {
	q := rpc.Command.(*raft.InstallSnapshotRequest)
	answered := make(chan raft.RPCResponse, 1)
	inner := raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: answered}
	select {
	case t.out <- inner:
	case <-t.done:
		rpc.Respond(nil, raft.ErrTransportShutdown)
		return
	}
	mine := &install{term: q.Term, leader: bytes.Clone(q.Addr)}
	t.installing.Store(mine)
	select {
	case a := <-answered:
		t.installing.CompareAndSwap(mine, nil)
		rpc.RespChan <- a
	case <-t.done:
		t.installing.CompareAndSwap(mine, nil)
		rpc.Respond(nil, raft.ErrTransportShutdown)
	}
}
