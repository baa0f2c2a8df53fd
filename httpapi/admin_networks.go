package httpapi

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
)

// CheckAdminNetwork returns a 403 error unless the request comes from one of Config.AdminNetworks. Whatever takes an administrator's
// credential must call it.
func CheckAdminNetwork(c *fasthttp.RequestCtx) error {
	r := requestOf(c)
	if r == nil || len(r.server.cfg.AdminNetworks) == 0 {
		return nil
	}

	at, isKnown := findClient(c)
	if !isKnown { // the proxy itself may well be in an allowed network
		return oauth.AccessDenied.With("administration is allowed only from the networks in admin_allow, and the proxy in front of this node " +
			"has put no address into X-Forwarded-For; ask the operators").WithStatus(fasthttp.StatusForbidden)
	}
	isAllowed := func(at netip.Addr) bool {
		return slices.ContainsFunc(r.server.cfg.AdminNetworks, func(network netip.Prefix) bool { return network.Contains(at) })
	}
	if !isAllowed(at) {
		return oauth.AccessDenied.Withf("administration is not allowed from %s; connect from a network in the node's setting admin_allow",
			at.String()).WithStatus(fasthttp.StatusForbidden)
	}

	for _, hops := range listReports(c, r) {
		if hop, isOutside := findOutside(hops, r.proxies, isAllowed); isOutside {
			return oauth.AccessDenied.Withf("administration is not allowed from %s, which a proxy reports as its caller; "+
				"connect from a network in the node's setting admin_allow", hop.String()).WithStatus(fasthttp.StatusForbidden)
		}
	}
	return nil
}

// findOutside returns the first address that a private hop reports, and that is not allowed. Such a hop may be a balancer that
// proxy.trusted lacks. Its word can only keep a caller out, so it needs no trust.
func findOutside(hops []netip.Addr, trusted Proxies, isAllowed func(netip.Addr) bool) (hop netip.Addr, isOutside bool) {
	for _, hop := range slices.Backward(hops) {
		switch {
		case trusted.containsAddr(hop):
		case !isAllowed(hop):
			return hop, true
		case !isPrivate(hop):
			return hop, false
		}
	}
	return hop, false
}

var forwardedFor = lazyregexp.New(`(?i)\bfor="?([^";,]*)`)

// listReports returns the addresses through which each header says that a request has come, with the peer last. One that cannot be
// read is the zero value, which is in no network. An unknown proxy may set any one header, and pass the caller's others on.
func listReports(c *fasthttp.RequestCtx, r *request) (reports [][]netip.Addr) {
	peer, _ := netip.AddrFromSlice(c.RemoteIP())
	peer = peer.Unmap()
	headers := []string{fasthttp.HeaderXForwardedFor, "X-Real-IP", fasthttp.HeaderForwarded}
	if r.proxies.containsAddr(peer) {
		headers = headers[:1]
	}

	for _, header := range headers {
		var hops []netip.Addr
		for item := range bytes.SplitSeq(bytes.Join(c.Request.Header.PeekAll(header), []byte(",")), []byte(",")) {
			if header == fasthttp.HeaderForwarded {
				found := forwardedFor.FindStringSubmatch(string(item))
				if found == nil {
					continue
				}
				item = []byte(found[1])
			}
			if item = bytes.TrimSpace(item); len(item) > 0 {
				hops = append(hops, parseReported(item))
			}
		}
		reports = append(reports, append(hops, peer))
	}
	return reports
}

// parseReported is parseHop for the forms of RFC 7239 too, which has brackets around an IPv6 address without a port.
func parseReported(item []byte) netip.Addr {
	if bytes.HasSuffix(item, []byte("]")) {
		item = bytes.Trim(item, "[]")
	}
	hop, _ := parseHop(item)
	return hop
}

// sharedAddresses are those of RFC 6598, which clouds use as private ones.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func isPrivate(at netip.Addr) bool {
	return at.IsPrivate() || at.IsLoopback() || at.IsLinkLocalUnicast() || sharedAddresses.Contains(at)
}
