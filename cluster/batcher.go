package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/fsm/command"
)

// Errors that a proposal can end with.
var (
	errNotDone      = errors.New("not done") // certainly not in the log
	errUnknown      = errors.New("unknown")  // may be in the log
	errEpochChanged = errors.New("gone")     // based on a state that a restore has replaced
	errPaused       = fmt.Errorf("paused for a restore: %w", errNotDone)
)

// restoringError is a command.ErrUnavailable that names its cause.
type restoringError struct{}

func (restoringError) Error() string   { return command.ErrRestoring.Error() }
func (restoringError) Unwrap() []error { return []error{command.ErrRestoring, command.ErrUnavailable} }

// inFlight is the maximum number of uncommitted log entries. See awaitTurn for when they overlap.
const inFlight = 4

// wanPace is how long a log entry or a query for the read index waits for the previous one with Config.WAN. The
// time of a far commit is spent on the line, where several have room.
const wanPace = 20 * time.Millisecond

// maxAwaited is the number of commands beyond which an entry waits for no more, since they share its cost well enough.
const maxAwaited = 16

// enqueueWait limits the wait for raft to accept an entry.
const enqueueWait = time.Second

// batcher combines the commands queued at the leader into Raft log entries. One goroutine builds the entries.
// It limits how many entries are uncommitted at a time.
type batcher struct {
	*env
	clock *clock.Clock
	group *group

	queue *queue
	slots chan struct{}

	mu   sync.Mutex // guards last
	last time.Time  // when the previous entry was built
}

// entry describes a log entry on its way. Its other fields may be read once finished is closed.
type entry struct {
	finished chan struct{}
	writers  int       // its commands, and those that were queued when it finished
	backBy   time.Time // one commit time after it finished
}

// submitUnit queues a proposal and waits for its outcome. The proposal fails if this node is not the leader.
func (b *batcher) submitUnit(ctx context.Context, u *unit) outcome {
	if !b.queue.push(u) {
		return outcome{err: b.queue.whyRefused()}
	}
	return awaitOutcome(ctx, u)
}

// awaitOutcome waits for the outcome of the Raft proposal u. If ctx ends first, it tries to cancel the
// proposal. The outcome's error is then errNotDone if u was canceled, or errUnknown if u may still commit.
func awaitOutcome(ctx context.Context, u *unit) outcome {
	select {
	case out := <-u.done:
		return out
	case <-ctx.Done():
		if u.cancel() {
			return outcome{err: errNotDone}
		}
		select {
		case out := <-u.done:
			return out
		default:
			return outcome{err: errUnknown}
		}
	}
}

// run builds log entries until ctx ends, then rejects all queued proposals.
func (b *batcher) run(ctx context.Context) {
	defer b.queue.rejectAll(errNotDone)

	gather, err := b.cfg.openGatherer()
	if err != nil {
		b.log.Warn("cannot poll the network before batching writes; expect more disk syncs under load", "error", err)
	} else if gather != nil {
		b.wg.Go(gather.run)
		defer gather.close()
	}

	var latest *entry
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.queue.wake:
		}

		if !b.awaitTurn(ctx, latest) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case b.slots <- struct{}{}:
		}
		if !b.group.awaitTermStart(ctx) {
			b.queue.rejectAll(errNotDone)
			<-b.slots
			continue
		}

		runtime.Gosched() // let runnable proposers join this entry
		if gather != nil && b.queue.queuedCommands() > 1 {
			gather.wait(ctx)
		}
		epoch := b.fsm.View().Epoch()
		units := filterByEpoch(b.queue.popBatch(command.MaxCommands, command.MaxEntry-64), epoch)
		if len(units) == 0 {
			<-b.slots
			continue
		}

		future := b.group.raft.Apply(b.buildEntry(units, epoch), enqueueWait)
		latest = &entry{finished: make(chan struct{})}
		go b.finish(units, future, latest)
	}
}

