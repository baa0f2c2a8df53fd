package gatewayserver

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	headerForwardedProto  = "X-Forwarded-Proto"
	headerForwardedHost   = "X-Forwarded-Host"
	headerForwardedPort   = "X-Forwarded-Port"
	headerForwardedPrefix = "X-Forwarded-Prefix"
)

// findPublicOrigin returns the scheme and the host at which callers reach a route. The caller chooses Host, so a registered
// address comes first. route is the zero value if the request has none.
func (p *proxy) findPublicOrigin(r *http.Request, route core.Route) (scheme, host string) {
	origin := route.Origin
	if origin == "" && route.API != nil {
		origin, _ = oauth.SplitAddress(route.API.Address)
	}
	if scheme, host, found := strings.Cut(origin, "://"); found {
		return strings.ToLower(scheme), host
	}

	scheme = "http"
	if r.TLS != nil {
		scheme = "https"
	}
	if balancers := p.server.trustedHops() - 1; balancers > 0 {
		scheme = cmp.Or(pickScheme(r.Header[headerForwardedProto], balancers), scheme)
	}
	return scheme, strings.ToLower(r.Host)
}

// chooseHost returns the Host for a backend, or "" for its own. A caller who chose it could reach any site of that server.
func chooseHost(r *http.Request, in *inputs, route core.Route) string {
	switch {
	case !route.API.Backend.KeepHost:
		return "" // local MCP servers accept only their own host, as a defense against DNS rebinding
	case route.Origin != "" || route.API.Address != "":
		return in.values[inHost] // from findPublicOrigin
	}
	return r.Host
}

// pickScheme returns the scheme that the outermost of `hops` proxies has reported, or "". Most of them replace the header, and a
// few add to it.
func pickScheme(lines []string, hops int) string {
	entries := strings.Split(strings.Join(lines, ","), ",")
	switch strings.ToLower(strings.TrimSpace(entries[max(len(entries)-hops, 0)])) {
	case "https", "wss": // Traefik says so for a WebSocket, and frameworks do not understand it
		return "https"
	case "http", "ws":
		return "http"
	}
	return ""
}

// setForwarded tells the backend who has called which address. Each header has one value, since frameworks disagree on which of
// several counts.
func setForwarded(out http.Header, in *inputs, route core.Route) {
	scheme := in.values[inProto]
	host, port := splitPublicPort(scheme, in.values[inHost])
	var address string
	if caller := in.callerAddress(); caller.IsValid() {
		address = caller.String()
	}

	names := [...]string{headerForwardedFor, headerForwardedProto, headerForwardedHost, headerForwardedPort, headerForwardedPrefix}
	values := []string{address, scheme, host, port, route.Prefix()} // one allocation for all
	for i, name := range names {
		if values[i] != "" {
			out[name] = values[i : i+1 : i+1]
		}
	}
}

// splitPublicPort returns a host without the default port of its scheme, and the port in any case.
func splitPublicPort(scheme, host string) (shortHost, port string) {
	usual := "80"
	if scheme == "https" {
		usual = "443"
	}

	port = (&url.URL{Host: host}).Port()
	if port == "" || port == usual {
		return strings.TrimSuffix(host, ":"+port), usual
	}
	return host, port
}

// preventBuffering tells an nginx in front to pass on a stream piece by piece.
func preventBuffering(response *http.Response) {
	mediaType := response.Header.Get("Content-Type")
	streaming := isEventStream(mediaType) || strings.HasPrefix(mediaType, "application/x-ndjson")
	if streaming && response.Header.Get("X-Accel-Buffering") == "" {
		response.Header.Set("X-Accel-Buffering", "no")
	}
}
