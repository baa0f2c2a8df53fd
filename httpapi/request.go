package httpapi

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/admission"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tenants/outage"
)

// request holds the server's own state for one HTTP request. Values are pooled. A value is not reused if Done
// was called on its context, because a goroutine may still hold that context.
type request struct {
	slots         []chan struct{} // the semaphores of server.largeBodies in which it has an item
	keepsResponse bool            // see KeepResponse
	usesDPoP      bool            // it presents a token with the scheme DPoP, at a route that takes that scheme

	server   *Server
	span     tracing.Span
	proxies  Proxies
	session  func(*fasthttp.RequestCtx) Session
	headers  headerInfo
	match    match
	query    []byte
	deadline requestContext
	body     []byte
	chunks   *chunkedReader // decodes a chunked body; nil until first use
	sized    sizedReader    // reads any other body
	id       [64]byte
	idLen    int

	credential admission.Credential // hash of the secret that the request presents
}

// requestKey is the key of the *request among the user values of a RequestCtx. In a context, it is the key of
// the *requestContext.
type requestKey struct{}

// requestOf returns the per-request data that Server attached to c, or nil if c does not come from a Server.
func requestOf(c *fasthttp.RequestCtx) *request {
	r, _ := c.UserValue(requestKey{}).(*request)
	return r
}

// PathParam returns a decoded copy of the {name} path segment, or "" if the route has no such segment. The
// value never contains a slash, a backslash or a control character.
func PathParam(c *fasthttp.RequestCtx, name string) string {
	r := requestOf(c)
	if r == nil || r.match.endpoint == nil {
		return ""
	}
	for i, have := range r.match.endpoint.params {
		if have == name {
			s, _ := decodeSegment(r.match.values[i]) // checked before Serve
			return s
		}
	}
	return ""
}

// TenantHost returns the tenant-specific host name that the request was sent to, or nil for any other host.
// ctx must derive from the result of this package's Context function.
func TenantHost(ctx context.Context) *state.TenantHost {
	p, _ := ctx.Value(tenantHostKey{}).(*state.TenantHost)
	return p
}

// WatchOf returns the watch for the reads of the request that ctx belongs to. Without a request, it watches nothing.
func WatchOf(ctx context.Context) state.Watch {
	if x, ok := ctx.Value(requestKey{}).(*requestContext); ok {
		return x.reads
	}
	return state.Watch{}
}

type tenantHostKey struct{}

// ClientIPFrom returns the caller's IP address for the HTTP request that ctx belongs to. It returns "" if ctx
// belongs to no request or the handler has returned.
func ClientIPFrom(ctx context.Context) string {
	address, _ := ctx.Value(clientIPKey{}).(string)
	return address
}

type clientIPKey struct{}

// RelativePath returns a copy of the request path without its base path and tenant prefix: "/oauth2/token" for
// "/t/acme/oauth2/token".
func RelativePath(c *fasthttp.RequestCtx) string { return string(PeekRelativePath(c)) }

// PeekRelativePath is RelativePath without the copy. The result is valid until the handler returns.
func PeekRelativePath(c *fasthttp.RequestCtx) []byte {
	if r := requestOf(c); r != nil {
		return r.match.path
	}
	return c.Path()
}

// TenantPrefix returns the URL path prefix for links to the tenant's pages, such as "/auth/t/acme". "/auth"
// is the server's base path. The "/t/..." part is omitted if the request path names no tenant. The result is
// "" if the request came to a host name that belongs to the tenant.
func TenantPrefix(c *fasthttp.RequestCtx) string {
	r := requestOf(c)
	if r == nil || r.match.tenant == nil || r.deadline.tenantHost != nil {
		return BasePath(c)
	}
	return BasePath(c) + "/t/" + string(r.match.tenant)
}

// TenantID returns the ID of the tenant that the request's path or host selects, or "default" if neither
// selects a tenant. It does not check that the tenant exists.
func TenantID(c *fasthttp.RequestCtx) string {
	r := requestOf(c)
	if r == nil || r.match.tenant == nil {
		return defaultTenant
	}
	return string(r.match.tenant)
}

// RequestID returns a copy of the request's ID, which is also sent in the response. The ID is the client's
// X-Request-Id if that has 1 to 64 letters, digits, dashes and underscores.
func RequestID(c *fasthttp.RequestCtx) string {
	r := requestOf(c)
	if r == nil {
		return ""
	}
	return string(r.id[:r.idLen])
}

// Context returns the request's context. It is cancelled at the route's deadline, when the handler returns,
// or at shutdown (see Route.Poll). It is recycled for another request unless its Done method was called, so
// call Done first if the context must outlive the handler.
func Context(c *fasthttp.RequestCtx) context.Context {
	r := requestOf(c)
	if r == nil {
		return c
	}
	return &r.deadline
}

