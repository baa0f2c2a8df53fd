package httpapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

// maxLargeBodies limits the requests with a large body that a node serves at once. Decoding takes many times its size.
const maxLargeBodies = 2

func (s *Server) bodyLimit(r *request) int { return max(s.limits.Body, r.match.route.MaxBody) }

// ReadLargeBody makes the body of a route with MaxBody available as c.PostBody, and does nothing for other routes. It
// waits while the node is busy with other large bodies. The caller can hold a body back until it has lost its rights, so
// reauthenticate runs after it has come. The error is that of reauthenticate, or a response with the status 400, 408, 413 or 503.
func ReadLargeBody(c *fasthttp.RequestCtx, reauthenticate func() error) error {
	r := requestOf(c)
	if !takesLargeBody(c) || !c.Request.IsBodyStream() {
		return nil
	}
	select {
	case r.server.largeBodies <- struct{}{}:
		r.hasLargeBody = true
	case <-r.deadline.Done():
		return oauth.TemporarilyUnavailable.With("this node is busy with other large requests; try again shortly").WithRetryAfter(1)
	}
	_ = c.SetReadDeadline(r.deadline.deadline)
	if v := r.server.readBody(c, r); v.status != 0 {
		return &problem{status: v.status, code: refusalCode(v.status), detail: v.detail}
	}
	return reauthenticate()
}

func takesLargeBody(c *fasthttp.RequestCtx) bool {
	r := requestOf(c)
	return r != nil && r.match.route != nil && r.match.route.MaxBody > 0
}

func (s *Server) endLargeBody(c *fasthttp.RequestCtx, r *request) {
	if r.hasLargeBody {
		r.hasLargeBody = false
		<-s.largeBodies
	}
	if c.Request.IsBodyStream() { // its rest must never be read as the next request
		c.SetConnectionClose()
		drainBody(c, r.bodyReader(c))
	}
}
