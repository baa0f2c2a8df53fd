package gateway

import (
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/sdk/match"
)

// Route names the API that serves a request, and the path that a reverse proxy must check and pass on. Its API
// is shared and must not be modified.
type Route = match.Route

// Upstreams maps the names of APIs of the gateway's tenant to their backends.
type Upstreams struct {
	Production map[string]*url.URL
	Sandbox    map[string]*url.URL // for sandbox keys; an API without one serves them in Production
}

// FindRoute returns the route for a request's host and escaped path. sandbox is true for a sandbox key.
//
// The error is a *Refusal. Its reason is UnknownAPI unless exactly one API fits. It is AmbiguousPath if a server
// could take the path for that of another API.
func (g *Gateway) FindRoute(upstreams Upstreams, host, path string, sandbox bool) (Route, error) {
	keys := g.view.Load().keys
	tenant, _ := g.resolveTenant(keys, "")
	mounts := make([]match.Mount, 0, len(upstreams.Production))
	for name, upstream := range upstreams.Production {
		standby := upstreams.Sandbox[name]
		if sandbox && standby != nil {
			upstream, standby = standby, upstream
		}
		mounts = append(mounts, match.Mount{API: keys.table.API(tenant, name), Upstream: upstream, Standby: standby})
	}
	switch route, verdict := match.FindRoute(mounts, host, path); verdict {
	case match.Allowed:
		return route, nil
	case match.AmbiguousPath:
		refusal := newRefusal(AmbiguousPath)
		refusal.Message += ", and check that no other --upstream of its backend covers it"
		if slices.ContainsFunc(mounts, match.Mount.HasUnknownPath) {
			refusal.Message = "the path could belong to another API; an --upstream names an API that does not exist, so create it or correct the flag"
		}
		return Route{}, refusal
	}
	if outdated := g.checkTenantFreshness("", g.cfg.Clock.Now(), false); outdated != "" {
		return Route{}, newRefusal(outdated)
	}
	refusal := newRefusal(UnknownAPI)
	refusal.Message = "the gateway has no API for this host and path, or several; APIs with the same path need different hosts and upstreams"
	if slices.ContainsFunc(mounts, func(m match.Mount) bool { return m.LacksContext(len(mounts)) }) {
		refusal.Message = "the gateway has no API for this path; with several upstreams, each API needs a context, such as /"
	}
	return Route{}, refusal
}

// HasAPI reports whether the gateway knows an API of this name in its tenant. It is safe for concurrent use.
func (g *Gateway) HasAPI(name string) bool {
	keys := g.view.Load().keys
	tenant, _ := g.resolveTenant(keys, "")
	return keys.table.API(tenant, name) != nil
}
