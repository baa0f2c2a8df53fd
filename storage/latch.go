package storage

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// ErrBroken means that the store has stopped because the disk failed or hung. All later errors wrap it.
var ErrBroken = errors.New("the disk of this node failed, so the node stops; check the disk and the kernel log, then start it again")

// Latch stops all disk access after the first disk failure. A failed or too slow write or sync trips it
// permanently. All stores that share it then reject every call. An fsync is never retried, because the kernel
// may have dropped the unwritten pages. It is safe for concurrent use.
type Latch struct {
	// OnPause, if set, is told of a write that has outlasted its limit only because the whole process stood still.
	OnPause func(what string, took time.Duration)

	once  sync.Once
	done  chan struct{}
	err   atomic.Pointer[latchError]
	fatal func(error)
}

type latchError struct{ err error }

// NewLatch creates a Latch, which stops all disk access after a disk failure. fatal, if not nil, is then
// called once and should exit the process. It runs on its own goroutine, because the failing call may hold
// locks or hang.
func NewLatch(fatal func(error)) *Latch {
	return &Latch{done: make(chan struct{}), fatal: fatal}
}

// Trip records err as a disk failure, which stops all disk access. It keeps and returns the first failure.
func (l *Latch) Trip(err error) error {
	l.once.Do(func() {
		broken := fmt.Errorf("%w: %w", ErrBroken, err)
		l.err.Store(&latchError{broken})
		close(l.done)
		if l.fatal != nil {
			go l.fatal(broken)
		}
	})
	return l.Err()
}

// Err returns the first recorded disk failure, or nil if there was none.
func (l *Latch) Err() error {
	if e := l.err.Load(); e != nil {
		return e.err
	}
	return nil
}

// Done returns a channel that is closed at the first disk failure.
func (l *Latch) Done() <-chan struct{} { return l.done }

// Write runs a disk operation, unless the disk has failed before. If the operation fails or takes longer than
// limit, the disk is marked as permanently failed. A limit of 0 means no limit.
func (l *Latch) Write(what string, limit time.Duration, write func() error) error {
	if err := l.Err(); err != nil {
		return err
	}
	if limit > 0 {
		defer l.watch(what, limit)()
	}
	if err := write(); err != nil {
		return l.Trip(fmt.Errorf("%s: %w", what, err))
	}
	return l.Err()
}

// stallSteps is the number of waits into which a limit is cut. A pause of the process, as by a hypervisor, uses up only one of them,
// however long it is, and so is not taken for a disk that hangs.
const stallSteps = 10

// watch trips the latch unless stop is called within limit.
func (l *Latch) watch(what string, limit time.Duration) (stop func()) {
	start, returned := time.Now(), make(chan struct{})
	first := time.AfterFunc(limit/stallSteps, func() {
		for range stallSteps - 1 {
			select {
			case <-returned:
				return
			case <-time.After(limit / stallSteps):
			}
		}
		_ = l.Trip(fmt.Errorf("%s has not returned after %v", what, limit))
	})

	return func() {
		first.Stop()
		close(returned)
		if took := time.Since(start); took > limit && l.OnPause != nil && l.Err() == nil {
			l.OnPause(what, took)
		}
	}
}
