package cluster

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// spawnTracked runs fn on a goroutine that Close waits for. If the node is stopping, it returns false without
// running fn.
func (n *Node) spawnTracked(fn func()) bool {
	n.spawning.Lock()
	defer n.spawning.Unlock()
	if n.stopped {
		return false
	}
	n.wg.Go(fn)
	return true
}

// withTimeout returns a child context that ends after limit or when the node stops.
func (n *Node) withTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	stop := context.AfterFunc(n.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// restFor waits for d, and reports whether ctx is still active.
func restFor(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// writeState writes a snapshot of this node's state to w.
func (n *Node) writeState(w io.Writer) (fsm.Header, error) {
	s, err := n.fsm.Snapshot(n.cfg.Now().UnixMilli())
	if err != nil {
		return fsm.Header{}, err
	}
	defer s.Release()
	_, err = s.WriteTo(w)
	return s.Header, err
}

// dataFolderError returns the error for an inconsistent data folder, with recovery instructions. It leaves
// the folder unchanged for inspection.
func (n *Node) dataFolderError(format string, args ...any) error {
	return fmt.Errorf("this node cannot continue with its data folder: %s; run 'keyraft operator repair %s', which sets the damaged files aside, and start the node to let it join again",
		fmt.Sprintf(format, args...), n.cfg.DataDir)
}

// haltForStore calls Config.Fatal for a store's error. If a read has met a damaged file, a restart alone
// cannot help, so the message names the repair.
func (n *Node) haltForStore(err error) {
	if storage.IsDamaged(err) || logstore.IsDamaged(err) {
		err = fmt.Errorf("%w; a file is damaged: run 'keyraft operator repair %s' before the start", err, n.cfg.DataDir)
	}
	n.cfg.Fatal(err)
}
