package apisix

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

// describeAccess returns who may call a route.
func describeAccess(r *routes.Route) string {
	switch {
	case r.Closed != "":
		return "closed"
	case r.IsPublic:
		return "public"
	}
	var callers []string
	for consumer, grant := range r.Callers {
		callers = append(callers, strings.Join(append([]string{consumer.Name}, grant.Methods...), ":"))
	}
	slices.Sort(callers)
	return strings.Join(callers, " ")
}

func TestWhomARouteAdmits(t *testing.T) {
	t.Parallel()
	const file = `
consumer_groups: [id: gold]
consumers: [{username: ann, group_id: gold, plugins: {key-auth: {key: a}}}, {username: bob, plugins: {key-auth: {key: b}}}]
routes:
  - uri: /orders/*
    upstream: {nodes: {"orders.internal:80": 1}}
    plugins: `
	restrict := func(config string) string { return "key-auth: {}, consumer-restriction: {" + config + "}" }

	for _, tt := range []struct{ name, plugins, want string }{
		{"without a plugin it is public", "", "public"},
		{"key-auth admits every consumer", "key-auth: {}", "ann bob"},
		{"a disabled plugin does not count", "key-auth: {_meta: {disable: true}}", "public"},
		{"a plugin that runs only sometimes closes it", "key-auth: {_meta: {filter: [[arg_a, ==, b]]}}", "closed"},
		{"so does an unknown plugin", "ip-restriction: {}", "closed"},
		{"so does an unknown setting", "key-auth: {new_setting: 1}", "closed"},
		{"so does a restriction without key-auth", "consumer-restriction: {whitelist: [ann]}", "closed"},
		{"a restriction allows a consumer", restrict("whitelist: [ann]"), "ann"},
		{"a restriction denies a consumer", restrict("blacklist: [ann]"), "bob"},
		{"a restriction allows a group", restrict("type: consumer_group_id, whitelist: [gold]"), "ann"},
		{"denying a group also denies those without one", restrict("type: consumer_group_id, blacklist: [silver]"), "ann"},
		{"a consumer's first list of methods counts",
			restrict("allowed_by_methods: [{user: ann, methods: [GET]}, {user: ann, methods: [POST]}]"), "ann:GET bob"},
	} {
		g, err := Parse([]byte(file+"{"+tt.plugins+"}"), routes.Options{})
		require.NoError(t, err, tt.name)
		require.Len(t, g.Routes, 1, tt.name)
		assert.Equal(t, tt.want, describeAccess(g.Routes[0]), tt.name)
	}
}

func TestWhatIsNotUnderstoodClosesWhatItCovers(t *testing.T) {
	t.Parallel()
	const file = `
global_rules: [{id: 1, plugins: {key-auth: {}}, RULE}]
plugin_configs: [{id: 1, CONFIG}]
consumer_groups: [{id: gold, GROUP}]
consumers: [{username: ann, group_id: gold, CONSUMER}, {username: bob}]
routes: [{uri: /*, plugin_config_id: 1, upstream: {nodes: {orders.internal: 1}, BACKEND}, ROUTE}]
FILE`

	for _, tt := range []struct{ place, text, want string }{
		{"FILE", "guards: [a]", "closed"},
		{"FILE", "ssls: [client: {ca: a}]", "closed"},
		{"FILE", "ssls: [cert: a]", "ann bob"},
		{"RULE", "script: a", "closed"},
		{"CONFIG", "script: a", "closed"},
		{"ROUTE", "script: a", "closed"},
		{"ROUTE", "status: off", "closed"},
		{"BACKEND", "guard: a", "closed"},
		{"BACKEND", "tls: {verify: true}", "ann bob"},
		{"CONSUMER", "expires: 1", "bob"},
		{"GROUP", "expires: 1", "bob"},
		{"ROUTE", "plugins: {elasticsearch-logger: {timeout: 1}}", "ann bob"},
		{"ROUTE", "plugins: {traffic-split: {}}", "closed"},
		{"ROUTE", "plugins: {proxy-rewrite: {headers: {a: b}}}", "ann bob"},
		{"ROUTE", "plugins: {proxy-rewrite: {uri: /$arg_a}}", "closed"},
		{"ROUTE", "plugins: {proxy-rewrite: {host: other.example}}", "closed"},
		{"ROUTE", "plugins: {proxy-rewrite: {method: GET}}", "closed"},
		{"ROUTE", "plugins: {proxy-rewrite: {uri: /a, _meta: {filter: [[arg_a, ==, b]]}}}", "closed"},
		{"CONSUMER", "plugins: {proxy-rewrite: {uri: /a}}", "bob"},
	} {
		text := strings.NewReplacer(
			tt.place, tt.text, "RULE", "", "CONFIG", "", "GROUP", "", "CONSUMER", "", "ROUTE", "", "BACKEND", "", "FILE", "").Replace(file)
		g, err := Parse([]byte(text), routes.Options{IgnoredPlugins: []string{"proxy-rewrite", "traffic-split"}})
		require.NoError(t, err, tt.text)
		assert.Equal(t, tt.want, describeAccess(g.Routes[0]), "%s at %s", tt.text, tt.place)
	}
}

