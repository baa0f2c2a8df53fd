package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// defaultTenant is the tenant that is served without a /t/{tenant} prefix.
const defaultTenant = "default"

// maxParams limits the number of {name} segments in a path.
const maxParams = 4

// router maps request paths to routes. It uses a map for fixed paths and a tree for paths with parameters
// such as {name}. It is immutable.
type router struct {
	exact    map[string]*endpoint
	tenanted map[string]*endpoint // below /t/{tenant}
	root     *segment
	tenant   *segment         // below /t/{tenant}
	classes  map[string]Class // by first path segment; selects the error format for unknown paths
}

// endpoint holds the routes of one path, one per HTTP method.
type endpoint struct {
	pattern string // for metrics and logs: from the table, never from a request
	params  []string
	allow   string
	methods []method
	// preflight answers CORS preflight requests. It is nil if no route of the path allows other origins.
	preflight *Route
}

type method struct {
	name  string
	route *Route
}

// segment is a node of the routing tree. A literal child takes precedence over a {name} child.
type segment struct {
	literal  map[string]*segment
	param    *segment
	endpoint *endpoint
}

// match is the result of a route lookup. endpoint is nil if the path is unknown. route is nil if the path
// does not support the method.
type match struct {
	endpoint *endpoint
	route    *Route
	class    Class  // of the route; for an unknown path, of routes with the same first segment
	tenant   []byte // nil: the default tenant
	path     []byte // without the tenant prefix
	values   [maxParams][]byte
}

func newRouter(routes []Route) (*router, error) {
	r := &router{
		exact:    make(map[string]*endpoint),
		tenanted: make(map[string]*endpoint),
		root:     new(segment),
		tenant:   new(segment),
		classes:  make(map[string]Class),
	}

	for i := range routes {
		route := &routes[i]
		if err := checkRoute(route); err != nil {
			return nil, fmt.Errorf("route %s %q: %w", route.Method, route.Path, err)
		}
		first := string(firstSegment([]byte(route.Path)))
		if have, ok := r.classes[first]; first != "" && (!ok || have == Page) { // prefer an API class: most wrong paths come from programs
			r.classes[first] = route.Class
		}

		for _, path := range slices.Concat([]string{route.Path}, route.Aliases, route.FormerPaths) {
			if err := r.add(r.exact, r.root, path, path, route); err != nil {
				return nil, fmt.Errorf("route %s %q: %w", route.Method, path, err)
			}
		}
		if !route.Tenanted {
			continue
		}
		for _, path := range append([]string{route.Path}, route.FormerPaths...) {
			if err := r.add(r.tenanted, r.tenant, path, "/t/{tenant}"+path, route); err != nil {
				return nil, fmt.Errorf("route %s %q: %w", route.Method, path, err)
			}
		}
	}
	return r, nil
}

func checkRoute(r *Route) error {
	switch {
	case !slices.Contains([]string{"GET", "POST", "PUT", "PATCH", "DELETE"}, r.Method):
		return errors.New("the method must be GET, POST, PUT, PATCH or DELETE")
	case r.Serve == nil:
		return errors.New("Serve is missing")
	case r.Timeout < 0:
		return errors.New("a route's Timeout is negative")
	case strings.HasPrefix(r.Path, "/t/"):
		return errors.New("/t/ belongs to the tenants; declare the route Tenanted")
	}
	return nil
}

func (r *router) add(exact map[string]*endpoint, tree *segment, path, pattern string, route *Route) error {
	params, err := patternParams(path)
	if err != nil {
		return err
	}

	var e *endpoint
	if len(params) == 0 {
		if exact[path] == nil {
			exact[path] = &endpoint{pattern: pattern}
		}
		e = exact[path]
		if route.TrailingSlash {
			exact[path+"/"] = e
		}
	} else {
		at := tree
		for _, s := range strings.Split(path[1:], "/") {
			at = at.ensureChild(s)
		}
		if at.endpoint == nil {
			at.endpoint = &endpoint{pattern: pattern, params: params}
		}
		e = at.endpoint
		if !slices.Equal(e.params, params) {
			return fmt.Errorf("it names its segments differently from %q", e.pattern)
		}
	}
	return e.add(route)
}

