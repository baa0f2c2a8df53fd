package cluster

import (
	"context"
	"errors"
	"sync"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/tracing"
)

// Many requests share one message to the leader. The message names the spans of the traced ones, and the leader
// records its work in each of these traces.

// maxSharedSpans limits the spans that one message causes.
const maxSharedSpans = 512

// sharedSpans are the leader's spans for one message.
type sharedSpans []tracing.Span

func (e *env) startSharedSpans(name string, traceparents []string) (spans sharedSpans) {
	if e.cfg.Tracer == nil {
		return nil
	}
	for _, parent := range traceparents[:min(len(traceparents), maxSharedSpans)] {
		_, span := e.cfg.Tracer.StartServer(tracing.WithTraceparent(context.Background(), parent), name)
		spans = append(spans, span)
	}
	return spans
}

func (spans sharedSpans) end(err error) {
	for _, span := range spans {
		endSpan(span, err)
	}
}

func endSpan(span tracing.Span, err error) {
	switch {
	case err == nil:
	case errors.Is(err, command.ErrOutcomeUnknown), errors.Is(err, errUnknown):
		span.Fail(outcomeUnknown)
	default:
		span.Fail(outcomeNotDone)
	}
	span.End()
}

// tracedReads names the spans of the reads that wait for the next read index.
type tracedReads struct {
	mu           sync.Mutex
	traceparents []string
}

// startReadSpan begins the span of a linearizable read.
func (r *reader) startReadSpan(ctx context.Context) tracing.Span {
	_, span := tracing.Start(ctx, "raft read")
	if t := &r.traced; span.IsRecording() && !r.group.isLeader() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if len(t.traceparents) < maxSharedSpans {
			t.traceparents = append(t.traceparents, span.Traceparent())
		}
	}
	return span
}

func (t *tracedReads) take() (traceparents []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	traceparents, t.traceparents = t.traceparents, nil
	return traceparents
}
