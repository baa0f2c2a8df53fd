package match

import (
	"cmp"
	"iter"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Mount connects an API to its backend in a reverse proxy.
type Mount struct {
	API     *API     // nil if the API does not exist
	Backend *url.URL // its path, if it has one, replaces the API's context
	// Standby is the API's backend for the other key type, or nil. No path of the request may lead there.
	Standby *url.URL
	// IsSandbox says that Backend is the one for sandbox keys.
	IsSandbox bool
}

// withStandbys yields the mounts, and one for each standby.
func withStandbys(mounts []Mount) iter.Seq[Mount] {
	return func(yield func(Mount) bool) {
		for _, m := range mounts {
			if !yield(m) || m.Standby != nil && !yield(Mount{API: m.API, Backend: m.Standby}) {
				return
			}
		}
	}
}

func (m Mount) context() string { return strings.TrimSuffix(m.API.Context, "/") }

// Serves reports whether an escaped path lies within the context of the API.
func (m Mount) Serves(path string) bool { return m.API != nil && IsBelow(path, m.context()) }

// HasUnknownPath reports whether neither an API nor the backend says which of the server's paths are the mount's.
func (m Mount) HasUnknownPath() bool { return m.API == nil && m.Backend.Path == "" }

// base returns the escaped path below which the backend serves the API, without a slash at its end.
func (m Mount) base() string {
	if m.Backend.Path == "" && m.API != nil {
		return m.context()
	}
	return strings.TrimSuffix(m.Backend.EscapedPath(), "/")
}

// Prefix returns what the proxy takes off the front of each path, or "". That is the context if the backend's path replaces it, less an
// end that both have in common.
func (m Mount) Prefix() string { return strings.TrimSuffix(m.context(), m.base()) }

// Route is the one reading of a request's host and path. It selects the rules, and it is what the backend gets.
type Route struct {
	Mount
	Origin      string // the registered origin of an MCP server, such as https://mcp.example
	Path        string // escaped as by the client, whose DPoP proof has this spelling
	BackendPath string // Path with the backend's path in place of the context
}

// FindRoute selects the mount for a request's host and escaped path (ADR 38). The longest context wins, and an API without one is at
// the root. Among equal contexts, the API with that host wins, else the one without an address, else one that is alone there.
//
// The verdict is UnknownOperation unless exactly one API fits. It is AmbiguousPath if a server could read the
// path as that of another API, before or after the context is replaced.
func FindRoute(mounts []Mount, host, path string) (Route, Verdict) {
	route, found := pickMount(mounts, host, path)
	if !found {
		return Route{}, UnknownOperation
	}
	context, base := route.context(), route.base()
	rest := path[len(context):]
	route.Path = path
	route.BackendPath = base + rest
	if rest == "" {
		route.BackendPath = cmp.Or(route.Backend.EscapedPath(), context)
	}
	var contexts, bases []string
	for other := range withStandbys(mounts) {
		if other.API == route.API && other.base() == base {
			continue
		}
		if other.API != nil && isDeeper(other.context(), context) {
			contexts = append(contexts, other.context())
		}
		if !isSameServer(other.Backend, route.Backend) {
			continue
		}
		if other.HasUnknownPath() && len(rest) > len("/") { // it could lie anywhere below base
			return Route{}, AmbiguousPath
		}
		if isDeeper(other.base(), base) {
			bases = append(bases, other.base())
		}
	}
	if !avoids(path, contexts) || !avoids(route.BackendPath, bases) {
		return Route{}, AmbiguousPath
	}
	return route, Allowed
}

// FindAPI returns the API that FindRoute selects, even if it then refuses the path, or nil. The mounts need no backends.
func FindAPI(mounts []Mount, host, path string) *API {
	route, _ := pickMount(mounts, host, path)
	return route.API
}

func pickMount(mounts []Mount, host, path string) (route Route, found bool) {
	var best *Mount
	for i := range mounts {
		mount := &mounts[i]
		switch {
		case !mount.Serves(path):
		case best == nil || len(mount.context()) > len(best.context()):
			best = mount
			found = true
		case len(mount.context()) == len(best.context()):
			order := mount.API.rankAt(host) - best.API.rankAt(host)
			if order > 0 {
				best = mount
			}
			if order >= 0 {
				found = order > 0
			}
		}
	}
	if !found {
		return Route{}, false
	}

	route.Mount = *best
	if best.API.MCP != nil && len(best.API.Audience) > 0 {
		address, _ := best.API.ChooseAddress(host)
		route.Origin, _ = oauth.SplitAddress(address)
	}
	return route, true
}

// The claims of an API to a request, among those with its context, from the weakest.
const (
	disabledElsewhere = iota
	disabledAnywhere
	elsewhere // it has other hosts
	anywhere  // it has none
	disabledOnHost
	onHostName // its address has no port, and the request has one
	onHost
)

// rankAt returns the API's claim to a request for a host. A disabled API keeps its host, unless an enabled one has that too.
func (a *API) rankAt(host string) int {
	host = oauth.NormalizeHost(host)
	rank := anywhere
	consider := func(address string) {
		switch own := oauth.HostOf(address); {
		case own == "":
		case own == host:
			rank = onHost
		case own == oauth.WithoutPort(host):
			rank = max(rank, onHostName)
		case rank == anywhere:
			rank = elsewhere
		}
	}

	consider(a.Address)
	if a.MCP != nil {
		for _, address := range a.Audience {
			consider(address)
		}
	}

	switch {
	case !a.Disabled:
		return rank
	case rank == elsewhere:
		return disabledElsewhere
	case rank == anywhere:
		return disabledAnywhere
	}
	return disabledOnHost
}

func isDeeper(path, other string) bool { return strings.Count(path, "/") > strings.Count(other, "/") }

// avoids reports whether no reading of a path has a dot segment, or lies below one of the others. It overwrites these.
func avoids(path string, others []string) bool {
	plain, isClean := cleanPath(path)
	readings := []string{plain}
	if !isClean {
		readings = listReadings(path)
	}
	if len(others) == 0 {
		return len(readings) > 0
	}

	for i, other := range others {
		others[i] = foldCase(decodeAll(other))
	}
	for _, reading := range readings {
		folded := foldCase(reading) // once, since the caller chooses its length
		isAbove := func(other string) bool { return IsBelow(folded, other) }
		if slices.ContainsFunc(others, isAbove) {
			return false
		}
	}
	return len(readings) > 0
}

// PublicLocation converts a URL in the backend's response, such as a Location, to a reference that leads through the proxy.
// One at the backend's own origin loses that, so the client keeps the one that it uses. One at publicHost, by which the backend may
// name itself too, keeps its origin. URLs of other servers stay as they are.
func (r Route) PublicLocation(location, publicHost string) string {
	target, err := url.Parse(location)
	if err != nil || target.Opaque != "" {
		return location
	}

	hasOrigin := target.Scheme != "" || target.Host != ""
	isAtBackend := hasOrigin && isSameServer(target, r.Backend)
	isAtProxy := target.Host != "" && oauth.NormalizeHost(target.Host) == oauth.NormalizeHost(publicHost)
	if hasOrigin && !isAtBackend && !isAtProxy {
		return location
	}
	if !isAtBackend && r.base() == r.context() {
		return location
	}

	path := cmp.Or(r.BackendURL().ResolveReference(target).EscapedPath(), "/")
	path = r.publicPath(path, hasOrigin || strings.HasPrefix(location, "/"))
	switch {
	case isAtProxy && !isAtBackend:
		path = (&url.URL{Scheme: target.Scheme, Host: target.Host}).String() + path
	case strings.HasPrefix(path, "//"):
		path = "/." + path // otherwise it would name a host
	}

	if i := strings.IndexAny(location, "?#"); i >= 0 {
		return path + location[i:]
	}
	return path
}

// publicPath puts the context in place of the backend's path. If the backend has written the path from its root, it may have put
// Prefix in front of its own path, or in its place.
func (r Route) publicPath(path string, isFromRoot bool) string {
	prefix, base := r.Prefix(), r.base()
	hasPrefix := isFromRoot && prefix != "" && IsBelow(path, prefix)
	isBelowBase := IsBelow(path, base)

	switch {
	case hasPrefix && IsBelow(path, prefix+base):
		return r.context() + path[len(prefix+base):]
	case isBelowBase && (!hasPrefix || len(base) > len(prefix)):
		return cmp.Or(r.context()+path[len(base):], "/")
	}
	return path
}

// ResolveOwn returns the backend's URL for one by which it names itself, under its own or a registered origin, or nil for
// any other. isInside reports whether a path below the API's context leads there.
func (r Route) ResolveOwn(location string) (own *url.URL, isInside bool) {
	target, err := r.BackendURL().Parse(location)
	if err != nil || !oauth.IsHTTPURL(target) {
		return nil, false
	}
	path, base := target.EscapedPath(), r.base()
	if !isSameServer(target, r.Backend) {
		isItsOrigin := func(address string) bool {
			origin, _ := oauth.SplitAddress(address)
			return oauth.SameAudience(target.Scheme+"://"+target.Host, origin)
		}
		if !slices.ContainsFunc(r.API.Audience, isItsOrigin) {
			return nil, false
		}
		base = r.context()
	}
	if isInside = IsBelow(path, base); isInside {
		path = r.base() + path[len(base):]
	}
	own = &url.URL{Scheme: r.Backend.Scheme, Host: r.Backend.Host, Path: decodeAll(path), RawPath: path, RawQuery: target.RawQuery}
	return own, isInside
}

// BackendURL returns a new URL, without a query, for the request to the backend.
func (r Route) BackendURL() *url.URL {
	return &url.URL{Scheme: r.Backend.Scheme, Host: r.Backend.Host, Path: decodeAll(r.BackendPath), RawPath: r.BackendPath}
}

// RequestURL returns a new URL whose request line has exactly BackendPath and the query of the caller's URL.
func (r Route) RequestURL(called *url.URL) *url.URL {
	target := r.BackendURL()
	target.RawQuery = called.RawQuery
	target.ForceQuery = called.ForceQuery
	if target.EscapedPath() != r.BackendPath {
		target.Opaque = r.BackendPath
	}
	return target
}

// SentPath returns the path of a request's URL as the caller has sent it. If that has a character such as "|", EscapedPath would
// write all of it anew, and make a slash of %2F.
func SentPath(called *url.URL) string {
	if called.RawPath != "" {
		return called.RawPath
	}
	return called.EscapedPath()
}

// isSameServer compares hosts and ports. It ignores the schemes, which servers take from X-Forwarded-Proto.
func isSameServer(a, b *url.URL) bool {
	hasDefaultPort := func(u *url.URL) bool { return u.Port() == "" || u.Port() == defaultPorts[u.Scheme] }
	samePort := a.Port() == b.Port() || hasDefaultPort(a) && hasDefaultPort(b)
	return a.Host == b.Host || samePort && machineOf(a) == machineOf(b)
}

func machineOf(u *url.URL) string {
	host := u.Hostname()
	// This runs for each API of each request, and a failed ParseAddr allocates.
	if strings.HasPrefix(host, "127.") || host == "0.0.0.0" || strings.Contains(host, ":") {
		if address, err := netip.ParseAddr(host); err == nil && (address.IsLoopback() || address.IsUnspecified()) {
			return "localhost"
		}
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// ChooseAddress returns the MCP server's address on a host, or else its first address and false. The host comes
// from the client, so it only selects among the registered addresses. The API must have an address.
func (a *API) ChooseAddress(host string) (address string, found bool) {
	for _, address := range a.Audience {
		origin, _ := oauth.SplitAddress(address)
		if scheme, _, _ := strings.Cut(origin, "://"); oauth.SameAudience(origin, scheme+"://"+host) {
			return address, true
		}
	}
	return a.Audience[0], false
}

// IsBelow reports whether path is base or lies below it. base has no slash at its end.
func IsBelow(path, base string) bool {
	rest, found := strings.CutPrefix(path, base)
	return found && (rest == "" || rest[0] == '/')
}
