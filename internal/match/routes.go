package match

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Routes finds the mounts of requests, at a cost that does not depend on their number. It is immutable and safe for concurrent use.
type Routes struct {
	byContext      map[string]*rivals
	longestContext int // in bytes
	contexts       pathSet
	servers        map[serverName]*serverPaths
	hasUnknownPath bool
}

// rivals holds the mounts that have the same context.
type rivals struct {
	all       []*Mount
	byHost    map[string][]*Mount
	names     map[string]bool // the hosts without their ports
	otherwise *Mount          // gets the requests for any other host; nil if several have the same claim
}

// serverPaths holds the paths at which one server is a backend.
type serverPaths struct {
	bases          pathSet
	hasUnknownPath bool // see Mount.HasUnknownPath
}

// NewRoutes indexes the mounts, which must not change afterwards. One without a backend can only be found by FindAPI.
func NewRoutes(mounts []Mount) *Routes {
	r := &Routes{byContext: map[string]*rivals{}, servers: map[serverName]*serverPaths{}}
	for i := range mounts {
		mount := &mounts[i]
		if mount.API != nil {
			r.addContext(mount)
		}
		if mount.Backend != nil {
			r.addBackend(*mount)
		}
		if mount.Standby != nil {
			r.addBackend(Mount{API: mount.API, Backend: mount.Standby})
		}
	}

	for _, group := range r.byContext {
		group.otherwise = pickStrongest(group.all, "")
	}
	return r
}

func (r *Routes) addContext(mount *Mount) {
	context := mount.context()
	r.contexts.add(context)
	r.longestContext = max(r.longestContext, len(context))

	group := r.byContext[context]
	if group == nil {
		group = &rivals{byHost: map[string][]*Mount{}, names: map[string]bool{}}
		r.byContext[context] = group
	}
	group.all = append(group.all, mount)
	for _, address := range mount.API.addresses() {
		if host := oauth.HostOf(address); host != "" {
			group.byHost[host] = append(group.byHost[host], mount)
			group.names[oauth.WithoutPort(host)] = true
		}
	}
}

func (r *Routes) addBackend(mount Mount) {
	r.hasUnknownPath = r.hasUnknownPath || mount.HasUnknownPath()
	for _, name := range serverNames(mount.Backend) {
		server := r.servers[name]
		if server == nil {
			server = &serverPaths{}
			r.servers[name] = server
		}
		server.bases.add(mount.base())
		server.hasUnknownPath = server.hasUnknownPath || mount.HasUnknownPath()
	}
}

// Find selects the mount for a request's host and escaped path (ADR 57). The longest context wins, and an API without one is at
// the root. Among equal contexts, the API with that host wins, else the one without an address, else one that is alone there.
//
// The verdict is UnknownOperation unless exactly one API fits. It is AmbiguousPath if a server could read the
// path as that of another API, before or after the context is replaced.
func (r *Routes) Find(host, path string) (Route, Verdict) {
	mount := r.findRivals(path).pick(host)
	if mount == nil {
		return Route{}, UnknownOperation
	}

	context, base := mount.context(), mount.base()
	rest := path[len(context):]
	route := Route{Mount: *mount, Path: path, BackendPath: base + rest}
	if rest == "" {
		route.BackendPath = cmp.Or(mount.Backend.EscapedPath(), context)
	}
	if mount.API.MCP != nil && len(mount.API.Audience) > 0 {
		address, _ := mount.API.ChooseAddress(host)
		route.Origin, _ = oauth.SplitAddress(address)
	}

	if !r.contexts.staysAt(context, path) {
		return Route{}, AmbiguousPath
	}
	names := serverNames(mount.Backend)
	for _, name := range slices.Compact(names[:]) {
		server := r.servers[name]
		if server.hasUnknownPath && len(rest) > len("/") { // it could lie anywhere below base
			return Route{}, AmbiguousPath
		}
		if !server.bases.staysAt(base, route.BackendPath) {
			return Route{}, AmbiguousPath
		}
	}
	return route, Allowed
}

// FindAPI returns the API that Find selects, even if it then refuses the path, or nil.
func (r *Routes) FindAPI(host, path string) *API {
	if mount := r.findRivals(path).pick(host); mount != nil {
		return mount.API
	}
	return nil
}

// Serves reports whether an escaped path lies within the context of any API.
func (r *Routes) Serves(path string) bool { return r.findRivals(path) != nil }

// HasUnknownPath reports whether that is true of any mount.
func (r *Routes) HasUnknownPath() bool { return r.hasUnknownPath }

// findRivals returns the mounts with the longest context that a path lies in, or nil.
func (r *Routes) findRivals(path string) *rivals {
	for end := min(len(path), r.longestContext); end >= 0; end-- {
		if end < len(path) && path[end] != '/' {
			continue
		}
		if group := r.byContext[path[:end]]; group != nil {
			return group
		}
	}
	return nil
}

// pick returns the mount that has the strongest claim to a host, or nil if several have it. g may be nil.
func (g *rivals) pick(host string) *Mount {
	if g == nil {
		return nil
	}
	if len(g.all) == 1 {
		return g.all[0]
	}

	plain := oauth.NormalizeHost(host)
	name := oauth.WithoutPort(plain)
	if !g.names[name] { // a backend may choose its site by the name alone, so another port does not make it another host
		return g.otherwise
	}
	return pickStrongest(slices.Concat(g.byHost[plain], g.byHost[name]), host)
}

// pickStrongest returns the mount with the strongest claim to a host, or nil if two have it. The list may repeat a mount.
func pickStrongest(mounts []*Mount, host string) *Mount {
	var best *Mount
	bestRank := -1
	tied := false
	for _, mount := range mounts {
		switch rank := mount.API.rankAt(host); {
		case rank > bestRank:
			best = mount
			bestRank = rank
			tied = false
		case rank == bestRank && mount != best:
			tied = true
		}
	}

	if tied {
		return nil
	}
	return best
}

// pathSet holds escaped paths in the form in which a lenient server compares them. The zero value is empty.
type pathSet struct {
	depths  map[string]int // the most slashes that a path of this form has
	deepest int
	longest int // in bytes
}

func (s *pathSet) add(path string) {
	if s.depths == nil {
		s.depths = map[string]int{}
	}

	form, depth := foldCase(decodeAll(path)), strings.Count(path, "/")
	s.depths[form] = max(s.depths[form], depth)
	s.deepest = max(s.deepest, depth)
	s.longest = max(s.longest, len(form))
}

// staysAt reports whether no reading of a path has a dot segment, or lies below a member that is deeper than own.
func (s *pathSet) staysAt(own, path string) bool {
	readings := readingsOf(path)
	depth := strings.Count(own, "/")
	if s.deepest <= depth {
		return len(readings) > 0
	}
	for _, reading := range readings {
		if s.depthAbove(foldCase(reading)) > depth {
			return false
		}
	}
	return len(readings) > 0
}

// depthAbove returns the depth of the deepest member at or above a folded path.
func (s *pathSet) depthAbove(path string) (depth int) {
	for end := range min(len(path), s.longest) + 1 {
		if end == len(path) || path[end] == '/' {
			depth = max(depth, s.depths[path[:end]])
		}
	}
	return depth
}

// readingsOf returns the ways in which servers read an escaped path, or none if one of them has a dot segment.
func readingsOf(path string) []string {
	if plain, isClean := cleanPath(path); isClean {
		return []string{plain}
	}
	return listReadings(path)
}