// awaitTurn waits until the previous entry, if there is one, has finished, or the queued commands fill the
// next. Every entry costs each node two disk syncs, so the commands that arrive meanwhile should share one. Like
// Nagle's algorithm (RFC 896), this never delays a lone write. It returns false if ctx ends first.
func (b *batcher) awaitTurn(ctx context.Context, previous *entry) bool {
	var paced <-chan time.Time
	if b.cfg.WAN {
		paced = time.After(wanPace)
	}
	for previous != nil && !b.queue.fillsEntry() {
		select {
		case <-paced:
			return true
		case <-previous.finished:
			b.awaitWriters(previous)
			return true
		case <-ctx.Done():
			return false
		case <-b.queue.filled:
		}
	}
	return true
}

// awaitWriters gives those who were writing during the previous entry a moment to send their next command. A few busy
// writers would otherwise split into groups that take turns, each with entries of its own.
func (b *batcher) awaitWriters(previous *entry) {
	complete := func() bool { return b.queue.queuedCommands() >= min(previous.writers, maxAwaited) }
	if complete() {
		return
	}

	late := time.NewTimer(time.Until(previous.backBy))
	defer late.Stop()
	for !complete() {
		select {
		case <-b.queue.wake:
		case <-late.C:
			return
		}
	}
}

// pauseWrites waits until no entry is in flight and blocks new entries until resume is called.
func (b *batcher) pauseWrites(ctx context.Context) (resume func(), err error) {
	held := 0
	resume = func() {
		for range held {
			<-b.slots
		}
	}
	for range inFlight {
		select {
		case b.slots <- struct{}{}:
			held++
		case <-ctx.Done():
			resume()
			return nil, context.Cause(ctx)
		}
	}
	return resume, nil
}

// pauseForRestore is pauseWrites, and refuses all writes meanwhile. They would wait in vain, since they rest on the state that goes.
func (b *batcher) pauseForRestore(ctx context.Context) (resume func(), err error) {
	b.queue.setPaused(true)
	b.queue.rejectAll(errPaused)
	release, err := b.pauseWrites(ctx)
	if err != nil {
		b.queue.setPaused(false)
		return nil, err
	}
	return func() {
		release()
		b.queue.setPaused(false)
	}, nil
}

// buildEntry joins encoded proposals into one log entry. The entry records epoch, the cluster's restore
// counter, so that its commands are rejected if a backup is restored before they are applied.
func (b *batcher) buildEntry(units []*unit, epoch uint64) []byte {
	count, size := 0, 0
	for _, u := range units {
		count += u.count
		size += len(u.envelopes)
	}
	b.metrics.entry.Observe(float64(count))
	stamp := b.clock.EntryTime(b.fsm.View().Clock())
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	elapsed := now.Sub(b.last)
	if applied := b.progress.sinceStart() - time.Duration(b.progress.last.Load()); applied < elapsed {
		elapsed = applied // another leader's entry came in between
	}
	b.last = now
	h := command.Header{
		Stamp: stamp, Elapsed: uint64(max(elapsed, 0).Milliseconds()),
		Epoch: epoch,
	}
	out := command.AppendHeader(make([]byte, 0, size+64), h, count)
	for _, u := range units {
		out = append(out, u.envelopes...)
	}
	return out
}

// finish waits for raft to apply a log entry and sends the results to the waiting proposers (units). It then
// frees the entry's slot and closes e.finished. It may never return if raft shuts down.
func (b *batcher) finish(units []*unit, future raft.ApplyFuture, e *entry) {
	defer close(e.finished)
	defer func() { <-b.slots }()
	begun := time.Now()
	if err := future.Error(); err != nil {
		completeUnits(units, outcome{err: outcomeOf(err)})
		return
	}
	took := time.Since(begun)
	b.metrics.commit.Observe(took.Seconds())
	results, _ := future.Response().([]command.Result)
	e.writers = len(results) + b.queue.queuedCommands()
	e.backBy = time.Now().Add(min(took, wanPace))
	for _, u := range units {
		count := u.count // the unit may be reused once it has its outcome
		if len(results) < count {
			u.done <- outcome{err: errUnknown} // this node has halted
			continue
		}
		u.done <- outcome{results: results[:count]}
		results = results[count:]
	}
}

func completeUnits(units []*unit, out outcome) {
	for _, u := range units {
		u.done <- out
	}
}

// outcomeOf classifies a raft error as: write not applied, aborted by a restore, or outcome unknown.
func outcomeOf(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errNotDone
	case errors.Is(err, raft.ErrAbortedByRestore):
		return errEpochChanged
	default:
		return errUnknown
	}
}
