// Package apisix converts the configuration of Apache APISIX: the lists of its Admin API, the apisix.yaml of its standalone mode, or a dump
// by ADC.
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

// inertInFile lists the members that are not converted, and guard no route for HTTP. Those of config.yaml mean nothing in this file.
var inertInFile = importer.Harmless{
	"plugins", "plugin_metadata", "protos", "secrets", "stream_routes", "x-*", "apisix", "deployment", "nginx_config", "plugin_attr",
}

// conditions narrow down the requests of a route, in ways that an API cannot.
var conditions = importer.Harmless{"vars", "remote_addr", "remote_addrs", "filter_func"}

// The default router tries the routes of a host, then those of a wildcard, and then the others.
const (
	rankOfWildcard = 1
	rankOfHost     = 2
)

type consumer struct {
	*routes.Consumer
	group   string
	plugins plugins // with those of its group
	problem string  // why it gets in nowhere, or ""
}

type file struct {
	routes.Reader
	*routes.Gateway
	upstreams, services, configs map[string]importer.Members // by ID
	global                       []plugins
	consumers                    []*consumer
	problem                      string // why every route is closed, or ""
	isFromADC                    bool
}

// Parse converts a file. It fails if that is malformed. What is only not understood becomes a gap, and closes what it covers.
func Parse(text []byte, options routes.Options) (*routes.Gateway, error) {
	f := &file{Gateway: &routes.Gateway{Options: options, Product: "apisix"}}
	root := f.Parse(text)
	if root["_format_version"] != nil || root["routes"] == nil && root["services"] == nil {
		f.Fail("it has no routes of APISIX; name its apisix.yaml, or see %s", guide)
	}

	f.unwrapLists(root)
	f.checkForADC(root)
	f.upstreams = f.index(root, "upstreams")
	f.services = f.index(root, "services")
	f.configs = f.index(root, "plugin_configs")
	f.readGlobalRules(root)
	f.readCertificates(root)
	f.readConsumers(root)

	for _, m := range f.Objects(root, "routes") {
		f.convertRoute(m, f.find(f.services, m, "service_id"))
	}
	for _, service := range f.Objects(root, "services") {
		for _, m := range f.Objects(service, "routes") {
			f.convertRoute(m, service)
		}
	}
	f.CloseForUnread(root, importer.Harmless{"name", "version"}, inertInFile)
	return f.Gateway, f.Err
}

func (f *file) readGlobalRules(root importer.Members) {
	if importer.Read[importer.Members](root, "global_rules") != nil { // ADC has only the plugins
		f.global = append(f.global, f.readPlugins(root, "global_rules"))
		return
	}

	for _, rule := range f.Objects(root, "global_rules") {
		f.global = append(f.global, f.readPlugins(rule, "plugins"))
		f.problem = cmp.Or(f.problem, routes.ListUnread(rule, "a global rule's member", bookkeeping))
	}
}

