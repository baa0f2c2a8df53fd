// Package apisix converts the declarative file of Apache APISIX: the apisix.yaml of its standalone mode, or a dump by ADC.
package apisix

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

// The members that say nothing about who may call what.
var (
	bookkeeping = importer.Harmless{
		"id", "name", "desc", "description", "labels", "create_time", "update_time", "modifiedIndex", "timeout", "enable_websocket",
	}
	harmlessInUpstream = append(importer.Harmless{
		"type", "hash_on", "key", "retries", "retry_timeout", "keepalive_pool", "checks",
	}, bookkeeping...)
)

// hasHosts is a trait of a route, because the default router looks at the host before the path.
const hasHosts = 1

type consumer struct {
	*routes.Consumer
	group   string
	plugins plugins // with those of its group
}

type file struct {
	routes.Reader
	*routes.Gateway
	upstreams, services, configs map[string]importer.Members // by ID
	global                       []plugins
	consumers                    []*consumer
}

// Parse converts a file. It fails if that is malformed. What is only not understood becomes a gap, and closes what it covers.
func Parse(text []byte, options routes.Options) (*routes.Gateway, error) {
	f := &file{Gateway: &routes.Gateway{Options: options, Product: "apisix"}}
	root := f.Parse(text)
	if root["_format_version"] != nil || root["routes"] == nil && root["services"] == nil {
		f.Fail("it has no routes of APISIX; name its apisix.yaml, or a file from 'adc dump'")
	}
	f.upstreams, f.services, f.configs = f.index(root, "upstreams"), f.index(root, "services"), f.index(root, "plugin_configs")
	if rules := importer.Read[importer.Members](root, "global_rules"); rules != nil { // ADC has only the plugins
		f.global = append(f.global, f.readPlugins(root, "global_rules"))
	} else {
		for _, rule := range f.Objects(root, "global_rules") {
			f.global = append(f.global, f.readPlugins(rule, "plugins"))
		}
	}
	f.readConsumers(root)
	for _, m := range f.Objects(root, "routes") {
		f.convertRoute(m, f.find(f.services, m, "service_id"))
	}
	for _, service := range f.Objects(root, "services") {
		for _, m := range f.Objects(service, "routes") {
			f.convertRoute(m, service)
		}
	}
	f.Gaps = append(f.Gaps, root.ListGaps("the member", nil)...)
	return f.Gateway, f.Err
}

func idOf(m importer.Members) string { return cmp.Or(m.Text("id"), m.Text("name")) }

func (f *file) index(root importer.Members, list string) map[string]importer.Members {
	all := map[string]importer.Members{}
	for _, m := range f.Objects(root, list) {
		if all[idOf(m)] != nil {
			f.Fail("%s has the ID %.100q twice; merge them", list, idOf(m))
		}
		all[idOf(m)] = m
	}
	return all
}

// find returns the object that a member refers to, or nil if there is no such member.
func (f *file) find(all map[string]importer.Members, m importer.Members, member string) importer.Members {
	id := m.Text(member)
	if id == "" {
		return nil
	}
	if all[id] == nil {
		f.Fail("it has the %s %.100q, but nothing with that ID; add it", member, id)
	}
	return all[id]
}

func (f *file) readConsumers(root importer.Members) {
	groups, byName := f.index(root, "consumer_groups"), map[string]*consumer{}
	add := func(m, group importer.Members) {
		c := &consumer{Consumer: &routes.Consumer{Name: m.Text("username")}, group: idOf(group), plugins: f.readPlugins(group, "plugins")}
		if c.Name == "" || byName[c.Name] != nil {
			f.Fail("each consumer needs a username of its own")
		}
		f.readCredentials(c, m)
		for _, credential := range f.Objects(m, "credentials") {
			f.addCredential(c, credential.Text("type"), f.Object(credential, "config"))
		}
		c.Gaps = append(c.Gaps, m.ListGaps("its member", bookkeeping)...)
		byName[c.Name], f.consumers, f.Consumers = c, append(f.consumers, c), append(f.Consumers, c.Consumer)
	}
	all := f.Objects(root, "consumers")
	for _, m := range all {
		if !strings.Contains(m.Text("id"), "/credentials/") {
			add(m, f.find(groups, m, "group_id"))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		for _, m := range f.Objects(groups[id], "consumers") {
			add(m, groups[id])
		}
	}
	for _, m := range all {
		if name, _, isCredential := strings.Cut(m.Text("id"), "/credentials/"); isCredential && byName[name] != nil {
			f.readCredentials(byName[name], m)
		} else if isCredential {
			f.Fail("it has a credential of %.100q, but no such consumer; add it", name)
		}
	}
}

// readCredentials gives a consumer the plugins of an object, among which are its credentials.
func (f *file) readCredentials(c *consumer, m importer.Members) {
	all := f.readPlugins(m, "plugins")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if slices.Contains(credentialPlugins, name) {
			if !all[name].isOff {
				f.addCredential(c, name, all[name].config)
			}
		} else {
			c.plugins[name] = all[name]
		}
	}
}

func (f *file) addCredential(c *consumer, kind string, config importer.Members) {
	if kind == keyAuth {
		c.Keys = append(c.Keys, config.Text("key"))
	} else {
		c.NoteGap(fmt.Sprintf("its credential for %.100s is left out", kind), "give it an API key or a client instead")
	}
}

// listOf reads a list that may also be given as a single item, such as uris and uri.
func (f *file) listOf(m importer.Members, single string) []string {
	if list := f.Texts(m, single+"s"); len(list) > 0 || m.Text(single) == "" {
		return list
	}
	return []string{m.Text(single)}
}

