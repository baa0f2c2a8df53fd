package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/refusals"
	sdk "github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/sdk/match"
)

// plainSegment matches a segment of a path that has no room for a key or token.
var plainSegment = regexp.MustCompile(`^\.?[a-z_.-]{0,16}[0-9]{0,10}$`)

// hidden stands for a value of the caller that may be a secret in the wrong place.
const hidden = "REDACTED"

// headerRequestID carries the ID under which a refusal is logged. The gateway adopts the ID of a proxy or client.
const headerRequestID = "X-Request-Id"

// logRefusal logs a request's first refusal, and returns the request's ID.
func (s *Server) logRefusal(in *inputs, refused *sdk.Refusal) string {
	if in.isLogged {
		return in.requestID
	}
	in.isLogged = true
	if !refusals.IsRequestID(in.requestID) {
		in.requestID = fmt.Sprintf("%016x", rand.Uint64())
	}
	r := refusals.Record{
		RequestID: in.requestID, Tenant: refused.Tenant, Client: refused.ClientID, APIKey: in.findKeyID(),
		API: in.values[inAPI], Method: in.methodForLog(), Path: in.pathForLog(), Remote: in.remoteHost(),
		Status: refused.Status, Error: refused.Code, Reason: string(refused.Reason), Cause: refused.Message,
	}
	if refused.Reason == sdk.UnknownAPI && r.API != "" {
		r.API = hidden
	}
	if in.who != nil {
		r.Tenant, r.Client = in.who.Tenant, in.who.ClientID
	}
	r.IsRegistered = r.Client != ""
	if r.Client == r.APIKey {
		r.Client = ""
	} else if r.IsRegistered {
		r.APIKey = "" // the token has decided, and invented keys beside it must not earn more lines
	}
	r.Clean()
	in.traceRefusal(&r)
	s.refusals.Add(&r)
	return in.requestID
}

// remoteHost returns the client's address if the decision has needed it, and otherwise that of the peer.
func (in *inputs) remoteHost() string {
	if in.address.IsValid() {
		return in.address.String()
	}
	peer := in.peer
	if in.proxy != nil {
		peer = in.proxy.String()
	}
	host, _, _ := net.SplitHostPort(peer)
	return host
}

// pathForLog leaves out the query, the fragment and the authority of a whole URL, because they may hold secrets.
// So may the path, of which it keeps the plain words at the beginning.
func (in *inputs) pathForLog() string {
	const maxPath = 256
	path, _, _ := strings.Cut(in.values[inURI], "?")
	path, _, _ = strings.Cut(path, "#")
	if scheme, rest, found := strings.Cut(path, "://"); found && !strings.Contains(scheme, "/") {
		_, path, _ = strings.Cut(rest, "/")
		path = "/" + path
	}
	segments := strings.Split(path[:min(len(path), maxPath)], "/")
	if i := slices.IndexFunc(segments, func(s string) bool { return !plainSegment.MatchString(s) }); i >= 0 {
		segments = append(segments[:i], hidden) // a secret may have slashes in it
	}
	return strings.Join(segments, "/")
}

// methodForLog returns the request's method if HTTP defines it.
func (in *inputs) methodForLog() string {
	switch method := in.values[inMethod]; method {
	case "", "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "QUERY":
		return method
	}
	return hidden
}

// logAcceptance writes one line at debug level.
func (s *Server) logAcceptance(in *inputs, who *sdk.Identity) {
	if !s.cfg.Logger.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	fields := []any{"api", in.values[inAPI], "method", in.methodForLog(), "path", in.pathForLog()}
	switch {
	case who.Principal == sdk.PrincipalAPIKey:
		fields = append(fields, "api_key_id", who.ClientID, "application", who.Application)
	case !who.Anonymous:
		fields = append(fields, "client", who.ClientID, "subject", who.Subject)
	}
	s.cfg.Logger.Debug("request accepted", fields...)
}

// findKeyID returns the ID of the request's first well-formed API key, or "". The key need not exist any more.
func (in *inputs) findKeyID() string {
	_, token, _ := strings.Cut(in.values[inAuthorization], " ")
	hash, found := match.HashAPIKey(strings.TrimLeft(token, " "))
	for i := 0; !found && i < len(in.keys.all); i++ {
		hash, found = match.HashAPIKey(in.keys.all[i].value)
	}
	return hash.ID()
}
