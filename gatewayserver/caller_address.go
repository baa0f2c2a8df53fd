package gatewayserver

import (
	"cmp"
	"net/http"
	"net/netip"
	"strings"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"

	"github.com/keyraft/keyraft/internal/match"
)

const headerForwardedFor = "X-Forwarded-For"

// addressSource tells where the caller's address can be found. Many requests never need it, so it is read at the first use.
type addressSource struct {
	server *Server                  // nil if the request could not be read
	header http.Header              // of a request to our own proxy
	check  *authv3.AttributeContext // of a check by gRPC

	isRead   bool
	reported netip.Addr
	earlier  string // the addresses that this one has reported in turn, with commas between them
}

// callerAddress returns the caller's address, as trusted_hops gives it. If the trusted proxies have reported none, it is that of
// the peer. It has no zone, and is the zero value only if the peer has no IP address.
func (in *inputs) callerAddress() netip.Addr {
	if reported := in.reportedAddress(); reported.IsValid() {
		return reported.WithZone("")
	}
	if in.proxy != nil {
		return match.ParseAddress(in.proxy.String()).WithZone("")
	}
	return match.ParseAddress(in.peer).WithZone("")
}

// reportedAddress returns the address that the outermost trusted proxy has seen, or the zero value. Only this may open a door,
// since the peer can be a proxy inside the allowed network.
func (in *inputs) reportedAddress() netip.Addr {
	source := &in.address
	if source.isRead || source.server == nil {
		return source.reported
	}
	source.isRead = true

	name, hops := source.server.addressHeader(), source.server.trustedHops()
	switch {
	case source.check != nil:
		source.reported, source.earlier = pickAddress(listEnvoyAddresses(source.check, name), hops)
		if hops == 1 && source.reported.IsLoopback() { // for such a peer, Envoy has added its own machine's address
			_, source.earlier = pickAddress([]string{source.earlier}, 1)
		}
	case in.forwarded != nil:
		source.reported, source.earlier = pickAddress(peekAll(in.forwarded, name), hops)
	case hops == 1: // our own proxy is the last of the trusted hops, so no header opens a door
		source.reported, source.earlier = match.ParseAddress(in.peer), strings.Join(source.header.Values(name), ",")
	default:
		source.reported, source.earlier = pickAddress(source.header.Values(name), hops-1)
	}
	return source.reported
}

// listEnvoyAddresses returns the lines of the address header in a check by gRPC. Envoy's own peer counts as
// the last entry of X-Forwarded-For, whether or not Envoy has added it there.
func listEnvoyAddresses(check *authv3.AttributeContext, name string) []string {
	lines := headerValues(check.GetRequest().GetHttp(), name)
	if !strings.EqualFold(name, headerForwardedFor) {
		return lines
	}

	peer := check.GetSource().GetAddress().GetSocketAddress().GetAddress()
	if last, _ := pickAddress(lines, 1); last.IsValid() && last == match.ParseAddress(peer) {
		return lines
	}
	return append(lines, peer)
}

func (s *Server) addressHeader() string { return cmp.Or(s.cfg.ClientAddressHeader, headerForwardedFor) }

func (s *Server) trustedHops() int { return max(s.cfg.TrustedHops, 1) }

// pickAddress returns the address that the outermost of `hops` proxies has added to a comma-separated list.
// Each proxy adds its peer at the end, so the client controls only the entries before that address. The result
// is the zero value if the entry is missing or invalid. earlier has those entries.
func pickAddress(lines []string, hops int) (address netip.Addr, earlier string) {
	rest := strings.Join(lines, ",")
	for ; hops > 1; hops-- {
		rest = rest[:max(strings.LastIndexByte(rest, ','), 0)]
	}
	comma := strings.LastIndexByte(rest, ',')
	return match.ParseAddress(rest[comma+1:]), rest[:max(comma, 0)]
}
