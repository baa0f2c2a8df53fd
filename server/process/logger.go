package process

import (
	"io"
	"log/slog"
	"strings"
)

// NewLogger returns a text or JSON logger that redacts attributes with known secret names, such as
// "password".
func NewLogger(format string, level slog.Leveler, to io.Writer) *slog.Logger {
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		switch strings.ToLower(a.Key) {
		case "authorization", "client_secret", "password", "code", "assertion", "client_assertion", "token", "access_token",
			"refresh_token", "admin_token", "join_token", "credential", "cookie", "secret", "seal_key", "gossip_key":
			return slog.String(a.Key, "[hidden]")
		}
		return a
	}}
	if format == "json" {
		return slog.New(slog.NewJSONHandler(to, o))
	}
	return slog.New(slog.NewTextHandler(to, o))
}