func (e *endpoint) add(route *Route) error {
	for _, m := range e.methods {
		if m.name == route.Method {
			return errors.New("this method and path are declared twice")
		}
	}
	e.methods = append(e.methods, method{route.Method, route})
	if route.AnyOrigin || route.AllowOrigin != nil {
		e.preflight = newPreflightRoute(e, route)
	}
	names := make([]string, 0, len(e.methods)+1)
	for _, m := range e.methods {
		names = append(names, m.name)
		if m.name == "GET" {
			names = append(names, "HEAD")
		}
	}
	slices.Sort(names)
	e.allow = strings.Join(names, ", ")
	return nil
}

func (s *segment) ensureChild(name string) *segment {
	if strings.HasPrefix(name, "{") {
		if s.param == nil {
			s.param = new(segment)
		}
		return s.param
	}
	if s.literal == nil {
		s.literal = make(map[string]*segment)
	}
	if s.literal[name] == nil {
		s.literal[name] = new(segment)
	}
	return s.literal[name]
}

// patternParams validates a route's path and returns the names of its {name} segments.
func patternParams(path string) ([]string, error) {
	if !strings.HasPrefix(path, "/") {
		return nil, errors.New("the path must start with a slash")
	}

	var params []string
	for _, s := range strings.Split(path[1:], "/") {
		if !strings.ContainsAny(s, "{}") {
			if v := checkPath([]byte("/" + s)); v.status != 0 || strings.Contains(s, "%") || s == "" && path != "/" {
				return nil, fmt.Errorf("segment %q can never match a request", s)
			}
			continue
		}

		name := strings.TrimSuffix(strings.TrimPrefix(s, "{"), "}")
		if len(name) != len(s)-2 || name == "" || strings.ContainsAny(name, "{}") {
			return nil, fmt.Errorf("segment %q must be literal or one {name}", s)
		}
		if slices.Contains(params, name) {
			return nil, fmt.Errorf("segment {%s} comes twice", name)
		}
		params = append(params, name)
	}

	if len(params) > maxParams {
		return nil, fmt.Errorf("more than %d {name} segments", maxParams)
	}
	return params, nil
}

// findRoute looks up the route for a validated path and stores it in m, which shares memory with path. The
// parameter "at" is nil unless the request was sent to a tenant's own host name.
func (r *router) findRoute(at *state.TenantHost, httpMethod, path []byte, m *match) {
	if at != nil {
		r.findAtTenantHost(at.Tenant, httpMethod, path, m)
		return
	}
	if len(path) > 3 && string(path[:3]) == "/t/" {
		r.findTenant(httpMethod, path[3:], m)
		return
	}
	r.findRoot(httpMethod, path, m)
}

func (r *router) findRoot(httpMethod, path []byte, m *match) {
	m.class = r.classOf(path)
	m.path = path
	if e := r.exact[string(path)]; e != nil {
		m.set(e, httpMethod)
		return
	}
	if e := r.root.findEndpoint(path[1:], 0, &m.values); e != nil {
		m.set(e, httpMethod)
		m.tenantParam()
	}
}

func (r *router) findTenant(httpMethod, rest []byte, m *match) {
	slash := bytes.IndexByte(rest, '/')
	path := rootPath // a tenant's issuer has no slash at the end
	if slash < 0 {
		slash = len(rest)
	} else {
		path = rest[slash:]
	}
	m.class = r.classOf(path)
	m.path = path
	if string(rest[:slash]) == oauth.WSO2Tenant && acceptsWSO2Tenant(m.class, path) {
		r.findRoot(httpMethod, path, m)
		return
	}
	if !state.TenantSlug(rest[:slash]) {
		return
	}
	e := r.tenanted[string(path)]
	if e == nil {
		e = r.tenant.findEndpoint(path[1:], 0, &m.values)
	}
	if e != nil {
		m.tenant = rest[:slash]
		m.set(e, httpMethod)
	}
}

