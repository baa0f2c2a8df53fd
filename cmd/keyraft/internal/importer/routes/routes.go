// Package routes turns the routes and consumers of another gateway into APIs, applications and subscriptions. Packages kong and
// apisix say whom each route admits. This one finds out which routes may get a request, and admits only whom all of them do.
package routes

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// Options holds what the operator knows and the file does not say.
type Options struct {
	Host           string   // only the routes that serve this host count; "": all
	IgnoredPlugins []string // they have no say in who may call
	OpenPublic     bool     // the public routes of a dump by ADC are public at the source too
}

// guardingPlugin matches the plugins that decide who may call, such as jwt, basic-auth or ip-restriction.
var guardingPlugin = regexp.MustCompile(
	`(?i)(^|[-_])(o?auth[z2]?|jw[te]|oidc|openid|saml|acl|opa|rbac|restriction|termination|blocker|bot|csrf)([-_]|$)`)

// divertingPlugin matches the plugins that may send a request elsewhere, or answer it themselves.
var divertingPlugin = regexp.MustCompile(`^(route-|ai-proxy|serverless|ext-plugin|grpc-|mcp-bridge)|dubbo|function|-upstream$|` +
	`^(traffic-split|canary|redirect|mocking|fault-injection|workflow|aws-lambda|openwhisk|public-api|forward-proxy|kafka-proxy|` +
	`degraphql|datakit|request-callout)$`)

// otherAuthentication is the manual's section on the routes that such plugins guard.
const otherAuthentication = "docs/guides/migrate/from-kong.md#routes-with-other-authentication"

func (o Options) check() error {
	if i := slices.IndexFunc(o.IgnoredPlugins, guardingPlugin.MatchString); i >= 0 {
		return usage.Errorf("--ignore-plugin: %.100s guards access, and without it its routes would admit those whom it keeps out; see %s",
			o.IgnoredPlugins[i], otherAuthentication)
	}
	return nil
}

// Gateway is the converted file of another gateway.
type Gateway struct {
	Options
	Product   string // such as kong
	Routes    []*Route
	Consumers []*Consumer
	Gaps      []importer.Gap // about the whole file
}

// NoteGap records something about the whole file, once.
func (g *Gateway) NoteGap(what, fix string) {
	if gap := (importer.Gap{What: what, Fix: fix}); !slices.Contains(g.Gaps, gap) {
		g.Gaps = append(g.Gaps, gap)
	}
}

// Ignores reports whether the operator has said that a plugin keeps nobody out, and notes that it is left out. A plugin that may decide
// where a request arrives is never ignored.
func (g *Gateway) Ignores(plugin string) bool {
	if !slices.Contains(g.IgnoredPlugins, plugin) {
		return false
	}
	if divertingPlugin.MatchString(plugin) {
		g.NoteGap(fmt.Sprintf("the plugin %.100s is not ignored, because it may decide where a request arrives", plugin),
			"if it does not, remove it from the file")
		return false
	}

	g.NoteLeftOut(plugin)
	return true
}

// NoteLeftOut reports a plugin that keeps nobody out, and does not come along.
func (g *Gateway) NoteLeftOut(plugin string) {
	what := fmt.Sprintf("the plugin %.100s is left out", plugin)
	if plugin == "cors" {
		g.NoteGap(what+", so calls from web pages at other origins fail", apiimport.AdviceOnCORS)
		return
	}
	g.NoteGap(what, "if you need it, let a proxy or the backend do its work")
}

// CloseForUnread closes all routes if the top of the file has a member that was not read. Those that are inert are only reported.
func (g *Gateway) CloseForUnread(root importer.Members, harmless, inert importer.Harmless) {
	g.Gaps = append(g.Gaps, root.ListGaps("the member", harmless)...)

	problem := ListUnread(root, "the file's member", slices.Concat(harmless, inert))
	for _, r := range g.Routes {
		r.CloseWith(problem, AdviseOnUnread)
	}
}

// Consumer is a caller with its API keys.
type Consumer struct {
	Name string
	Keys []string
	Gaps []importer.Gap
}

