package httpapi

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// drainLimit and drainTime limit how much of a rejected body is read and discarded. Draining lets the client
// see the response instead of a connection reset.
const (
	drainLimit = 8 << 20
	drainTime  = 300 * time.Millisecond
)

// handle serves one request. It does not allocate before it calls the route's Serve.
func (s *Server) handle(c *fasthttp.RequestCtx) {
	r := s.pool.Get().(*request)
	r.server = s
	r.proxies = s.cfg.Proxies
	r.session = s.cfg.Session
	r.usesDPoP = false
	c.SetUserValue(requestKey{}, r)
	defer s.finishRequest(c, r)
	s.serve(c, r)
	setCORSHeaders(c, r)
	if s.closesConnections.Load() {
		c.SetConnectionClose()
	}
}

func (s *Server) serve(c *fasthttp.RequestCtx, r *request) {
	v := s.admitRequest(&c.Request.Header, r)
	r.setID(s.ids)
	c.Response.Header.SetBytesV("X-Request-Id", r.id[:r.idLen])
	r.deadline.base = s.base
	if v.status == 0 && r.match.route.Poll {
		r.deadline.base = s.polls
	}
	if s.cfg.Tracer != nil {
		s.startSpan(c, r)
	}

	if v.status != 0 {
		s.rejectRequest(c, r, v)
		return
	}
	if r.headers.chunked {
		c.SetConnectionClose() // see bypassChunkDecoder
	}

	route := r.match.route
	r.deadline.httpRequest = c
	timeout := route.Timeout
	if timeout == 0 {
		timeout = s.limits.RequestTimeout
	}
	r.deadline.deadline = c.Time().Add(timeout)

	if route.Stream {
		_ = c.SetReadDeadline(r.deadline.deadline)
		_ = c.SetWriteDeadline(r.deadline.deadline)
	} else if route.MaxBody > 0 && !route.PublicBody && (r.headers.chunked || r.headers.size > int64(s.limits.Body)) {
		defer s.endLargeBody(c, r)
	} else {
		defer r.releaseSlots()
		if v := s.readBody(c, r); v.status != 0 {
			s.rejectRequest(c, r, v)
			return
		}
	}

	r.credential = s.credentialOf(c) // before a handler rewrites the Authorization header
	if !s.awaitTurn(c, route) {
		s.refuseOverload(c, r)
		return
	}

	if err := s.callHandler(c, r, route); err != nil {
		if t := r.deadline.turn; t != nil {
			t.leavePlace() // a refusal may be held back
		}
		s.handleError(c, r, err)
		s.noteFailure(c, route)
		return
	}
	labelEmptyResponse(c, route.Class)
	forbidCaching(c, route.Class)
}

// handleHeaders runs before fasthttp reads any part of the body. fasthttp waits for the start of a body before
// it calls the handler. If a large body will be rejected anyway, handleHeaders hides the body from fasthttp,
// so that the client gets its response at once (RFC 9110 §15.5.14).
func (s *Server) handleHeaders(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	if h.ContentLength() <= s.limits.Body {
		return bypassChunkDecoder(h)
	}
	if s.admitRequest(h, new(request)).status != 0 {
		h.SetContentLength(0)
		h.SetConnectionClose() // the hidden body must never be read as the next request
	}
	return fasthttp.RequestConfig{}
}

// isBodyHidden reports whether the request announced a body, but the server reset its Content-Length to 0.
// The server does this to keep fasthttp from reading the large body of a rejected request.
func (r *request) isBodyHidden(h *fasthttp.RequestHeader) bool {
	return r.headers.size > 0 && h.ContentLength() == 0
}

