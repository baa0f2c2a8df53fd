package webhooks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/tenants/audit"
)

const (
	lookEvery = 250 * time.Millisecond // at the end of the audit feed
	// saveEvery is the least time between two writes of a webhook's progress. It limits what a new leader repeats.
	saveEvery = 5 * time.Second
	// saveSkipsEvery replaces it while only a few unwanted rows have passed, which a new leader merely reads again.
	saveSkipsEvery = time.Minute

	firstPause, longestPause = time.Second, 5 * time.Minute
	longestRetryAfter        = time.Hour
	// idle is the pause of a worker that has nothing to do. A new row ends it.
	idle = time.Minute
)

type key struct{ tenant, name string }

// Run delivers events, on the leader. Each webhook has its own goroutine, so that no receiver waits for another. Run
// returns when ctx ends or there is no webhook, and leaves no goroutine behind. Only one may run at a time.
func (s *Sender) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var seen *state.AuditHead
	for {
		v, err := s.View(ctx, state.Stale)
		if err != nil {
			return err
		}
		head, err := v.AuditHead(state.AuditFeed) // a change of a webhook or tenant has a row too
		if err != nil {
			return err
		}

		if !proto.Equal(head, seen) {
			hooks, err := v.AllWebhooks()
			if err != nil || len(hooks) == 0 {
				return err
			}
			s.wakeWorkers(ctx, &running, hooks)
			seen = head
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lookEvery):
		}
	}
}

// wakeWorkers leaves one worker for each of hooks, and has each look at its record and its log.
func (s *Sender) wakeWorkers(ctx context.Context, running *sync.WaitGroup, hooks []*state.Webhook) {
	exists := map[any]bool{}
	for _, hook := range hooks {
		k := key{hook.GetTenant(), hook.GetName()}
		if _, hasWorker := s.workers.Load(k); !hasWorker {
			life, stop := context.WithCancel(ctx)
			w := &worker{Sender: s, key: k, wake: make(chan struct{}, 1), stop: stop}
			s.workers.Store(k, w)
			running.Go(func() { w.run(life) })
		}
		exists[k] = true
	}
	s.workers.Range(func(k, value any) bool {
		w := value.(*worker)
		if !exists[k] {
			s.workers.Delete(k)
			w.stop()
		}
		select {
		case w.wake <- struct{}{}:
		default:
		}
		return true
	})
}

// worker delivers the events of one webhook.
type worker struct {
	*Sender
	key     key
	wake    chan struct{}
	stop    func()
	waiting atomic.Pointer[waitingEvent] // nil if there is none

	// Only the worker's goroutine uses these.
	hook     *state.Webhook         // as stored
	progress *state.WebhookProgress // may be ahead of the stored one
	client   *outbound.Client
	savedAt  time.Time
}

type waitingEvent struct {
	since     time.Time
	hasFailed bool
}

func (w *worker) run(ctx context.Context) {
	defer w.workers.CompareAndDelete(w.key, w)
	defer w.hangUp()
	for ctx.Err() == nil {
		pause, err := w.work(ctx)
		if err != nil { // of the cluster, which reports its own troubles
			pause = firstPause
		}
		if pause > 0 {
			select {
			case <-ctx.Done():
			case <-w.wake:
			case <-time.After(pause):
			}
		}
	}
}

func (w *worker) hangUp() {
	if w.client != nil {
		w.client.Close()
		w.client = nil
	}
}

// work makes at most one attempt, and returns the time until there is more to do. It reads the record each time, so a change
// applies to the next event.
func (w *worker) work(ctx context.Context) (pause time.Duration, err error) {
	v, err := w.View(ctx, state.Local)
	if err != nil {
		return 0, err
	}
	hook, err := v.Webhook(w.key.tenant, w.key.name)
	if err != nil || hook == nil {
		return idle, err
	}
	w.follow(hook)
	tenant := v.Tenant(w.key.tenant)
	switch pause = time.UnixMilli(w.progress.GetRetryAt()).Sub(w.Now()); {
	case tenant.GetDeletion() != nil:
		w.waiting.Store(nil)
		return idle, nil
	case hook.GetDisabled() || tenant.GetDisabled(): // a suspended tenant cannot read its feed either
		w.waiting.Store(nil)
		pause = idle
	case pause <= 0:
		if pause, err = w.deliverNext(ctx, v); err != nil {
			return 0, err
		}
	}
	return min(pause, w.save(ctx)), nil
}

