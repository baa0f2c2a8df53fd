package gatewayserver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptrace"
	"strings"
)

// delivery tells whether a backend can have got a request. A call of which it has certainly got nothing is free.
type delivery struct {
	trace httptrace.ClientTrace

	conn          net.Conn // of the latest attempt, or nil
	writtenBefore int64    // bytes on it
	wasSentBefore bool     // by an earlier attempt
}

// watch returns the context with which to send the request.
func (d *delivery) watch(ctx context.Context) context.Context {
	d.trace.GotConn = func(info httptrace.GotConnInfo) { // in the goroutine of RoundTrip
		d.wasSentBefore = d.mayBeSent()
		d.conn = info.Conn
		d.writtenBefore, _ = countWritten(info.Conn)
	}
	return httptrace.WithClientTrace(ctx, &d.trace)
}

// mayBeSent is false if no attempt has had a connection that took a byte.
func (d *delivery) mayBeSent() bool {
	if d.conn == nil || d.wasSentBefore {
		return d.wasSentBefore
	}
	if secured, ok := d.conn.(*tls.Conn); ok && secured.ConnectionState().NegotiatedProtocol == "h2" {
		return true // it may still be writing the request
	}
	written, isKnown := countWritten(d.conn)
	return !isKnown || written > d.writtenBefore
}

func countWritten(conn net.Conn) (bytes int64, isKnown bool) {
	switch conn := conn.(type) {
	case *backendConn:
		return conn.written.Load(), true
	case *tls.Conn:
		return countWritten(conn.NetConn())
	}
	return 0, false
}

// hasFailed reports whether the request, which has ended with err, was never sent.
func (d *delivery) hasFailed(err error) bool {
	// In TLS 1.3, a server that asks for a client's certificate refuses only after the client has finished its handshake.
	failure, _ := errors.AsType[*net.OpError](err)
	tlsAlert := failure != nil && failure.Op == "remote error"
	return !d.mayBeSent() || tlsAlert || isUnsent(err)
}

// isUnsent reports whether an error of the transport says that the backend has not taken the request. net/http exports none of them.
func isUnsent(err error) bool {
	const (
		closedBefore = "http: server closed idle connection"
		streamUnread = "http2: Transport: cannot retry err" // after GOAWAY or REFUSED_STREAM (RFC 9113 §8.7)
	)
	// TLS returns net.ErrClosed if the backend's alert has closed the connection first. net/http wraps it if it had written a byte.
	text := err.Error()
	return text == closedBefore || text == net.ErrClosed.Error() || strings.HasPrefix(text, streamUnread) || hasTooManyHeaders(err)
}
