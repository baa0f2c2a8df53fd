package keymanagers

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/keyraft/keyraft/internal/net/outbound"
)

type unansweredKey struct{}

// OnUnansweredWrite returns a context with which connectors call report whenever they give up on a write that the server
// may still apply. Their errors cannot tell that, because a later attempt may succeed. report must be safe for
// concurrent use.
func OnUnansweredWrite(ctx context.Context, report func()) context.Context {
	return context.WithValue(ctx, unansweredKey{}, report)
}

// ReportUnansweredWrite calls the function given to OnUnansweredWrite, if any. HTTP does so for the connectors that use it.
func ReportUnansweredWrite(ctx context.Context) {
	if report, ok := ctx.Value(unansweredKey{}).(func()); ok {
		report()
	}
}

// callOnce makes one attempt at c, and reports it if it is a write without a clear answer.
func (h *HTTP) callOnce(ctx context.Context, c *Call, r *outbound.Request) (*outbound.Response, error) {
	if c.Method == http.MethodGet || c.Form != nil { // forms are about tokens, and change no client
		return h.out.Call(ctx, *r)
	}
	var hasConnected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { hasConnected.Store(true) }}
	answer, err := h.out.Call(httptrace.WithClientTrace(ctx, trace), *r)
	if hasConnected.Load() && (err != nil || isServerFailure(answer, nil)) { // the status may be that of a proxy that has given up
		ReportUnansweredWrite(ctx)
	}
	return answer, err
}
