package tracing

import (
	"net/http"
	"strconv"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// SetRequest names the span of an HTTP request. route is a pattern such as /users/{id}, or empty.
func (s Span) SetRequest(method, route string) {
	if s.span == nil {
		return
	}
	name := method
	switch method {
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS":
	default:
		name, method = "HTTP", "_OTHER"
	}
	if route != "" {
		name += " " + route
	}
	s.span.SetName(name)
	s.SetText("http.request.method", method)
	s.SetText("http.route", route)
}

// SetStatus records the status of an HTTP response. From 500 on, the span has failed.
func (s Span) SetStatus(status int) {
	s.SetNumber("http.response.status_code", status)
	if status >= http.StatusInternalServerError {
		s.Fail(strconv.Itoa(status))
	}
}

// Send calls send, and records the time until the response's headers as a span in the trace of r's context. It
// adds no header, so it suits the servers of third parties.
func Send(r *http.Request, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	ctx, span := StartClient(r.Context(), "HTTP")
	if !span.IsRecording() {
		return send(r)
	}
	defer span.End()

	span.SetRequest(r.Method, "")
	span.SetText("server.address", r.URL.Hostname())
	if port, err := strconv.Atoi(r.URL.Port()); err == nil {
		span.SetNumber("server.port", port)
	}

	response, err := send(r.WithContext(ctx))
	if err != nil {
		span.Fail("no_response")
		return nil, err
	}
	span.SetStatus(response.StatusCode)
	return response, nil
}

// WrapTransport returns a transport that works like Send, and also lets the server continue the trace.
func (t *Tracer) WrapTransport(base http.RoundTripper) http.RoundTripper {
	if t == nil {
		return base
	}
	return transport{base, t.propagator}
}

type transport struct {
	base       http.RoundTripper
	propagator propagation.TextMapPropagator
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return Send(r, t.sendWithTrace)
}

// sendWithTrace adds no tracestate. A client could make it too large for a node, and a proxied request still has its own.
func (t transport) sendWithTrace(r *http.Request) (*http.Response, error) {
	if parent := trace.SpanContextFromContext(r.Context()); parent.IsValid() {
		r = r.Clone(r.Context())
		ctx := trace.ContextWithSpanContext(r.Context(), parent.WithTraceState(trace.TraceState{}))
		t.propagator.Inject(ctx, propagation.HeaderCarrier(r.Header))
	}
	return t.base.RoundTrip(r)
}
