package match

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Operation defines the scopes required for a method and path of an API.
type Operation struct {
	Method string   // "" or *: any
	Path   string   // such as /orders/{id}, /orders/{id}:cancel or /orders/*, relative to the API's context
	Scopes []string // a token needs any one of these; empty: no scope required
	Public bool     // a request needs no token

	ScopeSets [][]string // instead of Scopes: a token needs all scopes of any one set
	Closed    bool       // every request is refused, even if a wider operation would allow it
	UsersOnly bool       // the token must stand for a user

	RatePerAddress Rate // of a public operation; see FindRated
	NoWebSocket    bool // of a public operation: a handshake is refused, with a token too
	WithoutSlash   bool // of the path /: it stands for the context alone, and /* decides about the context with a final slash
	BeyondBudget   bool // a caller whose plan limits tokens or models may send a body that is no model call
}

// closedOperation is reported as UnknownOperation. Unlike that verdict, it overrules what another reading of the request allows.
const closedOperation Verdict = "closed"

const (
	maxPath     = 1000
	maxSegments = 50
)

// Check validates the operation's method and path. The error explains how to fix it.
func (r *Operation) Check() error {
	if r.Method != "*" && strings.Trim(r.Method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-") != "" || len(r.Method) > 20 {
		return errors.New("method must be an HTTP method in capital letters, or * for any")
	}
	tooLong := len(r.Path) > maxPath || strings.Count(r.Path, "/") > maxSegments
	if _, ok := cleanPath(r.Path); !ok || tooLong || strings.ContainsAny(r.Path, "?# ") {
		return errors.New("path must begin with / and have no query, no empty segment and no . or .. segment")
	}

	for _, placeholder := range parameter.FindAllString(r.Path, -1) {
		if !IsPlainName(placeholder[1 : len(placeholder)-1]) {
			return errors.New("a placeholder is a plain name such as {id}, and matches any one segment; for the rest of a path, end it in /*")
		}
	}
	if i := FindForeignSyntax(r.Path); i >= 0 {
		return fmt.Errorf("this path would match only literally; write a parameter as {id}, or if you mean %c itself, write %%%02[1]X", r.Path[i])
	}

	for rest := r.Path; rest != ""; {
		var segment string
		if segment, rest = cutSegment(rest); segment == "*" {
			continue
		}
		if strings.Contains(segment, "}{") || strings.ContainsAny(parameter.ReplaceAllLiteralString(segment, ""), "{}*") {
			return errors.New("a path segment has text and parameters, as in {id} or {name}.{ext}, or is * (at the end: for all that follows)")
		}
	}
	return nil
}

// hasSameRule reports whether two operations admit the same callers on the same terms.
func (r *Operation) hasSameRule(other *Operation) bool {
	return r.Public == other.Public && r.Closed == other.Closed && r.UsersOnly == other.UsersOnly &&
		r.RatePerAddress == other.RatePerAddress && r.NoWebSocket == other.NoWebSocket && r.BeyondBudget == other.BeyondBudget &&
		slices.Equal(r.listScopeChoices(), other.listScopeChoices())
}

// listScopeChoices returns the sets of scopes of which a token needs one, in a form that does not depend on their order.
func (r *Operation) listScopeChoices() []string {
	choices := slices.Clone(r.Scopes)
	for _, set := range r.ScopeSets {
		choices = append(choices, strings.Join(slices.Sorted(slices.Values(set)), " "))
	}
	slices.Sort(choices)
	return choices
}

// isName reports whether a path segment is a parameter such as {id}.
func isName(segment string) bool {
	return len(segment) > 2 && segment[0] == '{' && segment[len(segment)-1] == '}' && !strings.ContainsAny(segment[1:len(segment)-1], "{}*")
}

// cutSegment splits a path into its first segment and the rest.
func cutSegment(path string) (segment, rest string) {
	path = strings.TrimPrefix(path, "/")
	if i := strings.IndexByte(path, '/'); i >= 0 {
		return path[:i], path[i:]
	}
	return path, ""
}