// follow adopts the stored record. After an edit, or on a new leader, the next attempt is due at once.
func (w *worker) follow(hook *state.Webhook) {
	newRun := w.hook == nil || hook.GetProgress().GetRun() != w.progress.GetRun()
	if newRun || hook.GetProgress().GetSeq() > w.progress.GetSeq() { // the last leader's last write may come late
		w.progress = proto.CloneOf(hook.GetProgress())
	}
	if newRun || hook.GetGeneration() != w.hook.GetGeneration() {
		w.progress.RetryAt = 0
		w.hangUp()
	}
	w.hook = hook
}

func (w *worker) deliverNext(ctx context.Context, v *state.View) (pause time.Duration, err error) {
	p := w.progress
	var next *event
	last, err := eachEvent(v, w.hook, p.GetSeq(), func(e *event) bool {
		next = e
		return false
	})
	if err != nil {
		return 0, err
	}

	if next == nil {
		if last == p.GetSeq() {
			pause = idle
		}
		p.Seq = last
		p.FailingSince = 0
		p.RetryAt = 0
		w.waiting.Store(nil)
		return pause, nil
	}

	p.Seq = next.first - 1
	w.waiting.Store(&waitingEvent{next.Time, p.GetFailingSince() != 0})
	err = w.dialAndSend(ctx, v, next)
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err != nil:
		w.waiting.Store(&waitingEvent{next.Time, true})
		return w.noteFailure(ctx, err)
	case next.Type == typeMissed:
		p.Missed += next.last - next.first + 1
	}

	w.delivered.Add(1)
	p.Seq = next.last
	p.DeliveredAt = w.Now().UnixMilli()
	p.FailingSince = 0
	p.RetryAt = 0
	return 0, nil
}

// dialAndSend sends e to the receiver, and first creates the worker's client if it has none.
func (w *worker) dialAndSend(ctx context.Context, v *state.View, e *event) (err error) {
	if w.client == nil {
		if w.client, err = w.Dial(v, w.hook.GetTls()); err != nil {
			return err
		}
	}
	return w.send(ctx, v, w.client, w.hook, e)
}

// noteFailure returns the pause before the next attempt. It is about as long as the receiver has been failing, which
// doubles it each time and needs no count that a new leader could lose.
func (w *worker) noteFailure(ctx context.Context, failure error) (pause time.Duration, err error) {
	w.failed.Add(1)
	p, now := w.progress, w.Now()
	if p.GetFailingSince() == 0 {
		p.FailingSince = now.UnixMilli()
		w.Log.Warn("a webhook fails; its events wait and are sent again", "tenant", w.key.tenant, "webhook", w.key.name, "err", failure)
	}
	pause = min(max(now.Sub(time.UnixMilli(p.GetFailingSince())), firstPause), longestPause)
	pause += rand.N(pause / 10) // webhooks with one receiver should not all return at once
	if answer, ok := errors.AsType[*refusal](failure); ok {
		if pause = max(pause, min(answer.wait, longestRetryAfter)); answer.status == http.StatusGone {
			err = w.disable(ctx)
		}
	}
	p.Error = strings.ToValidUTF8(fmt.Sprintf("%.400s", failure), "?")
	p.FailedAt = now.UnixMilli()
	p.RetryAt = now.Add(pause).UnixMilli()
	return pause, err
}

// disable has a row in the audit log, so that administrators and other webhooks learn of it.
func (w *worker) disable(ctx context.Context) error {
	next := proto.CloneOf(w.hook)
	next.Disabled = true
	asServer := audit.WithOrigin(ctx, audit.Origin{Tenant: w.key.tenant, Actor: audit.Server})
	return w.Propose.Commit(asServer, &command.PutWebhook{Webhook: next, Expect: next.GetGeneration()})
}

// save stores the progress if that is due, and returns the time until it may be due next. Delivery goes on if it fails.
func (w *worker) save(ctx context.Context) time.Duration {
	stored, every := w.hook.GetProgress(), saveEvery
	if proto.Equal(stored, w.progress) {
		return idle
	}
	skipped := proto.CloneOf(stored)
	skipped.Seq = w.progress.GetSeq()
	if areFew := skipped.GetSeq()-stored.GetSeq() < maxRows/2; areFew && proto.Equal(skipped, w.progress) { // ReadBacklog must see past them
		every = saveSkipsEvery
	}
	if left := every - time.Since(w.savedAt); left > 0 {
		return left
	}
	w.savedAt = time.Now()
	c := &command.RecordWebhookProgress{Tenant: w.key.tenant, Name: w.key.name, Progress: proto.CloneOf(w.progress)}
	if err := w.Propose.Commit(ctx, c); err != nil {
		w.Log.Debug("cannot store the progress of a webhook", "tenant", w.key.tenant, "webhook", w.key.name, "err", err)
	}
	return every
}
