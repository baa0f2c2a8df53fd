package gatewayserver

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// The gateway confirms a revocation only after its requests have ended, so no peer may delay their end for long.
const (
	clientGrace   = time.Second     // for a client to read the end of its response
	cancelTimeout = 2 * time.Second // for an MCP server to accept the cancellation of a call
)

// guard ends a proxied request, in both directions, when its token no longer allows it.
type guard struct {
	ctx     context.Context // of the request to the backend; its cause may be a *core.Refusal
	cancel  context.CancelCauseFunc
	proxy   *proxy
	backend backend
	client  *http.ResponseController
	request core.Request
	caller  *core.Identity // of call
	release func()
	freeIDs func()             // ends the claim on the request's JSON-RPC IDs
	cuts    []func() bool      // each undoes a call of cutAfter
	call    *http.Request      // to an MCP server that does not notice a closed connection; else nil
	done    chan struct{}      // closed when the request has ended at both peers
	stopped chan *core.Refusal // gets the first reason from stop

	mu      sync.Mutex
	ended   bool // client must not be used any more
	reading bool // a goroutine may be waiting for data from the client

	upload         atomic.Bool // a part of the request's body is still unread
	isUploadBroken atomic.Bool // the client has not sent it properly

	answerTimer answerTimer
	delivery    delivery
}

// startGuard starts to watch the token of an accepted request. Call finish before the handler returns. The request
// to the backend ends with ctx. The error is a *core.Refusal.
func (p *proxy) startGuard(
	ctx context.Context, w http.ResponseWriter, r *http.Request, backend backend, request core.Request,
) (*guard, error) {
	g := &guard{
		proxy: p, client: http.NewResponseController(w), request: request, done: make(chan struct{}), stopped: make(chan *core.Refusal, 1),
	}
	var err error
	if g.freeIDs, err = p.calls.claim(backend.route.Backend.Host, r.Header, match.RequestIDs(request.MCP)); err != nil {
		return nil, err
	}
	g.ctx, g.cancel = context.WithCancelCause(ctx)
	g.backend = backend
	if g.release, err = p.Gateway.Watch(g.ctx, request, g.stop); err != nil {
		g.cancel(nil)
		g.freeIDs()
		return nil, err
	}
	p.open.Add(1)
	g.cutAfter(p.serving)
	return g, nil
}

// cutAfter interrupts the request when a phase of the gateway's life ends.
func (g *guard) cutAfter(phase context.Context) {
	g.cuts = append(g.cuts, context.AfterFunc(phase, func() { g.interrupt(newShutdownRefusal()) }))
}

func (g *guard) isMCP() bool { return g.backend.route.API.MCP != nil }

// isCut reports whether the gateway has ended the request.
func (g *guard) isCut() bool {
	_, isCut := errors.AsType[*core.Refusal](context.Cause(g.ctx))
	return isCut
}

// stop ends the request and waits for that.
func (g *guard) stop(refused *core.Refusal) {
	select {
	case g.stopped <- refused:
	default: // another token of the stream has ended first
	}
	g.interrupt(refused)
	// A write to a blocked HTTP/2 or TLS connection can outlast its deadline. recheck lets nothing new pass.
	select {
	case <-g.done:
	case <-time.After(clientGrace + cancelTimeout):
	}
}

// interrupt wakes everything that waits for the backend or the client.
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

func (g *guard) setReading(reading bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reading = reading
	if reading && g.ended {
		_ = g.client.SetReadDeadline(time.Now())
	}
}

// endUpload drops what is left of a body that the backend did not wait for. net/http would wait for it without
// a limit.
func (g *guard) endUpload(body io.Closer) {
	if g.upload.Load() && g.ctx.Err() == nil {
		_ = g.client.Flush() // the client has gone
		_ = g.client.SetReadDeadline(time.Now().Add(clientGrace))
		_ = body.Close()
	}
}