// Request describes the HTTP request that a client sends to an API.
type Request struct {
	// Method is the HTTP method. If it is empty, the token must be valid for every method of the path.
	Method string
	// Override is the method from a method override header, or "". Some frameworks honor it, so both methods
	// must be permitted.
	Override string
	// URL is the full URL or path as the client sent it. If it is empty, the token must be valid for every
	// operation.
	URL string
	// ContextRemoved is true if a proxy has stripped the API's context from URL.
	ContextRemoved bool
	// MCP holds the request's MCP headers and body, or is nil. Only MCP servers use it.
	MCP *MCPRequest
	// TrustMCPHeaders lets the MCP headers, or their absence, select the rule even if no protocol version makes
	// the server compare them with the body.
	TrustMCPHeaders bool
	// User is true if the token stands for a user. It matters only if API.HasUsersOnly.
	User bool
	// WebSocket is true for a WebSocket handshake.
	WebSocket bool
}

// routes holds an API's operations (methods and paths) as a tree of path segments. The tree is built on first
// use, because a gateway usually serves only a few of the registered APIs.
type routes struct {
	scopesOnce sync.Once
	scopes     []string // see namesScope

	once    sync.Once
	context string   // decoded, without a slash at its end
	top     *node    // tree of the path segments as written
	folded  *node    // the same in lower case
	upper   bool     // a path has a capital letter
	public  bool     // an operation is public
	users   bool     // an operation is for users only
	rated   bool     // an operation has a rate for each address
	methods []string // the methods that operations name
	mcp     mcpRoutes

	hasOneRule  bool // all operations have the same
	splitsFirst bool // see Backend.EncodedSlashes
}

// node is one path segment in the route tree.
type node struct {
	next map[string]*node // by literal segment
	name *node            // {id}
	here []Operation      // the path ends here
	rest []Operation      // *: this path and everything below it

	partials []*partial // {id}:cancel
}

func (a *API) routeTree() *routes {
	a.routes.once.Do(func() {
		t := a.routes
		t.top = &node{}
		t.folded = &node{}
		t.context = strings.TrimSuffix(a.Context, "/")
		if plain, ok := decodePath(t.context); ok { // it was checked when it was saved
			t.context = plain
		}
		t.splitsFirst = a.Backend.EncodedSlashes
		t.hasOneRule = !slices.ContainsFunc(a.Operations, func(r Operation) bool { return !r.hasSameRule(&a.Operations[0]) })
		for _, r := range a.Operations {
			t.top.add(r.Path, r, shapeOf)
			t.folded.add(r.Path, r, func(segment string) string { return foldCase(shapeOf(segment)) })
			t.upper = t.upper || hasUpper(Shape(r.Path))
			t.public = t.public || r.Public
			t.users = t.users || r.UsersOnly
			t.rated = t.rated || r.RatePerAddress.IsSet()
			if r.Method != "" && r.Method != "*" && !slices.Contains(t.methods, r.Method) {
				t.methods = append(t.methods, r.Method)
			}
		}
	})
	return a.routes
}

// HasUsersOnly reports whether one of the API's operations is for users only.
func (a *API) HasUsersOnly() bool { return len(a.Operations) > 0 && a.routeTree().users }

// add puts r into the tree. shape returns the form in which a segment is compared.
func (n *node) add(path string, r Operation, shape func(segment string) string) {
	segment, rest := cutSegment(path)
	switch {
	case segment == "":
		n.here = append(n.here, r)
	case segment == "*" && rest == "":
		n.rest = append(n.rest, r)
	case segment == "*" || isName(segment):
		if n.name == nil {
			n.name = &node{}
		}
		n.name.add(rest, r, shape)
	case strings.Contains(shape(segment), anyValue):
		n.addPartial(shape(segment)).add(rest, r, shape)
	default:
		segment = shape(segment)
		if n.next[segment] == nil {
			if n.next == nil {
				n.next = make(map[string]*node)
			}
			n.next[segment] = &node{}
		}
		n.next[segment].add(rest, r, shape)
	}
}

