package httpapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/tracing"
)

// startSpan begins the span of a request, and adds it to the request's context. Health checks and the polls of
// gateways never stop, so they get a span only within their caller's trace.
func (s *Server) startSpan(c *fasthttp.RequestCtx, r *request) {
	ctx := s.cfg.Tracer.Extract(r.deadline.base, func(name string) string { return string(c.Request.Header.Peek(name)) })
	routine := r.match.class == Ops || r.match.class == Gateway
	if !routine || tracing.HasTrace(ctx) {
		r.deadline.base, r.span = s.cfg.Tracer.StartServer(ctx, "HTTP")
	}
}

func (s *Server) endSpan(c *fasthttp.RequestCtx, r *request) {
	if !r.span.IsRecording() {
		return
	}
	r.span.SetRequest(methodName(c.Method()), r.routePattern())
	r.span.SetStatus(c.Response.StatusCode())
	r.span.SetText("client.address", ClientIP(c))
	r.span.SetText("keyraft.request_id", RequestID(c))
	r.span.SetText("keyraft.tenant", s.tenantForLog(TenantID(c)))
	r.span.End()
	r.span = tracing.Span{}
}
