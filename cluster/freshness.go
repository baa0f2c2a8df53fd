package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// freshnessInterval is how often a node requests a read index in the background. freshnessTimeout limits the
// request and the wait until that index is applied.
const (
	freshnessInterval = time.Second
	freshnessTimeout  = 3 * time.Second
)

// ErrStale means that this node cannot confirm that its state is recent enough (I7).
var ErrStale = member.ErrStale

// ErrBehind means that this node has not yet applied all the events, such as revocations, that the requester
// has already seen.
var ErrBehind = errors.New("this node is behind the caller")

// View returns a read-only view of the state that is as up to date as f requires. It may wait for the leader
// until ctx ends. Errors wrap ErrStale, ErrBehind or command.ErrUnavailable.
func (n *Node) View(ctx context.Context, f state.Freshness) (*state.View, error) {
	if err := n.cfg.Fence(); err != nil && !f.IsStale() {
		return nil, err
	}
	v, err := n.chooseView(ctx, f)
	if err != nil || f.IsStale() {
		return v, n.reader.blameRestore(err)
	}
	if err := checkServedLevel(v); err != nil && f.NeedsLevel() {
		return nil, err
	}
	if err := n.reader.awaitRestoreCommit(ctx, v); err != nil {
		return nil, err
	}
	return v, nil
}

func (n *Node) chooseView(ctx context.Context, f state.Freshness) (*state.View, error) {
	switch since, monotonic := f.MinHead(); {
	case f.IsStale():
		return n.fsm.View(), nil
	case f.IsPrompt():
		if !n.reader.confirmPromptly() {
			return nil, command.ErrUnavailable
		}
		return n.localView()
	case f.IsLinearizable():
		if err := n.reader.confirmFresh(ctx); err != nil {
			return nil, err
		}
		if f.NeedsClock() {
			if err := n.clock.Check(n.fsm.View().Clock()); err != nil {
				return nil, err
			}
		}
		return n.fsm.View(), nil
	case monotonic:
		if err := n.clock.Check(n.fsm.View().Clock()); err != nil {
			return nil, err
		}
		return n.monotonicView(since)
	default:
		return n.localView()
	}
}

// localView returns this node's state without contacting the leader. It fails unless the leader has recently
// confirmed, since this node started, that the state is up to date.
func (n *Node) localView() (*state.View, error) {
	if err := n.CheckFresh(); err != nil {
		return nil, err
	}
	return n.fsm.View(), nil
}

// CheckFresh returns ErrStale unless the leader recently confirmed that this node's state is up to date.
// It also fails while the time is wrong (see CheckClock). Token handlers also call it after signing, in case
// the process was paused during the request.
func (n *Node) CheckFresh() error {
	stale := n.reader.checkConfirmed() // first, because the first confirmation also brings the first clock to compare
	if err := n.clock.Check(n.fsm.View().Clock()); err != nil {
		return err
	}
	return stale
}

// checkConfirmed returns ErrStale unless the leader recently confirmed that this node's state is up to date.
func (r *reader) checkConfirmed() error {
	if err := r.integrity.chains.Err(); err != nil {
		return err
	}
	at := r.progress.confirmedAt.Load()
	if at == 0 {
		return errUnconfirmed
	}
	if age := r.progress.sinceStart() - time.Duration(at); age > r.cfg.StalenessBound {
		return fmt.Errorf("%w: the leader last confirmed it %s ago, and the limit is %s", ErrStale, age.Round(time.Millisecond), r.cfg.StalenessBound)
	}
	return nil
}

// monotonicView returns this node's local state. The error is ErrBehind if the state's event log has not
// reached sequence number `since`, or if the node has not heard from a leader since it started.
func (n *Node) monotonicView(since uint64) (*state.View, error) {
	if err := n.integrity.chains.Err(); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrBehind, err)
	}
	if n.progress.confirmedAt.Load() == 0 {
		return nil, fmt.Errorf("%w: it has not heard from a leader since it started", ErrBehind)
	}
	v := n.fsm.View()
	if v.Head() < since {
		return v, ErrBehind
	}
	return v, nil
}

// confirmFresh waits until this node has applied everything that the leader has committed. It retries briefly
// during a leader change. Errors wrap command.ErrUnavailable.
func (r *reader) confirmFresh(ctx context.Context) (err error) {
	if r.cfg.Tracer != nil {
		span := r.startReadSpan(ctx)
		defer func() { endSpan(span, err) }()
	}

	begun := time.Now()
	if r.confirmFast() {
		return nil
	}

	ctx, cancel := r.withTimeout(ctx, freshnessTimeout-time.Since(begun))
	defer cancel()
	for {
		changed := r.group.leadership.nextChange()
		err := r.confirmOnce(ctx)
		if err == nil {
			return nil
		}
		if !restUntil(ctx, changed, retryPause) {
			return fmt.Errorf("%w: %w", command.ErrUnavailable, err)
		}
	}
}

// confirmOnce asks the leader for its current log index and waits until this node has applied it. It then
// records that the local state was up to date at the time of the request.
func (r *reader) confirmOnce(ctx context.Context) error {
	got, err := r.awaitIndex(ctx)
	if err != nil {
		return err
	}
	if err := r.progress.wait(ctx, got.index); err != nil {
		return err
	}
	if err := r.integrity.chains.Err(); err != nil {
		return err
	}
	r.markFresh(got)
	return nil
}

// confirmFast is the fast path of a linearizable read, and allocates no context or timer. It gets Raft's read
// index and reports whether this node applies that index within a short wait. If it returns false, the caller
// must use the slower confirmOnce.
func (r *reader) confirmFast() bool {
	asked, err := r.joinRound()
	if err != nil {
		return false
	}
	<-asked.done
	if asked.err != nil || !r.progress.waitBriefly(&r.timers, asked.index) || r.integrity.chains.Err() != nil {
		return false
	}
	r.markFresh(asked.readResult)
	return true
}

// promptTimeout is about how long a read with state.LinearizablePromptly waits. It allows for a leader in another
// region.
const promptTimeout = 500 * time.Millisecond

// confirmPromptly asks once for Raft's read index, and reports whether this node has applied it in time.
func (r *reader) confirmPromptly() bool {
	asked, err := r.joinRound()
	if err != nil {
		return false
	}
	for range promptTimeout / fastPathTimeout {
		if _, isDone := receiveBriefly(&r.timers, asked.done); !isDone {
			continue
		}
		if asked.err != nil {
			return false
		}
		if r.progress.waitBriefly(&r.timers, asked.index) {
			return true
		}
	}
	return false
}

// markFresh records that this node's state was up to date at got.sent, the time when the node asked the
// leader for its read index.
func (r *reader) markFresh(got readResult) {
	for {
		at := r.progress.confirmedAt.Load()
		if at >= int64(got.sent) || r.progress.confirmedAt.CompareAndSwap(at, max(int64(got.sent), 1)) {
			return
		}
	}
}

// freshnessLoop confirms with the leader that this node's state is up to date, every second and after each
// leader change. Most reads can then be served without contacting the leader.
func (r *reader) freshnessLoop(ctx context.Context) {
	for ctx.Err() == nil {
		changed := r.group.leadership.nextChange()
		pause := freshnessInterval
		if err := r.confirmFresh(ctx); err != nil {
			pause = retryPause
		}
		r.group.mux.RecheckPeers() // membership may have changed
		restUntil(ctx, changed, pause)
	}
}

// HeadMoved returns a channel that closes at the next event (such as a revocation) or backup restore.
func (n *Node) HeadMoved() <-chan struct{} { return n.progress.headMoved() }
