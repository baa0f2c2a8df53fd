package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// commitPollInterval is how often a read checks whether a restore has been committed.
const commitPollInterval = 2 * time.Millisecond

// awaitRestoreCommit returns when the restore from which v stems is committed, or else an ErrStale.
//
// Raft installs a backup before a majority has that backup, and the cluster may still elect a leader without
// it. A gateway or a token with the epoch of such a restore would be ahead of the cluster for ever.
func (r *reader) awaitRestoreCommit(ctx context.Context, v *state.View) error {
	if v.Epoch() <= r.committedEpoch.Load() {
		return nil
	}
	ctx, cancel := r.withTimeout(ctx, freshnessTimeout)
	defer cancel()
	for r.group.raft.CommitIndex() < v.Index() {
		if !restFor(ctx, commitPollInterval) {
			return fmt.Errorf("%w: it holds a state that the cluster has not committed yet: %w", ErrStale, command.ErrRestoring)
		}
	}
	if err := r.integrity.chains.Err(); err != nil { // the cluster may have committed other entries at that index
		return err
	}
	if r.fsm.View().Epoch() < v.Epoch() {
		return fmt.Errorf("%w: a snapshot of the new leader has replaced the restored backup", ErrStale)
	}
	r.committedEpoch.Store(v.Epoch())
	return nil
}

// blameRestore names the restore in the error of a read, which may be nil, if this node has yet to get the restored state.
func (r *reader) blameRestore(err error) error {
	if err == nil || r.group.isLeader() {
		return err
	}
	if v := r.fsm.View(); v.Cluster() == nil || v.Epoch() >= r.leaderEpoch.Load() {
		return err
	}
	return fmt.Errorf("%w: %w", err, command.ErrRestoring)
}

// handover holds the applied indexes before and after the restore that a leader installs.
type handover struct{ replaced, restored uint64 }

// committedPart returns the read index for a follower, given the leader's applied index. Nobody sees a restored state before it is
// committed, and no write follows the state that it replaces. So followers and their gateways go on serving that state meanwhile.
func (b *backups) committedPart(applied uint64) uint64 {
	if h := b.handover.Load(); h != nil && b.group.raft.CommitIndex() < h.restored {
		return min(applied, h.replaced)
	}
	return applied
}
