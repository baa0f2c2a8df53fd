package gatewayserver

import (
	"context"
	"net/http"
	"net/netip"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// readRequest collects what the decision depends on. The peer is a client, so no header may name the API, the
// URL, the tenant or a certificate. route is the zero value if the request has none.
func (p *proxy) readRequest(r *http.Request, route core.Route) *inputs {
	in := &inputs{peer: r.RemoteAddr, canRemove: true, address: addressSource{server: p.server, header: r.Header}}
	if p.server.cfg.Tracer != nil {
		in.trace = context.WithoutCancel(r.Context())
	}

	for name, values := range r.Header {
		forBackend := match.IsMCPHeader(name) || name == "Origin" || name == "Access-Control-Request-Method"
		if forBackend && httpguts.HeaderValuesContainsToken(r.Header["Connection"], name) { // so it never gets there
			continue
		}
		for _, value := range values {
			readHeader(p.server, in, name, value)
		}
	}

	scheme, host := p.findPublicOrigin(r, route)
	in.setTarget(r.Method, scheme, host, match.SentPath(r.URL))
	in.readQuery(r.URL.RawQuery)

	if r.Method != strings.ToUpper(r.Method) { // a backend may take it for a method that this proxy treats with more care
		in.problem = "the method must be in capital letters"
	}
	if !fitsHTTP1(r) {
		in.problem = "the method, the host or the URL has a character that HTTP does not allow there; encode it"
	}
	if !isPlainHost(r.Host) {
		in.problem = "the Host header must name one host, with an optional port"
	}

	if r.ContentLength != 0 { // it is no preflight
		in.values[inRequestMethod] = ""
	}
	in.values[inAPI] = ""
	in.values[inTenant] = ""
	in.values[inCertificate] = ""
	if route.API != nil {
		in.values[inAPI] = route.API.Name
		in.source = p.Gateway.TokenSource("", route.API.Name)
	}

	if in.source != (core.TokenSource{}) {
		in.takeToken("?"+r.URL.RawQuery, r.Header.Values)
	}
	p.server.takeOtherKey(in, "?"+r.URL.RawQuery, r.Header.Values)
	return in
}

// isPlainHost reports whether a Host header is a name or an IP address, with an optional port (RFC 3986, section 3.2.2).
// net/http lets more pass, which a backend might read as another host than we do, or as a list.
func isPlainHost(host string) bool {
	name := oauth.WithoutPort(host)
	port := strings.TrimPrefix(host[len(name):], ":")
	if strings.Trim(port, "0123456789") != "" {
		return false
	}

	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		address, err := netip.ParseAddr(name[1 : len(name)-1])
		return err == nil && address.Is6() && address.Zone() == ""
	}
	return strings.Trim(name, hostNameCharacters) == ""
}

const hostNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
