package httpapi

import (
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
	if !slices.ContainsFunc(r.server.cfg.AdminNetworks, func(network netip.Prefix) bool { return network.Contains(at) }) {
		return oauth.AccessDenied.Withf("administration is not allowed from %s; connect from a network in the node's setting admin_allow",
			at.String()).WithStatus(fasthttp.StatusForbidden)
	}
	return nil
}
