// Package tracing records OpenTelemetry spans (ADR 41). It links only the API; package export sends them.
//
// A span never holds a path, a query, a body, a header with a credential or the text of an error, because each
// of them can quote a secret.
package tracing

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

const (
	scope   = "github.com/keyraft/keyraft"
	maxText = 256 // bytes of an attribute's value
)

// Tracer begins the spans of the requests that arrive at a process. A nil Tracer means that tracing is off, and
// its methods do nothing. It is safe for concurrent use.
type Tracer struct {
	tracer     trace.Tracer
	propagator propagation.TextMapPropagator
}

// New returns a Tracer that reads and writes the trace's HTTP headers with propagator.
func New(provider trace.TracerProvider, propagator propagation.TextMapPropagator) *Tracer {
	return &Tracer{provider.Tracer(scope), propagator}
}

// Extract returns ctx with the trace that a request's headers name, if any. header looks one up by its
// lower-case name.
func (t *Tracer) Extract(ctx context.Context, header func(name string) string) context.Context {
	if t == nil {
		return ctx
	}
	return baggage.ContextWithoutBaggage(t.propagator.Extract(ctx, headerReader(header)))
}

type headerReader func(name string) string

func (h headerReader) Get(name string) string { return h(name) }
func (headerReader) Set(_, _ string)          {}
func (headerReader) Keys() []string           { return nil }

// StartServer begins the span of an incoming request, in the trace of ctx or in a new one.
func (t *Tracer) StartServer(ctx context.Context, name string) (context.Context, Span) {
	if t == nil {
		return ctx, Span{}
	}
	ctx, _ = t.tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
	return ctx, SpanOf(ctx)
}

// HasTrace reports whether ctx belongs to a trace, sampled or not.
func HasTrace(ctx context.Context) bool { return trace.SpanContextFromContext(ctx).IsValid() }

// Start begins the span for a step of a request. It does nothing unless the span of ctx is being recorded, so
// background work makes no traces.
func Start(ctx context.Context, name string) (context.Context, Span) {
	return startChild(ctx, name, trace.SpanKindInternal)
}

// StartClient is like Start, for a call to another process.
func StartClient(ctx context.Context, name string) (context.Context, Span) {
	return startChild(ctx, name, trace.SpanKindClient)
}

func startChild(ctx context.Context, name string, kind trace.SpanKind) (context.Context, Span) {
	parent := trace.SpanFromContext(ctx)
	if !parent.IsRecording() {
		return ctx, Span{}
	}
	ctx, _ = parent.TracerProvider().Tracer(scope).Start(ctx, name, trace.WithSpanKind(kind))
	return ctx, SpanOf(ctx)
}

// Span is one step in a trace. The zero value records nothing. It is safe for concurrent use.
type Span struct{ span trace.Span }

// SpanOf returns the current span of ctx.
func SpanOf(ctx context.Context) Span {
	if span := trace.SpanFromContext(ctx); span.IsRecording() {
		return Span{span}
	}
	return Span{}
}

// IsRecording reports whether the span will be exported.
func (s Span) IsRecording() bool { return s.span != nil }

// SetText sets an attribute to a shortened copy of value, unless that is empty.
func (s Span) SetText(key, value string) {
	if s.span != nil && value != "" {
		// One string with invalid UTF-8 would make the export of the whole batch fail.
		s.span.SetAttributes(attribute.String(key, strings.ToValidUTF8(strings.Clone(value[:min(len(value), maxText)]), "?")))
	}
}

// SetNumber sets an attribute.
func (s Span) SetNumber(key string, value int) {
	if s.span != nil {
		s.span.SetAttributes(attribute.Int(key, value))
	}
}

// Fail marks the span as failed. kind is one of a few fixed words, and never the text of an error.
func (s Span) Fail(kind string) {
	if s.span != nil {
		s.span.SetStatus(codes.Error, "")
		s.SetText("error.type", kind)
	}
}

// End ends the span.
func (s Span) End() {
	if s.span != nil {
		s.span.End()
	}
}

const traceparent = "traceparent"

// Traceparent names the span for another node (W3C Trace Context §3.2). It returns "" if the span is not recorded.
func (s Span) Traceparent() string {
	if s.span == nil {
		return ""
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(trace.ContextWithSpan(context.Background(), s.span), carrier)
	return carrier[traceparent]
}

// WithTraceparent returns ctx with the trace that a result of Span.Traceparent names.
func WithTraceparent(ctx context.Context, parent string) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{traceparent: parent})
}
