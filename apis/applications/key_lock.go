package applications

// A key manager may apply simultaneous writes to a client in any order, and each may replace the client's secret or
// registration token. So whoever writes first locks the key, by storing a deadline in its field Until. The write that
// stores the outcome clears it, and the lock of a node that has died expires.

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
)

// ErrKeyBusy means that nothing was done, because another change of the key came first.
var ErrKeyBusy = &Refused{CodeInProgress, "another change of the key is under way or has got no answer; try again in a minute"}

func (s *Service) isLocked(k *state.ApplicationKey) bool {
	return s.cfg.Now().UnixMilli() < k.LockedUntil()
}

// lockKey stores k with a lock for work of up to workTimeout, and returns the stored record.
// The error is ErrKeyBusy if k is locked, or has changed since it was read.
func (s *Service) lockKey(ctx context.Context, k *state.ApplicationKey) (*state.ApplicationKey, error) {
	if s.isLocked(k) {
		return nil, ErrKeyBusy
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	next := proto.CloneOf(k)
	next.Until = s.cfg.Now().Add(workTimeout + state.LateWriteMargin).UnixMilli()
	locked, err := s.storeKey(ctx, next, k.GetGeneration())
	if refusal, ok := errors.AsType[*Refused](err); ok && refusal.Code == CodeInProgress {
		return nil, ErrKeyBusy
	}
	return locked, err
}

// watchWrites returns a context for the work on a locked key. remainingLock gives the Until to store when that is done,
// which is 0 if every write got an answer.
func (s *Service) watchWrites(ctx context.Context) (_ context.Context, remainingLock func() int64) {
	var until atomic.Int64
	return keymanagers.OnUnansweredWrite(ctx, func() { until.Store(s.cfg.Now().Add(state.LateWriteMargin).UnixMilli()) }), until.Load
}

// unlockKey shortens the lock that lockKey has returned to remainingLock, if the key still has it.
func (s *Service) unlockKey(ctx context.Context, locked *state.ApplicationKey, remainingLock func() int64) {
	if k, _ := s.reloadKey(ctx, locked); k != nil && k.GetUntil() == locked.GetUntil() {
		k.Until = remainingLock()
		_, _ = s.storeKey(ctx, k, k.GetGeneration()) // on failure the lock expires
	}
}

// AwaitTurn calls change, and repeats it for up to Config.LockWait while it returns ErrKeyBusy. change must authenticate
// its caller each time, because she may have lost her access meanwhile.
func (s *Service) AwaitTurn(ctx context.Context, change func() error) error {
	const pause = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, s.cfg.LockWait)
	defer cancel()
	for {
		err := change()
		if !errors.Is(err, ErrKeyBusy) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}