// NoteGap records something about the consumer, once.
func (c *Consumer) NoteGap(what, fix string) {
	if gap := (importer.Gap{What: what, Fix: fix}); !slices.Contains(c.Gaps, gap) {
		c.Gaps = append(c.Gaps, gap)
	}
}

// Route is a route with one of its paths.
type Route struct {
	Name, Service string

	Path     string         // the requests' paths begin with it, even within a segment
	IsExact  bool           // they equal it, or its template
	template string         // the whole path, if it has parameters; Path then ends before the first
	pattern  *regexp.Regexp // of the template

	Methods []string
	Hosts   []string
	// Doubt says why it may not get all of these requests, such as a regular expression. It then opens nothing by itself.
	Doubt string

	// A route goes before one of a lower Rank. Within a rank, the longer path decides, and then Priority, unless it IsUnordered.
	Rank, Priority int64
	IsUnordered    bool
	// IsTentative says that it depends on a setting outside the file. The routes that would get its requests otherwise keep their say.
	IsTentative bool

	Origin  string                   // of the backend, such as http://orders:8080
	Rewrite func(path string) string // returns the backend's path, or "" if that is unknown; it also gets shapes

	KeepsHost bool  // the backend gets the caller's Host header
	Timeout   int64 // seconds to wait for the backend
	CORS      CORS

	PassesPreflights bool // they need no key

	AddressLimits []importer.Window // of a public route, for each address

	Closed     string // why nobody gets in, or ""
	advice     string // how to open it
	IsPublic   bool
	KeyHeaders []string
	KeyQueries []string
	Callers    map[*Consumer]Grant
	Gaps       []importer.Gap
}

// Grant says what a route allows a consumer.
type Grant struct {
	Methods []string // nil: all of the route's
	Limits  []importer.Window
}

// NoteGap records something about the route, once.
func (r *Route) NoteGap(what, fix string) {
	if gap := (importer.Gap{What: what, Fix: fix}); !slices.Contains(r.Gaps, gap) {
		r.Gaps = append(r.Gaps, gap)
	}
}

// Close keeps everybody out. The first reason counts, and "" is none.
func (r *Route) Close(reason string) { r.CloseWith(reason, AdviseOnClosed) }

// CloseWith is Close with other advice than that for a plugin.
func (r *Route) CloseWith(reason, advice string) {
	if r.Closed == "" {
		r.Closed = reason
		r.advice = advice
	}
}

// The advice for what a plugin or its setting has closed, and for what another member of the file has.
const (
	AdviseOnClosed = "if a plugin keeps nobody out, import with --ignore-plugin NAME; otherwise see " + otherAuthentication
	AdviseOnUnread = "if that keeps nobody out, remove it from the file"
)

// NotePublicWithout reports that a route is public, and that a plugin of it is ignored.
func (r *Route) NotePublicWithout(plugin string) {
	r.NoteGap(fmt.Sprintf("the route %s is public without the plugin %.100s", r.Name, plugin), "make sure that the plugin has kept nobody out")
}

// NoteCountedBy reports a limit that is not counted for each consumer.
func (r *Route) NoteCountedBy(what string) {
	r.NoteGap(fmt.Sprintf("a limit that was counted by %.100s is counted for each application", what), "check that the plan fits")
}

var plainPath = regexp.MustCompile(`^(/[\w.~:@-]+)*/?$`)

func isPlain(path string) bool {
	return plainPath.MatchString(path) && !strings.Contains(path+"/", "./")
}

// SetPath sets the path. Of one with unusual characters, only the plain segments before them count.
func (r *Route) SetPath(text string, isExact bool) {
	for r.Path, r.IsExact = cmp.Or(text, "/"), isExact; !isPlain(r.Path); {
		r.Doubt, r.IsExact = cmp.Or(r.Doubt, "its path is no plain prefix"), false
		r.Path = cmp.Or(r.Path[:strings.LastIndex(strings.TrimSuffix(r.Path, "/"), "/")+1], "/")
	}
}

