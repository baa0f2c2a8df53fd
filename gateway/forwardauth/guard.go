package forwardauth

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/gateway"
)

// The gateway confirms a revocation only after its requests have ended, so no peer may delay their end for long.
const (
	clientGrace   = time.Second     // for a client to read the end of its response
	cancelTimeout = 2 * time.Second // for an MCP server to accept the cancellation of a call
)

// Before MCP 2026-07-28, a call goes on when its client leaves, and the proxy cannot see its end. The proxy watches
// the token for a while longer. A call for which it has no memory left is cancelled at once.
const (
	abandonedWatch  = time.Hour
	abandonedMemory = 64 << 20 // bytes for all such calls
	callOverhead    = 64 << 10 // bytes that a call is taken to need beside its body
)

// guard ends a proxied request, in both directions, when its token no longer allows it.
type guard struct {
	ctx     context.Context // of the request to the upstream; its cause may be a *gateway.Refusal
	cancel  context.CancelCauseFunc
	proxy   *proxy
	client  *http.ResponseController
	request gateway.Request
	release func()
	call    *http.Request         // to an MCP server that does not notice a closed connection; else nil
	done    chan struct{}         // closed when the request has ended at both peers
	stopped chan *gateway.Refusal // gets the reason from stop

	mu      sync.Mutex
	ended   bool // client must not be used any more
	reading bool // a goroutine may be waiting for data from the client
}

// startGuard starts to watch the token of an accepted request. Call finish before the handler returns. The
// error is a *gateway.Refusal.
func (p *proxy) startGuard(w http.ResponseWriter, r *http.Request, request gateway.Request) (*guard, error) {
	g := &guard{proxy: p, client: http.NewResponseController(w), request: request, done: make(chan struct{}), stopped: make(chan *gateway.Refusal, 1)}
	g.ctx, g.cancel = context.WithCancelCause(r.Context())
	var err error
	if g.release, err = p.Gateway.Watch(g.ctx, request, g.stop); err != nil {
		g.cancel(nil)
		return nil, err
	}
	return g, nil
}

// stop ends the request and waits for that.
func (g *guard) stop(refused *gateway.Refusal) {
	g.stopped <- refused
	g.interrupt(refused)
	// A write to a blocked HTTP/2 or TLS connection can outlast its deadline. recheck lets nothing new pass.
	limit := time.NewTimer(clientGrace + cancelTimeout)
	defer limit.Stop()
	select {
	case <-g.done:
	case <-limit.C:
	}
}

// interrupt wakes everything that waits for the upstream or the client.
func (g *guard) interrupt(cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended {
		return
	}
	g.ended = true
	g.cancel(cause)
	_ = g.client.SetWriteDeadline(time.Now().Add(clientGrace)) // fails only on a closed connection
	if g.reading {
		_ = g.client.SetReadDeadline(time.Now())
	}
}

func (g *guard) setReading(on bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reading = on
	if on && g.ended {
		_ = g.client.SetReadDeadline(time.Now())
	}
}

func (g *guard) finish() {
	g.mu.Lock()
	g.ended = true
	g.mu.Unlock()
	cause := context.Cause(g.ctx) // nil if the response is complete
	g.cancel(nil)
	over := func() {
		g.release()
		close(g.done)
	}
	if cause == nil || g.call == nil {
		over()
		return
	}
	go func() { // the client need not wait for this
		defer over()
		if refused, ok := errors.AsType[*gateway.Refusal](cause); ok {
			g.cancelCalls(refused.Message)
			return
		}
		g.watchAbandonedCall()
	}()
}

// watchAbandonedCall cancels a call without a client if its token ends.
func (g *guard) watchAbandonedCall() {
	size := g.call.ContentLength + callOverhead
	defer g.proxy.abandoned.Add(-size)
	if g.proxy.abandoned.Add(size) > abandonedMemory {
		g.cancelCalls("the client has left")
		return
	}
	select {
	case refused := <-g.stopped:
		g.cancelCalls(refused.Message)
	case <-time.After(abandonedWatch):
	case <-g.proxy.server.running.Done():
	}
}