// convertRoute adds a route for each of m's paths. service may be nil.
func (f *file) convertRoute(m, service importer.Members) {
	id := cmp.Or(m.Text("id"), m.Text("name"), strconv.Itoa(len(f.Routes)+1))
	r := routes.Route{
		Name: cmp.Or(m.Text("name"), service.Text("name"), "route-"+id), Service: service.Text("name"),
		Methods: f.Texts(m, "methods"), Hosts: f.listOf(m, "host"),
	}
	if m.Text("status") == "0" {
		f.NoteGap(fmt.Sprintf("the route %s is disabled, and left out", r.Name), "enable it in the file if you need it")
		return
	}
	if inherited := f.listOf(service, "host"); len(r.Hosts) == 0 {
		r.Hosts = inherited
	}
	if len(r.Hosts) > 0 {
		r.Traits = hasHosts
	}
	r.Priority, _ = strconv.Atoi(m.Text("priority")) // the default is 0
	f.convertUpstream(&r, m, service)
	running := f.readPlugins(service, "plugins")
	maps.Copy(running, f.readPlugins(f.find(f.configs, m, "plugin_config_id"), "plugins"))
	maps.Copy(running, f.readPlugins(m, "plugins"))
	f.applyPlugins(&r, running, map[string]string{"route_id": id, "service_id": idOf(service)})
	service.Text("routes") // ADC nests them
	prefix := strings.TrimSuffix(service.Text("path_prefix"), "/")
	if prefix != "" {
		r.Close("its service has a path_prefix")
	}
	r.Close(routes.ListUnread(service, "its service's member", append(importer.Harmless{"strip_path_prefix"}, bookkeeping...)))
	uris := f.listOf(m, "uri")
	if m.Text("script")+m.Text("script_id") != "" {
		r.Close("it has a script")
	}
	if r.Doubt = routes.ListUnread(m, "its condition", bookkeeping); len(uris) == 0 {
		f.Fail("the route %.100s has no uri", r.Name)
	}
	for _, uri := range uris {
		one := r
		uri = prefix + uri
		if i := strings.IndexAny(uri, ":*"); i >= 0 && uri[i:] != "*" {
			one.SetPattern(uri[:i])
		} else {
			one.SetPath(strings.TrimSuffix(uri, "*"), i < 0)
		}
		f.Routes = append(f.Routes, &one)
	}
}

// convertUpstream sets the route's backend.
func (f *file) convertUpstream(r *routes.Route, route, service importer.Members) {
	var upstream importer.Members
	for _, m := range []importer.Members{service, route} {
		for _, found := range []importer.Members{f.Object(m, "upstream"), f.find(f.upstreams, m, "upstream_id")} {
			if found != nil {
				upstream = found
			}
		}
	}
	var nodes []string
	if weights := importer.Read[map[string]string](upstream, "nodes"); weights != nil {
		nodes = slices.DeleteFunc(slices.Sorted(maps.Keys(weights)), func(node string) bool { return weights[node] == "0" })
	} else {
		for _, node := range f.Objects(upstream, "nodes") {
			if address := net.JoinHostPort(strings.Trim(node.Text("host"), "[]"), node.Text("port")); node.Text("weight") != "0" {
				nodes = append(nodes, strings.TrimSuffix(address, ":"))
			}
		}
	}
	scheme := cmp.Or(upstream.Text("scheme"), "http")
	if r.Origin = scheme + "://" + cmp.Or(nodes...); len(nodes) == 0 || scheme != "http" && scheme != "https" {
		r.Close("its upstream has no node for HTTP")
	}
	if len(nodes) > 1 {
		r.NoteGap("an API has one backend, so it gets the first node of its upstream", "name a load balancer with 'keyraft api update --backend'")
	}

	switch cmp.Or(upstream.Text("pass_host"), "pass") {
	case "pass":
		r.KeepsHost = true
	case "rewrite":
		r.NoteGap("the backend gets its own name in Host, although pass_host names another", "name that host with 'keyraft api update --backend'")
	}
	for _, m := range []importer.Members{upstream, route} {
		r.Timeout = cmp.Or(routes.Timeout(importer.Read[importer.Members](m, "timeout"), "read", 1), r.Timeout)
	}
	r.Gaps = append(r.Gaps, upstream.ListGaps("the upstream's member", harmlessInUpstream)...)
}

// prefixPattern matches a regular expression that captures all after a plain prefix.
var prefixPattern = regexp.MustCompile(`^\^(/[\w/-]*)\(\.\*\)\$?$`)

// convertRewrite returns what proxy-rewrite does to a path, or nil unless it only replaces a prefix or the whole path.
func (f *file) convertRewrite(config importer.Members) func(string) string {
	isPlain := func(text string) bool { return strings.HasPrefix(text, "/") && !strings.ContainsAny(text, "$?") }
	pair := f.Texts(config, "regex_uri")
	if uri := config.Text("uri"); isPlain(uri) {
		return func(string) string { return uri }
	} else if uri != "" || len(pair) != 2 {
		return nil
	}
	found := prefixPattern.FindStringSubmatch(pair[0])
	target, keepsRest := strings.CutSuffix(pair[1], "$1")
	if found == nil || !keepsRest || !isPlain(cmp.Or(target, "/")) {
		return nil
	}
	return func(path string) string {
		if rest, isBelow := strings.CutPrefix(path, found[1]); isBelow {
			return target + rest
		}
		if known, isOpen := strings.CutSuffix(path, routes.AnySegment); isOpen && strings.HasPrefix(found[1], known) {
			return "" // it rewrites only some of these paths
		}
		return path
	}
}
