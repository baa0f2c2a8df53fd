package accesschange

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// takeover says that a gateway's proxy no longer gives some requests to an API, because of another.
type takeover struct {
	by        string
	below     string // the path, relative to the context; "" if all paths go, on some host
	isSandbox bool
}

// otherHost stands for the hosts that no API has, such as the gateway's own.
const otherHost = "other.invalid"

// askAboutRoute asks about the APIs from which the written one takes requests, as match.Routes decides. old may be nil.
func (x *comparison) askAboutRoute(old, next *state.API) error {
	if mountOf(next, false).Backend == nil || hasSameRoute(old, next) {
		return nil
	}

	for _, isSandbox := range []bool{false, true} {
		before, err := x.before.mountAll(isSandbox)
		if err != nil {
			return err
		}
		after, err := x.after.mountAll(isSandbox)
		if err != nil {
			return err
		}
		x.noteTakeovers(next, before, after, isSandbox)
	}
	return x.ctx.Err()
}

// mounting is what a proxy has for one key type.
type mounting struct {
	all       []match.Mount // in the order of side.served
	contextOf map[string]string
	routes    func() *match.Routes
}

func (s *side) mountAll(isSandbox bool) (*mounting, error) {
	if m := s.mountings[isSandbox]; m != nil {
		return m, nil
	}
	served, err := s.listServed()
	if err != nil {
		return nil, err
	}

	m := &mounting{contextOf: map[string]string{}}
	for _, api := range served {
		mount := mountOf(api, isSandbox)
		m.all = append(m.all, mount)
		m.contextOf[api.GetName()] = mount.API.Context
	}
	m.routes = sync.OnceValue(func() *match.Routes { return match.NewRoutes(m.all) })
	s.mountings[isSandbox] = m
	return m, nil
}

// routeRivals returns the routes of written, and of the APIs with the target's context.
func (m *mounting) routeRivals(written *state.API, target match.Mount) *match.Routes {
	return match.NewRoutes(slices.DeleteFunc(slices.Clone(m.all), func(other match.Mount) bool {
		return other.API.Name != written.GetName() && other.API.Context != target.API.Context
	}))
}

// noteTakeovers tries the places at which written could get in the way of each API.
func (x *comparison) noteTakeovers(written *state.API, before, after *mounting, isSandbox bool) {
	own := mountOf(written, isSandbox)
	for i, api := range x.before.served {
		target := before.all[i]
		if context, stays := after.contextOf[api.GetName()]; !stays || context != target.API.Context { // all its callers are listed anyway
			continue
		}

		hosts := slices.Concat(api.Hosts(), written.Hosts(), []string{otherHost})
		for _, below := range listOverlaps(target, own) {
			lost := func(host string) bool {
				hasEnded := !leadsTo(target, after.routes(), host, below) && leadsTo(target, before.routes(), host, below)
				return hasEnded && !leadsTo(target, after.routeRivals(written, target), host, below) // or else it is another API's doing
			}
			if slices.ContainsFunc(hosts, lost) {
				q := x.questionAbout(api.GetName())
				q.isWhole = true
				q.takeovers = append(q.takeovers, takeover{written.GetName(), below, isSandbox})
				if below != "" && sharesServer(api, written) && admitsMore(written, api) {
					x.confirm(Confirmation{Reason: pathOpens, Kind: state.BinAPI, Name: written.GetName(), About: x.nameToAdmin(api)})
				}
			}
		}
	}
}

// sharesServer reports whether two APIs have their backends at one server.
func sharesServer(a, b *state.API) bool {
	first, second := mountOf(a, false).Backend, mountOf(b, false).Backend
	return first != nil && second != nil && first.Host == second.Host
}

// admitsMore reports whether an API lets in callers without a subscription or a credential, and another does not.
func admitsMore(api, other *state.API) bool {
	isPublic := (*state.Operation).GetPublic
	isGuarded := func(op *state.Operation) bool { return !isPublic(op) }
	guards := len(other.GetOperations()) == 0 || slices.ContainsFunc(other.GetOperations(), isGuarded)
	return guards && (api.IsOpen() && !other.IsOpen() || slices.ContainsFunc(api.GetOperations(), isPublic))
}

func (x *comparison) nameToAdmin(api *state.API) string {
	if !x.reader.IsAdmin {
		return "of another developer"
	}
	return api.GetName()
}

