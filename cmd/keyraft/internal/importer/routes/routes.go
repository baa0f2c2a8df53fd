// Package routes turns the routes and consumers of another gateway into APIs, applications and subscriptions. Packages kong and
// apisix say whom each route admits. This one finds out which routes may get a request, and admits only whom all of them do.
package routes

import (
	"cmp"
	"fmt"
	"maps"
	"path"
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
}

// guardingPlugin matches the plugins that decide who may call, such as jwt, basic-auth or ip-restriction.
var guardingPlugin = regexp.MustCompile(
	`(?i)(^|[-_])(o?auth[z2]?|jw[te]|oidc|openid|saml|acl|opa|rbac|restriction|termination|blocker|bot|csrf)([-_]|$)`)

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

// NoteGap records something about the whole file.
func (g *Gateway) NoteGap(what, fix string) {
	g.Gaps = append(g.Gaps, importer.Gap{What: what, Fix: fix})
}

// Ignores reports whether the operator has said that a plugin keeps nobody out, and notes that it is left out.
func (g *Gateway) Ignores(plugin string) bool {
	isIgnored := slices.Contains(g.IgnoredPlugins, plugin)
	if isIgnored {
		g.NoteLeftOut(plugin)
	}
	return isIgnored
}

// NoteLeftOut reports a plugin that keeps nobody out, and does not come along.
func (g *Gateway) NoteLeftOut(plugin string) {
	gap := importer.Gap{What: fmt.Sprintf("the plugin %.100s is left out", plugin), Fix: "if you need it, let a proxy or the backend do its work"}
	if plugin == "cors" {
		gap = importer.Gap{What: gap.What + ", so calls from web pages at other origins fail", Fix: apiimport.AdviceOnCORS}
	}
	if !slices.Contains(g.Gaps, gap) {
		g.Gaps = append(g.Gaps, gap)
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

	Path    string // the requests' paths begin with it, even within a segment
	IsExact bool   // they equal it
	Methods []string
	Hosts   []string
	// Doubt says why it may not get all of these requests, such as a regular expression. It then opens nothing by itself.
	Doubt string

	// A route goes before another if its path is at least as long, and it has all of the other's Traits, which are bits. Priority
	// decides between otherwise equal ones.
	Traits, Priority int

	Origin  string                   // of the backend, such as http://orders:8080
	Rewrite func(path string) string // returns the backend's path, or "" if that is unknown

	KeepsHost bool  // the backend gets the caller's Host header
	Timeout   int64 // seconds to wait for the backend; 0 if the file does not say
	CORS      CORS

	AddressLimits []importer.Window // of a public route, for each address

	Closed     string // why nobody gets in, or ""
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
func (r *Route) Close(reason string) { r.Closed = cmp.Or(r.Closed, reason) }

// AdviseOnClosed is the advice for what a plugin or a setting has closed.
const AdviseOnClosed = "if a plugin keeps nobody out, import with --ignore-plugin NAME; otherwise see " + otherAuthentication

// NotePublicWithout reports that a route is public, and that a plugin of it is ignored.
func (r *Route) NotePublicWithout(plugin string) {
	r.NoteGap(fmt.Sprintf("the route %s is public without the plugin %.100s", r.Name, plugin), "make sure that the plugin has kept nobody out")
}

// NoteCountedBy reports a limit that is not counted for each consumer.
func (r *Route) NoteCountedBy(what string) {
	r.NoteGap(fmt.Sprintf("a limit that was counted by %.100s is counted for each application", what), "check that the plan fits")
}

var plainPath = regexp.MustCompile(`^(/[\w.~:@-]+)*/?$`)

// SetPath sets the path. Of one with unusual characters, only the plain segments before them count.
func (r *Route) SetPath(text string, isExact bool) {
	isPlain := func(p string) bool { return plainPath.MatchString(p) && !strings.Contains(p+"/", "./") }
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

// matches reports whether the route may get a request. The method "" stands for those that no route names.
func (r *Route) matches(method, path string) bool {
	fitsPath := path == r.Path || !r.IsExact && strings.HasPrefix(path, r.Path)
	return fitsPath && (len(r.Methods) == 0 || slices.Contains(r.Methods, method))
}

// precedes reports whether r surely gets a request that both routes match.
func (r *Route) precedes(other *Route) bool {
	rank := func(r *Route) int {
		if r.IsExact {
			return len(r.Path) + 1
		}
		return len(r.Path)
	}
	order := cmp.Or(rank(r)-rank(other), r.Traits-other.Traits, cmp.Compare(r.Priority, other.Priority))
	areCertain := r.Doubt == "" && other.Doubt == ""
	return areCertain && r.Traits&other.Traits == other.Traits && order > 0
}

// selectHost leaves out the routes of other hosts. The gateways here do not route by host, so without the option the routes must agree.
func (g *Gateway) selectHost() {
	isServed := func(pattern string) bool {
		pattern, _, _ = strings.Cut(pattern, ":")
		ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(g.Host)) // a malformed one matches nothing
		return ok
	}
	lists := map[string]bool{}
	g.Routes = slices.DeleteFunc(g.Routes, func(r *Route) bool {
		lists[strings.Join(importer.SortedSet(r.Hosts), " ")] = true
		isOthers := g.Host != "" && len(r.Hosts) > 0 && !slices.ContainsFunc(r.Hosts, isServed)
		if isOthers {
			g.NoteGap(fmt.Sprintf("the route %s is for other hosts", r.Name), "import those into tenants of their own")
		}
		return isOthers
	})
	for _, r := range g.Routes {
		if len(r.Hosts) > 0 && g.Host == "" && len(lists) > 1 {
			r.Doubt = cmp.Or(r.Doubt, "it is only for some hosts, and --host names none")
		} else if len(r.Hosts) > 0 {
			g.NoteGap("the APIs answer at every host that leads to the gateway", "let only the routes' hosts lead there")
		}
	}
}

// api is what the routes say about the requests below one context.
type api struct {
	*importer.Row
	context  string   // without a slash at its end
	owner    *Route   // the first that has this context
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

// listAPIs returns an API for each distinct path of the routes.
func (g *Gateway) listAPIs() (apis []*api) {
	g.selectHost()
	seen := map[string]bool{}
	for _, r := range g.Routes {
		if context := r.context(); !seen[context] {
			seen[context] = true
			apis = append(apis, &api{Row: &importer.Row{}, context: context, owner: r, limits: map[*Consumer][]importer.Window{}})
		}
	}
	nameAPIs(apis)
	for _, a := range apis {
		a.findRules(g.Routes)
	}
	return apis
}

var notInName = regexp.MustCompile(`[^\w.]+`)

// nameAPIs names each API after its service, or its route, or its route and path: the first that no other shares.
func nameAPIs(apis []*api) {
	clean := func(text string) string { return strings.Trim(notInName.ReplaceAllString(text, "-"), "-") }
	taken := map[string]bool{"": true}
	for _, nameOf := range []func(*api) string{
		func(a *api) string { return clean(a.owner.Service) },
		func(a *api) string { return clean(a.owner.Name) },
		func(a *api) string { return clean(a.owner.Name + a.context) },
	} {
		claims := map[string]int{}
		for _, a := range apis {
			a.Name = nameOf(a)
			claims[a.Name]++
		}
		apis = slices.DeleteFunc(slices.Clone(apis), func(a *api) bool {
			isFree := claims[a.Name] == 1 && !taken[a.Name]
			taken[a.Name] = taken[a.Name] || isFree
			return isFree
		})
	}
}

// AnySegment stands for the rest of a path that no route names. Route.Rewrite gets it too.
const AnySegment = "\x00"

func (a *api) owns(r *Route) bool { return r.context() == a.context }

// findRules sets the rules for the context itself, and for what lies below it.
func (a *api) findRules(all []*Route) {
	near := slices.DeleteFunc(slices.Clone(all), func(r *Route) bool { return !strings.HasPrefix(a.context+"/", r.Path) })
	methods := []string{""}
	for _, r := range near {
		if isOpen := r.Doubt == "" && r.Closed == ""; a.lead == nil && isOpen && a.owns(r) {
			a.lead = r
		}
		methods = append(methods, r.Methods...)
		for _, grant := range r.Callers {
			methods = append(methods, grant.Methods...)
		}
	}
	var below, self []rule
	for _, method := range importer.SortedSet(methods) {
		below = append(below, a.findRule(near, method, "/*", a.context+"/"+AnySegment))
	}
	for _, method := range importer.SortedSet(methods) {
		self = append(self, a.findRule(near, method, "/", a.context, a.context+"/"))
	}
	if slices.EqualFunc(below, self, rule.admitsSame) {
		self = nil
	}
	for _, rules := range [][]rule{below, self} {
		for i, r := range rules {
			if i == 0 || !r.admitsSame(rules[0]) { // the first is for any method
				a.rules = append(a.rules, r)
			}
		}
	}
}

// findContenders returns the routes of which one gets a request.
func findContenders(near []*Route, method, path string) []*Route {
	matching := slices.DeleteFunc(slices.Clone(near), func(r *Route) bool { return !r.matches(method, path) })
	return slices.DeleteFunc(slices.Clone(matching), func(r *Route) bool {
		return slices.ContainsFunc(matching, func(other *Route) bool { return other.precedes(r) })
	})
}

// findRule returns the rule for an operation, which gets the requests for these paths. Among them, those of the API's own routes count.
func (a *api) findRule(near []*Route, method, operation string, paths ...string) rule {
	var contenders []*Route
	for i, p := range paths {
		found := findContenders(near, method, p)
		isLastResort := i == len(paths)-1 && contenders == nil
		if isLastResort || slices.ContainsFunc(found, a.owns) {
			contenders = append(contenders, slices.DeleteFunc(found, func(r *Route) bool { return slices.Contains(contenders, r) })...)
		}
	}
	out := rule{method: method, path: operation}
	if a.accept(contenders) {
		a.intersect(&out, contenders)
		a.open = append(a.open, contenders...)
	}
	if out.isPublic {
		out.rate = a.chooseRate(contenders)
	}
	return out
}

// accept reports whether the API can pass on what one of the routes does, and notes why not.
func (a *api) accept(contenders []*Route) bool {
	for _, r := range contenders {
		if r.Doubt != "" {
			a.NoteGap(fmt.Sprintf("the route %s opens nothing, because %s", r.Name, r.Doubt), "give it a plain prefix in the file, or set it up by hand")
		}
		if r.Closed != "" {
			a.NoteGap(fmt.Sprintf("the route %s is closed, because %s", r.Name, r.Closed), AdviseOnClosed)
		}
	}
	first := slices.IndexFunc(contenders, func(r *Route) bool { return r.Doubt == "" })
	if first < 0 || slices.ContainsFunc(contenders, func(r *Route) bool { return r.Closed != "" }) {
		return false
	}
	lead, keyed := cmp.Or(a.lead, contenders[first]), a.keyed
	backend, _ := a.findBackend(lead)
	for _, r := range contenders {
		if !r.IsPublic {
			keyed = cmp.Or(keyed, r)
		}
		own, isPlain := a.findBackend(r)
		hasOtherPlaces := !r.IsPublic && !(slices.Equal(r.KeyHeaders, keyed.KeyHeaders) && slices.Equal(r.KeyQueries, keyed.KeyQueries))
		hasOtherPath := r.Doubt == "" && (!isPlain || own != backend)
		if r.Origin != lead.Origin || hasOtherPath || hasOtherPlaces {
			a.NoteGap(fmt.Sprintf("what the route %s may get here is closed, because an API has one backend and one place for keys", r.Name),
				"give the routes separate paths in the file")
			return false
		}
	}
	a.lead, a.backend, a.keyed = lead, backend, keyed
	return true
}

// findBackend returns the path that a route puts in place of the context. isPlain is false if it changes paths in another way.
func (a *api) findBackend(r *Route) (base string, isPlain bool) {
	if r.IsExact {
		target := r.Rewrite(r.Path)
		return strings.TrimSuffix(target, "/"), target != ""
	}
	return strings.CutSuffix(r.Rewrite(a.context+"/"+AnySegment), "/"+AnySegment)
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
