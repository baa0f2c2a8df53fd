package signals

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	pollEvery     = time.Second
	checkEvery    = time.Minute // at the transmitter, whether the stream still exists and is enabled
	longestPause  = 8 * time.Second
	deleteTimeout = 10 * time.Second
	maxEvents     = 100 // of one poll
)

type streamKey struct{ tenant, source string }

// Run keeps the streams of all tenants, on the leader. Each has its own goroutine, so that none waits for another's
// transmitter. Run returns when ctx ends or there is no stream, and leaves no goroutine behind.
func (r *Receiver) Run(ctx context.Context) error {
	type running struct {
		version uint64
		stop    func()
	}
	workers := map[streamKey]running{}
	defer func() {
		for _, w := range workers {
			w.stop()
		}
	}()

	for {
		wanted, err := r.listStreams(ctx)
		if err != nil || len(wanted) == 0 {
			return err
		}

		for key, w := range workers {
			if version, ok := wanted[key]; !ok || version != w.version {
				w.stop()
				delete(workers, key)
			}
		}
		for key, version := range wanted {
			if _, ok := workers[key]; !ok {
				workers[key] = running{version, (&worker{Receiver: r, key: key}).start(ctx)}
			}
		}

		if !rest(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// listStreams returns the streams that should exist with the generations of their sources, and the other stored ones with 0.
func (r *Receiver) listStreams(ctx context.Context) (map[streamKey]uint64, error) {
	v, err := r.View(ctx, state.Stale)
	if err != nil {
		return nil, err
	}

	stored, err := v.SignalStreams()
	all := map[streamKey]uint64{}
	for _, stream := range stored {
		all[streamKey{stream.GetTenant(), stream.GetSource()}] = 0
	}
	v.EachKeyManager(func(m *state.KeyManager) bool {
		if m.GetSignals().GetDelivery() != "" {
			all[streamKey{m.GetTenant(), KeyManagers + m.GetName()}] = m.GetGeneration()
		}
		return true
	})
	v.EachIdentityProvider(func(p *state.IdentityProvider) bool {
		if p.GetSignals().GetDelivery() != "" {
			all[streamKey{p.GetTenant(), IdentityProviders + p.GetName()}] = p.GetGeneration()
		}
		return true
	})

	maps.DeleteFunc(all, func(key streamKey, _ uint64) bool {
		tenant := v.Tenant(key.tenant)
		return tenant.GetDeletion() != nil
	})
	return all, err
}

// worker keeps one stream. Only its own goroutine uses it.
type worker struct {
	*Receiver
	caller         // has no client until the stream is loaded
	key            streamKey
	stream, stored *state.SignalStream

	token      string
	tokenUntil time.Time
	checkAt    time.Time
	checkErr   error
	checkPause time.Duration
	answers    pollRequest // to the events of the last poll
}

// start runs the worker until ctx ends or stop is called. stop waits for it.
func (w *worker) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		for pause := time.Duration(0); rest(ctx, pause); {
			if err := w.work(ctx); err != nil {
				pause = min(max(2*pause, pollEvery), longestPause)
			} else if pause = pollEvery; len(w.answers.Ack) > 0 {
				pause /= 20 // more may be waiting
			}
		}
	})
	return func() {
		cancel()
		done.Wait()
	}
}

