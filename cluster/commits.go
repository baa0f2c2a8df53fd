package cluster

import (
	"context"
)

// Raft tells the followers of a commit only with the next entries, or after Config.CommitTimeout. The leader
// therefore sends commit notices (ADR 10). A node that has forwarded a write or asked for a read index
// gets its notice from that call's handler. The loops in this file serve all other nodes.

// announceEvents tells all nodes at once of each commit that holds an event, such as a revocation. Their
// gateways wait for it. announceEvents returns when ctx ends.
func (l *leader) announceEvents(ctx context.Context) {
	for {
		moved := l.progress.headMoved()
		l.group.transport.AnnounceCommitToAll(l.fsm.View().Index())
		select {
		case <-ctx.Done():
			return
		case <-moved:
		}
	}
}

// announceCommits tells all nodes of every commit after a short delay. On a busy cluster it sends nothing,
// because the next entries have carried the commit index by then. It returns when ctx ends.
func (l *leader) announceCommits(ctx context.Context) {
	for index := uint64(0); l.progress.wait(ctx, index+1) == nil; {
		index = l.fsm.View().Index()
		if !restFor(ctx, l.cfg.CommitTimeout/5) {
			return
		}
		l.group.transport.AnnounceCommitToAll(index)
	}
}