// search holds what stays the same during one walk of the route tree.
type search struct {
	who    caller
	method string
	exact  bool // the method fits only an operation that names it in the same letters
	strict bool // a final slash counts, and may end in an empty value of {name}
	// written, if set, is the operation of the path as it was written. A backend may ignore the case of only some segments or
	// letters, so the walk passes over closer operations unless they refuse.
	written *Operation
}

// pick returns the operation among those of one path pattern at which the walk ends, or nil.
func (s search) pick(all []Operation) *Operation {
	r := s.pickByMethod(all)
	if r == nil || s.written == nil || !s.who.mayUse(r) {
		return r
	}
	for i := range all {
		if all[i].Path == r.Path || hasFinalSlash(all[i].Path) != hasFinalSlash(r.Path) {
			continue
		}
		shape := Shape(all[i].Path) // it may differ from r's in case
		alike := slices.DeleteFunc(slices.Clone(all), func(other Operation) bool { return Shape(other.Path) != shape })
		if twin := s.pickByMethod(alike); twin != nil && !s.who.mayUse(twin) {
			return twin
		}
	}
	if r.Path != s.written.Path && foldCase(Shape(r.Path)) != foldCase(Shape(s.written.Path)) {
		return nil
	}
	return r
}

func hasFinalSlash(path string) bool { return strings.HasSuffix(path, "/") }

// find returns the most specific operation for a path: literals, then partial segments, then {name}, then *. It visits each
// node at most once.
func (n *node) find(s search, path string) *Operation {
	segment, rest := cutSegment(path)
	if segment == "" {
		return cmp.Or(n.findHere(s, path), s.pick(n.rest))
	}
	if next := n.next[segment]; next != nil {
		if r := next.find(s, rest); r != nil {
			return r
		}
	}
	if len(n.partials) > 0 {
		if r := n.findPartial(s, segment, rest); r != nil {
			return r
		}
	}
	if n.name != nil && segment != emptyOther {
		if r := n.name.find(s, rest); r != nil {
			return r
		}
	}
	return s.pick(n.rest)
}

// findHere returns the operation of a path that ends at n. end is "" or "/".
func (n *node) findHere(s search, end string) *Operation {
	if r := s.pick(n.here); r != nil && r.WithoutSlash && end != "" {
		return nil
	} else if !s.strict {
		return r
	}
	alike := slices.DeleteFunc(slices.Clone(n.here), func(r Operation) bool { return hasFinalSlash(r.Path) != hasFinalSlash(end) })
	if r := s.pick(alike); r != nil || end == "" || n.name == nil {
		return r
	}
	return n.name.findHere(s, "")
}

// pickByMethod returns the operation that names the method, or else the operation for any method, or nil. Unless the search is
// exact, a GET operation also matches HEAD.
func (s search) pickByMethod(all []Operation) *Operation {
	var found *Operation
	best := 0
	for i := range all {
		rank := 0
		switch m := all[i].Method; {
		case m == s.method, !s.exact && strings.EqualFold(m, s.method):
			rank = 3
		case !s.exact && m == "GET" && strings.EqualFold(s.method, "HEAD"):
			rank = 2
		case m == "" || m == "*":
			rank = 1
		}
		if rank > best {
			found, best = &all[i], rank
		}
	}
	return found
}

// caller describes who makes a request. The zero value is a token without scopes.
type caller struct {
	scope     string // the token's scopes, separated by spaces
	user      bool   // the token stands for a user
	anonymous bool   // there is no token
	preflight bool   // a browser asks whether it may send a request
	webSocket bool   // the request is a handshake
	anyCase   bool   // a path that no operation has as it is written counts as the one in another case

	reached *[]*Operation // if set, the caller may use every operation, and this collects them
}

// mayUse reports whether the caller may access the API operation r. Anyone may access a public operation.
// Others need a token with one of r's scopes or sets, if r lists any. A CORS preflight needs no token, unless r is
// closed, or for the method OPTIONS.
func (c caller) mayUse(r *Operation) bool {
	switch {
	case c.reached != nil:
		*c.reached = append(*c.reached, r)
		return true
	case r.Public && !r.Closed:
		return !c.webSocket || !r.NoWebSocket
	case c.preflight:
		return !r.Closed && r.Method != "OPTIONS" // a rule that names OPTIONS applies to preflights too
	case c.anonymous, r.Closed, r.UsersOnly && !c.user:
		return false
	case len(r.ScopeSets) > 0 && !slices.ContainsFunc(r.ScopeSets, c.hasAll):
		return false
	}
	return len(r.Scopes) == 0 || anyScope(c.scope, r.Scopes)
}