// admitRequest validates the headers and target of a request and stores its route in r. It runs before the
// body is read.
func (s *Server) admitRequest(h *fasthttp.RequestHeader, r *request) rejection {
	framing := checkHeaders(h, &r.headers)
	path, query, v := splitTarget(h.RequestURI(), s.limits.Target)
	if v.status == 0 {
		if s.cfg.Host != nil && framing.status == 0 && r.headers.hasHost() {
			r.deadline.tenantHost = s.cfg.Host(h.Host())
		}
		s.routeRequest(r, h.Method(), path)
		if r.headers.origin != nil && r.match.endpoint != nil && h.IsOptions() {
			r.match.route = r.match.endpoint.preflight
		}
		r.query = query
	} else {
		r.match.class = s.router.classOf(h.RequestURI())
	}

	switch {
	case framing.status != 0:
		return framing
	case !r.headers.hasHost() && !r.mayOmitHost(h):
		return rejection{status: 400, detail: "the Host header is missing"}
	case v.status != 0:
		return v
	case r.match.endpoint == nil:
		return rejection{status: 404, detail: explainUnknownPath(r.match.path), keepAlive: true}
	case r.match.route == nil && bytes.HasPrefix(r.match.path, wso2APIs):
		return rejection{status: 405, detail: explainUnknownPath(r.match.path), keepAlive: true}
	case r.match.route == nil:
		return rejection{status: 405, detail: "this path does not support the method; see the Allow header", keepAlive: true}
	case r.headers.expects:
		return rejection{status: 417, detail: "the only expectation is 100-continue"}
	case r.headers.encoded:
		return rejection{status: 415, detail: "encoded request bodies are not accepted; send the body as it is"}
	}

	for i := range r.match.endpoint.params {
		if !segmentIsUTF8(r.match.values[i]) {
			return rejection{status: 400, detail: "a segment of the path is not UTF-8"}
		}
	}
	if r.isBodyHidden(h) || !r.match.route.Stream && r.headers.size > int64(s.bodyLimit(r)) {
		return refuseSize(s.bodyLimit(r))
	}
	return rejection{}
}

// mayOmitHost reports whether the request is a health check in HTTP/1.0. HTTP/1.1 always needs a Host header (RFC 9112 §3.2).
func (r *request) mayOmitHost(h *fasthttp.RequestHeader) bool {
	return r.match.route != nil && r.match.route.Probe && string(h.Protocol()) == "HTTP/1.0"
}

// callHandler calls the route's handler with a view of the state. If the route reads local state, that state
// must still be recent when the handler returns. Otherwise the response is discarded.
func (s *Server) callHandler(c *fasthttp.RequestCtx, r *request, route *Route) error {
	if s.cfg.LocalView != nil && route.Class != Ops {
		r.deadline.reads = s.cfg.LocalView().NewWatch()
	}
	r.deadline.outage = s.cfg.Outage.Begin(route.Outage, func(v *state.View) string { return route.outageTenant(c, v) })
	var view *state.View
	local := false
	if !route.NoView {
		freshness := route.Read
		if route.ReadFrom != nil {
			var err error
			if freshness, err = route.ReadFrom(c); err != nil {
				return err
			}
		}
		var err error
		if view, err = s.cfg.View(&r.deadline, freshness); err != nil {
			return &viewError{err}
		}
		local = freshness == state.Local
	}

	if err := s.serveRoute(c, r, route, view); err != nil {
		return err
	}

	if local && !r.keepsResponse && s.cfg.Fresh != nil {
		err := s.cfg.Fresh()
		if err != nil && r.deadline.outage != nil {
			_, err = s.cfg.View(&r.deadline, state.Local)
		}
		if err != nil {
			c.Response.ResetBody()
			return &viewError{err}
		}
	}
	return nil
}

// serveRoute calls the route's handler, and discards its answer if a read of the store has failed. The handler may have gone on
// without the record, and its "not found" would be false.
func (s *Server) serveRoute(c *fasthttp.RequestCtx, r *request, route *Route, view *state.View) error {
	r.keepsResponse = false
	if s.cfg.LocalView == nil || route.Class == Ops {
		return route.Serve(c, view)
	}

	before := s.cfg.LocalView()
	err := route.Serve(c, view)
	if errRead := before.ReadErr(); errRead != nil && !r.keepsResponse {
		return &viewError{errRead}
	}
	if errRow := r.deadline.reads.Err(); errRow != nil {
		return errRow
	}
	return err
}

func (route *Route) outageTenant(c *fasthttp.RequestCtx, v *state.View) string {
	switch {
	case route.OutageTenant != nil:
		return route.OutageTenant(c, v)
	case route.Tenanted:
		return TenantID(c)
	}
	return ""
}

// KeepResponse sends the response even if the node's state is stale or unreadable by the time the handler returns. It is for a
// handler that has checked the state itself, and then made a write that the client cannot repeat.
func KeepResponse(c *fasthttp.RequestCtx) {
	if r := requestOf(c); r != nil {
		r.keepsResponse = true
	}
}

// viewError wraps a failure to read the state. The response is 503 unless err has its own status.
type viewError struct{ err error }

func (e *viewError) Error() string { return e.err.Error() }
func (e *viewError) Unwrap() error { return e.err }

