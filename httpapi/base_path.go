package httpapi

import (
	"bytes"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

// The base path is the path of the cluster's issuer, such as "/auth" in https://example.com/auth. A proxy may
// remove the base path from a request or keep it, so the server accepts both forms. Every link, redirect and
// cookie that the server writes includes the base path. A tenant's own host has no base path.

// BasePath returns the base path of the server as browsers see it, such as "/auth". It returns "" if the
// issuer has no path, and on a tenant's own host.
func BasePath(c *fasthttp.RequestCtx) string {
	r := requestOf(c)
	if r == nil || r.server.cfg.Issuer == nil || r.deadline.tenantHost != nil {
		return ""
	}
	return oauth.BasePath(r.server.cfg.Issuer())
}

// routeRequest looks up the route for a validated path and stores it in r. It first takes the path as it is,
// and then tries the path without the base path.
func (s *Server) routeRequest(r *request, method, path []byte) {
	s.router.findRoute(r.deadline.tenantHost, method, path, &r.match)
	if r.match.endpoint != nil || r.deadline.tenantHost != nil || s.cfg.Issuer == nil {
		return
	}
	if rest, ok := cutIssuerPath(path, s.cfg.Issuer()); ok {
		r.match = match{}
		s.router.findRoute(nil, method, rest, &r.match)
	}
}

// cutIssuerPath removes the issuer's path from a request path. The issuer's path is at the start, or follows
// the name of a metadata document (RFC 8414 §3.1). ok is false if the path has neither form.
func cutIssuerPath(path []byte, issuer string) (rest []byte, ok bool) {
	base := oauth.BasePath(issuer)
	for _, document := range [...]string{"/.well-known/oauth-authorization-server", "/.well-known/openid-configuration"} {
		tenant, found := bytes.CutPrefix(path, []byte(document+base))
		if !found || len(tenant) > 0 && tenant[0] != '/' {
			continue
		}
		if strings.HasSuffix(issuer, oauth.TokenIssuer) {
			tenant = bytes.TrimSuffix(tenant, []byte(oauth.TokenIssuer))
		}
		return slices.Concat([]byte(document), tenant), true
	}
	if base != "" && string(path) == base {
		return rootPath, true
	}
	if base == "" || !bytes.HasPrefix(path, []byte(base+"/")) {
		return nil, false
	}
	return path[len(base):], true
}

// LoginCookie names the cookie that identifies a login session, without its prefix and its tenant.
const LoginCookie = "keyraft-session"

// CookieScope holds the attributes that limit where a browser sends a cookie of the server.
type CookieScope struct {
	Prefix string // "__Host-", "__Secure-" or "" (RFC 6265bis §4.1.3)
	Path   string
	Secure bool
}

// CookieScopeOf returns the scope of the server's cookies; secure tells whether the issuer uses HTTPS. A base
// path limits the cookies to that path, so that other applications on the host do not receive them. The
// prefix __Host- requires the path "/", so such cookies use __Secure- instead.
func CookieScopeOf(c *fasthttp.RequestCtx, secure bool) CookieScope {
	base := BasePath(c)
	scope := CookieScope{Path: base, Secure: secure}
	if base == "" {
		scope.Path = "/"
	}
	switch {
	case secure && base == "":
		scope.Prefix = "__Host-"
	case secure:
		scope.Prefix = "__Secure-"
	}
	return scope
}
