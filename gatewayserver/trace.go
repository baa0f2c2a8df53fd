package gatewayserver

import (
	"cmp"
	"context"
	"net/http"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/valyala/fasthttp"
	"google.golang.org/grpc/metadata"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/tracing"
)

// startCheckSpan begins the span of a check that a proxy asks for by HTTP.
func (s *Server) startCheckSpan(c *fasthttp.RequestCtx, in *inputs) (span tracing.Span) {
	if s.cfg.Tracer != nil {
		ctx := s.cfg.Tracer.Extract(context.Background(), func(name string) string { return string(c.Request.Header.Peek(name)) })
		in.trace, span = s.cfg.Tracer.StartServer(ctx, "check")
	}
	return span
}

// startGRPCSpan begins the span of a check by gRPC. An Envoy that traces names its own span in the metadata.
// Otherwise the client's headers count.
func (s *Server) startGRPCSpan(call context.Context, request *authv3.AttributeContext_HttpRequest, in *inputs) (span tracing.Span) {
	if s.cfg.Tracer == nil {
		return span
	}
	ctx := s.cfg.Tracer.Extract(context.Background(), func(name string) string {
		for _, h := range request.GetHeaderMap().GetHeaders() {
			if h.GetKey() == name {
				return cmp.Or(string(h.GetRawValue()), h.GetValue())
			}
		}
		return request.GetHeaders()[name]
	})
	ctx = s.cfg.Tracer.Extract(ctx, func(name string) string { return cmp.Or(metadata.ValueFromIncomingContext(call, name)...) })
	in.trace, span = s.cfg.Tracer.StartServer(ctx, "check")
	return span
}

// traceCaller adds an accepted caller to the request's span.
func (in *inputs) traceCaller(who *core.Identity) {
	if in.trace != nil {
		span := tracing.SpanOf(in.trace)
		span.SetText("keyraft.api", in.values[inAPI])
		span.SetText("keyraft.tenant", who.Tenant)
		span.SetText("keyraft.client_id", who.ClientID)
	}
}

// traceRefusal adds a refusal, after its Clean, to the request's span.
func (in *inputs) traceRefusal(r *refusals.Record) {
	if in.trace == nil {
		return
	}
	span := tracing.SpanOf(in.trace)
	span.SetText("keyraft.api", r.API)
	span.SetText("keyraft.reason", r.Reason)
	span.SetText("keyraft.request_id", r.RequestID)
	if r.Status >= http.StatusInternalServerError {
		span.Fail(r.Reason)
	}
}

// traceRequests gives each request to the reverse proxy a span, which lasts until the end of the response.
func traceRequests(tracer *tracing.Tracer, next http.Handler) http.Handler {
	if tracer == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, span := tracer.StartServer(tracer.Extract(r.Context(), r.Header.Get), "HTTP")
		defer span.End()
		span.SetRequest(r.Method, "")
		next.ServeHTTP(tracedResponse{w, span}, r.WithContext(ctx))
	})
}

type tracedResponse struct {
	http.ResponseWriter
	span tracing.Span
}

func (w tracedResponse) WriteHeader(status int) {
	w.span.SetStatus(status)
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w tracedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
