package forwardauth

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/gateway"
)

// recheckPause is how often the token of a silent response is checked. Data is checked whenever it arrives.
const recheckPause = 500 * time.Millisecond

// guard ends a proxied request when its token no longer allows it.
type guard struct {
	ctx     context.Context // of the request to the upstream; its cause may be a *gateway.Refusal
	cancel  context.CancelCauseFunc
	proxy   *proxy
	request gateway.Request
	watcher sync.WaitGroup
}

// startGuard starts to watch the token of an accepted request. Call stop before the handler returns.
func (p *proxy) startGuard(ctx context.Context, w http.ResponseWriter, request gateway.Request) *guard {
	g := &guard{proxy: p, request: request}
	g.ctx, g.cancel = context.WithCancelCause(ctx)
	g.watcher.Go(func() {
		tick := time.NewTicker(recheckPause)
		defer tick.Stop()
		for {
			select {
			case <-g.ctx.Done():
				return
			case <-tick.C:
			}
			if g.recheck() != nil {
				// A client that does not read must not keep its connection.
				_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(readTimeout))
				return
			}
		}
	})
	return g
}

func (g *guard) stop() {
	g.cancel(nil)
	g.watcher.Wait()
}

// recheck cancels the request and returns the refusal if the token no longer allows the request.
func (g *guard) recheck() error {
	err := g.proxy.Gateway.Recheck(g.ctx, g.request)
	if err != nil {
		g.cancel(err)
	}
	return err
}

// watchResponse makes sure that no part of a response reaches the client after the gateway has learned of a
// revocation. An event stream also ends when the gateway stops, because it would never end by itself.
func (g *guard) watchResponse(response *http.Response) error {
	if err := g.recheck(); err != nil || response.StatusCode == http.StatusSwitchingProtocols {
		return err
	}
	body := &guardedBody{ReadCloser: response.Body, guard: g}
	if strings.HasPrefix(strings.ToLower(response.Header.Get("Content-Type")), "text/event-stream") {
		body.events = true
		release := context.AfterFunc(g.proxy.server.running, func() { g.cancel(nil) })
		context.AfterFunc(g.ctx, func() { release() })
	}
	response.Body = body
	return nil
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
