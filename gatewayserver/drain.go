package gatewayserver

import (
	"context"
	"net"
	"time"

	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/server/process"
)

// lastRequests is the time in which the reverse proxy still reads from the connections that it has accepted last.
const lastRequests = 250 * time.Millisecond

// Drain lets load balancers move their calls elsewhere, and returns when ctx ends. Call Shutdown next.
//
// Meanwhile /readyz answers 503, and each answer in HTTP/1 closes its connection. No call is refused, and idle connections stay open,
// since a request may be on its way on any of them.
func (s *Server) Drain(ctx context.Context) {
	s.isDraining.Store(true)
	<-ctx.Done()

	if s.proxy != nil {
		// Once net/http shuts down, it drops a request that it has not read yet, even on a new connection.
		s.proxy.stopAccepting()
		time.Sleep(lastRequests)
	}
}

// drainFor is Drain for a fixed time, or until hurry is closed.
func (s *Server) drainFor(delay time.Duration, hurry <-chan struct{}) {
	if delay == 0 {
		return
	}

	ctx, cancel := process.StartShutdownDelay(delay, hurry, s.cfg.Logger)
	defer cancel()
	s.Drain(ctx)
}

// closeAfterDrain returns a listener that is closed by the end of a drain, or by a shutdown.
func (p *proxy) closeAfterDrain(ln net.Listener) net.Listener {
	ln = listen.Until(p.accepting, ln)
	context.AfterFunc(p.accepting, func() { _ = ln.Close() }) // Serve reports what matters
	return ln
}
