package kong

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

const head = "_format_version: '3.0'\n"

func TestAFileThatMayHideARestrictionIsRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{"the plugins are no list", head + "plugins: {name: key-auth}", "a list of objects"},
		{"a member is repeated", head + "plugins: []\nplugins: []", "line 3 repeats"},
		{"a plugin names a service from another file", head + "plugins: [{name: acl, service: elsewhere}]", "does not have it"},
		{"it is a dump of some tags", head + "_info: {select_tags: [shop]}", "some tags"},
		{"it has a variable of decK", head + "acls:\n- group: ${{ env \"DECK_GROUP\" }}", "line 3 has a variable"},
		{"it has a second document", head + "---\nplugins: [name: key-auth]", "several documents"},
		{"a quote is not closed", head + "consumers: [{key: 'not-a-real-password}]", "not valid YAML"},
		{"an alias contains itself", head + "services: &a [*a]", "too deeply"},
		{"it is a file of APISIX", "routes: [{uri: /*, upstream: {nodes: {'a.example': 1}}}]", "_format_version"},
	} {
		_, err := Parse([]byte(tt.text), routes.Options{})
		require.ErrorContains(t, err, tt.want, tt.name)
		assert.NotContains(t, err.Error(), "not-a-real-password", tt.name)
	}
}

// describeAccess returns who may call a route.
func describeAccess(r *routes.Route) string {
	switch {
	case r.Closed != "":
		return "closed"
	case r.IsPublic:
		return "public"
	}
	var callers []string
	for consumer := range r.Callers {
		callers = append(callers, consumer.Name)
	}
	slices.Sort(callers)
	return strings.Join(callers, " ")
}

func TestWhomARouteAdmits(t *testing.T) {
	t.Parallel()
	const file = head + `
consumer_groups: [name: gold]
consumers: [{username: ann, acls: [group: staff]}, {username: bob, groups: [name: gold]}]
services: [{name: orders, url: "http://orders.internal", routes: [name: list]}, {name: other, url: "http://other.internal"}]
plugins: `
	acl := func(config string) string { return "name: key-auth, {name: acl, config: {" + config + "}}" }

	for _, tt := range []struct{ name, plugins, want string }{
		{"without a plugin it is public", "", "public"},
		{"key-auth admits every consumer", "name: key-auth", "ann bob"},
		{"a disabled plugin does not count", "{name: key-auth, enabled: false}", "public"},
		{"nor does that of another service", "{name: key-auth, service: other}", "public"},
		{"an unknown plugin closes it", "name: ip-restriction", "closed"},
		{"so does an unknown setting", "{name: key-auth, config: {new_setting: 1}}", "closed"},
		{"so does an acl without key-auth", "{name: acl, config: {allow: [staff]}}", "closed"},
		{"an unknown plugin of a consumer keeps out only that one", "name: key-auth, {name: ip-restriction, consumer: ann}", "bob"},
		{"an acl allows a group", acl("allow: [staff]"), "ann"},
		{"an acl denies a group", acl("deny: [staff]"), "bob"},
		{"an empty acl admits nobody", acl(""), ""},
		{"a consumer group is no group of an acl", acl("allow: [gold]"), ""},
		{"an acl may say that it is", acl("allow: [gold], include_consumer_groups: true"), "bob"},
		{"the route's acl replaces the service's",
			"name: key-auth, {name: acl, route: list, config: {deny: [staff]}}, {name: acl, service: orders, config: {allow: [staff]}}", "bob"},
	} {
		g, err := Parse([]byte(file+"["+tt.plugins+"]"), routes.Options{})
		require.NoError(t, err, tt.name)
		require.Len(t, g.Routes, 1, tt.name)
		assert.Equal(t, tt.want, describeAccess(g.Routes[0]), tt.name)
	}
}

