package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/storage"
)

// retryPause is the delay before a proposal is retried. A leader change ends the delay early.
const retryPause = 50 * time.Millisecond

// writer commits this node's commands: through the batcher on the leader, and through the forwarder elsewhere.
type writer struct {
	*env
	space     *space.Guard
	group     *group
	batcher   *batcher
	forwarder *forwarder

	units units
}

// Propose commits a command through the leader and waits until this node has applied it, so that the caller
// can read its own write. It retries with the same idempotency key until ctx ends or the write times out. See
// command.Propose for the errors.
func (n *Node) Propose(ctx context.Context, c command.Command) (command.Result, error) {
	ctx, span := tracing.Start(ctx, "raft write")
	if span.IsRecording() {
		span.SetText("keyraft.command", strings.TrimPrefix(fmt.Sprintf("%T", c), "*command."))
	}
	result, err := n.writer.propose(ctx, c)
	endSpan(span, err)
	return result, err
}

func (w *writer) propose(ctx context.Context, c command.Command) (command.Result, error) {
	view := w.fsm.View()
	if err := view.ReadErr(); errors.Is(err, storage.ErrBroken) { // the command may rest on a read that has failed
		return command.Result{}, fmt.Errorf("%w: %w", command.ErrUnavailable, err)
	}
	if err := w.space.AdmitWrite(view, c); err != nil {
		return command.Result{}, err
	}

	idem, ok := command.KeyFrom(ctx)
	if !ok {
		if _, err := rand.Read(idem.Key[:]); err != nil {
			return command.Result{}, fmt.Errorf("generate an idempotency key: %w", err)
		}
	}
	if err := CheckCommandLevel(view, c); err != nil {
		return command.Result{}, err
	}
	envelope, err := command.EncodeProposal(c, idem, ok)
	if err != nil {
		return command.Result{}, err
	}

	results, err := w.commitWithRetry(ctx, tenantOf(c), callerOf(c), 1, envelope)
	if errors.Is(err, command.ErrOutcomeUnknown) || len(results) > 0 && results[0].Reject == command.Accepted {
		command.NoteCommit(ctx, c)
	}
	if errors.Is(err, errNotApplied) && isAnsweredByResult(c, results[0].Reject) {
		return results[0], nil
	}
	if errors.Is(err, errNotApplied) {
		w.metrics.givenUp.WithLabelValues(outcomeUnknown).Inc()
		return command.Result{}, command.ErrOutcomeUnknown
	}
	if err != nil {
		return command.Result{}, err
	}
	return results[0], nil
}

// errNotApplied means that a proposal is committed and has results, but this node has not applied it in time.
var errNotApplied = errors.New("committed, but not applied here")

// isAnsweredByResult reports whether the callers that propose c need only its result. All other callers read
// their write from this node's state, and would answer with the old data if this node has not applied it.
func isAnsweredByResult(c command.Command, verdict command.Reject) bool {
	switch c.Kind() {
	case command.KindConsume, command.KindRedeem: // outage mode must not take a known replay for an unknown outcome
		return verdict == command.Accepted || verdict == command.AlreadyUsed
	case command.KindIssueOpaque, command.KindRotateRefresh, command.KindConfirmRefresh:
		return verdict == command.Accepted
	}
	return false
}

// tenantOf returns the tenant of a command, or "" if it finds none. Commands are queued per tenant before
// they are written to the Raft log.
func tenantOf(c command.Command) string {
	switch c := c.(type) {
	case *command.IssueOpaque:
		return c.GetToken().GetTenant()
	case interface{ GetTenant() string }:
		return c.GetTenant()
	case *command.PutClient:
		return c.GetClient().GetTenant()
	}
	return ""
}

// callerOf returns the name under which a command waits within its tenant's queue. Each client's opaque tokens
// have a name, revocations share one name, and all other commands share the name "".
func callerOf(c command.Command) string {
	if c, ok := c.(*command.IssueOpaque); ok {
		return c.GetToken().GetClientId()
	}
	if command.ClassOf(c).Revocation {
		return callerRevocations
	}
	return ""
}

// Names of callers that may use the whole reserve of the write queue. No client has such an ID.
const (
	callerRevocations = "\x00revocations"
	callerFollower    = "\x00follower" // a follower's batch can hold revocations
)