// work does what is due, and stores the stream's status if that has changed.
func (w *worker) work(ctx context.Context) error {
	wanted, err := w.load(ctx)
	if err != nil || !wanted {
		return err
	}

	if !w.Now().Before(w.checkAt) {
		w.checkPause = min(max(2*w.checkPause, pollEvery), longestPause)
		w.checkErr = w.checkStream(ctx)
		if w.checkAt = w.Now().Add(w.checkPause); w.checkErr == nil {
			w.checkAt = w.Now().Add(checkEvery)
			w.checkPause = 0
		}
	}

	if w.stream.GetPollUrl() != "" {
		if err = w.poll(ctx); errors.Is(err, errMissing) {
			w.checkAt = time.Time{}
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	w.stream.Error = ""
	if failure := cmp.Or(w.checkErr, err); failure != nil {
		if w.stream.Error = shorten(failure); w.stream.GetError() != w.stored.GetError() {
			w.Log.Warn("a Shared Signals stream fails; access that ends there may go on here", "tenant", w.key.tenant, "source", w.key.source, "err", failure)
		}
	}

	if err := w.save(ctx); err != nil {
		return err
	}
	return err
}

func shorten(err error) string { return strings.ToValidUTF8(fmt.Sprintf("%.600s", err), "?") }

// load sets w.stream from the state and the present settings. It deletes a stream that no longer fits them.
func (w *worker) load(ctx context.Context) (wanted bool, err error) {
	v, err := w.View(ctx, state.Local)
	if err != nil {
		return false, err
	}
	if w.stored, err = v.SignalStream(w.key.tenant, w.key.source); err != nil {
		return false, err
	}
	w.stream = proto.CloneOf(w.stored)

	s := Find(v, w.key.tenant, w.key.source)
	if w.stored != nil && !s.wants(w.stored) {
		if w.client, err = w.clientFor(v, w.stored.GetTls()); err == nil {
			err = w.deleteStream(ctx)
		}
		if err != nil && ctx.Err() == nil {
			w.Log.Warn("cannot delete a Shared Signals stream that is no longer used; delete it at its transmitter", "tenant", w.key.tenant, "source", w.key.source, "err", err)
		}
		w.stream.Settings = nil
		err = w.save(ctx)
		*w = worker{Receiver: w.Receiver, key: w.key} // the next transmitter must not get this one's token
		return false, err
	}

	if !s.isHeard() || s.settings.GetDelivery() == "" {
		return false, nil
	}
	if w.stored == nil {
		*w = worker{Receiver: w.Receiver, key: w.key, stream: s.newStream(s.settings)}
	}

	otherTLS := !proto.Equal(w.stream.GetTls(), s.tls)
	if otherTLS { // these addresses came from a server that may no longer be trusted
		w.stream.PollUrl = ""
		w.stream.JwksUri = ""
		w.checkAt = time.Time{}
	}
	if w.client == nil || otherTLS {
		if w.client, err = w.clientFor(v, s.tls); err != nil {
			return false, err
		}
	}

	issuer, err := w.Issuer(v, s.tenant)
	w.stream.Settings = s.settings
	w.stream.Tls = s.tls
	w.stream.TokenEndpoint = s.newStream(s.settings).GetTokenEndpoint()
	w.stream.PushUrl = oauth.EndpointURL(issuer, Path+s.id+"/events")
	return true, err
}

func (w *worker) save(ctx context.Context) error {
	if ctx.Err() != nil || proto.Equal(w.stream, w.stored) {
		return ctx.Err()
	}

	if err := w.Propose.Commit(ctx, &command.PutSignalStream{Stream: w.stream}); err != nil {
		return err
	}
	w.stored = proto.CloneOf(w.stream)
	return nil
}

// pollRequest is the request of RFC 8936 §2.2.
type pollRequest struct {
	MaxEvents         int                          `json:"maxEvents"`
	ReturnImmediately bool                         `json:"returnImmediately"`
	Ack               []string                     `json:"ack,omitempty"`
	SetErrs           map[string]map[string]string `json:"setErrs,omitempty"`
}

// poll answers the last poll's events, and fetches and applies the next. It leaves an event unanswered, so that it
// comes again, unless its effect is committed or it can never be accepted.
func (w *worker) poll(ctx context.Context) (failure error) {
	var got struct {
		Sets members `json:"sets"`
	}
	w.answers.MaxEvents = maxEvents
	w.answers.ReturnImmediately = true
	err := w.call(ctx, http.MethodPost, w.stream.GetPollUrl(), w.answers, &got)
	w.answers = pollRequest{SetErrs: map[string]map[string]string{}} // if they were lost, their events come again
	if err != nil || len(got.Sets) == 0 {
		return err
	}

	arrivedAt := w.Now()
	v, err := w.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	s := Find(v, w.key.tenant, w.key.source)
	if !s.isHeard() || !s.wants(w.stream) {
		return nil
	}

	// A refused event must leave the transmitter's queue, or enough of them would hide all later ones.
	succeeded := func(id string, err error) bool {
		if refusal, ok := errors.AsType[*RefusedError](err); ok {
			w.answers.SetErrs[id] = refusal.Body()
			w.stream.LastRefusal = shorten(refusal)
		} else {
			failure = cmp.Or(failure, err)
		}
		return err == nil
	}

	verified := map[string]*message{}
	for id := range got.Sets {
		if m, err := w.verifyEvents(ctx, v, s, get[string](got.Sets, id), arrivedAt); succeeded(id, err) {
			verified[id] = m
		}
	}

	// The events of a poll have no order. Times decide between those about one account, and in a tie it stays disabled.
	for _, enables := range []bool{true, false} {
		for id, m := range verified {
			if enables != slices.ContainsFunc(m.signals, func(s federation.Signal) bool { return s.Effect == federation.EnableAccount }) {
				continue
			}
			if succeeded(id, w.apply(ctx, s, m)) {
				w.answers.Ack = append(w.answers.Ack, id)
			}
		}
	}
	return failure
}
