package server

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/tenants/audit"
)

// accessLevel returns the access log level for a status: error for 5xx except 503, debug otherwise.
func accessLevel(status int) slog.Level {
	if status >= http.StatusInternalServerError && status != http.StatusServiceUnavailable {
		return slog.LevelError
	}
	return slog.LevelDebug
}

// shouldLogAccess reports whether a response with this HTTP status should go to the access logger.
func (s *Server) shouldLogAccess(status int) bool {
	return status == http.StatusUnauthorized || s.log.Enabled(context.Background(), accessLevel(status))
}

// logAccess writes the access log and counts 401 responses in the audit log. It does not audit 401s from the
// userinfo endpoint, where expired tokens are routine.
func (s *Server) logAccess(a httpapi.Access) {
	if a.Status == http.StatusUnauthorized && a.Route != oauthapi.UserinfoPath {
		s.services.Events.Count(audit.Event{Tenant: a.Tenant, Action: "refuse", Kind: "credentials", Target: a.Route, Address: a.Remote})
	}
	s.log.LogAttrs(context.Background(), accessLevel(a.Status), "request",
		slog.String("request_id", a.RequestID), slog.String("route", a.Route), slog.String("method", a.Method), slog.Int("status", a.Status),
		slog.Duration("took", a.Duration), slog.String("tenant", a.Tenant), slog.String("remote", a.Remote))
}
