package apisix

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

const (
	keyAuth      = "key-auth"
	restriction  = "consumer-restriction"
	limitCount   = "limit-count"
	limitRequest = "limit-req"
	proxyRewrite = "proxy-rewrite"
	cors         = "cors"
)

var (
	// credentialPlugins hold a credential when they are a consumer's.
	credentialPlugins = strings.Fields("key-auth basic-auth jwt-auth hmac-auth ldap-auth jwe-decrypt wolf-rbac")

	harmlessInLimit = importer.Harmless{
		"rejected_code", "rejected_msg", "policy", "redis*", "allow_degradation", "show_limit_quota_header", "key_type", "group", "burst",
		"nodelay", "sync_interval",
	}
	// harmlessSettings lists, for each plugin that is converted, the settings that have no say in who may call.
	harmlessSettings = map[string]importer.Harmless{
		keyAuth: {"hide_credentials", "realm"}, restriction: {"rejected_code", "rejected_msg"},
		limitCount: harmlessInLimit, limitRequest: harmlessInLimit, proxyRewrite: {"use_real_request_uri_unsafe=false"},
	}
)

// plugins holds the plugins of an object by name. Those of a more specific object replace them.
type plugins map[string]*plugin

type plugin struct {
	config  importer.Members
	isOff   bool
	problem string // why it is not understood, or ""
	ignored string // its name, if the operator has it ignored

	header, query string // key-auth
	hasAnonymous  bool

	subject     string // consumer-restriction: what its lists name
	allow, deny []string
	methods     map[string][]string

	limits    []importer.Window
	countedBy string // unless by consumer

	rewrite func(string) string // proxy-rewrite; nil if it leaves the path alone
	host    string

	cors *routes.CORS
}

func (f *file) readPlugins(m importer.Members, member string) plugins {
	all, configs := plugins{}, f.Object(m, member)
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if apiimport.IsHarmlessAPISIXPlugin(name) && name != cors {
			f.NoteLeftOut(name)
			continue
		}
		all[name] = f.readPlugin(name, f.Object(configs, name))
	}
	return all
}

func (f *file) readPlugin(name string, config importer.Members) *plugin {
	meta := f.Object(config, "_meta")
	p := &plugin{config: config, isOff: f.Bool(meta, "disable", false)}
	inMeta := routes.ListUnread(meta, name+"'s _meta", importer.Harmless{"error_response"})

	switch {
	case f.Ignores(name):
		p.ignored = name
		if name == proxyRewrite {
			f.readRewrite(p)
		}
		if p.rewrite != nil || p.host != "" {
			p.problem = cmp.Or(p.problem, inMeta)
		}
	case name == cors && inMeta != "": // it may run only sometimes, but keeps nobody out
		f.NoteLeftOut(cors)
	case name == cors:
		p.cors = f.readCORS(config)
	case f.readSettings(p, name):
		p.problem = cmp.Or(p.problem, inMeta, routes.ListUnread(config, name+"'s setting", harmlessSettings[name]))
	default:
		p.problem = fmt.Sprintf("the plugin %.100s is not converted", name)
	}
	return p
}

// readCORS reads the origins of a cors plugin, and whether their pages may send cookies.
func (f *file) readCORS(config importer.Members) *routes.CORS {
	c := &routes.CORS{AllowsCookies: f.Bool(config, "allow_credential", false)}
	listed := cmp.Or(config.Text("allow_origins"), "*")
	patterns := f.Texts(config, "allow_origins_by_regex")

	if len(f.Texts(config, "allow_origins_by_metadata")) > 0 {
		c.Gaps = append(c.Gaps, importer.Gap{What: "calls from web pages in allow_origins_by_metadata fail", Fix: apiimport.AdviceOnCORS})
		if listed == "*" { // then neither it nor the patterns count
			return c
		}
	}

	for _, pattern := range patterns {
		c.AllowPattern(pattern)
	}
	if len(patterns) == 0 { // they take the list's place
		for origin := range strings.SplitSeq(strings.ReplaceAll(listed, "**", "*"), ",") {
			c.Allow(strings.TrimSpace(origin))
		}
	}
	return c
}

func (f *file) readSettings(p *plugin, name string) (isKnown bool) {
	config := p.config
	switch name {
	case keyAuth:
		p.header = cmp.Or(config.Text("header"), "apikey")
		p.query = cmp.Or(config.Text("query"), "apikey")
		p.hasAnonymous = config.Text("anonymous_consumer") != ""
		config.Text("key") // at a route, it means nothing
	case restriction:
		p.subject = cmp.Or(config.Text("type"), "consumer_name")
		p.methods = map[string][]string{}
		p.allow = f.Texts(config, "whitelist")
		p.deny = f.Texts(config, "blacklist")
		for _, entry := range slices.Backward(f.Objects(config, "allowed_by_methods")) { // a user's first entry counts
			p.methods[entry.Text("user")] = importer.SortedSet(f.Texts(entry, "methods"))
		}
	case limitCount, limitRequest:
		seconds, _ := strconv.ParseInt(config.Text("time_window"), 10, 64) // Windows refuses 0
		p.limits = append(f.Windows(config, "count", seconds), f.Windows(config, "rate", importer.Second)...)
		if key := cmp.Or(config.Text("key"), "remote_addr"); strings.TrimPrefix(key, "$") != "consumer_name" {
			p.countedBy = key
		}
	case proxyRewrite:
		f.readRewrite(p)
	default:
		return false
	}
	return true
}

