// Package kong converts the declarative file of Kong Gateway, as decK or "kong config db_export" write it.
package kong

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

// The members that say nothing about who may call what.
var (
	bookkeeping     = importer.Harmless{"id", "tags", "created_at", "updated_at", "ws_id", "_comment", "_ignore"}
	harmlessInFile  = append(importer.Harmless{"_transform", "_workspace", "_konnect", "parameters", "workspaces"}, bookkeeping...)
	harmlessInRoute = append(importer.Harmless{
		"https_redirect_status_code", "request_buffering", "response_buffering",
	}, bookkeeping...)
	harmlessInService  = append(importer.Harmless{"retries", "connect_timeout", "write_timeout"}, bookkeeping...)
	harmlessInUpstream = append(importer.Harmless{
		"name", "algorithm", "slots", "hash_*", "healthchecks", "sticky_sessions_*", "use_srv_name", "client_certificate",
	}, bookkeeping...)
)

// The members that are not converted, and guard nothing unless a plugin uses them. They are reported, but close nothing.
var (
	credentials = importer.Harmless{
		"basicauth_credentials", "hmacauth_credentials", "jwt_secrets", "oauth2_*", "mtls_auth_credentials", "keyauth_enc_credentials",
	}
	inertInFile = append(importer.Harmless{
		"certificates", "ca_certificates", "snis", "vaults", "keys", "key_sets", "licenses", "rbac_*", "sessions", "acme_storage", "partials",
		"_plugin_configs", "x-*",
	}, credentials...)
	inertInService  = importer.Harmless{"client_certificate", "ca_certificates", "tls_*"}
	inertInConsumer = slices.Concat(bookkeeping, credentials, importer.Harmless{"type=0", "username_lower"})
)

// conditions narrow down the requests of a route, in ways that an API cannot.
var conditions = importer.Harmless{"headers", "snis", "sources", "destinations", "priority"}

// The kinds of entities that others refer to.
const (
	kindService  = "service"
	kindRoute    = "route"
	kindConsumer = "consumer"
	kindGroup    = "consumer_group"
)

// entity is a service, a route, a consumer or a consumer group.
type entity struct {
	importer.Members
	name    string
	plugins []*plugin // those that name it, and no consumer or group beside a service or route

	service *entity // of a route

	// Of a consumer.
	consumer *routes.Consumer
	acls     []string
	groups   []*entity
	problem  string // why it gets in nowhere, or ""
}

type upstream struct {
	targets []string
	host    string // for the header, or ""
	problem string // why it is not understood, or ""
}

type file struct {
	routes.Reader
	*routes.Gateway
	byName    map[[2]string]*entity // by kind and each name or ID
	all       map[string][]*entity  // by kind
	global    []*plugin
	upstreams map[string]upstream // by name
}

// Parse converts a file. It fails if that is malformed. What is only not understood becomes a gap, and closes what it covers.
func Parse(text []byte, options routes.Options) (*routes.Gateway, error) {
	f := &file{
		Gateway: &routes.Gateway{Options: options, Product: "kong"},
		byName:  map[[2]string]*entity{}, all: map[string][]*entity{}, upstreams: map[string]upstream{},
	}
	root := f.Parse(text)
	version := root.Text("_format_version")
	if version == "" {
		f.Fail("it has no _format_version; name a file from 'deck gateway dump' or 'kong config db_export'")
	}
	info := f.Object(root, "_info")
	if len(f.Object(info, "defaults")) > 0 {
		f.Fail("it has defaults in _info; fill them in with 'deck file render'")
	}
	if len(f.Texts(info, "select_tags")) > 0 { // it may lack a global plugin
		f.Fail("it has only the entities with some tags; dump all, or remove select_tags if no other plugin guards these routes")
	}
	f.readEntities(root)
	f.readUpstreams(root)
	f.readConsumers(root)
	f.readPlugins(root)
	f.checkConsumers()

	for _, e := range f.all[kindRoute] {
		f.convertRoute(e, version >= "3")
	}
	f.CloseForUnread(root, harmlessInFile, inertInFile)
	return f.Gateway, f.Err
}

func (f *file) add(kind string, m importer.Members) *entity {
	names := []string{m.Text("name"), m.Text("username"), m.Text("custom_id"), m.Text("id")}
	e := &entity{Members: m, name: cmp.Or(cmp.Or(names...), fmt.Sprint(kind, "-", len(f.all[kind])+1))}
	for _, name := range []string{names[0], names[1], names[3]} {
		if other := f.byName[[2]string{kind, name}]; name != "" && other != nil && other != e {
			f.Fail("it has the %s %.100q twice; merge them", kind, name)
		}
		f.byName[[2]string{kind, name}] = e
	}
	f.all[kind] = append(f.all[kind], e)
	return e
}