// SetPattern is SetPath for a pattern whose requests all begin with prefix.
func (r *Route) SetPattern(prefix string) {
	r.Doubt = "its path is a pattern"
	r.SetPath(prefix[:strings.LastIndex(prefix, "/")+1], false)
}

func (r *Route) context() string { return strings.TrimSuffix(r.Path, "/") }

// matchesPath reports whether the route may get the requests for a path or a shape.
func (r *Route) matchesPath(path string) bool {
	if r.pattern != nil {
		return r.pattern.MatchString(path)
	}
	return path == r.Path || !r.IsExact && strings.HasPrefix(path, r.Path)
}

// matchesMethod reports whether the route takes a method. "" stands for those that no route names.
func (r *Route) matchesMethod(method string) bool {
	return len(r.Methods) == 0 || slices.Contains(r.Methods, method)
}

// reaches reports whether the route's path is at a context or above it.
func (r *Route) reaches(context string) bool { return strings.HasPrefix(context+"/", r.Path) }

func (r *Route) narrowness() int {
	if r.IsExact && r.template == "" {
		return len(r.Path) + 1
	}
	return len(r.Path)
}

// precedes reports whether r surely gets a request that both routes match.
func (r *Route) precedes(other *Route) bool {
	switch {
	case r.Doubt != "" || other.Doubt != "":
		return false
	case r.Rank != other.Rank:
		return r.Rank > other.Rank
	case r.IsUnordered || !slices.Equal(r.listWildcards(), other.listWildcards()):
		return false
	}

	order := cmp.Or(r.narrowness()-other.narrowness(), cmp.Compare(r.Priority, other.Priority))
	return order > 0 || order == 0 && r.template != "" && other.template == ""
}

// displaces reports whether the other route has no say in a request that both match. A narrower route keeps its say even if it comes
// second, because its author has meant it to guard these paths, and other routers of the same product let it.
func (r *Route) displaces(other *Route) bool {
	return r.precedes(other) && !r.IsTentative && r.narrowness() >= other.narrowness()
}

// api is what the routes say about the requests below one context, at one host.
type api struct {
	*importer.Row
	context  string   // without a slash at its end
	host     string   // "": those that have no API of their own at this context
	routes   []*Route // that may serve its host
	owner    *Route   // after which it is named
	suffix   string   // of its name, if the owner is another API's
	rivals   []*api   // that are created at its context, itself included
	shields  *api     // if it admits nobody: the rival that would otherwise get its requests
	lead     *Route   // whose backend it has
	backend  string   // path, without a slash at its end
	address  string   // of the backend, as in the API's record
	keyed    *Route   // the first that lets somebody in by a key
	open     []*Route // those whose requests it passes on
	rules    []rule
	hasPlans bool
	limits   map[*Consumer][]importer.Window // has all who may call

	counterpart *counterpart // nil if the tenant has no API of this name
}

// rule says who may make the requests with a method and a path.
type rule struct {
	method, path string
	isPublic     bool
	callers      map[*Consumer]bool
	scope        string
	rate         importer.Window // for each address, if it is public; zero is none
}

func (r rule) isClosed() bool { return !r.isPublic && len(r.callers) == 0 }

func (r rule) admitsSame(other rule) bool {
	return r.isPublic == other.isPublic && r.rate == other.rate && maps.Equal(r.callers, other.callers)
}

func (a *api) admitsAnybody() bool {
	return slices.ContainsFunc(a.rules, func(r rule) bool { return !r.isClosed() })
}

// listAPIs returns the APIs for each distinct path of the routes.
func (g *Gateway) listAPIs() (apis []*api) {
	byHost := g.listRoutesByHost()
	hosts := slices.Sorted(maps.Keys(byHost))

	seen := map[string]bool{}
	for _, first := range g.Routes {
		context := first.context()
		if seen[context] {
			continue
		}
		seen[context] = true

		var rivals []*api
		for _, host := range hosts {
			if host == "" || slices.ContainsFunc(byHost[host], func(r *Route) bool { return len(r.Hosts) > 0 && r.reaches(context) }) {
				rivals = append(rivals, newAPI(first, host, byHost[host]))
			}
		}
		apis = append(apis, linkRivals(rivals)...)
	}

	nameAPIs(apis)
	return apis
}

