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