func (c caller) hasAll(set []string) bool { return len(set) > 0 && c.countMissing(set) == 0 }

func (c caller) countMissing(set []string) (count int) {
	for _, name := range set {
		if !hasScope(c.scope, name) {
			count++
		}
	}
	return count
}

// refuseAt returns the verdict for an operation that the caller may not use. A challenge has room for one set of scopes
// (RFC 6750 §3), so it gets the one of which the caller lacks least.
func (c caller) refuseAt(r *Operation) (needs []string, v Verdict) {
	switch {
	case c.preflight && r.Method != "OPTIONS": // another method may be open
		return nil, UnknownOperation
	case r.Closed, r.Public:
		return nil, closedOperation
	case r.UsersOnly && !c.user:
		return nil, UsersOnly
	case len(r.ScopeSets) > 0:
		return slices.MinFunc(r.ScopeSets, func(a, b []string) int { return c.countMissing(a) - c.countMissing(b) }), InsufficientScope
	}
	return r.Scopes, InsufficientScope
}

// CheckScopes checks whether a token with the space-separated scope may make the request r to this API. It
// applies the API's own scopes and then the rules for r's path, relative to the API's context. If the
// verdict is InsufficientScope, needs lists the required scopes.
func (a *API) CheckScopes(scope string, r Request) (needs []string, v Verdict) {
	if a.MCP != nil {
		return a.checkMCP(scope, r)
	}
	for _, item := range a.Scopes {
		if !hasScope(scope, item) {
			return a.Scopes, InsufficientScope
		}
	}
	return a.checkOperations(scope, r)
}

// checkOperations applies the rules for the method and path of r.
func (a *API) checkOperations(scope string, r Request) (needs []string, v Verdict) {
	if len(a.Operations) == 0 {
		if !hasReadings(r.URL) {
			return nil, AmbiguousPath
		}
		return nil, Allowed
	}
	who := caller{scope: scope, user: r.User, webSocket: r.WebSocket}
	if r.URL == "" {
		for i := range a.Operations {
			if operation := &a.Operations[i]; operation.Closed || operation.Public && !who.mayUse(operation) {
				return nil, UnknownOperation
			} else if !who.mayUse(operation) {
				return who.refuseAt(operation)
			}
		}
		return nil, Allowed
	}
	return a.routeTree().checkURL(who, r)
}

// hasReadings reports whether url is empty, or has a path that listReadings accepts.
func hasReadings(url string) bool {
	if url == "" {
		return true
	}
	path := pathOf(url)
	_, isClean := cleanPath(path)
	return isClean || listReadings(path) != nil
}

// IsPublic reports whether the request r needs no token. Every operation that r may reach must be public, and
// the API must be enabled.
func (a *API) IsPublic(r Request) bool {
	if a.Disabled || r.URL == "" || !a.routeTree().public {
		return false
	}
	if a.MCP != nil { // a server that ignores the path would run the calls
		r.TrustMCPHeaders = false
		calls, problem := r.MCP.listCalls(a.MCP, r.Method, nil)
		mayCall := len(calls) > 0 || r.mayHideCalls()
		if mayCall || problem != "" || IsForMCPServer(r.MCP) {
			return false
		}
	}
	_, v := a.routeTree().checkURL(caller{anonymous: true, webSocket: r.WebSocket}, r)
	return v == Allowed
}

// IsBeyondBudget reports whether every operation that r may reach has that mark.
func (a *API) IsBeyondBudget(r Request) bool {
	reached := a.listReached(r)
	return len(reached) > 0 && !slices.ContainsFunc(reached, func(found *Operation) bool { return !found.BeyondBudget })
}

