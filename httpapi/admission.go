package httpapi

import (
	"bytes"
	"context"
	"net/netip"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/limit/admission"
	"github.com/keyraft/keyraft/internal/oauth"
)

// laneOf returns the queue in which a route's requests wait while the node is overloaded.
func laneOf(route *Route) admission.Lane {
	switch {
	case route.Revokes:
		return admission.Revocation
	case route.Class == Admin, route.Class == SCIM:
		return admission.Admin
	case route.Class == Gateway:
		return admission.Gateway
	case route.Class == Page:
		return admission.Page
	}
	return admission.Protocol
}

// awaitTurn reports whether the request may start. On an overloaded node, it first waits for the request's
// turn (ADR 40). Health checks and metrics never wait.
func (s *Server) awaitTurn(c *fasthttp.RequestCtx, route *Route) bool {
	if route.Class == Ops || !s.admission.MustQueue() {
		return true
	}
	tenant := TenantID(c)
	if s.cfg.HasTenant == nil || !s.cfg.HasTenant(tenant) {
		tenant = "" // invented names must not earn further shares
	}
	return s.admission.Wait(laneOf(route), s.callers.ShareOf(requestOf(c).credential, tenant, ClientNetwork(c)))
}

// refuseOverload answers a request that has waited too long, with 503 temporarily_unavailable (RFC 6749
// §4.1.2.1, RFC 9110 §15.6.4). A gateway gets 429, which makes the gateway obey Retry-After.
func (s *Server) refuseOverload(c *fasthttp.RequestCtx, r *request) {
	refusal := oauth.TemporarilyUnavailable.With("this node is overloaded; try again shortly, or use another node").WithRetryAfter(1)
	if r.match.class == Gateway {
		refusal = refusal.WithStatus(fasthttp.StatusTooManyRequests)
	}
	s.handleError(c, r, refusal)
}

// noteFailure tells the admission about a request whose handler has failed.
func (s *Server) noteFailure(c *fasthttp.RequestCtx, route *Route) {
	switch c.Response.StatusCode() {
	case fasthttp.StatusUnauthorized: // a replaced secret must not use its former owner's share
		s.callers.Forget(requestOf(c).credential)
	case fasthttp.StatusServiceUnavailable, fasthttp.StatusTooManyRequests: // for example from a full queue of password hashes
		if route.Class != Ops {
			s.admission.PaceRefusal(s.polls)
		}
	}
}

// credentialOf returns the hash of the secret in the request's Authorization header or form.
func (s *Server) credentialOf(c *fasthttp.RequestCtx) admission.Credential {
	var id, secret []byte
	if r := requestOf(c); r.match.class == OAuth && !c.Request.IsBodyStream() {
		if secret = rawFormValue(c.PostBody(), "client_secret="); secret != nil {
			id = rawFormValue(c.PostBody(), "client_id=")
		}
	}
	if id != nil { // the form says it all, and a stray access token in the header changes with each renewal
		return s.callers.Hash(nil, id, secret)
	}
	return s.callers.Hash(c.Request.Header.Peek(fasthttp.HeaderAuthorization), id, secret)
}

// rawFormValue returns the undecoded value of the first form field that starts with prefix, or nil.
func rawFormValue(form []byte, prefix string) []byte {
	for len(form) > 0 {
		var field []byte
		field, form, _ = bytes.Cut(form, []byte("&"))
		if len(field) > len(prefix) && string(field[:len(prefix)]) == prefix {
			return field[len(prefix):]
		}
	}
	return nil
}

// ClientNetwork returns the caller's IPv4 address or IPv6 network. One host can use every address of a /64 network.
func ClientNetwork(c *fasthttp.RequestCtx) string {
	text := ClientIP(c)
	if address, err := netip.ParseAddr(text); err == nil && address.Is6() {
		return netip.PrefixFrom(address, 64).Masked().String()
	}
	return text
}

// NoteCaller records who has authenticated the request of ctx, so that the caller gets its own share of an
// overloaded node. bySecret means that the Authorization header or client_secret proved the caller's identity.
// Later requests with that secret then count for the caller before they are authenticated.
//
// Only the request's handler may call NoteCaller. It does nothing if ctx belongs to no request.
func NoteCaller(ctx context.Context, tenant, name string, bySecret bool) {
	x, ok := ctx.Value(requestKey{}).(*requestContext)
	if !ok {
		return
	}
	x.mu.Lock()
	x.caller = name
	x.callerTenant = tenant
	c := x.httpRequest
	x.mu.Unlock()
	if c != nil && bySecret {
		r := requestOf(c)
		r.server.callers.Remember(r.credential, tenant, name)
	}
}

// callerName returns the authenticated caller of the request, or else the caller's network. x.mu must be held.
func (x *requestContext) callerName() string {
	if x.caller != "" || x.httpRequest == nil {
		return x.caller
	}
	return "network " + ClientNetwork(x.httpRequest)
}

// AdmissionLoad returns the load of one of the queues in which requests wait while the node is overloaded.
func (s *Server) AdmissionLoad(lane admission.Lane) admission.Load { return s.admission.Load(lane) }
