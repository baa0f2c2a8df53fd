package httpapi

import (
	"fmt"
	"hash/maphash"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	// maxLargeBodies limits the requests with a large body that a node serves at once. Decoding takes many times its size.
	maxLargeBodies = 2
	// largeBodyLanes is the number of lanes on which large bodies arrive, one at a time. Each route of each tenant has a random
	// lane, so a caller who holds a body back delays few others.
	largeBodyLanes = 256
	// publicLanes is the same for routes with PublicBody, where each address has a random lane. Strangers thus take no place of an
	// administrator, and few of each other.
	publicLanes = 128
)

const busyWithLargeBodies = "this node is busy with other large requests; try again shortly"

// largeBodies limits the memory that large request bodies take. Each channel is a semaphore.
type largeBodies struct {
	seed    maphash.Seed
	lanes   [largeBodyLanes]chan struct{}
	public  [publicLanes]chan struct{}
	serving chan struct{}
}

func newLargeBodies() *largeBodies {
	b := &largeBodies{seed: maphash.MakeSeed(), serving: make(chan struct{}, maxLargeBodies)}
	for i := range b.lanes {
		b.lanes[i] = make(chan struct{}, 1)
	}
	for i := range b.public {
		b.public[i] = make(chan struct{}, 1)
	}
	return b
}

func (b *largeBodies) laneOf(tenant string, route *Route) chan struct{} {
	return b.lanes[maphash.String(b.seed, tenant+" "+route.Path)%largeBodyLanes]
}

// acquire waits for a slot of the semaphore, which r keeps until it ends.
func (r *request) acquire(semaphore chan struct{}) error {
	select {
	case semaphore <- struct{}{}:
		r.slots = append(r.slots, semaphore)
		return nil
	case <-r.deadline.Done():
		return oauth.TemporarilyUnavailable.With(busyWithLargeBodies).WithRetryAfter(1)
	}
}

func (s *Server) bodyLimit(r *request) int { return max(s.limits.Body, r.match.route.MaxBody) }

func refuseSize(limit int) rejection {
	return rejection{status: 413, detail: fmt.Sprintf("the request body is too large; this request may have %d bytes", limit)}
}

// awaitPublicLane waits until a route with PublicBody may read on beyond Limits.Body.
func (s *Server) awaitPublicLane(c *fasthttp.RequestCtx, r *request) rejection {
	lane := s.largeBodies.public[maphash.Comparable(s.largeBodies.seed, ClientIP(c))%publicLanes]
	if r.acquire(lane) != nil {
		return rejection{status: 503, code: oauth.TemporarilyUnavailable, detail: busyWithLargeBodies}
	}
	return rejection{}
}

// RefuseLargeBody returns a response with the status 413 if the body is beyond Limits.Body. It is for the requests to a route with
// PublicBody that turn out to need no more.
func RefuseLargeBody(c *fasthttp.RequestCtx) error {
	r := requestOf(c)
	if r == nil || len(c.PostBody()) <= r.server.limits.Body {
		return nil
	}
	return oauth.InvalidRequest.Withf("%s", refuseSize(r.server.limits.Body).detail).WithStatus(fasthttp.StatusRequestEntityTooLarge)
}

// ReadLargeBody makes the body of a route with MaxBody available as c.PostBody, and does nothing for other routes. It
// waits while the node is busy with other large bodies. The caller can hold a body back until it has lost its rights, so
// reauthenticate runs after it has come. The error is that of reauthenticate, or a response with the status 400, 408, 413 or 503.
func ReadLargeBody(c *fasthttp.RequestCtx, reauthenticate func() error) error {
	r := requestOf(c)
	if !takesLargeBody(c) || !c.Request.IsBodyStream() {
		return nil
	}
	fairshare.StepAside(&r.deadline) // the body may come slowly
	if err := r.acquire(r.server.largeBodies.laneOf(TenantID(c), r.match.route)); err != nil {
		return err
	}
	_ = c.SetReadDeadline(r.deadline.deadline)
	if v := r.server.readBody(c, r); v.status != 0 {
		return &problem{status: v.status, code: refusalCode(v.status), detail: v.detail}
	}
	if _, err := resumeTurn(c); err != nil {
		return err
	}
	if err := r.acquire(r.server.largeBodies.serving); err != nil {
		return err
	}
	return reauthenticate()
}

func takesLargeBody(c *fasthttp.RequestCtx) bool {
	r := requestOf(c)
	return r != nil && r.match.route != nil && r.match.route.MaxBody > 0
}

func (r *request) releaseSlots() {
	for _, semaphore := range r.slots {
		<-semaphore
	}
	r.slots = nil
}

func (s *Server) endLargeBody(c *fasthttp.RequestCtx, r *request) {
	r.releaseSlots()
	if c.Request.IsBodyStream() { // its rest must never be read as the next request
		c.SetConnectionClose()
		drainBody(c, r.bodyReader(c))
	}
}