// listReached returns the operations that r may reach by any reading, or nil if there is a reading without one.
func (a *API) listReached(r Request) (reached []*Operation) {
	if len(a.Operations) == 0 || r.URL == "" {
		return nil
	}
	if _, v := a.routeTree().checkURL(caller{reached: &reached}, r); v != Allowed {
		return nil
	}
	return reached
}

// AllowsPreflight reports whether a CORS preflight for the URL of r may reach the API without a token. The
// path must match one of the API's operations (routes), if it defines any. A matching operation for the method
// OPTIONS must be public.
func (a *API) AllowsPreflight(r Request) bool {
	if a.Disabled || len(a.Operations) == 0 || r.URL == "" {
		return !a.Disabled && len(a.Operations) == 0 && hasReadings(r.URL)
	}
	r.Method = "" // an operation for any method will do
	_, v := a.routeTree().checkURL(caller{preflight: true}, r)
	return v == Allowed
}

// checkURL decides whether the caller may access the request's URL, with its method and with its method override. If the
// caller's scope is insufficient, needs lists the scopes that would give access.
func (t *routes) checkURL(who caller, r Request) (needs []string, v Verdict) {
	if needs, v = t.checkDecodings(who, r); v != Allowed || r.Method == "" || r.Override == "" {
		return needs, v
	}
	if !IsMethod(r.Override) { // a backend may trim it to any
		return nil, UnknownOperation
	}
	r.Method = strings.ToUpper(r.Override)
	return t.checkDecodings(who, r)
}

// checkDecodings checks each way in which a backend may decode the path. If the results differ, it returns AmbiguousPath.
func (t *routes) checkDecodings(who caller, r Request) (needs []string, v Verdict) {
	raw := pathOf(r.URL)
	needs, v = t.checkReadings(who, r, raw)
	if v == closedOperation {
		return nil, UnknownOperation
	}
	if v != Allowed || !strings.Contains(raw, "%") {
		return needs, v
	}
	for _, kept := range keptEscapes {
		undecoded := t.maskEscapes(raw, kept, !r.ContextRemoved)
		if undecoded == raw {
			continue
		}
		if _, other := t.checkReadings(who, r, undecoded); other != Allowed && other != UnknownOperation {
			return nil, AmbiguousPath
		}
	}
	if t.splitsFirst && who.reached == nil && t.refusesDecoded(who, r, raw) {
		return nil, AmbiguousPath
	}
	return needs, v
}

// maskEscapes returns a path as a backend reads it that routes before it decodes. To that, an escaped letter matches no
// literal, and 5%3Acancel is a value of {id}, and not {id}:cancel. The context stays, since the proxy has routed by it.
func (t *routes) maskEscapes(raw string, kept *regexp.Regexp, hasContext bool) string {
	rest := raw
	for i := 0; hasContext && i < strings.Count(t.context, "/"); i++ {
		_, rest = cutSegment(rest)
	}
	return strings.TrimSuffix(raw, rest) + kept.ReplaceAllLiteralString(rest, "\ufffd")
}

func (t *routes) checkReadings(who caller, r Request, raw string) (needs []string, v Verdict) {
	if path, ok := cleanPath(raw); ok {
		return t.checkPath(who, r, path)
	}
	readings := t.selectReadings(raw)
	if len(readings) == 0 {
		return nil, AmbiguousPath
	}
	needs, v = t.checkPath(who, r, readings[0])
	for _, path := range readings[1:] {
		if otherNeeds, other := t.checkPath(who, r, path); other != v || !slices.Equal(otherNeeds, needs) {
			return nil, AmbiguousPath
		}
	}
	return needs, v
}

// selectReadings returns the readings of a path that the API's backend may have, or nil if they cannot be known.
func (t *routes) selectReadings(raw string) []string {
	readings := listReadings(raw)
	switch {
	case readings == nil: // also where the backend splits first, since it may use a value such as ..%2Fa as a file's name
		return nil
	case t.splitsFirst:
		return listReadingsBy(cleanups, raw)
	case !t.hasOneRule && slices.ContainsFunc(readings, hasMarkedControl): // a router may take it for a separator or an end
		return nil
	}
	return readings
}

