package transport

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Raft tells a follower of a commit only with the next entries, or after its CommitTimeout. A commit notice
// tells it at once (ADR 10). The notice is an ordinary AppendEntries request without entries (Raft
// paper, figure 2), so followers of every version understand it.

// notices tracks what each follower has stored, and which commits it knows.
type notices struct {
	mu        sync.Mutex
	term      uint64 // the term in which this node has sent to the followers
	followers map[raft.ServerID]*follower
	closed    bool
}

// follower is the leader's knowledge of one other node, in one term. notices.mu guards its fields.
type follower struct {
	id      raft.ServerID
	target  raft.ServerAddress        // see routeTo
	pipe    *pipeline                 // nil unless the last append went through one
	matched raft.AppendEntriesRequest // names the last entry that is at the node or in pipe; zero if that is unknown
	told    uint64                    // highest commit index that was sent to the node
	wanted  uint64                    // highest index that somebody waits for at the node
	need    Need
	sending bool // a goroutine runs sendNotices
}

// AnnounceCommit tells the node id without delay that the log is committed up to index. If that node lacks
// entries, the notice follows them. AnnounceCommit never announces more than raft has committed, and does
// nothing unless this node leads. It does not block, and it is safe for concurrent use.
func (t *RaftTransport) AnnounceCommit(id raft.ServerID, index uint64) {
	t.notices.mu.Lock()
	defer t.notices.mu.Unlock()
	if f := t.notices.followers[id]; f != nil {
		f.wanted = max(f.wanted, index)
		t.startNotices(f)
	}
}

// AnnounceCommitToAll is like AnnounceCommit, for all other nodes.
func (t *RaftTransport) AnnounceCommitToAll(index uint64) {
	t.notices.mu.Lock()
	defer t.notices.mu.Unlock()
	for _, f := range t.notices.followers {
		f.wanted = max(f.wanted, index)
		t.startNotices(f)
	}
}

// appendAndTrack sends one of raft's own requests, and records what the follower has afterwards.
func (t *RaftTransport) appendAndTrack(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 { // a heartbeat says nothing about the log
		return t.NetworkTransport.AppendEntries(id, target, req, resp)
	}
	f := t.notices.beginAppend(id, req.Term)
	for _, part := range splitAppend(req) {
		if err := t.NetworkTransport.AppendEntries(id, target, part, resp); err != nil || !resp.Success {
			return err
		}
	}
	t.endAppend(f, target, nil, req)
	return nil
}

// endAppend records that the follower has stored req, or gets it through pipe before any later notice.
func (t *RaftTransport) endAppend(f *follower, target raft.ServerAddress, pipe *pipeline, req *raft.AppendEntriesRequest) {
	t.notices.mu.Lock()
	defer t.notices.mu.Unlock()
	f.target = target
	f.pipe = pipe
	f.matched = emptyAppendAfter(req)
	f.need.advance(f.matched.PrevLogEntry, req.LeaderCommitIndex)
	f.told = min(req.LeaderCommitIndex, f.matched.PrevLogEntry)
	t.startNotices(f)
}

// matchedIndex returns the index of the last entry that the node id has got, or 0 if that is unknown.
func (n *notices) matchedIndex(id raft.ServerID) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if f := n.followers[id]; f != nil {
		return f.matched.PrevLogEntry
	}
	return 0
}

// beginAppend returns the record of the node id. The node gets no notice until an append has succeeded.
func (n *notices) beginAppend(id raft.ServerID, term uint64) *follower {
	n.mu.Lock()
	defer n.mu.Unlock()
	if term < n.term {
		return &follower{} // nobody can ask for a notice in a past term
	}
	if term > n.term || n.followers == nil {
		n.term = term
		n.followers = map[raft.ServerID]*follower{}
	}
	f := n.followers[id]
	if f == nil {
		f = &follower{id: id}
		n.followers[id] = f
	}
	f.matched = raft.AppendEntriesRequest{}
	return f
}

func (n *notices) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
}

// startNotices starts sendNotices if the follower needs a notice. The caller must hold notices.mu.
func (t *RaftTransport) startNotices(f *follower) {
	if !f.sending && t.commitToAnnounce(f) != 0 {
		f.sending = true
		t.wg.Go(func() { t.sendNotices(f) })
	}
}

// commitToAnnounce returns the commit index for a notice to the follower, or 0 if no notice is due. The caller
// must hold notices.mu.
func (t *RaftTransport) commitToAnnounce(f *follower) uint64 {
	r := t.raft.Load()
	if r == nil || t.notices.closed || f.told >= f.wanted {
		return 0
	}
	// Read the commit index before the term. It is then no index that a later leader has committed.
	// Announce no more than was asked for, which the leader has applied. A read at the follower must not see a
	// write that a later read at the leader misses.
	commit := min(r.CommitIndex(), f.matched.PrevLogEntry, f.wanted)
	if r.State() != raft.Leader || r.CurrentTerm() != f.matched.Term {
		return 0
	}
	if commit <= f.told || r.LastIndex() > f.matched.PrevLogEntry { // raft's next append carries the commit index
		return 0
	}
	return commit
}

// sendNotices sends notices to one follower until none is due. It does not repeat a notice that fails, because
// raft sends its commit index again after CommitTimeout.
func (t *RaftTransport) sendNotices(f *follower) {
	for {
		t.notices.mu.Lock()
		q := f.matched
		q.LeaderCommitIndex = t.commitToAnnounce(f)
		target, pipe := f.target, f.pipe
		f.told = max(f.told, q.LeaderCommitIndex)
		f.sending = q.LeaderCommitIndex != 0
		t.notices.mu.Unlock()
		switch {
		case q.LeaderCommitIndex == 0:
			return
		case pipe != nil:
			_, _ = pipe.send(&q)
		default:
			_ = t.side.AppendEntries(f.id, target, &q, &raft.AppendEntriesResponse{})
		}
	}
}