func TestAnEarlyDumpOfADCOpensItsPublicRoutesOnlyIfAsked(t *testing.T) {
	t.Parallel()
	const file = "{name: shop, version: 1.0.0, routes: [{uri: /*, upstream: {nodes: {orders.internal: 1}}}]}"
	for isAsked, want := range map[bool]string{false: "closed", true: "public"} {
		g, err := Parse([]byte(file), routes.Options{OpenPublic: isAsked})
		require.NoError(t, err)
		assert.Equal(t, want, describeAccess(g.Routes[0]))
	}
}

func TestARewriteIsKnownOnlyIfItTreatsAllPathsAlike(t *testing.T) {
	t.Parallel()
	const rest = routes.AnyRest
	for _, tt := range []struct{ pattern, replacement, want string }{
		{`^/api(/.*)`, "$1", "/" + rest},
		{`^/api/(.*)$`, "/v2/${1}", "/v2/" + rest},
		{`/api/(.*)`, "/$1", "/" + rest},
		{`^/api(/|$)(.*)`, "/$2", "/" + rest},
		{`^/other/(.*)`, "/$1", "/api/" + rest},
		{`^/api/admin/(.*)`, "/$1", ""},
		{`/admin/(.*)`, "/$1", ""},
	} {
		assert.Equal(t, tt.want, compileRewrite([]string{tt.pattern, tt.replacement})("/api/"+rest), tt.pattern)
	}
	assert.Nil(t, compileRewrite([]string{`^/api/(\d+)`, "/$1"}))
}

func TestListsOfTheAdminAPIMustBeWhole(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"routes": {"total": 0, "list": []}}`:                                             "lacks global_rules",
		`{"routes": {"total": 11, "list": []}, "global_rules": {"total": 0, "list": []}}`:  "routes is no whole list",
		`{"routes": {"total": 0, "list": {}}, "global_rules": {"error_msg": "wrong key"}}`: "global_rules is no whole list",
	} {
		_, err := Parse([]byte(text), routes.Options{})
		assert.ErrorContains(t, err, want)
	}
}

func FuzzParse(f *testing.F) {
	text, err := os.ReadFile("testdata/apisix.yaml")
	require.NoError(f, err)
	f.Add(text)
	f.Add([]byte("{_format_version: '1.1', routes: [{paths: ['', '(', ../a], uris: [':a']}, null], services: &a [*a]}"))
	f.Add([]byte("{routes: [{uris: ['', '*', /a/../b, '/:a/*'], plugins: {limit-count: {count: 1}}}], consumers: [{}]}"))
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