// listRunning returns the plugins that are not off, of the global rules and of a route.
func (f *file) listRunning(ofRoute plugins) (running []*plugin) {
	for _, all := range append(slices.Clip(f.global), ofRoute) {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if !all[name].isOff {
				running = append(running, all[name])
			}
		}
	}
	return running
}

// applyForwarding says with which path and Host a route's requests arrive, and which web pages may send them.
func (f *file) applyForwarding(r *routes.Route, own plugins, passesHost bool) {
	var rewrite *plugin
	for _, p := range f.listRunning(own) {
		if p.cors != nil {
			r.CORS = *p.cors
		}
		if p.rewrite == nil && p.host == "" {
			continue
		}
		if rewrite != nil {
			r.Close("a global rule repeats one of its plugins")
		}
		rewrite = p
	}

	r.Rewrite = func(path string) string { return path }
	if rewrite != nil && rewrite.rewrite != nil {
		r.Rewrite = rewrite.rewrite
	}
	if rewrite != nil && rewrite.host != "" && passesHost {
		r.SendHost(rewrite.host)
	}
}

// applyPlugins says whom a route admits. facts holds what a restriction may ask about the route.
func (f *file) applyPlugins(r *routes.Route, own plugins, facts map[string]string) {
	var auth *plugin
	common := f.listRunning(own)
	for _, p := range common {
		r.Close(p.problem)
		if p.header == "" {
			continue
		}
		if auth != nil {
			r.Close("a global rule repeats one of its plugins")
		}
		auth = p
	}

	if r.IsPublic = auth == nil; r.IsPublic {
		for _, p := range common {
			if p.subject != "" {
				r.Close("it has a consumer-restriction without key-auth")
			}
			r.AddressLimits = append(r.AddressLimits, p.limits...)
			if p.countedBy != "" && strings.TrimPrefix(p.countedBy, "$") != "remote_addr" {
				r.NoteCountedByAddress(p.countedBy)
			}
			if p.ignored != "" {
				r.NotePublicWithout(p.ignored)
			}
		}
		return
	}
	if auth.hasAnonymous {
		r.NoteGap("callers without a key do not get in", "make its operations public if they should")
	}
	r.KeyHeaders = []string{auth.header}
	r.KeyQueries = []string{auth.query}
	r.Callers = map[*routes.Consumer]routes.Grant{}
	for _, c := range f.consumers {
		running := common
		if len(c.plugins) > 0 {
			merged := maps.Clone(own)
			maps.Copy(merged, c.plugins)
			running = f.listRunning(merged)
		}
		facts["consumer_name"], facts["consumer_group_id"] = c.Name, c.group
		if r.Closed == "" {
			admit(r, c, running, facts)
		}
	}
}

// admit adds a consumer to the route's callers, unless one of the plugins keeps it out.
func admit(r *routes.Route, c *consumer, running []*plugin, facts map[string]string) {
	if c.problem != "" {
		c.NoteGap("it is not subscribed, because "+c.problem, routes.AdviseOnUnread)
		return
	}
	if own := c.plugins[proxyRewrite]; own != nil && (own.rewrite != nil || own.host != "") {
		c.NoteGap("it is not subscribed, because it has a proxy-rewrite of its own", "give it a route of its own in the file")
		return
	}

	var grant routes.Grant
	for _, p := range running {
		if p.problem != "" {
			c.NoteGap("it is not subscribed where "+p.problem, routes.AdviseOnClosed)
			return
		}
		if grant.Limits = append(grant.Limits, p.limits...); p.countedBy != "" {
			r.NoteCountedBy(p.countedBy)
		}
		if p.subject == "" {
			continue
		}

		value := facts[p.subject]
		allowed := slices.Contains(p.allow, value)
		if value == "" || slices.Contains(p.deny, value) || len(p.allow) > 0 && !allowed {
			return
		}
		if methods, listed := p.methods[value]; listed && !allowed {
			grant.Methods = slices.DeleteFunc(slices.Clone(methods), func(method string) bool {
				return grant.Methods != nil && !slices.Contains(grant.Methods, method)
			})
		}
	}
	r.Callers[c.Consumer] = grant
}