// readBody buffers the whole request body so that PostBody returns it. The connection's read deadline
// applies.
func (s *Server) readBody(c *fasthttp.RequestCtx, r *request) rejection {
	stream := r.bodyReader(c)
	if stream == nil {
		return rejection{}
	}

	body := r.body[:0]
	defer func() { r.body = body }()
	for {
		if len(body) > s.bodyLimit(r) {
			return refuseSize(s.bodyLimit(r))
		}
		if len(body) > s.limits.Body && r.match.route.PublicBody && len(r.slots) == 0 {
			if v := s.awaitPublicLane(c, r); v.status != 0 {
				return v
			}
		}
		if len(body) == cap(body) {
			body = append(body, make([]byte, max(1024, cap(body)))...)[:len(body)]
		}

		n, err := stream.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
				return rejection{status: 408, detail: "the request body did not arrive in time"}
			}
			if errors.Is(err, errChunks) || errors.Is(err, errTinyChunks) {
				drainBody(c, c.RequestBodyStream())
				return rejection{status: 400, detail: err.Error()}
			}
			return rejection{status: 400, detail: "the request body is cut short"}
		}
	}

	if len(body) > s.bodyLimit(r) {
		return refuseSize(s.bodyLimit(r))
	}
	c.Request.SetBodyRaw(body)
	return rejection{}
}

// rejectRequest sends the error response for a request that did not reach a handler. It closes the connection
// if the framing is ambiguous or the body is unread.
func (s *Server) rejectRequest(c *fasthttp.RequestCtx, r *request, v rejection) {
	r.deadline.notes.Err = v.toProblem()
	unread := c.Request.IsBodyStream()
	hidden := r.isBodyHidden(&c.Request.Header)
	if unread || hidden || !v.keepAlive {
		c.SetConnectionClose()
	}

	switch {
	case v.status == fasthttp.StatusBadRequest, v.status == fasthttp.StatusRequestTimeout:
	case hidden && unread:
		drainBody(c, c.Conn())
	case unread:
		drainBody(c, r.bodyReader(c))
	}

	if v.status == fasthttp.StatusMethodNotAllowed {
		allow := ""
		if r.match.endpoint != nil {
			allow = r.match.endpoint.allow
		}
		c.Response.Header.Set(fasthttp.HeaderAllow, allow)
	}

	if r.match.class == OAuth {
		s.writeOAuth(c, r, cmp.Or(v.code, oauth.InvalidRequest).Withf("%s", v.detail).WithStatus(v.status), false)
		return
	}
	if r.match.class == Page {
		s.writePage(c, r, v.status, "", v.detail)
		return
	}
	writeProblem(c, r, v.toProblem())
}

func (v rejection) toProblem() *problem {
	return &problem{status: v.status, code: cmp.Or(string(v.code), refusalCode(v.status)), detail: v.detail}
}

func refusalCode(status int) string {
	switch status {
	case fasthttp.StatusNotFound:
		return "not_found"
	case fasthttp.StatusMethodNotAllowed:
		return "method_not_allowed"
	default:
		return string(oauth.InvalidRequest)
	}
}

// drainBody reads and discards the body, up to drainLimit and drainTime. The connection is still closed after
// the response.
func drainBody(c *fasthttp.RequestCtx, body io.Reader) {
	if body != nil {
		_ = c.SetReadDeadline(time.Now().Add(drainTime))
		_, _ = io.CopyN(io.Discard, body, drainLimit)
	}
}

// handleExpect validates a request with Expect: 100-continue before the client sends the body. It returns the
// HTTP status: 100 to accept, or an error status. An error is the final response and closes the connection.
func (s *Server) handleExpect(c *fasthttp.RequestCtx) int {
	start := time.Now()
	var r request
	v := s.admitRequest(&c.Request.Header, &r)
	if v.status == 0 {
		return fasthttp.StatusContinue
	}
	r.setID(s.ids)
	c.Response.Header.SetBytesV("X-Request-Id", r.id[:r.idLen])
	s.rejectRequest(c, &r, v)
	s.observeResponse(c, &r, v.status, false, start)
	return v.status
}

