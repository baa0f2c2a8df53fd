package gateway

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"
)

// delivery tells whether a backend can have got a request. A call of which it has certainly got nothing is free.
type delivery struct {
	trace         httptrace.ClientTrace
	hadConnection atomic.Bool
}

// watch returns the context with which to send the request.
func (d *delivery) watch(ctx context.Context) context.Context {
	// WroteHeaders would be too late: over HTTP/2, the backend may have them, and the caller hang up, before that is called.
	d.trace.GotConn = func(httptrace.GotConnInfo) { d.hadConnection.Store(true) }
	return httptrace.WithClientTrace(ctx, &d.trace)
}

// hasFailed reports whether the request, which has ended with err, was never sent.
func (d *delivery) hasFailed(err error) bool {
	// In TLS 1.3, a server that asks for a client's certificate refuses only after the client has finished its handshake.
	failure, _ := errors.AsType[*net.OpError](err)
	tlsAlert := failure != nil && failure.Op == "remote error"
	return !d.hadConnection.Load() || tlsAlert || hasTooManyHeaders(err)
}