// cancelCalls tells the MCP server to stop working on the request (MCP 2025-11-25, "Cancellation").
func (g *guard) cancelCalls(reason string) {
	ctx, cancel := context.WithTimeout(context.Background(), cancelTimeout)
	defer cancel()
	const method = "notifications/cancelled"
	for _, id := range g.request.MCP.IDsToCancel() {
		body, _ := json.Marshal(map[string]any{ // the ID is valid JSON
			"jsonrpc": "2.0", "method": method, "params": map[string]any{"requestId": id, "reason": reason},
		})
		notice := g.call.Clone(ctx) // with the call's session and identity
		notice.Body = io.NopCloser(bytes.NewReader(body))
		notice.ContentLength = int64(len(body))
		notice.Header.Del("Mcp-Name")
		if notice.Header.Get("Mcp-Method") != "" {
			notice.Header.Set("Mcp-Method", method)
		}
		response, err := g.proxy.transport.RoundTrip(notice)
		if err != nil {
			g.proxy.server.cfg.Logger.Warn("an MCP server was not told to cancel a call; the call may go on", "api", g.request.API, "error", err)
			return
		}
		_ = response.Body.Close()
	}
}

// recheck interrupts the request and returns an error if its token no longer allows it. All data is checked
// on its way, so that none passes between an event and the end of the request.
func (g *guard) recheck() error {
	err := g.proxy.Gateway.Recheck(g.ctx, g.request)
	if err != nil {
		g.interrupt(err)
		return err
	}
	return context.Cause(g.ctx)
}

// watchRequest guards the body of the request to the upstream.
func (g *guard) watchRequest(out *http.Request, route gateway.Route) {
	switch {
	case route.MCP && len(g.request.MCP.IDsToCancel()) > 0:
		g.call = out.Clone(g.ctx)
	case !route.MCP && out.Body != nil: // the proxy has already read the body for an MCP server
		g.setReading(true)
		out.Body = &guardedUpload{out.Body, g}
	}
}

// watchResponse guards a response. An event stream also ends when the gateway stops, because it would never
// end by itself.
func (g *guard) watchResponse(response *http.Response) error {
	if backend, ok := response.Body.(io.ReadWriteCloser); ok && response.StatusCode == http.StatusSwitchingProtocols {
		g.setReading(true)
		response.Body = &guardedSocket{guardedBody{ReadCloser: backend, guard: g}, backend}
		return g.recheck()
	}
	body := &guardedBody{ReadCloser: response.Body, guard: g}
	if strings.HasPrefix(strings.ToLower(response.Header.Get("Content-Type")), "text/event-stream") {
		body.events = true
		release := context.AfterFunc(g.proxy.server.running, func() { g.cancel(nil) })
		context.AfterFunc(g.ctx, func() { release() })
	}
	response.Body = body
	return g.recheck()
}

type guardedUpload struct {
	io.ReadCloser
	guard *guard
}

func (u *guardedUpload) Read(into []byte) (int, error) {
	n, err := u.ReadCloser.Read(into)
	if err != nil {
		u.guard.setReading(false)
	}
	if refused := u.guard.recheck(); refused != nil { // also at the end, which would complete the request
		return 0, refused
	}
	return n, err
}

type guardedBody struct {
	io.ReadCloser
	guard  *guard
	events bool // the body is an event stream
}

// Read drops data that arrives after the token has ended. An event stream then ends normally, and the client
// connects again. Any other body fails, so that the client does not take a part for the whole.
func (b *guardedBody) Read(into []byte) (int, error) {
	n, err := b.ReadCloser.Read(into)
	if n > 0 && b.guard.recheck() == nil || n == 0 && b.guard.ctx.Err() == nil {
		return n, err
	}
	if b.events {
		return 0, io.EOF
	}
	return 0, context.Canceled
}

// guardedSocket is the upstream's side of a WebSocket.
type guardedSocket struct {
	guardedBody
	backend io.Writer
}

func (s *guardedSocket) Write(data []byte) (int, error) {
	if err := s.guard.recheck(); err != nil {
		return 0, err
	}
	return s.backend.Write(data)
}

// CloseWrite passes on that the client has finished sending.
func (s *guardedSocket) CloseWrite() error {
	if half, ok := s.backend.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
