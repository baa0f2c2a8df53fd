package core

import (
	"maps"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Route names the API that serves a request, and the path that a reverse proxy must check and pass on. Its API
// is shared and must not be modified.
type Route = match.Route

// Backends says where a reverse proxy may send the requests for the APIs of the gateway's tenant.
type Backends struct {
	// Allowed describes the backends that an API's record may name.
	Allowed []match.BackendPattern
	// Production and Sandbox map the names of APIs to backends that take the place of those in their records.
	Production, Sandbox map[string]*url.URL
}

// Router finds the backends of requests. It follows the changes of APIs, and is safe for concurrent use.
type Router struct {
	g        *Gateway
	backends Backends
	latest   atomic.Pointer[routing]
	building sync.Mutex // so that the requests after a change of an API build one routing between them
}

// routing holds the routes to the APIs of one table. Production and sandbox have the same APIs, and differ in which backend they prefer.
type routing struct {
	table               *match.Table
	tenant              string
	production, sandbox *match.Routes
	known               *match.Routes // those of production, and the APIs that list origins but have no backend here
	mounts
}

// mounts lists the APIs that have a backend.
type mounts struct {
	forProduction, forSandbox []match.Mount
	names                     []string
	unknown, notAllowed       []string
}

// NewRouter returns the router of a reverse proxy. It keeps the maps and the list in backends.
func (g *Gateway) NewRouter(backends Backends) *Router { return &Router{g: g, backends: backends} }

func (r *Router) currentRouting() *routing {
	if latest := r.latest.Load(); r.isCurrent(latest) {
		return latest
	}

	r.building.Lock()
	defer r.building.Unlock()
	if !r.isCurrent(r.latest.Load()) {
		r.latest.Store(r.buildRouting())
	}
	return r.latest.Load()
}

func (r *Router) isCurrent(built *routing) bool {
	keys := r.g.view.Load().keys
	tenant, _ := r.g.resolveTenant(keys, "")
	return built != nil && built.tenant == tenant && keys.table.HasSameAPIs(built.table)
}

func (r *Router) buildRouting() *routing {
	keys := r.g.view.Load().keys
	tenant, _ := r.g.resolveTenant(keys, "")
	names := slices.AppendSeq(slices.Collect(maps.Keys(r.backends.Production)), maps.Keys(r.backends.Sandbox))
	for api := range keys.table.EachAPI {
		if api.Tenant == tenant && api.Backend.URL+api.Backend.OwnSandboxURL() != "" {
			names = append(names, api.Name)
		}
	}
	slices.Sort(names)

	next := &routing{table: keys.table, tenant: tenant}
	for _, name := range slices.Compact(names) {
		next.add(name, keys.table.API(tenant, name), &r.backends)
	}
	next.production = match.NewRoutes(next.forProduction)
	next.sandbox = match.NewRoutes(next.forSandbox)

	var unserved []match.Mount
	for api := range keys.table.EachAPI {
		listsOrigins := api.Tenant == tenant && len(api.CORS.Origins) > 0
		_, served := slices.BinarySearch(next.names, api.Name)
		if listsOrigins && !api.Disabled && api.Context != "" && !served {
			unserved = append(unserved, match.Mount{API: api})
		}
	}
	next.known = next.production
	if len(unserved) > 0 {
		next.known = match.NewRoutes(slices.Concat(next.forProduction, unserved))
	}
	return next
}

// add mounts an API, which is nil if only a backend has its name.
func (m *mounts) add(name string, api *match.API, backends *Backends) {
	var recorded match.Backend
	if api != nil {
		recorded = api.Backend
	} else {
		m.unknown = append(m.unknown, name)
	}

	choose := func(override *url.URL, address string) *url.URL {
		if override != nil || address == "" {
			return override
		}
		backend, err := match.ParseBackend(address)
		if err != nil || !slices.ContainsFunc(backends.Allowed, func(p match.BackendPattern) bool { return p.Covers(backend) }) {
			m.notAllowed = append(m.notAllowed, name)
			return nil
		}
		return backend
	}

	production := match.Mount{API: api, Backend: choose(backends.Production[name], recorded.URL)}
	sandbox := match.Mount{API: api, Backend: choose(backends.Sandbox[name], recorded.OwnSandboxURL()), IsSandbox: true}
	production.Standby = sandbox.Backend
	sandbox.Standby = production.Backend
	switch {
	case production.Backend == nil && sandbox.Backend == nil:
		return
	case production.Backend == nil:
		production = sandbox
	case sandbox.Backend == nil:
		sandbox = production
	}

	m.forProduction = append(m.forProduction, production)
	m.forSandbox = append(m.forSandbox, sandbox)
	m.names = append(m.names, name)
}

// FindRoute returns the route for a request's host and escaped path. sandbox is true for a sandbox key. If the API has a backend
// only for the other key type, the route leads there, so compare its IsSandbox before you pass a request on.
//
// The error is a *Refusal. Its reason is UnknownAPI unless exactly one API fits. It is AmbiguousPath if a server
// could take the path for that of another API.
func (r *Router) FindRoute(host, path string, sandbox bool) (Route, error) {
	current := r.currentRouting()
	all := current.production
	if sandbox {
		all = current.sandbox
	}

	switch route, verdict := all.Find(host, path); verdict {
	case match.Allowed:
		return route, nil
	case match.AmbiguousPath:
		refusal := newRefusal(AmbiguousPath)
		refusal.Message += ", and check that no other API of its backend covers it"
		if all.HasUnknownPath() {
			refusal.Message = "the path could belong to another API; a --backend names an API that does not exist, so create it or correct the flag"
		}
		return Route{}, refusal
	}

	if outdated := r.g.checkTenantFreshness("", r.g.cfg.Clock.Now(), false); outdated != "" {
		return Route{}, newRefusal(outdated)
	}
	refusal := newRefusal(UnknownAPI)
	refusal.Message = "the gateway has no backend for this path; check the path and its version, or give the API a backend that is " +
		"confirmed and that --allow-backend covers"
	if all.Serves(path) {
		refusal.Message = "the gateway has several APIs for this path, and the host does not decide between them; " +
			"call the API at its address, or give each a context of its own"
	}
	return Route{}, refusal
}

// FindAPI returns the API whose allowed origins apply to a request that FindRoute has refused, or nil.
func (r *Router) FindAPI(host, path string) *match.API {
	return r.currentRouting().known.FindAPI(host, path)
}

// IsPortalOrigin reports whether a web origin is that of the tenant's portal, which is served at each of its issuers.
// tenant may be empty, as in a Request.
func (g *Gateway) IsPortalOrigin(tenant, origin string) bool {
	keys := g.view.Load().keys
	tenant, _ = g.resolveTenant(keys, tenant)
	own := keys.table.Manager(tenant, match.Resident)
	if own == nil || origin == "" {
		return false
	}
	return slices.ContainsFunc(own.Issuers, func(issuer string) bool { return oauth.Origin(issuer) == origin })
}

// APIs returns the sorted names of the APIs that have a backend here. Do not modify the result.
func (r *Router) APIs() []string { return r.currentRouting().names }

// Unserved returns the names that Backends has although there is no such API, and those of the APIs that name a backend which
// is not allowed. Do not modify the results.
func (r *Router) Unserved() (unknown, notAllowed []string) {
	current := r.currentRouting()
	return current.unknown, current.notAllowed
}

// FindAPI returns the API that a Request with this Tenant and API names, or nil. Do not modify the result.
func (g *Gateway) FindAPI(tenant, name string) *match.API {
	keys := g.view.Load().keys
	tenant, _ = g.resolveTenant(keys, tenant)
	return keys.table.API(tenant, name)
}