// leadsTo reports whether a proxy with these routes gives a request for a path below the target's context to its API.
func leadsTo(target match.Mount, routes *match.Routes, host, below string) bool {
	route, verdict := routes.Find(host, target.API.Context+cmp.Or(below, "/"))
	return verdict == match.Allowed && route.API.Name == target.API.Name
}

func hasSameRoute(old, next *state.API) bool {
	place := func(a *state.API) []string {
		return append(a.Hosts(), a.ExpandedContext(), a.GetBackend(), a.GetSandboxBackend())
	}
	return !old.GetUnconfirmed() && old.GetDisabled() == next.GetDisabled() && slices.Equal(place(old), place(next))
}

// listServed returns the APIs that have a backend at a gateway's proxy.
func (s *side) listServed() ([]*state.API, error) {
	if s.served != nil {
		return s.served, nil
	}

	all, err := s.v.ListAPIs(s.id, "", math.MaxInt32)
	s.served = slices.DeleteFunc(all, func(api *state.API) bool { return mountOf(api, false).Backend == nil })
	return s.served, err
}

// mountOf returns what a proxy has for one key type of an API, which may be nil. It has no Backend if the API is not served.
func mountOf(api *state.API, isSandbox bool) match.Mount {
	if api == nil || api.GetUnconfirmed() {
		return match.Mount{}
	}

	rules := &match.API{
		Name: api.GetName(), Context: api.ExpandedContext(), Address: api.GetAddress(), Audience: api.GetAudience(), Disabled: api.IsOffline(),
	}
	if api.IsMCP() {
		rules.MCP = &match.MCPServer{}
	}

	own, _ := match.ParseBackend(api.GetBackend()) // nil without one
	other, _ := match.ParseBackend(api.GetSandboxBackend())
	if own == nil || isSandbox && other != nil {
		own, other = other, own
	}
	return match.Mount{API: rules, Backend: own, Standby: other}
}

// listOverlaps returns "", and the paths of api at which the context of written lies, or one of its backends might.
func listOverlaps(api, written match.Mount) []string {
	overlaps := []string{""}
	add := func(inner, outer string) {
		if match.IsBelow(inner, outer) && !slices.Contains(overlaps, inner[len(outer):]) {
			overlaps = append(overlaps, inner[len(outer):])
		}
	}

	add(written.API.Context, api.API.Context)
	outers := listBackendPaths(api)
	for _, inner := range listBackendPaths(written) {
		for _, outer := range outers {
			add(inner, outer)
		}
	}
	return overlaps
}

// listBackendPaths returns the paths below which the API's backends serve it.
func listBackendPaths(mount match.Mount) (paths []string) {
	for _, backend := range []*url.URL{mount.Backend, mount.Standby} {
		if backend != nil {
			paths = append(paths, strings.TrimSuffix(cmp.Or(backend.EscapedPath(), mount.API.Context), "/"))
		}
	}
	return paths
}

// lostRoute holds requests for an API's operations that a takeover concerns.
type lostRoute struct {
	takeover
	samples []sample
	hits    map[rights]bool // what was found out so far
}

// listLostRoutes moves the requests for an API's operations below the path of each takeover. Those that still reach one are lost.
func listLostRoutes(api *version, takeovers []takeover) (lost []lostRoute) {
	for _, t := range takeovers {
		route := lostRoute{takeover: t, hits: map[rights]bool{}}
		for _, op := range slices.Concat(api.guarded, api.public) {
			segments := strings.Split(op.request.URL, "/")
			rest := segments[min(len(segments), 1+strings.Count(t.below, "/")):]
			op.request.URL = strings.Join(append([]string{t.below}, rest...), "/")
			route.samples = append(route.samples, op)
		}
		lost = append(lost, route)
	}
	return lost
}

// findLostRoute returns a loss if the caller could make a request that no longer reaches the API, or nil.
func (p *apiPair) findLostRoute(c caller, had rights) *change {
	passed := func(op sample) bool {
		if c.anonymous {
			return p.before.rules.IsPublic(op.request)
		}
		own, user := p.before.allows(had, op)
		return own || user
	}

	for _, route := range p.lostRoutes {
		if route.isSandbox != c.isSandbox {
			continue
		}
		if _, ok := route.hits[had]; !ok {
			route.hits[had] = slices.ContainsFunc(route.samples, passed)
		}
		if !route.hits[had] {
			continue
		}
		if route.below == "" {
			return &change{Reason: hostTaken}
		}
		return &change{Reason: pathTaken, Operation: route.below, OtherAPI: route.by}
	}
	return nil
}
