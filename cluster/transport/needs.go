package transport

import (
	"time"

	"github.com/hashicorp/raft"
)

// Need says from where on a follower needs the leader's log.
type Need struct {
	Index uint64 // of its last entry, or of the snapshot that it is getting
	// CatchingUpAt is when it last made progress after a snapshot was begun. It is zero once the follower has caught up.
	CatchingUpAt time.Time
}

// Needs returns what this node knows of its followers, by node ID. It is empty unless this node leads.
func (t *RaftTransport) Needs() map[string]Need {
	r := t.raft.Load()
	t.notices.mu.Lock()
	defer t.notices.mu.Unlock()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != t.notices.term {
		return nil
	}

	needs := map[string]Need{}
	for id, f := range t.notices.followers {
		needs[string(id)] = f.need
	}
	return needs
}

// noteSnapshot records that the node id is getting the snapshot at index, or for 0 that it has refused one.
func (n *notices) noteSnapshot(id raft.ServerID, term, index uint64) {
	f := n.beginAppend(id, term)
	n.mu.Lock()
	defer n.mu.Unlock()
	f.need = Need{Index: index, CatchingUpAt: time.Now()}
}

// advance records that the follower has the entries up to index, when the leader had committed those up to commit.
func (n *Need) advance(index, commit uint64) {
	n.Index = index
	if index >= commit {
		n.CatchingUpAt = time.Time{}
	} else if !n.CatchingUpAt.IsZero() {
		n.CatchingUpAt = time.Now()
	}
}
