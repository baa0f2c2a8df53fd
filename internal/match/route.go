package match

import (
	"cmp"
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

func (m Mount) context() string { return strings.TrimSuffix(m.API.Context, "/") }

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

// addresses returns the URLs at which clients call the API. The first is empty if it has no address.
func (a *API) addresses() []string {
	if a.MCP == nil {
		return []string{a.Address}
	}
	return append([]string{a.Address}, a.Audience...)
}

// rankAt returns the API's claim to a request for a host. A disabled API keeps its host, unless an enabled one has that too.
func (a *API) rankAt(host string) int {
	host = oauth.NormalizeHost(host)
	rank := anywhere
	for _, address := range a.addresses() {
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

// PublicLocation converts a URL in the backend's response, such as a Location, to a reference that leads through the proxy.
// One at the backend's own origin loses that, so the client keeps the one that it uses. One at publicHost, by which the backend may
// name itself too, keeps its origin. URLs of other servers stay as they are.
func (r Route) PublicLocation(location, publicHost string) string {
	target, err := url.Parse(location)
	if err != nil || target.Opaque != "" {
		return location
	}

	hasOrigin := target.Scheme != "" || target.Host != ""
	atBackend := hasOrigin && isSameServer(target, r.Backend)
	atProxy := target.Host != "" && oauth.NormalizeHost(target.Host) == oauth.NormalizeHost(publicHost)
	if hasOrigin && !atBackend && !atProxy {
		return location
	}
	if !atBackend && r.base() == r.context() {
		return location
	}

	path := cmp.Or(r.BackendURL().ResolveReference(target).EscapedPath(), "/")
	path = r.publicPath(path, hasOrigin || strings.HasPrefix(location, "/"))
	switch {
	case atProxy && !atBackend:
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
	prefixed := isFromRoot && prefix != "" && IsBelow(path, prefix)

	switch {
	case prefixed && IsBelow(path, prefix+base):
		return r.context() + path[len(prefix+base):]
	case IsBelow(path, base) && (!prefixed || len(base) > len(prefix)):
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
		sameOrigin := func(address string) bool {
			origin, _ := oauth.SplitAddress(address)
			return oauth.SameAudience(target.Scheme+"://"+target.Host, origin)
		}
		if !slices.ContainsFunc(r.API.Audience, sameOrigin) {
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
	names := serverNames(a)
	for _, name := range serverNames(b) {
		if name == names[0] || name == names[1] {
			return true
		}
	}
	return false
}

// serverName is a machine and a port. The port is empty for the default of a scheme.
type serverName struct{ machine, port string }

// serverNames returns the two names of a URL's server. They differ only if the URL spells out its scheme's default port.
func serverNames(u *url.URL) [2]serverName {
	name := serverName{machineOf(u), u.Port()}
	if name.port == defaultPorts[u.Scheme] {
		return [2]serverName{name, {machine: name.machine}}
	}
	return [2]serverName{name, name}
}

func machineOf(u *url.URL) string {
	host := u.Hostname()
	// This runs for each request, and a failed ParseAddr allocates.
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
