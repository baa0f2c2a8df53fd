package cluster

import (
	"context"
	"io"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
)

// backups writes backups, and restores them on the leader.
type backups struct {
	*env
	clock   *clock.Clock
	space   *space.Guard
	group   *group
	reader  *reader
	batcher *batcher

	installer *installer

	restoring        sync.Mutex
	installingBackup atomic.Bool // a follower may hold the restored state before this leader does
	handover         atomic.Pointer[handover]
	jobs             restoreJobs

	safetyTurn   chan struct{} // holds a value while somebody works on the safety backups
	safetyFailed chan struct{} // wakes safetyLoop
}

// Backup writes a linearizable snapshot of the whole state to w and returns its header. It does not block
// writes.
func (n *Node) Backup(ctx context.Context, w io.Writer) (fsm.Header, error) {
	h, err := n.backups.writeBackup(ctx, w)
	result := resultOK
	if err != nil {
		result = resultFailed
	}
	n.metrics.backups.WithLabelValues(result).Inc()
	return h, err
}

func (b *backups) writeBackup(ctx context.Context, w io.Writer) (fsm.Header, error) {
	if err := b.reader.confirmFresh(ctx); err != nil {
		return fsm.Header{}, err
	}
	return b.writeState(w)
}
