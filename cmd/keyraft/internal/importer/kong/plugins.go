package kong

import (
	"cmp"
	"fmt"
	"maps"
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
)

// harmlessSettings lists, for each plugin that is converted, the settings that have no say in who may call.
var harmlessSettings = map[string]importer.Harmless{
	keyAuth: {"hide_credentials", "run_on_preflight", "realm", "identity_realms"},
	acl:     {"hide_groups_header", "always_use_authenticated_groups"},
	rateLimiting: {
		"policy", "fault_tolerant", "redis*", "hide_client_headers", "error_code", "error_message", "sync_rate", "header_name", "path",
	},
}

// plugin is an enabled plugin with the entities that it is limited to, each of which may be nil.
type plugin struct {
	name                            string
	service, route, consumer, group *entity
	problem                         string // why it is not understood, or ""
	isIgnored                       bool

	headers, queries []string // key-auth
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
	isConverted := name == cors && !slices.Contains(f.IgnoredPlugins, cors)
	if apiimport.IsHarmlessKongPlugin(name) && !isConverted {
		f.NoteLeftOut(name)
		return
	}
	find := func(kind string) *entity { return cmp.Or(f.find(kind, nameIn(m, kind)), limitedTo[kind]) }
	p := &plugin{name: name, service: find(kindService), route: find(kindRoute), consumer: find(kindConsumer), group: find(kindGroup)}
	config := f.Object(m, "config")
	if p.isIgnored = f.Ignores(name); !p.isIgnored {
		f.readSettings(p, config)
	}
	harmless, isKnown := harmlessSettings[name]
	protocols := f.Texts(m, "protocols")
	switch {
	case p.isIgnored, name == cors: // no setting of cors closes a route
	case !isKnown, name != rateLimiting && cmp.Or(p.consumer, p.group) != nil:
		p.problem = fmt.Sprintf("the plugin %.100s is not converted", name)
	case len(protocols) > 0 && !slices.Contains(protocols, "http") && !slices.Contains(protocols, "https"):
		return
	default:
		p.problem = cmp.Or(routes.ListUnread(m, name+"'s member", append(importer.Harmless{"instance_name"}, bookkeeping...)),
			routes.ListUnread(config, name+"'s setting", harmless))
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
		if f.Bool(config, "key_in_body", false) {
			p.gaps = append(p.gaps, importer.Gap{What: "a key in the body is not read", Fix: "let its callers send it in a header"})
		}
		if config.Text("anonymous") != "" {
			p.gaps = append(p.gaps, importer.Gap{What: "callers without a key do not get in", Fix: "make its operations public if they should"})
		}
	case acl:
		p.allow = append(f.Texts(config, "allow"), f.Texts(config, "whitelist")...)
		p.deny = append(f.Texts(config, "deny"), f.Texts(config, "blacklist")...)
		p.countsGroups = f.Bool(config, "include_consumer_groups", false)
	case cors:
		f.readCORS(p, config)
	case rateLimiting:
		p.limits = slices.Concat(
			f.Windows(config, "second", importer.Second), f.Windows(config, "minute", importer.Minute), f.Windows(config, "hour", importer.Hour),
			f.Windows(config, "day", importer.Day), f.Windows(config, "month", importer.Month), f.Windows(config, "year", importer.Year))
		if by := config.Text("limit_by"); by != kindConsumer {
			p.countedBy = by
		}
	}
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

// applyPlugins says whom a route admits.
func (f *file) applyPlugins(r *routes.Route, e *entity) {
	common := choosePlugins(map[string]*plugin{}, e, slices.Concat(f.global, cmp.Or(e.service, &entity{}).plugins, e.plugins))
	r.Close(findProblem(common))
	if p := common[cors]; p != nil {
		r.CORS = p.cors
		r.Gaps = append(r.Gaps, p.gaps...)
	}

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
		return
	}
	r.KeyHeaders, r.KeyQueries, r.Callers = auth.headers, auth.queries, map[*routes.Consumer]routes.Grant{}
	r.Gaps = append(r.Gaps, auth.gaps...)
	for _, c := range f.all[kindConsumer] {
		running := choosePlugins(common, e, c.plugins)
		for _, group := range c.groups {
			running = choosePlugins(running, e, group.plugins)
		}
		if r.Closed != "" || !common[acl].admits(c) {
			continue
		}
		if problem := findProblem(running); problem != "" {
			c.consumer.NoteGap("it is not subscribed where "+problem, routes.AdviseOnClosed)
			continue
		}
		limit := cmp.Or(running[rateLimiting], &plugin{})
		if r.Callers[c.consumer] = (routes.Grant{Limits: limit.limits}); limit.countedBy != "" {
			r.NoteCountedBy(limit.countedBy)
		}
	}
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
