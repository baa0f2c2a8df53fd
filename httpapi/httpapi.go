// Package httpapi is a node's HTTP server. It adds strict request validation and routing to fasthttp, and
// converts errors to responses.
//
// The server validates the raw headers and request target (gate.go, target.go) and finds the route
// (router.go). It then applies the route's limits, obtains the view and calls the route's Serve (serve.go).
// On an overloaded node, the request first waits for its turn (admission.go). Costly work also needs a place (costly.go).
// An error from Serve is sent in the format of the route's Class (response.go): RFC 6749 §5.2 JSON, an RFC
// 9457 problem document or an HTML page.
//
// Paths are matched byte by byte, without decoding or normalization. Percent-encoding is accepted only in a
// {name} segment, for bytes that cannot appear literally. An encoded slash, backslash, dot, percent sign or
// control character is rejected. A tenant's paths are under /t/{tenant}. The tenant "default" is served only
// at the root, so that each resource has one URL. A tenant's own host serves only that tenant, at the root.
// If the issuer has a path, requests may have that path as a prefix (base_path.go).
//
// Sizes are in bytes. Server is safe for concurrent use. Data from a *fasthttp.RequestCtx and the context
// from Context are valid only during the request. Strings that the helper functions return are copies and
// stay valid.
//
// Sources: RFC 9110, 9112 (request validation), RFC 6749 §3.2 and App. B, RFC 6750 §3, RFC 8259, RFC 7493,
// RFC 8414 §3.1, RFC 9457.
package httpapi

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tenants/outage"
)

// WWW-Authenticate challenges for oauth.Error.WithChallenge. A 401 error without a challenge may get a default
// that depends on the kind of endpoint (the route's Class).
const (
	BasicChallenge  = `Basic realm="` + realm + `", charset="UTF-8"`
	BearerChallenge = `Bearer realm="` + realm + `"`
)

// Class is the category of a route. It determines the format of error responses.
type Class uint8

// The categories of HTTP routes. Each has its own error format and caching rule.
const (
	OAuth   Class = iota // RFC 6749 §5.2 JSON, no-store
	Admin                // RFC 9457 problem documents, no-store
	Gateway              // RFC 9457 problem documents, no-store
	Ops                  // RFC 9457 problem documents, no caching rule of its own
	Page                 // HTML for a browser, no-store
	SCIM                 // RFC 7644 §3.12 JSON, no-store
)

// String returns the name of the route class, such as "oauth" or "admin", for use as a metric label.
func (c Class) String() string {
	switch c {
	case OAuth:
		return "oauth"
	case Admin:
		return "admin"
	case Gateway:
		return "gateway"
	case SCIM:
		return "scim"
	case Page:
		return "page"
	default:
		return "ops"
	}
}

// Route is one entry of the routing table.
type Route struct {
	// Method is GET, POST, PUT, PATCH or DELETE. HEAD is served by GET's route.
	Method string
	// Path starts with "/". A segment "{name}" matches any one segment and is read with PathParam. A literal
	// segment takes precedence.
	Path string
	// Aliases are additional paths for the route. A segment "{tenant}" sets TenantID, as in RFC 8414's
	// /.well-known/oauth-authorization-server/t/{tenant}.
	Aliases []string
	// FormerPaths are those of the route in earlier versions of its API. They are served just like Path.
	FormerPaths []string
	// TrailingSlash routes also serve their path with a slash at the end. The path must have no "{name}".
	TrailingSlash bool
	// Tenanted routes are served below /t/{tenant} too, and at the tenants' own hosts.
	Tenanted bool
	// AnyHost routes belong to no tenant but are also served on the tenants' own hosts.
	AnyHost bool
	// Probe routes also answer HTTP/1.0 without a Host header, which is how HAProxy checks a server's health.
	Probe bool
	// AnyOrigin lets pages of every origin read the response (CORS). It is for public documents.
	AnyOrigin bool
	// AllowOrigin, if set, reports whether a page of the given origin may read the response (CORS). It is
	// called for preflight requests, and after Serve for other requests with an Origin header.
	AllowOrigin func(c *fasthttp.RequestCtx, origin string) bool
	// Class selects the format of error responses.
	Class Class
	// Power is the caller's privilege until the handler authenticates the caller (see authz.WithPrincipal).
	// The zero value permits no changes.
	Power authz.Power

	// Read is the freshness of the view that Serve gets. The zero value is Local.
	Read state.Freshness
	// ReadFrom, if set, overrides Read based on the request (grant type, since=, consistency=stale). If it
	// fails, its error is sent and no view is obtained.
	ReadFrom func(c *fasthttp.RequestCtx) (state.Freshness, error)
	// NoView routes get a nil view, so that they work even when the state is unavailable.
	NoView bool
	// Outage says whether Serve may get an older view than Read asks for while the node is cut off.
	Outage outage.Rule
	// OutageTenant, if set, returns the tenant whose bound applies instead of TenantID, or "" if none does.
	OutageTenant func(c *fasthttp.RequestCtx, v *state.View) string

	// Timeout is the deadline of Context; 0 is the server's RequestTimeout.
	Timeout time.Duration
	// Poll marks a long-poll route. Its Context is cancelled when shutdown begins. Other requests are
	// cancelled only when the shutdown times out.
	Poll bool
	// Cost says whether the handler's call of AwaitPlace waits. The default is Costly for a GET, and otherwise Cheap.
	Cost Cost
	// JoinsDryRun routes take ?dry_run_id=, and then work on the state of that dry run (ADR 42). A handler that acts on
	// the cluster or changes the outside world must have neither this nor CanBeTried.
	JoinsDryRun bool
	// CanBeTried routes take ?dry_run=true, and then answer with who would lose or gain an API and with what needs a yes.
	CanBeTried bool
	// Revokes marks a route that revokes tokens. On an overloaded node, such routes have a queue of their own.
	Revokes bool
	// Stream routes read a body of any size from BodyReader. Timeout replaces the server's read and write
	// timeouts for them. Other routes get the whole body, up to Limits.Body, from c.PostBody. A streamed
	// response is written after Serve returns, when Context is already cancelled.
	Stream bool
	// MaxBody, in bytes, lets a route take more than Limits.Body. Its handler must call ReadLargeBody once it has
	// authenticated the caller, and before it uses the body.
	MaxBody int
	// PublicBody is for a route with MaxBody whose callers prove who they are only in the body. The server reads it before the handler runs.
	PublicBody bool

	// Unavailable, if set, is called before a request is answered with 429 or 503. It may return the error to
	// send instead, or nil.
	Unavailable func(c *fasthttp.RequestCtx) *oauth.Error

	// Serve handles the request. It returns errors instead of writing them.
	Serve func(c *fasthttp.RequestCtx, v *state.View) error
}

// SetDefaultPower sets Route.Power to power on each route where it is zero. Route.Power holds the privileges
// of a caller that is not yet authenticated. The slice is modified in place and returned.
func SetDefaultPower(power authz.Power, routes []Route) []Route {
	for i := range routes {
		if routes[i].Power == 0 {
			routes[i].Power = power
		}
	}
	return routes
}
