package kong

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

const (
	keyAuth      = "key-auth"
	acl          = "acl"
	rateLimiting = "rate-limiting"
	cors         = "cors"
	transformer  = "request-transformer"
)

// isTransformer reports whether a plugin has the settings of request-transformer.
func isTransformer(name string) bool { return name == transformer || name == transformer+"-advanced" }

// harmlessSettings lists, for each plugin that is converted, the settings that have no say in who may call.
var harmlessSettings = map[string]importer.Harmless{
	keyAuth: {"hide_credentials", "realm", "identity_realms"},
	acl:     {"hide_groups_header", "always_use_authenticated_groups"},
	rateLimiting: {
		"policy", "fault_tolerant", "redis*", "hide_client_headers", "error_code", "error_message", "sync_rate", "header_name", "path",
	},
	transformer: nil,
}

// plugin is an enabled plugin with the entities that it is limited to, each of which may be nil.
type plugin struct {
	name                            string
	service, route, consumer, group *entity
	problem                         string // why it is not understood, or ""
	isIgnored                       bool

	headers, queries []string // key-auth
	skipsPreflights  bool     // key-auth
	fixedPath        string   // request-transformer
	allow, deny      []string // acl
	countsGroups     bool     // acl: consumer groups count beside those of acls
	limits           []importer.Window
	countedBy        string // unless by consumer
	cors             routes.CORS
	gaps             []importer.Gap
}

// rank orders the instances of a plugin, of which only the most specific runs.
func (p *plugin) rank() (rank int) {
	for weight, e := range []*entity{p.service, p.route, p.group, p.consumer} {
		if e != nil {
			rank += 16 + 1<<weight // their number goes before their kinds
		}
	}
	return rank
}

func (f *file) readPlugins(root importer.Members) {
	for _, kind := range []string{kindService, kindRoute, kindConsumer, kindGroup} {
		for _, e := range f.all[kind] {
			for _, m := range f.Objects(e.Members, "plugins") {
				f.readPlugin(m, map[string]*entity{kind: e})
			}
		}
	}
	for _, m := range f.Objects(root, "plugins") {
		f.readPlugin(m, map[string]*entity{})
	}
}

// readPlugin adds a plugin. limitedTo has the entity in which it is nested, by its kind.
func (f *file) readPlugin(m importer.Members, limitedTo map[string]*entity) {
	name := m.Text("name")
	if !f.Bool(m, "enabled", true) {
		return
	}
	if apiimport.IsHarmlessKongPlugin(name) && name != cors {
		f.NoteLeftOut(name)
		return
	}

	find := func(kind string) *entity { return cmp.Or(f.find(kind, nameIn(m, kind)), limitedTo[kind]) }
	p := &plugin{name: name, service: find(kindService), route: find(kindRoute), consumer: find(kindConsumer), group: find(kindGroup)}
	config := f.Object(m, "config")
	p.isIgnored = f.Ignores(name)
	if !p.isIgnored || isTransformer(name) {
		f.readSettings(p, config)
	}

	harmless, isKnown := harmlessSettings[name]
	protocols := f.Texts(m, "protocols")
	forHTTP := len(protocols) == 0 || slices.Contains(protocols, "http") || slices.Contains(protocols, "https")
	unread := routes.ListUnread(m, name+"'s member", append(importer.Harmless{"instance_name", "config"}, bookkeeping...))
	switch {
	case name == cors && unread != "": // its settings may be elsewhere, but none of them closes a route
		p.cors = routes.CORS{}
		f.NoteLeftOut(cors)
	case name == cors, p.isIgnored && !isTransformer(name):
	case isKnown && !forHTTP:
		return
	case p.isIgnored:
		p.problem = cmp.Or(p.problem, unread)
	case !isKnown, name != rateLimiting && cmp.Or(p.consumer, p.group) != nil:
		p.problem = fmt.Sprintf("the plugin %.100s is not converted", name)
	default:
		p.problem = cmp.Or(p.problem, unread, routes.ListUnread(config, name+"'s setting", harmless))
	}

	if holder := cmp.Or(p.consumer, p.group, p.route, p.service); holder != nil {
		holder.plugins = append(holder.plugins, p)
	} else {
		f.global = append(f.global, p)
	}
}

func (f *file) readSettings(p *plugin, config importer.Members) {
	switch p.name {
	case keyAuth:
		names := f.Texts(config, "key_names")
		if len(names) == 0 {
			names = []string{"apikey"}
		}
		if f.Bool(config, "key_in_header", true) {
			p.headers = names
		}
		if f.Bool(config, "key_in_query", true) {
			p.queries = names
		}

		p.skipsPreflights = !f.Bool(config, "run_on_preflight", true)
		if f.Bool(config, "key_in_body", false) {
			p.gaps = append(p.gaps, importer.Gap{What: "a key in the body is not read", Fix: "let its callers send it in a header"})
		}
		if f.Bool(f.Object(config, "principals"), "enabled", false) {
			p.problem = "key-auth looks up its callers in a directory"
		}
		if config.Text("anonymous") != "" {
			p.gaps = append(p.gaps, importer.Gap{What: "callers without a key do not get in", Fix: "make its operations public if they should"})
		}
	case acl:
		p.allow = append(f.Texts(config, "allow"), f.Texts(config, "whitelist")...)
		p.deny = append(f.Texts(config, "deny"), f.Texts(config, "blacklist")...)
		p.countsGroups = f.Bool(config, "include_consumer_groups", false)
	case cors:
		p.cors = f.readCORS(config)
	case transformer, transformer + "-advanced":
		f.readTransformer(p, config)
	case rateLimiting:
		p.limits = slices.Concat(
			f.Windows(config, "second", importer.Second), f.Windows(config, "minute", importer.Minute), f.Windows(config, "hour", importer.Hour),
			f.Windows(config, "day", importer.Day), f.Windows(config, "month", importer.Month), f.Windows(config, "year", importer.Year))
		if by := config.Text("limit_by"); by != kindConsumer {
			p.countedBy = by
		}
	}
}

