// Package routes turns the routes and consumers of another gateway into APIs, applications and subscriptions. Packages kong and
// apisix say whom each route admits. This one finds out which routes may get a request, and admits only whom all of them do.
package routes

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// Options holds what the operator knows and the file does not say.
type Options struct {
	Host           string   // only the routes that serve this host count; "": all
	IgnoredPlugins []string // they have no say in who may call
	OpenPublic     bool     // the public routes of a dump by ADC are public at the source too
}

// guardingPlugin matches the plugins that decide who may call, such as jwt, basic-auth or ip-restriction.
var guardingPlugin = lazyregexp.New(
	`(?i)(^|[-_])(o?auth[z2]?|jw[te]|oidc|openid|saml|acl|opa|rbac|restriction|termination|blocker|bot|csrf)([-_]|$)`)

// divertingPlugin matches the plugins that may send a request elsewhere, or answer it themselves.
var divertingPlugin = lazyregexp.New(`^(route-|ai-proxy|serverless|ext-plugin|grpc-|mcp-bridge)|dubbo|function|-upstream$|` +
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
	NamesWebSockets  bool // the file says that it takes them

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

var plainPath = lazyregexp.New(`^(/[\w.~:@-]+)*/?$`)

func isPlain(path string) bool {
	return plainPath.MatchString(path) && !strings.Contains(path+"/", "./")
}

// SetPath sets the path. Of one with unusual characters, only the plain segments before them count.
func (r *Route) SetPath(text string, isExact bool) {
	r.Path = cmp.Or(text, "/")
	r.IsExact = isExact
	for !isPlain(r.Path) {
		r.Doubt = cmp.Or(r.Doubt, "its path is no plain prefix")
		r.IsExact = false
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

func (r *Route) isOnePath() bool { return r.IsExact && r.template == "" }

func (r *Route) narrowness() int {
	if r.isOnePath() {
		return len(r.Path) + 1
	}
	return len(r.Path)
}

// precedes reports whether r surely gets a request that both routes match.
func (r *Route) precedes(other *Route) bool {
	switch {
	case r.Doubt != "":
		return false
	case r.Rank != other.Rank:
		return r.Rank > other.Rank && other.Doubt == ""
	case r.IsUnordered || !slices.Equal(r.listWildcards(), other.listWildcards()):
		return false
	case other.Doubt != "": // a router looks up whole paths before it tries anything else
		return r.isOnePath() && !other.IsExact
	}

	if order := cmp.Or(r.narrowness()-other.narrowness(), cmp.Compare(r.Priority, other.Priority)); order != 0 {
		return order > 0
	}
	return r.template != "" && other.template == ""
}

// displaces reports whether the other route has no say in a request that both match. A narrower route keeps its say even if it comes
// second, because its author has meant it to guard these paths, and other routers of the same product let it.
func (r *Route) displaces(other *Route) bool {
	return r.precedes(other) && !r.IsTentative && r.narrowness() >= other.narrowness()
}
