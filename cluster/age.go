package cluster

import (
	"context"
	"time"
)

// StateAge asks the leader again if the last confirmation is older than refreshAge. It waits up to
// refreshWait for the answer.
const (
	refreshAge  = 50 * time.Millisecond
	refreshWait = 250 * time.Millisecond
)

// StateAge returns the time since the leader last confirmed that this node's state is up to date. If refresh
// is true, it first tries briefly to get a new confirmation. The result is at most Config.StalenessBound,
// because View serves no older state.
func (n *Node) StateAge(ctx context.Context, refresh bool) time.Duration {
	called := n.progress.sinceStart()
	if refresh && called-time.Duration(n.progress.confirmedAt.Load()) > refreshAge {
		ctx, cancel := context.WithTimeout(ctx, refreshWait)
		defer cancel()
		_ = n.reader.confirmOnce(ctx) // after a failure, the result tells the older confirmation
	}
	at := n.progress.confirmedAt.Load()
	if at == 0 {
		return n.cfg.StalenessBound
	}
	return min(max(called-time.Duration(at), 0), n.cfg.StalenessBound)
}
