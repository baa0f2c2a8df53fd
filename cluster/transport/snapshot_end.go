package transport

import (
	"io"
	"strconv"

	"github.com/hashicorp/raft"
)

// Attach gives the transport the raft instance that it serves. Call it once, after raft.NewRaft.
func (t *RaftTransport) Attach(r *raft.Raft) { t.raft.Store(r) }

// matchSnapshotEnd performs the consistency check of an append (Raft paper, §5.3 and §7) if the previous entry
// is the last entry of this node's snapshot. It then clears the previous index, so that raft skips its own check.
//
// Raft v1.7.2 looks for that entry only in the log, unless the log is empty. A follower whose log begins with
// an uncommitted entry just after its snapshot would therefore refuse every append.
func (t *RaftTransport) matchSnapshotEnd(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := t.raft.Load()
	overlapsLog := ok && len(req.Entries) > 0 && r != nil && req.PrevLogEntry < r.LastIndex()
	if !overlapsLog || t.installing.Load() != nil {
		return
	}

	stats := r.Stats()
	index, term := strconv.FormatUint(req.PrevLogEntry, 10), strconv.FormatUint(req.PrevLogTerm, 10)
	if stats["last_snapshot_index"] == index && stats["last_snapshot_term"] == term {
		req.PrevLogEntry = 0
		req.PrevLogTerm = 0
	}
}

// skipKnownSnapshot accepts a snapshot without installing it if the log has its last entry (Raft paper, figure 13, step 6). It reports
// whether it has answered.
//
// Raft v1.7.2 would delete the later entries too, which this node has acknowledged. Its leader sends such a snapshot to a member that
// was removed and has joined again, because it still retries the replication to the removed one.
func (t *RaftTransport) skipKnownSnapshot(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	r := t.raft.Load()
	if !ok || r == nil || t.entries == nil {
		return false
	}
	var last raft.Log
	if req.Term != r.CurrentTerm() || t.entries.GetLog(req.LastLogIndex, &last) != nil || last.Term != req.LastLogTerm {
		return false
	}
	t.wg.Go(func() {
		_, err := io.Copy(io.Discard, rpc.Reader) // the leader reads the answer only after it has sent everything
		header := raft.RPCHeader{ProtocolVersion: req.ProtocolVersion}
		rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: header, Term: req.Term, Success: r.CurrentTerm() == req.Term}, err)
	})
	return true
}
