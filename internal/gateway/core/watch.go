package core

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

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
	r.isRecheck = true
	r.admitted = nil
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
	g.addStream(s)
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

	// streams.mu guards these.
	isChecking bool     // review runs
	concerns   []digest // under which streams.byConcern lists it
	due        int64    // from this Unix time it needs a check although nothing has happened; 0 before its first review
}

func (s *stream) release() {
	if !s.isEnded.Swap(true) {
		s.remove()
	}
}

func (s *stream) remove() {
	close(s.ended)
	s.g.streams.remove(s)
}

// review checks the stream, and lets it rest if nothing has changed meanwhile. A stream that is due may need an introspection.
func (s *stream) review(isDue bool) {
	r := s.request
	if !isDue {
		r.held = s.entry.Load()
	}

	v := s.g.view.Load()
	e, refusal := s.check(r)
	if refusal != nil {
		s.end(refusal)
		return
	}

	s.entry.Store(e)
	s.g.restStream(s, v, s.listConcerns(e), s.findDue(e, v))
}

// findDue returns the Unix time at which a stream that has just passed with e in v may fail without any event.
func (s *stream) findDue(e *entry, v *view) int64 {
	due := int64(math.MaxInt64)
	consider := func(at int64) {
		if at != 0 {
			due = min(due, at)
		}
	}

	if e.claims.Expires != 0 {
		consider(e.claims.Expires + s.g.skew)
	} else {
		consider(e.identity.Expires) // of an API key, which gets no allowance
	}
	consider(e.until)

	tenant, _ := s.g.resolveTenant(v.keys, s.request.Tenant)
	if api := v.keys.table.API(tenant, s.request.API); api != nil {
		consider(api.Deprecation.Sunset)
	}
	return due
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
	stopped := make(chan struct{})
	if g.streams.isEmpty() {
		close(stopped)
		return stopped
	}

	go func() {
		defer close(stopped)
		var stopping sync.WaitGroup
		defer stopping.Wait()

		awake := g.streams.listAwake(g.isOutdated())
		verifiers := g.view.Load().keys.verifiers
		for _, s := range awake {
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

// isOutdated reports whether the age of the gateway's data may refuse any request.
func (g *Gateway) isOutdated() bool { return g.checkFreshness(g.cfg.Clock.Now(), false) != "" }