// checkPath decides whether the caller may access one decoded path with r's HTTP method.
func (t *routes) checkPath(who caller, r Request, path string) (needs []string, v Verdict) {
	if !r.ContextRemoved {
		var ok bool
		if path, ok = strings.CutPrefix(path, t.context); !ok || path != "" && path[0] != '/' {
			return nil, UnknownOperation // it is not below the API's context
		}
	}
	if r.Method == "" {
		return t.checkAllMethods(who, path)
	}
	s := search{who: who, method: r.Method}
	if needs, v = t.checkMethod(s, path); v != Allowed || r.Method != "HEAD" && r.Method == strings.ToUpper(r.Method) {
		return needs, v
	}
	s.exact = true // FastAPI, for one, gives HEAD and get not to its route for GET, but to one for any method
	if needs, v = t.checkMethod(s, path); v != UnknownOperation {
		return needs, v
	}
	return nil, Allowed
}

// IsMethod reports whether text has only ASCII letters and hyphens, as all registered HTTP methods do.
func IsMethod(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c != '-' && (c|0x20 < 'a' || c|0x20 > 'z') })
}

// checkAllMethods checks the caller against every HTTP method defined for path, for a request whose method
// is unknown. If scopes are missing, it returns the required scopes.
func (t *routes) checkAllMethods(who caller, path string) (needs []string, v Verdict) {
	needs, v = t.checkMethod(search{who: who}, path)
	if who.anonymous && v != Allowed {
		return needs, v // without a token, a public GET must not open the other methods
	}
	for _, method := range t.methods {
		switch scopes, verdict := t.checkMethod(search{who: who, method: method}, path); {
		case verdict == InsufficientScope, verdict == UsersOnly, verdict == closedOperation:
			return scopes, verdict
		case verdict == Allowed && v == UnknownOperation:
			v = Allowed
		}
	}
	return needs, v
}

// checkMethod decides whether the caller's scopes allow an HTTP method on an API path. If the verdict is
// InsufficientScope, needs lists the scopes that the route requires. Some routers ignore a final slash, and others take a wider
// route if it differs from that of the closest one, so a refusal by either counts.
func (t *routes) checkMethod(s search, path string) (needs []string, v Verdict) {
	r := t.top.find(s, path)
	if r == nil && s.who.anyCase {
		r = t.folded.find(s, foldCase(path))
	}
	if r == nil {
		return nil, UnknownOperation
	}
	refusing := t.findRefusing(s, path, r)
	if refusing == nil && path != "" { // an API's context alone stands for its path /
		s.strict = true
		if hasFinalSlash(path) != hasFinalSlash(r.Path) {
			r = cmp.Or(t.top.find(s, path), r)
		}
		refusing = t.findRefusing(s, path, r)
	}
	if refusing != nil {
		return s.who.refuseAt(refusing)
	}
	return nil, Allowed
}

// findRefusing returns the operation that keeps the caller from a path, or nil. written is the one that fits the path as it is. If
// that has a wildcard, the path is also checked in lower case, because some backends ignore case.
func (t *routes) findRefusing(s search, path string, written *Operation) *Operation {
	switch {
	case !s.who.mayUse(written):
		return written
	case !t.upper && !hasUpper(path), !strings.ContainsAny(written.Path, "{*"):
		return nil
	}
	s.written = written
	if r := t.folded.find(s, foldCase(path)); r != nil && !s.who.mayUse(r) {
		return r
	}
	return nil
}

func hasUpper(path string) bool {
	for i := range len(path) {
		if c := path[i]; 'A' <= c && c <= 'Z' || c >= 0x80 {
			return true
		}
	}
	return false
}

func anyScope(scope string, names []string) bool {
	for _, name := range names {
		if hasScope(scope, name) {
			return true
		}
	}
	return false
}

// hasScope reports whether the space-separated scope contains name (RFC 6749 §3.3).
func hasScope(scope, name string) bool {
	for rest := scope; rest != ""; {
		var item string
		if item, rest, _ = strings.Cut(rest, " "); item == name {
			return true
		}
	}
	return false
}