// handleParseError responds to a request that fasthttp could not parse. It never uses err's text, which may
// quote the request. The request path selects the error format. Without a path, the response has the fields
// of both an RFC 9457 problem and an OAuth error.
func (s *Server) handleParseError(c *fasthttp.RequestCtx, err error) {
	start := time.Now()
	v := rejection{status: 400, detail: "the request is not well-formed HTTP/1.1"}
	var small *fasthttp.ErrSmallBuffer
	var network net.Error
	switch {
	case errors.As(err, &small):
		v = rejection{status: 431, detail: "the request line and headers are too long"}
		drainBody(c, c.Conn()) // the client is still sending them
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		v = rejection{status: 413, detail: "the request body is too large"}
	case errors.As(err, &network) && network.Timeout():
		v = rejection{status: 408, detail: "the request did not arrive in time"}
	}

	var r request
	r.match.class = s.router.classOf(c.Request.Header.RequestURI()) // if the target was parsed
	r.setID(s.ids)
	c.Response.Reset()
	c.Response.Header.SetBytesV("X-Request-Id", r.id[:r.idLen])

	if path := c.Request.Header.RequestURI(); len(path) > 1 {
		s.rejectRequest(c, &r, v)
	} else {
		if v.status != fasthttp.StatusRequestTimeout { // a silent connection has made no request
			r.deadline.notes.Err = v.toProblem()
		}
		writeProblem(c, &r, &problem{status: v.status, code: refusalCode(v.status), detail: v.detail, extensions: map[string]any{
			"error": oauth.InvalidRequest, "error_description": v.detail,
		}})
	}
	s.observeResponse(c, &r, v.status, false, start)
}

// finishRequest is deferred for every request. It recovers from a handler panic, calls the metrics and log
// hooks, and cancels the request's context.
func (s *Server) finishRequest(c *fasthttp.RequestCtx, r *request) {
	cause := recover()
	if cause != nil {
		// The panic value may contain secrets, so log only its type. The stack has no string contents.
		s.log.Error("panic in a handler", "request_id", string(r.id[:r.idLen]), "route", r.routePattern(),
			"panic_type", typeName(cause), "stack", string(debug.Stack()))
		c.Response.Reset()
		c.SetConnectionClose()
		c.Response.Header.SetBytesV("X-Request-Id", r.id[:r.idLen])
		s.writeInternal(c, r)
	}
	if s.polls.Err() != nil { // long polls end a moment before fasthttp knows of the shutdown
		c.SetConnectionClose()
	}
	s.observeResponse(c, r, c.Response.StatusCode(), cause != nil, c.Time())
	s.endSpan(c, r)
	if t := r.deadline.turn; t != nil {
		t.endWork(c)
	}
	c.RemoveUserValue(requestKey{})
	c.Request.ResetBody()
	if cause != nil || !r.deadline.endRequest() {
		return
	}
	r.release(s.limits.Body)
	s.pool.Put(r)
}

// release resets r for reuse. It keeps the body buffer unless that is larger than twice limit.
func (r *request) release(limit int) {
	r.headers = headerInfo{}
	r.match = match{}
	r.query = nil
	r.chunks = nil
	r.sized = sizedReader{}
	if cap(r.body) > 2*limit {
		r.body = nil
	}
}

func (r *request) routePattern() string {
	if r.match.endpoint == nil {
		return ""
	}
	return r.match.endpoint.pattern
}

// observeResponse reports a response to the metrics and access log hooks. The start time is a parameter
// because, until a handler runs, c.Time belongs to the connection's previous request.
func (s *Server) observeResponse(c *fasthttp.RequestCtx, r *request, status int, panicked bool, start time.Time) {
	if r.deadline.notes.Err != nil && s.cfg.Refused != nil {
		s.reportRefusal(c, r, status)
	}
	if s.cfg.Observe == nil && s.cfg.Access == nil {
		return
	}
	o := Observation{
		Route:    r.routePattern(),
		Class:    r.match.class.String(),
		Method:   methodName(c.Request.Header.Method()),
		Status:   status,
		Panicked: panicked,
	}
	o.Duration = time.Since(start)
	if s.cfg.Observe != nil {
		s.cfg.Observe(o)
	}
	if s.cfg.Access != nil && (s.cfg.ShouldLog == nil || s.cfg.ShouldLog(status)) {
		tenant := defaultTenant
		if r.match.tenant != nil {
			tenant = string(r.match.tenant)
		}
		s.cfg.Access(Access{Observation: o, RequestID: string(r.id[:r.idLen]), Tenant: s.tenantForLog(tenant), Remote: ClientIP(c)})
	}
}

// methodName maps an HTTP method to a fixed set of names, to limit metric label cardinality.
func methodName(m []byte) string {
	switch string(m) {
	case "GET":
		return "GET"
	case "POST":
		return "POST"
	case "HEAD":
		return "HEAD"
	case "PUT":
		return "PUT"
	case "PATCH":
		return "PATCH"
	case "DELETE":
		return "DELETE"
	case "OPTIONS":
		return "OPTIONS"
	default:
		return "other"
	}
}