// readTransformer reads the path that a transformer sets. What else decides where a request arrives is a problem even if the plugin is
// ignored, and its other changes are one unless it is.
func (f *file) readTransformer(p *plugin, config importer.Members) {
	for _, action := range []string{"remove", "rename", "replace", "add", "append"} {
		changes := f.Object(config, action)
		if action == "replace" {
			p.fixedPath = changes.Text("uri")
		}
		if !p.isIgnored {
			p.problem = cmp.Or(p.problem, routes.ListUnread(changes, fmt.Sprintf("in %s's %s, the setting", p.name, action), nil))
		}
		if slices.ContainsFunc(f.Texts(changes, "headers"), namesHost.MatchString) {
			p.problem = p.name + " changes the header Host"
		}
	}

	if p.fixedPath != "" && !routes.IsFixedPath(p.fixedPath) {
		p.problem = p.name + " sets a path that is not fixed"
	}
	if config.Text("http_method") != "" {
		p.problem = p.name + " changes the method"
	}
}

// namesHost matches a transformer's change of the header Host, or a renaming to it.
var namesHost = regexp.MustCompile(`(?i)^host(:|$)|:\s*host$`)

// findFixedPath returns the path that the running transformers set, or "". The advanced one runs first.
func findFixedPath(running map[string]*plugin) string {
	for _, name := range []string{transformer, transformer + "-advanced"} {
		if p := running[name]; p != nil && p.fixedPath != "" {
			return p.fixedPath
		}
	}
	return ""
}

// choosePlugins returns the plugins that run at a route, by name: those that run anyway, and the more specific ones of the candidates.
func choosePlugins(running map[string]*plugin, route *entity, candidates []*plugin) map[string]*plugin {
	if len(candidates) > 0 {
		running = maps.Clone(running)
	}
	for _, p := range candidates {
		applies := cmp.Or(p.route, route) == route && cmp.Or(p.service, route.service) == route.service
		if other := running[p.name]; applies && (other == nil || p.rank() > other.rank()) {
			running[p.name] = p
		}
	}
	return running
}

func findProblem(running map[string]*plugin) (problem string) {
	for _, p := range running {
		if p.problem != "" && (problem == "" || p.problem < problem) {
			problem = p.problem
		}
	}
	return problem
}

// applyPlugins says whom a route admits. It returns the path that they put in place of every request's, or "".
func (f *file) applyPlugins(r *routes.Route, e *entity) (fixedPath string) {
	common := choosePlugins(map[string]*plugin{}, e, slices.Concat(f.global, cmp.Or(e.service, &entity{}).plugins, e.plugins))
	r.Close(findProblem(common))
	if p := common[cors]; p != nil {
		r.CORS = p.cors
	}
	fixedPath = findFixedPath(common)

	auth := common[keyAuth]
	if r.IsPublic = auth == nil; r.IsPublic {
		if common[acl] != nil {
			r.Close("it has an acl without key-auth")
		}
		if p := common[rateLimiting]; p != nil {
			r.AddressLimits = p.limits
			if !slices.Contains([]string{"", "ip", "credential"}, p.countedBy) { // without a consumer, Kong counts these by address
				r.NoteCountedByAddress(p.countedBy)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(common)) {
			if common[name].isIgnored {
				r.NotePublicWithout(name)
			}
		}
		return fixedPath
	}

	r.PassesPreflights = auth.skipsPreflights
	r.KeyHeaders = auth.headers
	r.KeyQueries = auth.queries
	r.Callers = map[*routes.Consumer]routes.Grant{}
	r.Gaps = append(r.Gaps, auth.gaps...)
	for _, c := range f.all[kindConsumer] {
		running := choosePlugins(common, e, c.plugins)
		for _, group := range c.groups {
			running = choosePlugins(running, e, group.plugins)
		}
		if r.Closed != "" || c.problem != "" || !common[acl].admits(c) {
			continue
		}
		if problem := findProblem(running); problem != "" {
			c.consumer.NoteGap("it is not subscribed where "+problem, routes.AdviseOnClosed)
			continue
		}
		if findFixedPath(running) != fixedPath {
			c.consumer.NoteGap("it is not subscribed where a transformer gives it a path of its own", "give it a route of its own in the file")
			continue
		}

		limit := cmp.Or(running[rateLimiting], &plugin{})
		if r.Callers[c.consumer] = (routes.Grant{Limits: limit.limits}); limit.countedBy != "" {
			r.NoteCountedBy(limit.countedBy)
		}
	}
	return fixedPath
}

// admits reports whether an acl, which may be nil, lets a consumer in.
func (p *plugin) admits(c *entity) bool {
	if p == nil {
		return true
	}
	isIn := func(list []string) bool {
		inGroup := slices.ContainsFunc(c.groups, func(group *entity) bool { return slices.Contains(list, group.name) })
		return p.countsGroups && inGroup || slices.ContainsFunc(c.acls, func(name string) bool { return slices.Contains(list, name) })
	}
	onlyDenies := len(p.allow) == 0 && len(p.deny) > 0
	return !isIn(p.deny) && (onlyDenies || isIn(p.allow))
}