// nameIn returns the name or ID in a member that refers to an entity, or "".
func nameIn(m importer.Members, member string) string {
	if object := importer.Read[importer.Members](m, member); object != nil {
		return cmp.Or(object.Text("id"), object.Text("name"), object.Text("username"), "?")
	}
	return m.Text(member)
}

// find returns the entity that a member refers to, or nil if there is no such member.
func (f *file) find(kind, name string) *entity {
	if name == "" {
		return nil
	}
	e := f.byName[[2]string{kind, name}]
	if e == nil {
		f.Fail("it refers to the %s %.100q, but does not have it; merge all files with 'deck file render'", kind, name)
	}
	return e
}

func (f *file) readEntities(root importer.Members) {
	for _, m := range f.Objects(root, "services") {
		service := f.add(kindService, m)
		for _, m := range f.Objects(m, "routes") {
			m.Text(kindService) // it can only repeat its parent
			f.add(kindRoute, m).service = service
		}
	}
	for _, m := range f.Objects(root, "routes") {
		f.add(kindRoute, m).service = f.find(kindService, nameIn(m, kindService))
	}
	for _, m := range f.Objects(root, "consumer_groups") {
		f.add(kindGroup, m)
	}
	for _, m := range f.Objects(root, "consumers") {
		e := f.add(kindConsumer, m)
		e.consumer = &routes.Consumer{Name: e.name}
		if id := m.Text("custom_id"); id != "" && id != e.name {
			e.consumer.NoteGap("its custom_id is left out, so backends get no X-Consumer-Custom-ID", "let them look it up by the application's ID")
		}
		f.Consumers = append(f.Consumers, e.consumer)
	}
}

func (f *file) readUpstreams(root importer.Members) {
	for _, m := range f.Objects(root, "upstreams") {
		targets := f.Objects(m, "targets")
		for _, target := range f.Objects(root, "targets") {
			if name := nameIn(target, "upstream"); name == m.Text("id") || name == m.Text("name") {
				targets = append(targets, target)
			}
		}

		u := upstream{host: m.Text("host_header")}
		u.problem = routes.ListUnread(m, "its upstream's member", harmlessInUpstream)
		for _, target := range targets {
			if target.Text("weight") != "0" {
				u.targets = append(u.targets, target.Text("target"))
			}
		}
		f.upstreams[m.Text("name")] = u
	}
}

// checkConsumers finds the consumers that have a member which is not understood, or whose group has one.
func (f *file) checkConsumers() {
	for _, e := range f.all[kindConsumer] {
		e.consumer.Gaps = append(e.consumer.Gaps, e.ListGaps("its member", bookkeeping)...)

		e.problem = routes.ListUnread(e.Members, "its member", inertInConsumer)
		for _, group := range e.groups {
			e.problem = cmp.Or(e.problem, routes.ListUnread(group.Members, "its group's member", bookkeeping))
		}
		if e.problem != "" {
			e.consumer.NoteGap("it is not subscribed, because "+e.problem, routes.AdviseOnUnread)
		}
	}
}

// eachOfConsumers visits the items of a list that is at the top of the file, or inside the consumers.
func (f *file) eachOfConsumers(root importer.Members, list string, visit func(*entity, importer.Members)) {
	for _, e := range f.all[kindConsumer] {
		for _, m := range f.Objects(e.Members, list) {
			visit(e, m)
		}
	}
	for _, m := range f.Objects(root, list) {
		if e := f.find(kindConsumer, cmp.Or(nameIn(m, kindConsumer), "?")); e != nil {
			visit(e, m)
		}
	}
}

func (f *file) readConsumers(root importer.Members) {
	f.eachOfConsumers(root, "keyauth_credentials", func(e *entity, m importer.Members) {
		if problem := routes.ListUnread(m, "its member", append(importer.Harmless{"key", "ttl", kindConsumer}, bookkeeping...)); problem != "" {
			e.consumer.NoteGap("a key is left out, because "+problem, routes.AdviseOnUnread)
			return
		}
		if cmp.Or(m.Text("ttl"), "0") == "0" {
			e.consumer.Keys = append(e.consumer.Keys, m.Text("key"))
			return
		}
		e.consumer.NoteGap("a key with a ttl is left out, because the file does not say when that began",
			"add it with 'keyraft api-key create --key-sha256 HASH --ttl DURATION'")
	})
	f.eachOfConsumers(root, "acls", func(e *entity, m importer.Members) { e.acls = append(e.acls, m.Text("group")) })

	join := func(e, group *entity) {
		if e != nil && group != nil {
			e.groups = append(e.groups, group)
			slices.SortFunc(e.groups, func(x, y *entity) int { return strings.Compare(x.name, y.name) })
		}
	}
	f.eachOfConsumers(nil, "groups", func(e *entity, m importer.Members) {
		join(e, f.find(kindGroup, cmp.Or(m.Text("name"), m.Text("id"))))
	})
	f.eachOfConsumers(root, "consumer_group_consumers", func(e *entity, m importer.Members) {
		join(e, f.find(kindGroup, nameIn(m, kindGroup)))
	})

	for _, group := range f.all[kindGroup] {
		for _, m := range f.Objects(group.Members, "consumers") {
			join(f.find(kindConsumer, cmp.Or(m.Text("username"), m.Text("id"))), group)
		}
	}
}

