package gatewayserver

import (
	"cmp"
	"strings"

	"github.com/valyala/fasthttp"
)

// handleExtAuthz handles every request to the listener for Envoy's HTTP ext_authz filter. Envoy repeats the
// client's method, Host and path, and lets a request pass only on 200. No path has another meaning on this
// listener, because a 200 from /livez or /metrics would let a client pass.
func (s *Server) handleExtAuthz(c *fasthttp.RequestCtx) {
	in := inputs{outcome: s.beginCheck(viaExtAuthz)}
	s.readHeaders(c, &in)
	target := removePrefix(string(c.Request.Header.RequestURI()), s.cfg.ExtAuthzPrefix)
	// Envoy does not set X-Forwarded-Method, -Uri and -Host, so such headers come from the client.
	in.setTarget(string(c.Method()), in.values[inProto], string(c.Request.Header.Host()), target)
	s.respond(c, &in, fasthttp.StatusOK)
}

// setTarget replaces the forwarded method and URL with the values that Envoy reports.
func (in *inputs) setTarget(method, scheme, host, target string) {
	in.values[inMethod] = method
	in.values[inProto] = cmp.Or(scheme, "https")
	in.values[inHost] = host
	in.values[inURI] = target
}

// removePrefix removes Envoy's path_prefix from a request target. It returns other targets unchanged.
func removePrefix(target, prefix string) string {
	rest, found := strings.CutPrefix(target, strings.TrimSuffix(prefix, "/"))
	if !found || !strings.HasPrefix(rest, "/") {
		return target
	}
	return rest
}