func (w *writer) commitWithRetry(ctx context.Context, tenant, caller string, count int, envelopes []byte) ([]command.Result, error) {
	begun := time.Now()
	mayCommit := false
	epoch := uint64(0)
	if w.progress.confirmedAt.Load() != 0 { // before that, the state may still be replayed
		epoch = w.fsm.View().Epoch()
	}

	changed := w.group.leadership.nextChange()
	u := w.units.get(tenant, epoch, count, envelopes)
	u.caller = caller
	u.span = tracing.SpanOf(ctx)
	out, ended, isLeader := w.submitProposal(u)
	if ended && isLeader && out.err == nil {
		w.units.put(u)
	}
	if ended && out.err == nil && w.progress.waitBriefly(&w.timers, lastResultIndex(out)) {
		return out.results, nil
	}

	ctx, cancel := w.withTimeout(ctx, w.cfg.WriteTimeout-time.Since(begun))
	defer cancel()
	for {
		if !ended {
			out = awaitOutcome(ctx, u)
		}
		switch {
		case out.err == nil:
			// The command is committed. Wait only so that the caller can read its own write.
			if index := lastResultIndex(out); w.progress.wait(ctx, index) != nil && w.fsm.View().Index() < index {
				return out.results, errNotApplied
			}
			return out.results, nil
		case errors.Is(out.err, errEpochChanged):
			return epochChangedResults(count), nil
		case errors.Is(out.err, errUnknown):
			mayCommit = true
		case errors.Is(out.err, errPaused) && !mayCommit:
			w.metrics.givenUp.WithLabelValues(outcomeNotDone).Inc()
			return nil, restoringError{}
		}

		if !restUntil(ctx, changed, retryPause) {
			if mayCommit {
				w.metrics.givenUp.WithLabelValues(outcomeUnknown).Inc()
				return nil, command.ErrOutcomeUnknown
			}
			w.metrics.givenUp.WithLabelValues(outcomeNotDone).Inc()
			return nil, command.ErrUnavailable
		}

		changed = w.group.leadership.nextChange()
		u = newUnit(tenant, epoch, count, envelopes)
		u.caller = caller
		u.span = tracing.SpanOf(ctx)
		out, ended, _ = w.submitProposal(u)
	}
}

// lastResultIndex returns the log index of the last command in a committed proposal.
func lastResultIndex(out outcome) uint64 { return out.results[len(out.results)-1].Index }

// epochChangedResults returns count rejections, for commands that a restore from backup has made outdated.
func epochChangedResults(count int) []command.Result {
	out := make([]command.Result, count)
	for i := range out {
		out[i].Reject = command.EpochChanged
	}
	return out
}

// submitProposal queues a proposal and waits briefly for its outcome. If `ended` is false, the outcome has
// not arrived yet and the caller must use awaitOutcome. isLeader is true if this node is the leader.
func (w *writer) submitProposal(u *unit) (out outcome, ended, isLeader bool) {
	q := w.forwarder.queue
	if isLeader = w.group.isLeader(); isLeader {
		q = w.batcher.queue
	}
	if !q.push(u) {
		return outcome{err: q.whyRefused()}, true, isLeader
	}
	out, ended = receiveBriefly(&w.timers, u.done)
	return out, ended, isLeader
}

// proposeAsLeader commits one command directly, bypassing the proposal queue. A newly elected leader can use
// it before it accepts ordinary writes.
func (b *batcher) proposeAsLeader(c command.Command) error {
	envelope, err := command.Encode(c, command.Key{}, [8]byte{}, false)
	if err != nil {
		return err
	}
	u := newUnit("", 0, 1, envelope)
	f := b.group.raft.Apply(b.buildEntry([]*unit{u}, b.fsm.View().Epoch()), enqueueWait)
	done := make(chan error, 1)
	go awaitFuture(f, done) // raft may never respond during shutdown
	select {
	case err := <-done:
		if err != nil {
			return err
		}
	case <-b.ctx.Done():
		return errStopped
	}
	results, _ := f.Response().([]command.Result)
	if len(results) != 1 {
		return errUnknown
	}
	return results[0].Err()
}

// awaitFuture sends the result of a raft future to done. Raft v1.7 never completes futures that are still
// queued at shutdown. In that case the goroutine remains until the process exits.
func awaitFuture(f raft.Future, done chan<- error) { done <- f.Error() }