// convertRoute adds a route for each of e's paths. Before format 3, a regular expression has no mark.
func (f *file) convertRoute(e *entity, marksPatterns bool) {
	if e.service != nil && !f.Bool(e.service.Members, "enabled", true) {
		f.NoteGap(fmt.Sprintf("the service %s is disabled, and left out", e.service.name), "enable it in the file if you need it")
		return
	}

	r := routes.Route{Name: e.name, Hosts: f.Texts(e.Members, "hosts"), KeepsHost: f.Bool(e.Members, "preserve_host", false)}
	for _, method := range f.Texts(e.Members, "methods") {
		r.Methods = append(r.Methods, strings.ToUpper(method))
	}
	switch protocols := f.Texts(e.Members, "protocols"); {
	case len(protocols) == 0, slices.Contains(protocols, "http"):
	case slices.Contains(protocols, "https"):
		r.NoteGap("it was only for HTTPS", "let callers reach the gateway only over TLS")
	case slices.Contains([]string{"tcp", "udp", "tls", "tls_passthrough"}, protocols[0]):
		f.NoteGap(fmt.Sprintf("the route %s is not for HTTP, and left out", e.name), "keep it at another proxy")
		return
	default: // gRPC shares its paths with HTTP
		r.CloseWith("it is not for plain HTTP", "keep it at another proxy")
	}

	way := forwarding{
		base: f.convertService(&r, e.service), strips: f.Bool(e.Members, "strip_path", true), isV1: e.Text("path_handling") == "v1",
	}
	way.fixedPath = f.applyPlugins(&r, e)

	paths := f.Texts(e.Members, "paths")
	expression := e.Text("expression")
	priority, _ := strconv.ParseInt(e.Text("regex_priority"), 10, 32) // the default is 0
	r.CloseWith(routes.ListUnread(e.Members, "its member", slices.Concat(harmlessInRoute, conditions)), routes.AdviseOnUnread)
	r.Doubt = routes.ListUnread(e.Members, "its condition", harmlessInRoute)
	r.Rank = rankByConditions(&r, paths)

	if expression != "" {
		f.addExpression(r, expression, way)
		return
	}
	if len(paths) == 0 {
		paths = []string{"/"}
	}
	for _, path := range paths {
		if pattern, isMarked := strings.CutPrefix(path, "~"); isMarked || !marksPatterns && !unmarkedPrefix.MatchString(path) {
			f.addPattern(r, pattern, priority, way)
		} else {
			f.addPrefix(r, path, way)
		}
	}
}

// convertService sets the route's backend, and returns the path there.
func (f *file) convertService(r *routes.Route, s *entity) string {
	if s == nil {
		r.Close("it has no service")
		return "/"
	}
	r.Service = s.name
	r.Timeout = cmp.Or(routes.Timeout(s.Members, "read_timeout", 1000), routes.DefaultTimeout)

	target := &url.URL{Scheme: cmp.Or(s.Text("protocol"), "http"), Host: s.Text("host"), Path: s.Text("path")}
	if port := s.Text("port"); port != "" {
		target.Host = net.JoinHostPort(strings.Trim(target.Host, "[]"), port)
	}
	if address := s.Text("url"); address != "" {
		parsed, _ := url.Parse(address) // the error would quote it
		target = cmp.Or(parsed, &url.URL{})
	}
	u, isUpstream := f.upstreams[target.Hostname()]
	if isUpstream {
		if target.Host = cmp.Or(u.targets...); target.Port() == "" && target.Host != "" {
			target.Host += ":8000"
		}
		if len(u.targets) > 1 {
			r.NoteGap("an API has one backend, so it gets the first target of its upstream", "name a load balancer with 'keyraft api update --backend'")
		}
	}

	r.SetOrigin(target.Scheme, target.Host)
	if target.Host == "" || target.Scheme != "http" && target.Scheme != "https" {
		r.Close("its service has no address for HTTP")
	}
	if u.host != "" && !r.KeepsHost {
		r.SendHost(u.host)
	}

	r.CloseWith(u.problem, routes.AdviseOnUnread)
	r.CloseWith(routes.ListUnread(s.Members, "its service's member", slices.Concat(harmlessInService, inertInService)), routes.AdviseOnUnread)
	for _, gap := range s.ListGaps("the service's member", harmlessInService) {
		r.NoteGap(gap.What, gap.Fix)
	}
	return cmp.Or(target.Path, "/")
}
