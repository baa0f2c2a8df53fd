package transport

import (
	"strconv"

	"github.com/hashicorp/raft"
)

// Attach gives the transport the raft instance that it serves. Call it once, after raft.NewRaft.
func (t *RaftTransport) Attach(r *raft.Raft) { t.raft.Store(r) }

// matchSnapshotEnd performs the consistency check of an append (Raft paper, §5.3 and §7) if the previous entry
// is the last entry of this node's snapshot. It then clears the previous index, so that raft skips its own check.
//
// Raft v1.8.0 looks for that entry only in the log, unless the log is empty. A follower whose log begins with
// an uncommitted entry just after its snapshot would therefore refuse every append.
func (t *RaftTransport) matchSnapshotEnd(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := t.raft.Load()
	hasEntries := ok && len(req.Entries) > 0
	overlapsLog := hasEntries && r != nil && req.PrevLogEntry < r.LastIndex()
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
