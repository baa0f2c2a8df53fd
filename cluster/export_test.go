package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/keyraft/keyraft/cluster/peer"
)

// TakeForwarded passes a batch to the leader as if another node had forwarded it.
func (n *Node) TakeForwarded(ctx context.Context, from string, b *peer.Batch) *peer.Outcome {
	return n.batcher.proposeForwarded(ctx, from, b)
}

// The outcomes of a batch.
const (
	CodeDone    = codeDone
	CodeNotDone = codeNotDone
	CodeGone    = codeEpochChanged
)

// Forwardable exports the leader's validation of forwarded batches.
var Forwardable = validateBatch

// ConfirmWith runs one round that asks only the voters with the given IDs to confirm the term.
func (n *Node) ConfirmWith(ids []string, term uint64, patience time.Duration) bool {
	q := &quorum{term: term, patience: patience}
	voters, _ := n.group.voters()
	for _, v := range voters {
		if slices.Contains(ids, string(v.ID)) {
			q.fastest = append(q.fastest, v)
		}
	}
	return n.reader.confirmWithFastest(q)
}

// WatchSuspectedLeader follows up one suspicion, and returns when that has ended.
func (n *Node) WatchSuspectedLeader(ctx context.Context) { n.failover.watchLeader(ctx) }

// LoseAndFindLeader signals what a follower sees when its leader is silent for a moment.
func (n *Node) LoseAndFindLeader() {
	n.group.leadership.set("", "")
	n.group.leadership.set(n.group.currentLeader())
}