func (g *guard) finish() {
	g.answerTimer.stop()
	g.mu.Lock()
	g.ended = true
	g.mu.Unlock()

	cause := context.Cause(g.ctx) // nil if the response is complete
	g.cancel(nil)
	for _, undo := range g.cuts {
		undo()
	}

	finish := func() {
		g.freeIDs()
		g.release()
		g.proxy.open.Add(-1)
		close(g.done)
	}
	if cause == nil || g.call == nil {
		finish()
		return
	}

	go func() { // the client need not wait for this
		defer finish()
		if refused, ok := errors.AsType[*core.Refusal](cause); ok {
			g.cancelCalls(refused.Message)
			return
		}
		g.watchAbandonedCall()
	}()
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

// watchRequest guards the body of the request to the backend, and the wait for its answer.
func (g *guard) watchRequest(out *http.Request, caller *core.Identity) {
	g.limitWait()
	switch {
	case g.isMCP() && len(match.IDsToCancel(g.request.MCP)) > 0:
		g.call = out
		g.caller = caller
	case !g.isMCP() && out.Body != nil: // the proxy has already read the body for an MCP server
		g.setReading(true)
		g.upload.Store(true)
		out.Body = &guardedUpload{out.Body, g}
	}
}

// watchResponse guards a response. A stream on which a client only listens to an MCP server would never end by
// itself, so a shutdown does not wait for it. Any other stream may end in time.
func (g *guard) watchResponse(response *http.Response) error {
	g.answerTimer.stop()
	if backend, ok := response.Body.(io.ReadWriteCloser); ok && response.StatusCode == http.StatusSwitchingProtocols {
		g.setReading(true)
		g.upload.Store(false)
		response.Body = &guardedSocket{guardedBody{ReadCloser: backend, guard: g}, backend}
		return g.recheck()
	}
	if g.upload.Load() {
		response.Header.Set("Connection", "close") // the rest of the body must never be read as the next request
	}
	response.Body = &guardedBody{ReadCloser: response.Body, guard: g}
	if !isEventStream(response.Header.Get("Content-Type")) {
		return g.recheck()
	}
	listens := g.request.Method == http.MethodGet && g.isMCP()
	if listens || match.IsMCPSubscription(g.request.MCP) {
		g.cutAfter(g.proxy.server.running)
	}
	needsLastMessage := listens || len(match.RequestIDs(g.request.MCP)) > 0
	if g.isMCP() && isEditable(response) && needsLastMessage {
		response.Body = &mcpStream{ReadCloser: response.Body, guard: g, tail: "\n\n"}
	}
	return g.recheck()
}

// isEditable reports whether the proxy can add or replace text in the body.
func isEditable(response *http.Response) bool {
	return response.ContentLength < 0 && response.Header.Get("Content-Encoding") == ""
}

func isEventStream(mediaType string) bool {
	return strings.HasPrefix(strings.ToLower(mediaType), "text/event-stream")
}

type guardedUpload struct {
	io.ReadCloser
	guard *guard
}

func (u *guardedUpload) Read(into []byte) (int, error) {
	u.guard.answerTimer.pause()
	n, err := u.ReadCloser.Read(into)
	u.guard.answerTimer.restart()

	if err == io.EOF {
		u.guard.upload.Store(false)
	} else if err != nil {
		u.guard.isUploadBroken.Store(true)
	}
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
	guard *guard
}

// Read drops data that arrives after the token has ended. It then fails, which aborts the response, so that the
// client does not take a part for the whole.
func (b *guardedBody) Read(into []byte) (int, error) {
	n, err := b.ReadCloser.Read(into)
	if n > 0 && b.guard.recheck() != nil || b.guard.ctx.Err() != nil {
		return 0, context.Canceled
	}
	if err == io.EOF { // the client may send its next request before this one is finished
		b.guard.freeIDs()
	}
	if err != nil && err != io.EOF && !errors.Is(err, net.ErrClosed) {
		b.guard.proxy.warnings.warn(b.guard.request.API, "a backend broke off its response", "error", err)
	}
	return n, err
}

// guardedSocket is the backend's side of a WebSocket.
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