// Stopping returns a channel that is closed when the server's shutdown cancels the request of ctx. A handler
// with its own timer can wait for it instead of ctx.Done, which costs a timer and the reuse of the context. If
// ctx is not a result of Context, Stopping returns ctx.Done().
func Stopping(ctx context.Context) <-chan struct{} {
	if x, ok := ctx.(*requestContext); ok {
		return x.base.Done()
	}
	return ctx.Done()
}

// BearerToken returns a copy of the token in "Authorization: Bearer …" (RFC 6750 §2.1). It fails with
// invalid_token. If the request has no credentials, the challenge has no error code (§3.1).
func BearerToken(c *fasthttp.RequestCtx) (string, error) {
	auth, err := readAccessToken(c)
	if err != nil {
		return auth.Token, err
	}
	if strings.EqualFold(auth.Scheme, "DPoP") {
		return "", oauth.InvalidToken.With("the Authorization scheme must be Bearer")
	}
	return auth.Token, nil
}

// Authorization is an access token and the scheme that it was presented with.
type Authorization struct {
	Scheme, Token string
	Session       string // the ID of the portal's session that has supplied the token, read together with it; see Session
}

// AccessToken returns copies of the scheme and token in the Authorization header. The scheme is Bearer or
// DPoP in any letter case (RFC 6750 §2.1, RFC 9449 §7.1); the caller must check that it suits the token.
// Tokens in the query are ignored. A missing or malformed token causes invalid_token.
func AccessToken(c *fasthttp.RequestCtx) (Authorization, error) {
	if r := requestOf(c); r != nil {
		scheme, _, _ := bytes.Cut(c.Request.Header.Peek(fasthttp.HeaderAuthorization), []byte(" "))
		r.usesDPoP = bytes.EqualFold(scheme, []byte("DPoP"))
	}
	return readAccessToken(c)
}

// Session is a caller's session in the portal.
type Session struct {
	Token string // an access token or an admin token
	ID    string // only with an admin token, which outlives the session; see EndedSessionKind
}

// EndedSessionKind labels the IDs of ended sessions among the used one-time values. They are stored in the tenant that
// cannot be deleted, because an admin token outlives any other.
const EndedSessionKind = "portal session"

// sessionOf returns the session by which a request without an Authorization header authenticates, or the zero value.
func sessionOf(c *fasthttp.RequestCtx) Session {
	r := requestOf(c)
	if r == nil || r.session == nil {
		return Session{}
	}
	return r.session(c)
}

func readAccessToken(c *fasthttp.RequestCtx) (Authorization, error) {
	header := c.Request.Header.Peek(fasthttp.HeaderAuthorization)
	if len(header) == 0 {
		if session := sessionOf(c); session.Token != "" {
			return Authorization{Scheme: "Bearer", Token: session.Token, Session: session.ID}, nil
		}
		return Authorization{}, oauth.InvalidToken.With("send the token as: Authorization: Bearer <token>").
			WithChallenge(BearerChallenge)
	}
	scheme, token, found := strings.Cut(string(header), " ")
	if !found || !strings.EqualFold(scheme, "Bearer") && !strings.EqualFold(scheme, "DPoP") {
		return Authorization{}, oauth.InvalidToken.With("the Authorization scheme must be Bearer, or DPoP for a token that is bound to a key")
	}
	if !isB64Token(token) {
		return Authorization{}, oauth.InvalidToken.With("the access token is malformed")
	}
	return Authorization{Scheme: scheme, Token: token}, nil
}

// DPoP returns a copy of the DPoP header (RFC 9449 §4.1), or "" if there is none. The server has already
// rejected duplicate headers.
func DPoP(c *fasthttp.RequestCtx) string { return string(c.Request.Header.Peek("DPoP")) }

// SetDPoPNonce sets the DPoP-Nonce response header (RFC 9449 §8.2), unless nonce is empty. The header is also
// sent with an error response.
func SetDPoPNonce(c *fasthttp.RequestCtx, nonce string) {
	if nonce != "" {
		c.Response.Header.Set("DPoP-Nonce", nonce)
	}
}

// isB64Token reports whether s has the b64token syntax of RFC 6750 §2.1.
func isB64Token(s string) bool {
	body := strings.TrimRight(s, "=")
	for i := range len(body) {
		if b := body[i]; !isUnreserved(b) && b != '+' && b != '/' {
			return false
		}
	}
	return body != ""
}

// idGenerator creates request IDs from a counter and a random prefix that is chosen at startup.
type idGenerator struct {
	prefix [13]byte // 12 hex digits and a dash
	next   atomic.Uint64
}

func newIDGenerator() *idGenerator {
	var random [6]byte
	_, _ = rand.Read(random[:]) // never fails (crypto/rand)
	out := new(idGenerator)
	hex.Encode(out.prefix[:], random[:])
	out.prefix[12] = '-'
	return out
}

// setID uses the client's request ID if it is valid, and otherwise generates one.
func (r *request) setID(from *idGenerator) {
	if refusals.IsRequestID(r.headers.requestID) {
		r.idLen = copy(r.id[:], r.headers.requestID)
		return
	}
	const digits = "0123456789abcdef"
	r.idLen = copy(r.id[:], from.prefix[:])
	n := from.next.Add(1)
	for shift := 28; shift >= 0; shift -= 4 { // the low 32 bits; wraps after 4 billion
		r.id[r.idLen] = digits[n>>shift&0xf]
		r.idLen++
	}
}