// readCertificates looks for one that makes callers show theirs.
func (f *file) readCertificates(root importer.Members) {
	for _, m := range slices.Concat(f.Objects(root, "ssls"), f.Objects(root, "ssl")) {
		f.NoteGap("the certificates are left out", "give them to the gateway, in its settings tls.*")
		if len(f.Object(m, "client")) > 0 {
			f.problem = cmp.Or(f.problem, "an entry of ssls demands a client certificate")
		}
	}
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
		f.Fail("it has the %s %.100q, but nothing with that ID; export all lists as in %s", member, id, guide)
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

		m.Text("group_id")
		group.Text("consumers") // ADC nests them
		c.problem = cmp.Or(routes.ListUnread(m, "its member", bookkeeping), routes.ListUnread(group, "its group's member", bookkeeping))

		byName[c.Name] = c
		f.consumers = append(f.consumers, c)
		f.Consumers = append(f.Consumers, c.Consumer)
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
			byName[name].problem = cmp.Or(byName[name].problem, routes.ListUnread(m, "its credential's member", bookkeeping))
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

// convertRoute adds a route for each of m's hosts and paths. service may be nil.
func (f *file) convertRoute(m, service importer.Members) {
	id := cmp.Or(m.Text("id"), m.Text("name"), strconv.Itoa(len(f.Routes)+1))
	r := routes.Route{
		Name: cmp.Or(m.Text("name"), service.Text("name"), "route-"+id), Service: service.Text("name"),
		Methods: f.Texts(m, "methods"), Hosts: f.listOf(m, "host"),
		NamesWebSockets: f.Bool(m, "enable_websocket", f.Bool(service, "enable_websocket", false)),
	}
	switch m.Text("status") {
	case "", "1":
	case "0":
		f.NoteGap(fmt.Sprintf("the route %s is disabled, and left out", r.Name), "enable it in the file if you need it")
		return
	default:
		r.CloseWith("its status is neither 0 nor 1", "correct it in the file")
	}
	if inherited := f.listOf(service, "host"); len(r.Hosts) == 0 {
		r.Hosts = inherited
	}
	r.Priority, _ = strconv.ParseInt(m.Text("priority"), 10, 64) // the default is 0

	passesHost := f.convertUpstream(&r, m, service)
	config := f.find(f.configs, m, "plugin_config_id")
	running := f.readPlugins(service, "plugins")
	maps.Copy(running, f.readPlugins(config, "plugins"))
	maps.Copy(running, f.readPlugins(m, "plugins"))
	f.applyForwarding(&r, running, passesHost)
	f.applyPlugins(&r, running, map[string]string{"route_id": id, "service_id": idOf(service)})

	uris := f.listOf(m, "uri")
	if len(uris) == 0 {
		f.Fail("the route %.100s has no uri", r.Name)
	}
	prefix := strings.TrimSuffix(service.Text("path_prefix"), "/")
	if prefix != "" {
		r.CloseWith("its service has a path_prefix", "write the prefix into its routes' paths")
	}
	f.checkMembers(&r, m, service, config)

	for _, uri := range uris {
		f.addRoute(r, prefix+uri)
		if strings.Contains(uri, "/*/") { // of what such a star matches, an API can list a single segment
			f.addRoute(r, prefix+innerStars.Replace(innerStars.Replace(uri)))
		}
	}
}

// checkMembers closes a route for what has not been read of it, or of the objects that it uses.
func (f *file) checkMembers(r *routes.Route, m, service, config importer.Members) {
	for _, problem := range []string{
		f.problem,
		routes.ListUnread(m, "its member", slices.Concat(bookkeeping, conditions)),
		routes.ListUnread(service, "its service's member", append(importer.Harmless{"routes", "strip_path_prefix"}, bookkeeping...)),
		routes.ListUnread(config, "its plugin_config's member", bookkeeping),
	} {
		r.CloseWith(problem, routes.AdviseOnUnread)
	}
	r.Doubt = routes.ListUnread(m, "its condition", bookkeeping)

	if r.IsPublic && f.isFromADC && !f.OpenPublic {
		r.CloseWith("a dump by ADC does not show whether it is really public",
			"import the Admin API's lists as in "+guide+", or check the routes there and pass --open-public")
	}
}

var (
	parameter = regexp.MustCompile(`/:\w+`)
	// innerStars needs two passes, because neighbouring stars share a slash.
	innerStars = strings.NewReplacer("/*/", "/"+routes.AnySegment+"/")
	// catchAll matches the end of a uri that takes any rest, such as /files* or /files/*name.
	catchAll = regexp.MustCompile(`\*$|(/)\*\w+$`)
)

// addRoute adds a route with this uri for each of r's hosts, because the router ranks each host by itself.
func (f *file) addRoute(r routes.Route, uri string) {
	path := catchAll.ReplaceAllString(uri, "$1")
	template := parameter.ReplaceAllLiteralString(path, "/"+routes.AnySegment)
	partialParameter := strings.Count(template+"/", routes.AnySegment+"/") != strings.Count(template, routes.AnySegment)
	if strings.ContainsAny(template, ":*") || partialParameter {
		r.SetPattern(uri[:max(strings.IndexAny(uri, ":*"+routes.AnySegment), 0)])
	} else {
		r.SetTemplate(template, path == uri)
	}

	r.IsTentative = strings.Contains(template, routes.AnySegment)
	if template != path {
		r.NoteGap(fmt.Sprintf("the route %s has parameters, which APISIX reads only with the router radixtree_uri_with_parameter", r.Name),
			"if it has another router, remove the route from the file")
	}

	if len(r.Hosts) == 0 {
		f.Routes = append(f.Routes, &r)
	}
	for _, host := range r.Hosts {
		one := r
		one.Hosts = []string{host}
		one.Rank = rankOfWildcard
		if one.HasPlainHosts() {
			one.Rank = rankOfHost
		}
		f.Routes = append(f.Routes, &one)
	}
}

// convertUpstream sets the route's backend, and reports whether its upstream leaves Host as it is.
func (f *file) convertUpstream(r *routes.Route, route, service importer.Members) (passesHost bool) {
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
	r.SetOrigin(scheme, cmp.Or(nodes...))
	if len(nodes) == 0 || scheme != "http" && scheme != "https" {
		r.Close("its upstream has no node for HTTP")
	}
	if len(nodes) > 1 {
		r.NoteGap("an API has one backend, so it gets the first node of its upstream", "name a load balancer with 'keyraft api update --backend'")
	}

	mode, name := cmp.Or(upstream.Text("pass_host"), "pass"), upstream.Text("upstream_host")
	r.KeepsHost = mode == "pass"
	if mode == "rewrite" {
		r.SendHost(name)
	}

	r.Timeout = routes.DefaultTimeout
	for _, m := range []importer.Members{upstream, route} {
		r.Timeout = cmp.Or(routes.Timeout(importer.Read[importer.Members](m, "timeout"), "read", 1), r.Timeout)
	}

	r.CloseWith(routes.ListUnread(upstream, "its upstream's member", append(importer.Harmless{"tls"}, harmlessInUpstream...)),
		routes.AdviseOnUnread)
	r.Gaps = append(r.Gaps, upstream.ListGaps("the upstream's member", harmlessInUpstream)...)
	return mode == "pass"
}
