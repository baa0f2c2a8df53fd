package httpapi

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/valyala/fasthttp"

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

	// A private peer may be a balancer that proxy.trusted lacks. Its word can only keep a caller out, so it needs no trust.
	for _, hop := range slices.Backward(listHops(c)) {
		if r.proxies.containsAddr(hop) {
			continue
		}
		if !isAllowed(hop) {
			return oauth.AccessDenied.Withf("administration is not allowed from %s, which %s reports as its caller; "+
				"connect from a network in the node's setting admin_allow", hop.String(), at.String()).WithStatus(fasthttp.StatusForbidden)
		}
		if at = hop; !isPrivate(hop) {
			break
		}
	}
	return nil
}

// listHops returns the addresses through which a request says that it has come, with the peer last. One that cannot be read is the zero
// value, which is in no network.
func listHops(c *fasthttp.RequestCtx) (hops []netip.Addr) {
	lines := c.Request.Header.PeekAll(fasthttp.HeaderXForwardedFor)
	if len(lines) == 0 {
		lines = c.Request.Header.PeekAll("X-Real-IP")
	}
	for _, line := range lines {
		for item := range bytes.SplitSeq(line, []byte(",")) {
			hop, _ := parseHop(item)
			hops = append(hops, hop)
		}
	}
	peer, _ := netip.AddrFromSlice(c.RemoteIP())
	return append(hops, peer.Unmap())
}

// sharedAddresses are those of RFC 6598, which clouds use as private ones.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func isPrivate(at netip.Addr) bool {
	return at.IsPrivate() || at.IsLoopback() || at.IsLinkLocalUnicast() || sharedAddresses.Contains(at)
}
