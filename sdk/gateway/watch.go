package gateway

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// recheckPause is how often a watched request is checked for what no event announces, such as its expiry.
const recheckPause = 500 * time.Millisecond

// Recheck reports whether the token or API key of a request still allows it. It returns nil or a *Refusal, and
// is not counted as a decision in the metrics.
//
// Recheck refuses an invalid token or key even for a public operation, because the response may be meant for
// that identity. If Validate has returned an anonymous identity, leave both out.
//
// Recheck does not replace Validate, because it checks no DPoP proof or certificate: a proof works only once.
func (g *Gateway) Recheck(ctx context.Context, r Request) error {
	if _, refusal := g.recheck(ctx, &r); refusal != nil {
		return refusal
	}
	return nil
}

func (g *Gateway) recheck(ctx context.Context, r *Request) (*entry, *Refusal) {
	r.isRecheck, r.admitted = true, nil
	e, refusal := g.decideSafely(ctx, r)
	if refusal != nil {
		return nil, g.addMCPChallenge(matchScheme(refusal, r), r)
	}
	return e, nil
}

// Watch ties a stream, such as a WebSocket or a long response, to the token or API key of a request that
// Validate has accepted. When Recheck would refuse the request, or a scope of the token ceases to count, Watch calls stop once, in
// another goroutine.
// That happens at once after an event from the cluster, and within about half a second for other reasons, such
// as expiry. Call release when the stream has ended. release does not wait for a call of stop that has begun.
//
// The gateway confirms a revocation only after stop has returned. So stop should return when no more data can
// pass, and must not wait for a peer without a limit.
//
// If the request is already refused, Watch returns a *Refusal and never calls stop. ctx applies only to this
// first check. The strings in r must stay valid until release. Watch is safe for concurrent use.
func (g *Gateway) Watch(ctx context.Context, r Request, stop func(*Refusal)) (release func(), err error) {
	e, refusal := g.recheck(ctx, &r)
	if refusal != nil {
		return nil, refusal
	}
	s := &stream{g: g, request: r, scope: r.identityOf(e).Scope, keyType: e.identity.KeyType, stop: stop, ended: make(chan struct{})}
	s.entry.Store(e)
	g.streams.add(s)
	if refusal := s.checkLocally(); refusal != nil { // an event may have arrived before the stream was listed
		go s.end(refusal)
	}
	return s.release, nil
}

// stream is one request under Watch.
type stream struct {
	g       *Gateway
	request Request
	scope   string                // as the backend was told it
	keyType string                // likewise; it may also have chosen the backend
	entry   atomic.Pointer[entry] // from the last check that passed
	stop    func(*Refusal)
	isEnded atomic.Bool   // stop or release has been called
	ended   chan struct{} // closed when that call has returned
}

// streams lists the requests under Watch, each with the timer of its next check.
type streams struct {
	mu   sync.Mutex
	open map[*stream]*time.Timer
}

func (l *streams) add(s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = make(map[*stream]*time.Timer)
	}
	l.open[s] = time.AfterFunc(recheckPause, s.checkAgain)
}

func (s *stream) release() {
	if !s.isEnded.Swap(true) {
		s.remove()
	}
}

func (s *stream) remove() {
	close(s.ended)
	l := &s.g.streams
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[s].Stop()
	delete(l.open, s)
}

// checkAgain is the regular check. It introspects an opaque token when the cached result has expired.
func (s *stream) checkAgain() {
	e, refusal := s.check(s.request)
	if refusal != nil {
		s.end(refusal)
		return
	}
	s.entry.Store(e)
	l := &s.g.streams
	l.mu.Lock()
	defer l.mu.Unlock()
	if timer := l.open[s]; timer != nil {
		timer.Reset(recheckPause)
	}
}

// checkLocally checks the stream against the current view. It asks a node only if the token's key manager
// has changed, so that a slow introspection does not delay the confirmation of other events.
func (s *stream) checkLocally() *Refusal {
	r := s.request
	r.held = s.entry.Load()
	_, refusal := s.check(r)
	return refusal
}

// check also refuses a token that has lost a scope or its key's type, since a backend goes by those of the handshake.
func (s *stream) check(r Request) (*entry, *Refusal) {
	e, refusal := s.g.recheck(context.Background(), &r)
	if refusal != nil {
		return e, refusal
	}
	if e.identity.KeyType != s.keyType || hasLostScope(s.scope, r.identityOf(e).Scope) {
		return nil, newRefusal(Revoked).withClient(e.identity.Tenant, e.identity.ClientID)
	}
	return e, nil
}

func hasLostScope(before, now string) bool {
	if before == now {
		return false
	}
	present := strings.Fields(now)
	return slices.ContainsFunc(strings.Fields(before), func(scope string) bool { return !slices.Contains(present, scope) })
}

// end stops the stream. It returns when the stream has stopped, even if another goroutine came first.
func (s *stream) end(refusal *Refusal) {
	if !s.isEnded.Swap(true) {
		s.stop(refusal)
		s.remove()
	}
	<-s.ended
}

// stopRefusedStreams ends the streams that the gateway now refuses. The result is closed when all of them
// have stopped.
func (g *Gateway) stopRefusedStreams() <-chan struct{} {
	g.streams.mu.Lock()
	open := slices.Collect(maps.Keys(g.streams.open))
	g.streams.mu.Unlock()
	stopped := make(chan struct{})
	if len(open) == 0 {
		close(stopped)
		return stopped
	}
	go func() {
		defer close(stopped)
		var stopping sync.WaitGroup
		defer stopping.Wait()
		verifiers := g.view.Load().keys.verifiers
		for _, s := range open {
			if p := s.entry.Load().claims.verifier; p != nil && verifiers[p.manager] != p {
				stopping.Go(func() { // the check may have to wait for a node
					if refusal := s.checkLocally(); refusal != nil {
						s.end(refusal)
					}
				})
			} else if refusal := s.checkLocally(); refusal != nil {
				stopping.Go(func() { s.end(refusal) })
			}
		}
	}()
	return stopped
}
