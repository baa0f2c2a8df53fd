package cluster

import (
	"context"
	"fmt"
	"time"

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
			return fmt.Errorf("%w: it holds a restored backup that the cluster has not committed yet", ErrStale)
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
