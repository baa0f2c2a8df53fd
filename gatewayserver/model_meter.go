package gatewayserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/gatewayserver/modelusage"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

// hangUpWait is for how long the proxy waits for the usage of a call whose caller has left. The model goes on writing meanwhile.
const hangUpWait = 4 * time.Second

var errNoUsageInTime = errors.New("the caller has left, and the answer has not ended since")

// modelMeter charges one forwarded call to a model.
type modelMeter struct {
	*modelusage.Meter
	request *modelRequest
	call    core.Call
	model   string // empty unless the caller's plan lists it

	ctx        context.Context // for the request to the backend; it outlasts the caller's
	cancel     context.CancelCauseFunc
	unwatch    func() bool
	callerLeft sync.Once
}

// startModelMeter returns a meter that follows an exchange. Call its close when the handler ends.
func startModelMeter(x *exchange) *modelMeter {
	in, caller := x.in, x.r.Context()
	m := &modelMeter{request: in.model, call: in.call}
	if slices.Contains(in.call.Models(), in.model.Model) {
		m.model = in.model.Model
	}
	m.Meter = modelusage.NewMeter(in.model.Request, m)

	m.ctx, m.cancel = context.WithCancelCause(context.WithoutCancel(caller))
	m.unwatch = context.AfterFunc(caller, m.noteCallerLeft)
	x.ctx = m.ctx
	if in.model.openOwnBody != nil {
		x.transport = optionalUsage{x.transport, m}
	}

	x.onRequest = func(out *http.Request) *http.Request { return out.WithContext(m.Prepare(out.Context(), out.Header)) }
	x.onAnswer = func(response *http.Response) {
		m.watch(response)
		if caller.Err() != nil { // the answer has come only for its usage
			in.outcome.noteCallerGone()
		}
	}
	x.onEnd = func() { m.Finish(x.guard.ctx.Err() != nil && !x.guard.hasTimedOut()) }
	return m
}

func (m *modelMeter) close() {
	m.unwatch()
	m.cancel(nil)
}

// Charge is for modelusage.Payer.
func (m *modelMeter) Charge(tokens core.Tokens, isEstimate bool) {
	m.call.ChargeModelTokens(m.model, tokens, isEstimate)
}

// Settle is for modelusage.Payer.
func (m *modelMeter) Settle(cost int64) { m.request.reservation.Release(cost) }

// noteCallerLeft ends the request to the backend. If that is at work, it gets a moment to state what the call has cost.
func (m *modelMeter) noteCallerLeft() {
	m.callerLeft.Do(func() {
		if !m.request.endpoint.IsRead() || !m.IsSent() {
			m.cancel(nil)
			return
		}

		timer := time.AfterFunc(hangUpWait, func() { m.cancel(errNoUsageInTime) })
		context.AfterFunc(m.ctx, func() { timer.Stop() })
	})
}

// watch makes a response's body charge its tokens, also those that the caller does not wait for.
func (m *modelMeter) watch(response *http.Response) {
	m.Watch(response)
	if m.request.endpoint.IsRead() && !m.IsFinished() {
		response.Body = &awaitedBody{ReadCloser: response.Body, meter: m}
	}
}

// awaitedBody is an answer that is read on if it is closed before its end.
type awaitedBody struct {
	io.ReadCloser
	meter *modelMeter
}

func (b *awaitedBody) Close() error {
	if !b.meter.IsFinished() {
		b.meter.noteCallerLeft()
		_, _ = io.Copy(io.Discard, b.ReadCloser) // after an error, the rest is estimated
	}
	return b.ReadCloser.Close()
}

// optionalUsage sends a call again as the caller has written it, if the server refuses the stream_options that the proxy has added.
type optionalUsage struct {
	next  http.RoundTripper
	meter *modelMeter
}

func (t optionalUsage) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusBadRequest && response.StatusCode != http.StatusUnprocessableEntity {
		return response, nil
	}

	start, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBody)) // the next read has the error again
	if !bytes.Contains(start, []byte("stream_options")) && !bytes.Contains(start, []byte("include_usage")) {
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(start), response.Body), response.Body}
		return response, nil
	}
	_ = response.Body.Close()

	retry := r.Clone(r.Context())
	retry.GetBody = t.meter.request.openOwnBody
	retry.Body, _ = retry.GetBody() // from setBody
	retry.ContentLength = t.meter.request.ownSize
	t.meter.KeepAllEvents()
	return t.next.RoundTrip(retry)
}