// requestContext is the context.Context of a request. It creates its channel and timer on the first call to
// Done, so that the hot path does not allocate.
type requestContext struct {
	base       context.Context // the server's context
	deadline   time.Time
	tenantHost *state.TenantHost
	outage     *outage.Request
	notes      refusals.Notes
	reads      state.Watch
	hasWritten atomic.Bool // see command.NoteCommit

	mu           sync.Mutex
	httpRequest  *fasthttp.RequestCtx // nil once the handler has returned
	caller       string               // see NoteCaller
	callerTenant string
	principal    authz.Principal // see routePrincipal; its Tenant is empty until it is needed
	inner        context.Context // created by the first call to Done
	cancel       context.CancelFunc
	turn         *turn // nil unless the request is costly
}

// cancellable records the turn of a costly request, and returns a function that cancels the request.
func (x *requestContext) cancellable(t *turn) context.CancelFunc {
	x.mu.Lock()
	defer x.mu.Unlock()
	base, cancelBase := context.WithCancel(x.base)
	x.turn = t
	x.base = base
	x.restart(cancelBase)
	return x.cancel
}

// postpone moves the deadline. Contexts that were derived from x with a timeout of their own keep the earlier one.
func (x *requestContext) postpone(by time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.deadline = x.deadline.Add(by)
	x.restart(func() {})
}

// restart replaces x.inner. x.cancel then also ends the former one, and calls also. The caller must hold x.mu.
func (x *requestContext) restart(also func()) {
	former := x.cancel
	inner, cancel := context.WithDeadline(x.base, x.deadline)
	x.inner = inner
	x.cancel = func() {
		also()
		cancel()
		if former != nil {
			former()
		}
	}
}

// Deadline returns the time at which the request times out. The bool is always true.
func (x *requestContext) Deadline() (time.Time, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.deadline, true
}

// Done returns a channel that is closed at the deadline, at shutdown, or when the handler returns.
func (x *requestContext) Done() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.inner == nil {
		x.inner, x.cancel = context.WithDeadline(x.base, x.deadline)
	}
	return x.inner.Done()
}

// Err returns nil while the request is active, or the reason why it was cancelled or timed out.
func (x *requestContext) Err() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.inner != nil {
		return x.inner.Err()
	}
	if err := x.base.Err(); err != nil {
		return err
	}
	if !time.Now().Before(x.deadline) {
		return context.DeadlineExceeded
	}
	return nil
}

// Value implements context.Context. Depending on key, it returns the tenant's custom host name, the caller's
// identity or the client IP of the request. It looks up other keys in the underlying context.
func (x *requestContext) Value(key any) any {
	if _, ok := key.(tenantHostKey); ok {
		return x.tenantHost
	}
	if _, ok := key.(outage.Key); ok {
		return x.outage
	}
	if _, ok := key.(requestKey); ok {
		return x
	}
	if _, ok := key.(command.CommitKey); ok {
		return &x.hasWritten
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if _, ok := key.(refusals.NotesKey); ok && x.httpRequest != nil {
		return &x.notes
	}
	if _, ok := key.(fairshare.CallerKey); ok {
		return x.callerName()
	}
	if _, ok := key.(fairshare.HolderKey); ok && x.turn != nil {
		return x.turn
	}
	if _, ok := key.(authz.Key); ok {
		return x.routePrincipal()
	}
	if _, ok := key.(clientIPKey); ok && x.httpRequest != nil {
		return ClientIP(x.httpRequest)
	}

	if x.inner != nil {
		return x.inner.Value(key)
	}
	return x.base.Value(key)
}

// routePrincipal returns the default identity for a request's authorization checks: its tenant and the
// permissions that its route declares. Once the handler has returned, it has no permissions. The caller must hold x.mu.
func (x *requestContext) routePrincipal() *authz.Principal {
	c := x.httpRequest
	if c != nil && x.principal.Tenant != "" {
		return &x.principal
	}
	if c == nil || requestOf(c) == nil || requestOf(c).match.route == nil {
		return new(authz.Principal)
	}
	x.principal = authz.Principal{Power: requestOf(c).match.route.Power, Tenant: TenantID(c)}
	return &x.principal
}

// endRequest cancels the context and reports whether it can be reused for another request. It cannot be
// reused if Done was ever called, because a goroutine may still hold the context.
func (x *requestContext) endRequest() (reusable bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.httpRequest = nil
	x.caller = ""
	x.notes = refusals.Notes{}
	if x.cancel != nil {
		x.cancel()
		return false
	}
	x.base = nil
	x.principal = authz.Principal{}
	x.tenantHost = nil
	x.outage = nil
	x.reads = state.Watch{}
	x.hasWritten.Store(false)
	return true
}
