package forwardauth

import (
	"context"
	"log/slog"
	"regexp"
	"strings"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/sdk/match"
)

// secretInPath matches an API key, an opaque token or a JWT, which a confused client may put into a path.
var secretInPath = regexp.MustCompile(`(?:kr[a-z]?1(?:_|%5[Ff])|eyJ)[^/]{20,}`)

// logRequest writes one line for a decision at debug level. Exactly one of who and refused is nil. The query is
// left out, because it may hold secrets.
func (s *Server) logRequest(in *inputs, who *gateway.Identity, refused *gateway.Refusal) {
	if !s.cfg.Logger.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	const maxPath = 256
	path, _, _ := strings.Cut(in.values[inURI], "?")
	path = secretInPath.ReplaceAllString(path, "REDACTED")
	fields := []any{"api", in.values[inAPI], "method", in.values[inMethod], "path", path[:min(len(path), maxPath)]}
	switch {
	case refused != nil:
		if id := in.findKeyID(); id != "" {
			fields = append(fields, "api_key_id", id)
		}
		s.cfg.Logger.Debug("request refused", append(fields, "reason", string(refused.Reason))...)
		return
	case who.Principal == gateway.PrincipalAPIKey:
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
