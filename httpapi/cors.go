package httpapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Cross-origin resource sharing (CORS) follows the Fetch standard, §3.2. No response ever allows credentials,
// so a page of another origin cannot read a response to a request that carried the user's cookies.

const (
	// corsRequestHeaders is the answer to a preflight request that names no headers.
	corsRequestHeaders = "Authorization, Content-Type, DPoP"
	// corsResponseHeaders lists the response headers that a script needs to handle an error.
	corsResponseHeaders = "WWW-Authenticate, DPoP-Nonce, Retry-After, X-Request-Id"
	// corsMaxAge is how long a browser may cache a preflight response, in seconds.
	corsMaxAge = "600"
)

var errOriginNotAllowed = oauth.AccessDenied.With("pages of this origin may not call this endpoint; register a redirect URI with this origin, or add the origin to allowed_origins").WithStatus(fasthttp.StatusForbidden)

// setCORSHeaders lets the calling page read the response if the route allows the page's origin. Error
// responses get the headers too, because a script must be able to tell invalid_grant from a network failure.
func setCORSHeaders(c *fasthttp.RequestCtx, r *request) {
	route := r.match.route
	if route == nil {
		return
	}
	if route.AnyOrigin || r.headers.origin != nil && route.AllowOrigin != nil {
		allowOrigin(c, route, r.headers.origin)
	}
}

// allowOrigin reports whether route allows the origin, and sets the matching response headers.
func allowOrigin(c *fasthttp.RequestCtx, route *Route, origin []byte) bool {
	h := &c.Response.Header
	if route.AnyOrigin {
		// Requests without Origin get the header too, so that a shared cache needs only one copy.
		h.Set(fasthttp.HeaderAccessControlAllowOrigin, "*")
		return true
	}
	h.Add(fasthttp.HeaderVary, fasthttp.HeaderOrigin)
	if !route.AllowOrigin(c, string(origin)) {
		return false
	}
	h.SetBytesV(fasthttp.HeaderAccessControlAllowOrigin, origin)
	h.Set(fasthttp.HeaderAccessControlExposeHeaders, corsResponseHeaders)
	return true
}

// newPreflightRoute returns the route that answers CORS preflight requests for the endpoint e. The origin
// rule of route applies to all methods of the endpoint.
func newPreflightRoute(e *endpoint, route *Route) *Route {
	serve := func(c *fasthttp.RequestCtx, _ *state.View) error {
		if !allowOrigin(c, route, requestOf(c).headers.origin) {
			return errOriginNotAllowed
		}
		h := &c.Response.Header
		// Libraries add their own headers, for tracing or telemetry. Without cookies, these headers give
		// a page nothing that any other HTTP client lacks.
		if headers := c.Request.Header.Peek(fasthttp.HeaderAccessControlRequestHeaders); len(headers) > 0 {
			h.SetBytesV(fasthttp.HeaderAccessControlAllowHeaders, headers)
		} else {
			h.Set(fasthttp.HeaderAccessControlAllowHeaders, corsRequestHeaders)
		}
		h.Set(fasthttp.HeaderAccessControlAllowMethods, e.allow)
		h.Set(fasthttp.HeaderAccessControlMaxAge, corsMaxAge)
		c.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}
	return &Route{Method: fasthttp.MethodOptions, Path: route.Path, Class: route.Class, NoView: true, Serve: serve}
}