// acceptsWSO2Tenant reports whether WSO2's name for the default tenant may precede path.
func acceptsWSO2Tenant(class Class, path []byte) bool {
	return class == OAuth || class == Page || bytes.HasPrefix(path, wso2Operations)
}

// rootPath is the path "/". It must not be modified.
var rootPath = []byte("/")

// wso2Operations is the path prefix of the key manager operations that WSO2 API Manager calls.
var wso2Operations = []byte("/keymanager-operations/")

// findAtTenantHost looks up a path on a tenant's own host, where the tenant's routes are at the root. Routes
// of other tenants and of the cluster do not match, except AnyHost routes.
func (r *router) findAtTenantHost(tenant string, httpMethod, path []byte, m *match) {
	m.class = r.classOf(path)
	m.path = path
	e := r.tenanted[string(path)]
	if e == nil {
		// AnyHost routes come first, because a tenant's pattern such as /portal/{a}/{b} would hide them.
		if e = r.exact[string(path)]; e == nil {
			e = r.root.findEndpoint(path[1:], 0, &m.values)
		}
		if e == nil || !e.methods[0].route.AnyHost {
			e = r.tenant.findEndpoint(path[1:], 0, &m.values)
		}
	}
	if e == nil {
		return
	}
	m.tenant = []byte(tenant)
	m.set(e, httpMethod)
}

func (m *match) set(e *endpoint, httpMethod []byte) {
	m.endpoint = e
	m.class = e.methods[0].route.Class
	if string(httpMethod) == "HEAD" {
		httpMethod = httpMethod[:0]
	}
	for i := range e.methods {
		name := e.methods[i].name
		if string(httpMethod) == name || len(httpMethod) == 0 && name == "GET" {
			m.route = e.methods[i].route
			m.class = m.route.Class
		}
	}
}

// tenantParam sets the route match's tenant from the {tenant} path segment, if the route has one. If the
// segment is not a valid tenant ID, it clears m, so that no route matches.
func (m *match) tenantParam() {
	for i, name := range m.endpoint.params {
		if name != "tenant" {
			continue
		}
		if !state.TenantSlug(m.values[i]) {
			*m = match{}
			return
		}
		m.tenant = m.values[i]
	}
}

// firstSegment returns the start of a path up to the first reserved character: "admin" for /admin/v1/clients.
// It also works on malformed paths.
func firstSegment(path []byte) []byte {
	if len(path) == 0 || path[0] != '/' {
		return nil
	}
	path = path[1:]
	for i, b := range path {
		if !isUnreserved(b) {
			return path[:i]
		}
	}
	return path
}

// classOf picks the route class, and thus the error format, for a possibly malformed request target. It uses
// the routes with the same first path segment, ignoring a /t/{tenant} prefix.
func (r *router) classOf(target []byte) Class {
	if rest, below := bytes.CutPrefix(target, []byte("/t/")); below {
		target = rest[max(bytes.IndexByte(rest, '/'), 0):]
	}
	return r.classes[string(firstSegment(target))]
}

// findEndpoint returns the endpoint for path, or nil. Literal segments take precedence over {name}
// parameters. The matched parameter values are stored in values, starting at index n.
func (s *segment) findEndpoint(path []byte, n int, values *[maxParams][]byte) *endpoint {
	head, rest := path, []byte(nil)
	last := true
	if i := bytes.IndexByte(path, '/'); i >= 0 {
		head = path[:i]
		rest = path[i+1:]
		last = false
	}
	if child := s.literal[string(head)]; child != nil {
		if last && child.endpoint != nil {
			return child.endpoint
		}
		if !last {
			if e := child.findEndpoint(rest, n, values); e != nil {
				return e
			}
		}
	}
	if s.param == nil || len(head) == 0 || n >= maxParams {
		return nil
	}
	values[n] = head
	if last {
		return s.param.endpoint
	}
	return s.param.findEndpoint(rest, n+1, values)
}
