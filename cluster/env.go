package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/tick"
	"github.com/keyraft/keyraft/storage"
)

// env is what all parts of a node share: its settings, identity, state machine and lifetime. Node.open sets id,
// keys and fsm before any part runs.
type env struct {
	cfg         Config
	id          *identity
	instance    string // random for each start; tells this process from a copy with the same identity
	keys        *seal.Keyring
	fsm         *fsm.FSM
	progress    *progress
	log         *slog.Logger
	logThrottle logThrottle
	metrics     *metrics
	timers      timers

	ctx      context.Context
	cancel   context.CancelFunc
	spawning sync.Mutex // guards stopped, so that no goroutine starts after wg.Wait
	stopped  bool
	wg       sync.WaitGroup
}

// spawnTracked runs fn on a goroutine that Close waits for. If the node is stopping, it returns false without
// running fn.
func (e *env) spawnTracked(fn func()) bool {
	e.spawning.Lock()
	defer e.spawning.Unlock()
	if e.stopped {
		return false
	}
	e.wg.Go(fn)
	return true
}

// withTimeout returns a child context that ends after limit or when the node stops.
func (e *env) withTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	stop := context.AfterFunc(e.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// restFor waits for d, and reports whether ctx is still active. A multiple of tick.Grid ends up to one Grid
// early, so that the loops of an idle node wake together.
func restFor(ctx context.Context, d time.Duration) bool { return restUntil(ctx, nil, d) }

// restUntil is like restFor, but a signal ends the wait early.
func restUntil(ctx context.Context, signal <-chan struct{}, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-signal:
	case <-tick.After(d):
	}
	return ctx.Err() == nil
}

// writeState writes a snapshot of this node's state to w.
func (e *env) writeState(w io.Writer) (fsm.Header, error) {
	s, err := e.fsm.Snapshot(e.cfg.Now().UnixMilli())
	if err != nil {
		return fsm.Header{}, err
	}
	defer s.Release()
	_, err = s.WriteTo(w)
	return s.Header, err
}

// dataFolderError returns the error for an inconsistent data folder, with recovery instructions. It leaves
// the folder unchanged for inspection.
func (e *env) dataFolderError(format string, args ...any) error {
	return fmt.Errorf("this node cannot continue with its data folder: %s; run 'keyraft operator repair %s', which sets the damaged files aside, and start the node to let it join again",
		fmt.Sprintf(format, args...), e.cfg.DataDir)
}

// haltForStore calls Config.Fatal for a store's error. If a read has met a damaged file, a restart alone
// cannot help, so the message names the repair.
func (e *env) haltForStore(err error) {
	if errors.Is(err, storage.ErrClosed) && e.ctx.Err() != nil { // Kill does not wait for the entry that is being applied
		return
	}

	var entry *fsm.EntryError
	if storage.IsDamaged(err) || logstore.IsDamaged(err) {
		err = fmt.Errorf("%w; a file is damaged: run 'keyraft operator repair %s' before the start", err, e.cfg.DataDir)
	} else if errors.As(err, new(*state.RowError)) {
		err = fmt.Errorf("%w; see docs/operate/runbooks/KeyraftUnreadableRow.md", err)
	} else if errors.As(err, &entry) && !errors.Is(err, command.ErrNewer) && !fsm.IsEarlierFormat(err) {
		err = fmt.Errorf("%w; if every node stops at this entry, save the data with 'keyraft operator snapshot rescue --before %d'",
			err, entry.Index)
	}
	e.cfg.Fatal(err)
}
