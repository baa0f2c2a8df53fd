package transport

import (
	"strconv"

	"github.com/hashicorp/raft"
)

// Attach gives the transport the raft instance that it serves. Call it once, after raft.NewRaft.
func (t *RaftTransport) Attach(r *raft.Raft) {
	t.raft.Store(r)
	t.attach()
}

// matchSnapshotEnd performs the consistency check of an append (Raft paper, §5.3 and §7) if the previous entry
// is the last entry of this node's snapshot. It then clears the previous index, so that raft skips its own check.
//
// Raft v1.7 looks for that entry only in the log, unless the log is empty. A follower whose log begins with
// an uncommitted entry just after its snapshot would therefore refuse every append.
func (t *RaftTransport) matchSnapshotEnd(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := t.raft.Load()
	overlapsLog := ok && len(req.Entries) > 0 && r != nil && req.PrevLogEntry < r.LastIndex()
	if !overlapsLog || t.installing.Load() != nil {
		return
	}

	if endsSnapshot(r, req.PrevLogEntry, req.PrevLogTerm) {
		req.PrevLogEntry = 0
		req.PrevLogTerm = 0
	}
}

// endsSnapshot reports whether the entry is the last one in raft's newest snapshot.
func endsSnapshot(r *raft.Raft, index, term uint64) bool {
	stats := r.Stats()
	return stats["last_snapshot_index"] == strconv.FormatUint(index, 10) && stats["last_snapshot_term"] == strconv.FormatUint(term, 10)
}

// answerNeedless returns the answer to a snapshot that need not be received. It refuses one from an earlier term, and accepts one whose
// last entry this node has (Raft paper, figure 13, steps 1 and 6).
//
// Raft v1.7 would delete the later entries too, which this node has acknowledged. Its leader sends such a snapshot to a member that
// was removed and has joined again, because it still retries the replication to the removed one.
func (t *RaftTransport) answerNeedless(req *raft.InstallSnapshotRequest) (_ raft.RPCResponse, isNeedless bool) {
	r := t.raft.Load()
	if r == nil || t.entries == nil {
		return raft.RPCResponse{}, false
	}

	var last raft.Log
	isKnown := t.entries.GetLog(req.LastLogIndex, &last) == nil && last.Term == req.LastLogTerm ||
		endsSnapshot(r, req.LastLogIndex, req.LastLogTerm)
	term := r.CurrentTerm()
	header := raft.RPCHeader{ProtocolVersion: req.ProtocolVersion}
	answer := &raft.InstallSnapshotResponse{RPCHeader: header, Term: term, Success: term == req.Term}
	return raft.RPCResponse{Response: answer}, term > req.Term || term == req.Term && isKnown
}