// newAPI returns the API for a host at the context of a route.
func newAPI(first *Route, host string, routes []*Route) *api {
	a := &api{Row: &importer.Row{}, context: first.context(), host: host, routes: routes, limits: map[*Consumer][]importer.Window{}}
	if i := slices.IndexFunc(routes, func(r *Route) bool { return a.owns(r) && (host == "" || len(r.Hosts) > 0) }); i >= 0 {
		a.owner = routes[i]
	} else {
		a.owner = first
		a.suffix = "-" + cmp.Or(host, "other-hosts")
	}

	a.findRules()
	return a
}

var notInName = regexp.MustCompile(`[^\w.]+`)

// nameAPIs names each API after its service, or its route, or its route with path and host: the first that no other shares.
func nameAPIs(apis []*api) {
	taken := map[string]bool{"": true}
	for _, nameOf := range []func(*api) string{
		func(a *api) string { return a.owner.Service },
		func(a *api) string { return a.owner.Name },
		func(a *api) string { return a.owner.Name + a.context },
		func(a *api) string { return a.owner.Name + a.context + "-" + a.host },
	} {
		claims := map[string]int{}
		for _, a := range apis {
			a.Name = cleanName(nameOf(a))
			if a.Name != "" {
				a.Name = cleanName(a.Name + a.suffix)
			}
			claims[a.Name]++
		}
		apis = slices.DeleteFunc(slices.Clone(apis), func(a *api) bool {
			isFree := claims[a.Name] == 1 && !taken[a.Name]
			taken[a.Name] = taken[a.Name] || isFree
			return isFree
		})
	}
}

func cleanName(text string) string { return strings.Trim(notInName.ReplaceAllString(text, "-"), "-") }

func (a *api) owns(r *Route) bool { return r.context() == a.context }

// contest holds the routes that may get the requests of one operation.
type contest struct {
	method, operation string
	paths             []string // samples of the requests
	contenders        []*Route // each must admit a caller
	winners           []*Route // one of these passes the request on
}

// findRules sets the rules for what lies below the context, for the context itself, and for the templates.
func (a *api) findRules() {
	shapes, isWhole := a.listShapes()
	if !isWhole {
		a.NoteGap("its routes' templates overlap in too many ways", "give the routes separate prefixes in the file")
		return
	}

	below, self := []string{a.context + "/" + AnyRest}, []string{a.context, a.context + "/"}
	methods := a.listMethods(slices.Concat(below, self))
	contests := [][]contest{a.listContests("/*", methods, below), a.listContests("/", methods, self)}
	for _, shape := range shapes {
		if bare, hasSlash := strings.CutSuffix(shape, "/"); !hasSlash || !slices.Contains(shapes, bare) {
			contests = append(contests, a.listContestsOfShape(shape, slices.Contains(shapes, shape+"/")))
		}
	}
	a.chooseLead(slices.Concat(contests...))

	groups := make([][]rule, len(contests))
	for i, group := range contests {
		for _, c := range group {
			groups[i] = append(groups[i], a.findRule(c))
		}
	}
	if len(shapes) == 0 && slices.EqualFunc(groups[0], groups[1], rule.admitsSame) {
		groups = groups[:1]
	}
	for _, group := range groups {
		a.addRules(group)
	}
}

// addRules adds the rules of one path. The first is for any method, and those that say the same are left out.
func (a *api) addRules(group []rule) {
	// A gateway lets preflights through to the backend, unless it answers them itself or an operation names their method.
	guardsPreflights := len(a.chooseCORS().Origins) == 0 && !slices.ContainsFunc(a.open, func(r *Route) bool { return r.PassesPreflights })
	hasOpenRule := slices.ContainsFunc(group, func(r rule) bool { return !r.isClosed() })

	for i, r := range group {
		isForPreflights := r.method == http.MethodOptions && !r.isPublic && guardsPreflights
		if i == 0 || !r.admitsSame(group[0]) || isForPreflights && hasOpenRule {
			a.rules = append(a.rules, r)
		}
	}
}

