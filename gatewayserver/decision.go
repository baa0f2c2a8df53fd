package gatewayserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

const (
	headerReason = "X-Keyraft-Reason" // of a response: why the request is refused
	headerAPI    = "X-Keyraft-Api"    // of a request: the API that is called
)

// refusalNames are the headers of a refusal that a page must be able to read.
const refusalNames = "WWW-Authenticate, Retry-After, X-Should-Retry, X-Request-Id, " + headerReason + ", " + figureNames

// BadRequest is the rejection reason for a malformed or ambiguous request.
const BadRequest core.Reason = "bad_request"

// ShuttingDown is the reason for a request that the reverse proxy ends because the gateway stops.
const ShuttingDown core.Reason = "shutting_down"

// The reasons for which the reverse proxy cannot serve a request that it has accepted.
const (
	BackendDown         core.Reason = "backend_down"
	BackendTimeout      core.Reason = "backend_timeout"      // no headers have come within the API's timeout
	BackendUnauthorized core.Reason = "backend_unauthorized" // the backend refuses the gateway's Credential
	UnknownSession      core.Reason = "unknown_session"      // of MCP's HTTP+SSE transport
)

// retryAfter is the Retry-After value of a 503, in seconds. A gateway polls more often than that.
const retryAfter = "1"

// header is one header of a response to a proxy.
type header struct{ name, value string }

func newBadRequest(message string) *core.Refusal {
	return &core.Refusal{Reason: BadRequest, Status: http.StatusUnauthorized, Code: "invalid_request", Message: message}
}

func newUnnamedAPIRefusal() *core.Refusal {
	return &core.Refusal{
		Reason: core.UnknownAPI, Status: http.StatusForbidden, Code: "invalid_request",
		Message: "the proxy names no API; let it ask /validate?api=NAME or set " + headerAPI +
			", or start the gateway with --audience or --allow-unnamed-api",
	}
}

func newInternalRefusal() *core.Refusal {
	return &core.Refusal{
		Reason: core.Internal, Status: http.StatusServiceUnavailable, Code: "temporarily_unavailable", Message: "internal gateway error; see the gateway's log",
	}
}

func newShutdownRefusal() *core.Refusal {
	return &core.Refusal{
		Reason: ShuttingDown, Status: http.StatusServiceUnavailable, Code: "temporarily_unavailable", Message: "the gateway is shutting down; try again",
	}
}

// decide checks and counts one request from a proxy, and records the duration. lastCheck may still refuse the caller before
// the request counts, and is nil if the proxy is not the gateway's own. Exactly one of the results is nil.
func (s *Server) decide(in *inputs, lastCheck func(*core.Identity) *core.Refusal) (*core.Identity, *core.Refusal) {
	start := time.Now()
	who, refused := s.validateSafely(in, start)
	if refused == nil {
		if in.who = who; lastCheck != nil {
			refused = lastCheck(who)
		} else {
			refused = in.checkBehindProxy()
		}
	}
	if refused != nil {
		in.call.Refuse(refused.Reason) // does nothing if Check has refused it
	} else {
		refused = s.count(in)
	}
	if refused != nil {
		s.metrics.observeRefusal(refused.Reason, time.Since(start))
		return nil, refused
	}
	in.who = who
	in.deprecation = in.call.Deprecation().Headers()
	in.traceCaller(who)
	s.logAcceptance(in, who)
	s.metrics.observeAcceptance(time.Since(start))
	return who, nil
}

// validateSafely validates the request's token, and converts every error and panic into a refusal.
func (s *Server) validateSafely(in *inputs, start time.Time) (who *core.Identity, refused *core.Refusal) {
	defer func() {
		if p := recover(); p != nil {
			s.logPanic(p)
			who = nil
			refused = newInternalRefusal()
		}
	}()

	r, problem := s.buildRequest(in)
	if problem != "" {
		return nil, newBadRequest(problem)
	}
	if r.API == "" && s.cfg.RequireAPI {
		return nil, newUnnamedAPIRefusal()
	}

	ctx := &lazyDeadline{parent: in.trace, deadline: start.Add(validateLimit)}
	defer ctx.release()
	var err error
	in.call, err = s.cfg.Check(ctx, r)
	if who = in.call.Identity; err != nil || who == nil {
		if known, ok := errors.AsType[*core.Refusal](err); ok {
			return nil, s.explainUnreadKey(in, known)
		}
		return nil, newInternalRefusal()
	}

	in.credential = pickCredential(&r, who)
	for _, h := range who.Headers() {
		if !isHeaderSafe(h.Value) {
			return nil, &core.Refusal{
				Reason: core.Malformed, Status: http.StatusUnauthorized, Code: "invalid_token", Message: "a claim in the token cannot be sent in a header",
			}
		}
	}

	if refused := s.addAPIHeaders(ctx, in, &r, who); refused != nil {
		return nil, refused
	}
	return who, nil
}