func TestWhatIsNotUnderstoodClosesWhatItCovers(t *testing.T) {
	t.Parallel()
	const file = head + `
plugins: [name: key-auth, PLUGIN]
consumer_groups: [{name: gold, GROUP}]
consumers: [{username: ann, groups: [name: gold], CONSUMER}, {username: bob}]
services: [{url: "http://orders.internal", routes: [{name: list, ROUTE}], SERVICE}]
FILE`
	transform := func(config string) string { return "{name: request-transformer, config: {" + config + "}}" }

	for _, tt := range []struct{ place, text, want string }{
		{"FILE", "filter_chains: [route: list]", "closed"},
		{"FILE", "certificates: [cert: a]", "ann bob"},
		{"SERVICE", "filter_chains: [name: guard]", "closed"},
		{"FILE", "upstreams: [{name: orders.internal, targets: [target: a], guard: b}]", "closed"},
		{"FILE", "upstreams: [{name: orders.internal, targets: [target: a], hash_on: ip}]", "ann bob"},
		{"ROUTE", "plugins: [{name: key-auth, config: {principals: {enabled: true}}}]", "closed"},
		{"ROUTE", "plugins: [{name: key-auth, config: {principals: {enabled: false, directory: default}}}]", "ann bob"},
		{"SERVICE", "tls_verify: true", "ann bob"},
		{"ROUTE", "filter_chains: [name: guard]", "closed"},
		{"ROUTE", "protocols: [grpc]", "closed"},
		{"CONSUMER", "expires: 1", "bob"},
		{"GROUP", "expires: 1", "bob"},
		{"PLUGIN", "name: request-size-limiting", "closed"},
		{"PLUGIN", "name: canary", "closed"},
		{"PLUGIN", transform("add: {headers: ['a:b']}"), "ann bob"},
		{"PLUGIN", transform("replace: {uri: '/$(headers.a)'}"), "closed"},
		{"PLUGIN", transform("replace: {headers: ['Host:b']}"), "closed"},
		{"PLUGIN", transform("http_method: GET"), "closed"},
		{"CONSUMER", "plugins: [" + transform("replace: {uri: /a}") + "]", "bob"},
	} {
		text := strings.NewReplacer(
			tt.place, tt.text, "PLUGIN", "", "GROUP", "", "CONSUMER", "", "ROUTE", "", "SERVICE", "", "FILE", "").Replace(file)
		g, err := Parse([]byte(text), routes.Options{IgnoredPlugins: []string{"request-transformer", "canary"}})
		require.NoError(t, err, tt.text)
		assert.Equal(t, tt.want, describeAccess(g.Routes[0]), "%s at %s", tt.text, tt.place)
	}
}

func TestOriginsThatAPatternSpellsOutComeAlong(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string][]string{
		`^https://(www\.)?shop\.example$`: {"https://shop.example", "https://www.shop.example"},
		`shop\.example`:                   {"http://shop.example", "https://shop.example"},
		`https://.*\.example`:             nil,
	} {
		g, err := Parse([]byte(head+"routes: [plugins: [{name: cors, config: {origins: ['"+pattern+"']}}]]"), routes.Options{})
		require.NoError(t, err)
		assert.Equal(t, want, g.Routes[0].CORS.Origins, pattern)
	}
}

func FuzzParse(f *testing.F) {
	text, err := os.ReadFile("testdata/kong.yaml")
	require.NoError(f, err)
	f.Add(text)
	f.Add([]byte("{_format_version: '1.1', routes: [{paths: ['', '(', ../a], uris: [':a']}, null], services: &a [*a]}"))
	f.Add([]byte("{routes: [{uris: ['', '*', /a/../b, '/:a/*'], plugins: {limit-count: {count: 1}}}], consumers: [{}]}"))
	f.Add([]byte(head + `routes: [paths: ['~/a/(?<id>[^#?/]+)/b/?$', '~/(a|b)/.*']]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		g, err := Parse(text, routes.Options{})
		if err != nil {
			return
		}
		for _, r := range g.Routes {
			require.Regexp(t, "^/[^*{} ]*$", r.Path)
		}
	})
}