// listMethods returns the methods that may have a rule of their own at these paths, after "" for all others.
func (a *api) listMethods(paths []string) []string {
	methods := []string{"", http.MethodOptions}
	for _, r := range a.routes {
		if !slices.ContainsFunc(paths, r.matchesPath) {
			continue
		}
		methods = append(methods, r.Methods...)
		for _, grant := range r.Callers {
			methods = append(methods, grant.Methods...)
		}
	}
	return importer.SortedSet(methods)
}

// listContests returns a contest for each method of an operation, which gets the requests for these paths. Among them, those of the API's
// own routes and of templates count.
func (a *api) listContests(operation string, methods, paths []string) (contests []contest) {
	near := keep(a.routes, func(r *Route) bool { return slices.ContainsFunc(paths, r.matchesPath) })
	for _, method := range methods {
		c := contest{method: method, operation: operation, paths: paths}
		for i, path := range paths {
			matching := keep(near, func(r *Route) bool { return r.matchesMethod(method) && r.matchesPath(path) })
			found := keepUnbeaten(matching, (*Route).displaces)
			isLastResort := i == len(paths)-1 && c.contenders == nil
			if isLastResort || slices.ContainsFunc(found, func(r *Route) bool { return a.owns(r) || r.template != "" }) {
				c.contenders = union(c.contenders, found)
				c.winners = union(c.winners, keepUnbeaten(found, (*Route).precedes))
			}
		}
		contests = append(contests, c)
	}
	return contests
}

// listContestsOfShape returns the contests of a shape. An API cannot list its twin with a final slash too, so that one's routes join in.
func (a *api) listContestsOfShape(shape string, hasTwin bool) []contest {
	operation := formatShape(shape[len(a.context):])
	if !hasTwin {
		return a.listContests(operation, a.listMethods([]string{shape}), []string{shape})
	}

	a.NoteGap(fmt.Sprintf("calls to %s%s/ may be refused, because an API lists a path only once", a.context, operation),
		"let callers leave out the final slash")
	paths := []string{shape, shape + "/"}
	methods := a.listMethods(paths)
	contests, twins := a.listContests(operation, methods, paths[:1]), a.listContests(operation, methods, paths[1:])
	for i := range contests {
		if c := &contests[i]; len(c.contenders) > 0 {
			c.paths = paths
			c.contenders = union(c.contenders, twins[i].contenders)
			c.winners = union(c.winners, twins[i].winners)
		}
	}
	return contests
}