// addAPIHeaders fills in.ofAPI. It refuses a request with a header that could reach the backend in the place of one of these.
func (s *Server) addAPIHeaders(ctx context.Context, in *inputs, r *core.Request, who *core.Identity) *core.Refusal {
	if s.cfg.APIHeaders != nil {
		var err error
		if in.ofAPI, err = s.cfg.APIHeaders(ctx, r.Tenant, r.API, who); err != nil {
			s.cfg.Logger.Error("the headers for a backend cannot be built; the request was refused", "error", err)
			return asRefusal(err)
		}
	}
	if !in.canRemove && len(in.claimHeaders) > 0 { // the proxy may copy only the headers that somebody has listed
		return newBadRequest("the request has an " + match.ClaimHeaderPrefix + " header, which only the gateway may set; leave it out")
	}
	if slices.ContainsFunc(in.oddNames, func(name string) bool { return core.IsAmong(name, in.ofAPI) }) {
		return newBadRequest(aliasProblem)
	}
	for _, h := range in.ofAPI {
		if in.forwarded != nil && len(in.forwarded.Peek(h.Name)) > 0 && !core.IsBackendHeader(h.Name) {
			return newBadRequest("the request has the header " + h.Name + ", which only the gateway may set; leave it out")
		}
	}
	return nil
}

// listForgedClaims returns the client's headers for claims that no header of the gateway replaces.
func (in *inputs) listForgedClaims() (names []string) {
	for _, name := range in.claimHeaders {
		if !slices.ContainsFunc(in.ofAPI, func(h core.Header) bool { return equalName(name, h.Name) }) {
			names = append(names, name)
		}
	}
	return names
}

// logPanic logs the type of a panic's value. The value itself may quote a request.
func (s *Server) logPanic(p any) {
	s.cfg.Logger.Error("internal error while handling a request; it was refused", "panic", fmt.Sprintf("%T", p), "stack", string(debug.Stack()))
}

// refusalResponse is the HTTP response that a client gets for a refused request.
type refusalResponse struct {
	status  int
	headers []header
	body    []byte
}

// buildRefusal logs a refusal and returns its response.
func (s *Server) buildRefusal(in *inputs, r *core.Refusal) refusalResponse {
	out := refusalResponse{
		status:  r.Status,
		headers: []header{{"Cache-Control", "no-store"}, {headerReason, string(r.Reason)}},
	}

	if r.Limit == nil && r.Deprecation == nil && r.Reason != WrongOrigin {
		out.headers = append(out.headers, header{"WWW-Authenticate", r.Challenge()})
	}
	for _, h := range append(r.Limit.Headers(), r.Deprecation.Headers()...) {
		out.headers = append(out.headers, header{h.Name, h.Value})
	}
	out.headers = append(out.headers, header{headerRequestID, s.logRefusal(in, r)})

	switch r.Status {
	case http.StatusUnauthorized, http.StatusGone, http.StatusTooManyRequests:
	case http.StatusServiceUnavailable:
		out.headers = append(out.headers, header{"Retry-After", retryAfter})
	default:
		out.status = http.StatusForbidden // a proxy could take any other status for a permission
	}

	if r.Status == http.StatusUnauthorized && (r.Reason != core.Expired || in.mayHaveAPIKey()) {
		// Claude Code 2.1 would repeat the call for three minutes. Only an expired token is likely to be renewed meanwhile.
		out.headers = append(out.headers, header{"X-Should-Retry", "false"})
	}
	if r.Reason == AddressBusy {
		out.headers = append(out.headers, header{"Retry-After", retryAfter})
	}

	if in.values[inOrigin] != "" && !s.cfg.CheckPreflights {
		// A refusal holds no data. Without these headers, a page cannot see that it must renew its token.
		exposed := refusalNames
		if r.Deprecation != nil {
			exposed += ", " + deprecationNames
		}
		out.headers = append(out.headers, header{headerAllowOrigin, "*"}, header{headerExpose, exposed})
	}

	if in.isGRPC && r.Limit != nil {
		addGRPCStatus(&out, r)
	} else {
		s.addBody(&out, r)
	}
	return out
}

// isHeaderSafe reports whether s contains no control characters.
func isHeaderSafe(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] == 0x7f {
			return false
		}
	}
	return true
}
