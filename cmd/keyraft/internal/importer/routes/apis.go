package routes

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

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

	takesWebSockets bool // if it is public
	withoutSlash    bool // it is for the context alone, and a wider route guards that with a final slash
}

func (r rule) isClosed() bool { return !r.isPublic && len(r.callers) == 0 }

func (r rule) admitsSame(other rule) bool {
	return r.isPublic == other.isPublic && r.rate == other.rate && r.takesWebSockets == other.takesWebSockets &&
		maps.Equal(r.callers, other.callers)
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

var notInName = lazyregexp.New(`[^\w.]+`)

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
			free := claims[a.Name] == 1 && !taken[a.Name]
			taken[a.Name] = taken[a.Name] || free
			return free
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
	anyOpen := slices.ContainsFunc(group, func(r rule) bool { return !r.isClosed() })

	for i, r := range group {
		forPreflights := r.method == http.MethodOptions && !r.isPublic && guardsPreflights
		if i == 0 || !r.admitsSame(group[0]) || r.withoutSlash != group[0].withoutSlash || forPreflights && anyOpen {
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
			lastResort := i == len(paths)-1 && c.contenders == nil
			if lastResort || slices.ContainsFunc(found, func(r *Route) bool { return a.owns(r) || r.template != "" }) {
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
	out.takesWebSockets = out.isPublic && !slices.ContainsFunc(c.contenders, func(r *Route) bool { return !r.NamesWebSockets })
	out.withoutSlash = c.operation == "/" && a.guardsFinalSlash(c)
	return out
}

// guardsFinalSlash reports whether a route outside the contest for the context guards the context with a final slash.
func (a *api) guardsFinalSlash(c contest) bool {
	matching := keep(a.routes, func(r *Route) bool { return r.matchesMethod(c.method) && r.matchesPath(a.context+"/") })
	return slices.ContainsFunc(keepUnbeaten(matching, (*Route).displaces), func(r *Route) bool {
		return (!r.IsPublic || r.Closed != "") && !slices.Contains(c.contenders, r)
	})
}

// accept reports whether the API can pass on what one of the routes does, and notes why not.
func (a *api) accept(c contest) bool {
	for _, r := range c.contenders {
		if r.Doubt != "" {
			opens := "nothing"
			if slices.ContainsFunc(a.routes, func(part *Route) bool { return part.Name == r.Name && part.Doubt == "" }) {
				opens = "only a part of what it matches"
			}
			a.NoteGap(fmt.Sprintf("the route %s opens %s, because %s", r.Name, opens, r.Doubt), "simplify it in the file, or set it up by hand")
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
	out.isPublic = len(keyed) == 0
	out.callers = map[*Consumer]bool{}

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