func keep(routes []*Route, isWanted func(*Route) bool) (kept []*Route) {
	for _, r := range routes {
		if isWanted(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

func keepUnbeaten(routes []*Route, beats func(r, other *Route) bool) []*Route {
	return keep(routes, func(r *Route) bool {
		return !slices.ContainsFunc(routes, func(other *Route) bool { return beats(other, r) })
	})
}

func union(routes, more []*Route) []*Route {
	return append(routes, keep(more, func(r *Route) bool { return !slices.Contains(routes, r) })...)
}

// chooseLead gives the API the backend of the first of its own routes that can pass something on.
func (a *api) chooseLead(contests []contest) {
	for _, r := range keep(a.routes, func(r *Route) bool { return a.owns(r) && r.Doubt == "" && r.Closed == "" }) {
		for _, c := range contests {
			if !slices.Contains(c.winners, r) {
				continue
			}
			if backend, isPlain := a.findBackend(r, c); isPlain {
				a.lead = r
				a.backend = backend
				return
			}
		}
	}
}

func (a *api) findRule(c contest) rule {
	out := rule{method: c.method, path: c.operation}
	if !a.accept(c) {
		return out
	}

	a.intersect(&out, c.contenders)
	a.open = union(a.open, c.winners)
	if out.isPublic {
		out.rate, out.isPublic = a.chooseRate(c.contenders)
	}
	return out
}

// accept reports whether the API can pass on what one of the routes does, and notes why not.
func (a *api) accept(c contest) bool {
	for _, r := range c.contenders {
		if r.Doubt != "" {
			a.NoteGap(fmt.Sprintf("the route %s opens nothing, because %s", r.Name, r.Doubt), "simplify it in the file, or set it up by hand")
		}
		if r.Closed != "" {
			a.NoteGap(fmt.Sprintf("the route %s is closed, because %s", r.Name, r.Closed), r.advice)
		}
	}
	sure := keep(c.winners, func(r *Route) bool { return r.Doubt == "" })
	if len(sure) == 0 || slices.ContainsFunc(c.contenders, func(r *Route) bool { return r.Closed != "" }) {
		return false
	}

	lead, backend := a.lead, a.backend
	if lead == nil {
		lead = sure[0]
		backend, _ = a.findBackend(lead, c)
	}
	for _, r := range c.winners {
		own, isPlain := a.findBackend(r, c)
		if r.Doubt == "" && !isPlain {
			a.NoteGap(fmt.Sprintf("the route %s is closed at %s, because an API can only replace the beginning of a path", r.Name,
				a.context+c.operation), "if callers need that, let the backend serve these paths")
			return false
		}
		if r.Origin != lead.Origin || r.Doubt == "" && own != backend {
			a.noteConflict(r, "one backend")
			return false
		}
	}

	keyed := a.keyed
	for _, r := range keep(c.contenders, func(r *Route) bool { return !r.IsPublic }) {
		keyed = cmp.Or(keyed, r)
		if !slices.Equal(r.KeyHeaders, keyed.KeyHeaders) || !slices.Equal(r.KeyQueries, keyed.KeyQueries) {
			a.noteConflict(r, "one place for keys")
			return false
		}
	}

	a.lead = lead
	a.backend = backend
	a.keyed = keyed
	return true
}

func (a *api) noteConflict(r *Route, limit string) {
	a.NoteGap(fmt.Sprintf("what the route %s may get here is closed, because an API has %s", r.Name, limit),
		"give the routes separate paths in the file")
}

// findBackend returns the path that a route of a contest puts in place of the context. isPlain is false if it changes paths in another way.
func (a *api) findBackend(r *Route, c contest) (base string, isPlain bool) {
	if everything := a.context + "/" + AnyRest; r.matchesPath(everything) {
		if base, isPlain := a.cutBase(r, everything); isPlain {
			return base, true
		}
	}
	return a.cutBase(r, c.paths[slices.IndexFunc(c.paths, r.matchesPath)])
}

func (a *api) cutBase(r *Route, path string) (base string, isPlain bool) {
	target := r.Rewrite(path)
	if path == a.context {
		return strings.TrimSuffix(target, "/"), target != ""
	}

	base, keepsRest := strings.CutSuffix(target, path[len(a.context):])
	return base, keepsRest && IndexMark(base) < 0 && !strings.HasSuffix(base, "/")
}

// intersect admits those whom all routes admit.
func (a *api) intersect(out *rule, contenders []*Route) {
	keyed := slices.DeleteFunc(slices.Clone(contenders), func(r *Route) bool { return r.IsPublic })
	out.isPublic, out.callers = len(keyed) == 0, map[*Consumer]bool{}
	votes := map[*Consumer]int{}
	for _, r := range keyed {
		for c, grant := range r.Callers {
			if grant.Methods == nil || slices.Contains(grant.Methods, out.method) {
				votes[c]++
			}
		}
	}
	for c, count := range votes {
		if count == len(keyed) {
			out.callers[c] = true
			for _, r := range keyed {
				a.limits[c] = append(a.limits[c], r.Callers[c].Limits...)
			}
		}
	}
	var names []string
	for _, r := range contenders {
		names = append(names, r.Name)
		for _, gap := range r.Gaps {
			a.NoteGap(gap.What, gap.Fix)
		}
	}
	if len(out.callers) < len(votes) || len(keyed) > 0 && len(keyed) < len(contenders) {
		a.NoteGap(fmt.Sprintf("where the routes %s overlap, only those get in whom all admit", strings.Join(importer.SortedSet(names), ", ")),
			"change the API's operations or subscriptions if that is too strict")
	}
}
