package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func (s *site) atHost(host string) func(method, path, key string) apitest.Response {
	return func(method, path, key string) apitest.Response {
		request, err := http.NewRequestWithContext(s.t.Context(), method, s.proxy.BaseURL+path, nil)
		require.NoError(s.t, err)
		request.Host = host
		request.Header.Set("apikey", key)

		response, err := http.DefaultClient.Do(request)
		require.NoError(s.t, err)
		defer response.Body.Close()

		body, err := io.ReadAll(response.Body)
		require.NoError(s.t, err)
		return apitest.Response{Status: response.StatusCode, Body: string(body)}
	}
}

func kongWithShop(services string) string {
	return "_format_version: '3.0'\nconsumers: [{username: shop, keyauth_credentials: [key: " + gatewayKeys["shop"] + "]}]\nservices:" + services
}

func TestAnImportedRouteAnswersOnlyAtItsHosts(t *testing.T) {
	t.Parallel()
	for product, text := range map[string]string{
		"kong": kongWithShop(`
  - {name: site, url: "http://site.internal:8080", routes: [{hosts: [www.example, shop.example]}]}
  - {name: orders, url: "http://orders.internal:8080", routes: [{hosts: [api.example], paths: [/], plugins: [name: key-auth]}]}
  - {name: stock, url: "http://stock.internal:8080", routes: [{paths: [/stock], strip_path: false}]}
  - {name: billing, url: "http://billing.internal:8080", routes: [{hosts: [pay.example], paths: [/stock], plugins: [name: jwt]}]}`),
		"apisix": `
consumers: [{username: shop, plugins: {key-auth: {key: ` + gatewayKeys["shop"] + `}}}]
routes:
  - {name: site, uri: /*, hosts: [www.example, shop.example], upstream: {nodes: {"site.internal:8080": 1}}}
  - {name: orders, uri: /*, host: api.example, upstream: {nodes: {"orders.internal:8080": 1}}, plugins: {key-auth: {}}}
  - {name: stock, uri: /stock/*, upstream: {nodes: {"stock.internal:8080": 1}}}
  - {name: billing, uri: /stock/*, host: pay.example, upstream: {nodes: {"billing.internal:8080": 1}}, plugins: {jwt-auth: {}}}`,
	} {
		t.Run(product, func(t *testing.T) {
			t.Parallel()
			s := startSite(t)
			file := s.write(text)
			s.migrate(0, product, file)

			for host, doors := range map[string][]door{
				"www.example":       {{"GET /a", everybody, "site /a"}, {"GET /stock/7", everybody, "site /stock/7"}},
				"shop.example:8443": {{"GET /a", everybody, "site /a"}},
				"api.example":       {{"GET /a", "shop", "orders /a"}, {"GET /stock/7", "shop", "orders /stock/7"}},
				"pay.example":       {{"GET /a", "", ""}, {"GET /stock/7", "", ""}},
				"other.example":     {{"GET /a", "", ""}, {"GET /stock/7", everybody, "stock /stock/7"}},
			} {
				s.expectDoors(doors, gatewayKeys, s.atHost(host))
			}
			assert.Len(t, s.migrate(0, product, file).Count["api"], 1, "all exist")
		})
	}
}

// The first routes are written as by Kong's openapi2kong.
func TestKongsPatternsThatArePathsOrTemplatesAreImported(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(0, "kong", s.write(kongWithShop(`
  - name: orders
    url: http://orders.internal:8080/v2
    routes:
      - {paths: [~/pets$], methods: [GET], strip_path: false, regex_priority: 200}
      - {paths: [~/pets/mine$], methods: [GET], strip_path: false, regex_priority: 200, plugins: [name: key-auth]}
      - {paths: ['~/pets/(?<id>[^#?/]+)$'], methods: [GET], strip_path: false, regex_priority: 100}
      - {paths: ['~/pets/(?<id>[^#?/]+)$'], methods: [DELETE], strip_path: false, regex_priority: 100, plugins: [name: key-auth]}
      - {paths: ['~/pets/(?<id>[^#?/]+)/toys/?$', '~/pets/(?<id>[^#?/]+)\.json$'], methods: [PUT], strip_path: false}
      - {paths: ['~/files/[^/]+/open/[^/]+$'], strip_path: false}
      - {paths: ['~/files/[^/]+/[^/]+/raw'], strip_path: false, plugins: [name: key-auth]}`)))

	s.expectDoors([]door{
		{"GET /pets", everybody, "orders /v2/pets"},
		{"POST /pets", "", ""},
		{"GET /pets/7", everybody, "orders /v2/pets/7"},
		{"DELETE /pets/7", "shop", "orders /v2/pets/7"},
		{"GET /pets/mine", "shop", "orders /v2/pets/mine"},
		{"DELETE /pets/mine", "shop", "orders /v2/pets/mine"},
		{"GET /pets/7/", "", ""},
		{"GET /pets/7/toys", "", ""},
		{"PUT /pets/7/toys", everybody, "orders /v2/pets/7/toys"},
		{"PUT /pets/mine/toys", everybody, "orders /v2/pets/mine/toys"},
		{"PUT /pets/7.json", everybody, "orders /v2/pets/7.json"},
		{"PUT /pets/7", "", ""},
		{"GET /files/a/open/b", everybody, "orders /v2/files/a/open/b"},
		{"GET /files/a/open/raw", "shop", "orders /v2/files/a/open/raw"},
		{"GET /files/a/open/rawest", "shop", "orders /v2/files/a/open/rawest"},
		{"GET /files/a/b/raw/c", "shop", "orders /v2/files/a/b/raw/c"},
		{"GET /files/a/b/c", "", ""},
	}, gatewayKeys, s.inHeader("apikey"))

	preflight := s.proxy.Send("OPTIONS", "/pets/7", nil, "Origin", "https://a.example", "Access-Control-Request-Method", "GET")
	assert.NotContains(t, preflight.Body, "orders /", "Kong has no route for it")
}

func TestIgnoringATransformerKeepsItsFixedPath(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	file := s.write(kongWithShop(`
  - name: orders
    url: http://orders.internal:8080
    routes:
      - {name: vault, paths: [/vault], plugins: [name: key-auth]}
      - {name: ping, paths: [/ping], plugins: [{name: request-transformer, config: {replace: {uri: /health}}}]}
      - name: status
        paths: [/status]
        plugins: [{name: request-transformer, config: {replace: {uri: /state}, add: {headers: ["a:b"]}}}]`))
	doors := []door{
		{"GET /status", "", ""}, {"GET /status/rows", "", ""},
		{"GET /ping", everybody, "orders /health"}, {"GET /ping/rows", "", ""}, {"GET /vault/rows", "shop", "orders /rows"},
	}

	s.migrate(1, "kong", file)
	s.expectDoors(doors, gatewayKeys, s.inHeader("apikey"))

	s.migrate(0, "kong", file, "--ignore-plugin", "request-transformer")
	doors[0] = door{"GET /status", everybody, "orders /state"}
	s.expectDoors(doors, gatewayKeys, s.inHeader("apikey"))
}

// The answers have the form of apisix/admin/v3_adapter.lua.
func TestTheListsOfAPISIXsAdminAPIAreImported(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	answer := func(key string, values ...string) string {
		var items []string
		for _, value := range values {
			items = append(items, fmt.Sprintf(`{"key": "/apisix/%s", "modifiedIndex": 7, "value": {"create_time": 1, %s}}`, key, value))
		}
		return fmt.Sprintf(`{"total": %d, "list": [%s]}`, len(items), strings.Join(items, ", "))
	}
	s.migrate(0, "apisix", s.write(`{"global_rules": `+answer("")+
		`, "upstreams": `+answer("upstreams/a", `"id": "a", "nodes": {"site.internal:8080": 1}, "pass_host": "pass"`)+
		`, "plugin_configs": `+answer("plugin_configs/a", `"id": "a", "plugins": {"prometheus": {}}`)+
		`, "consumers": `+answer("consumers/shop", `"username": "shop"`)+
		`, "credentials": [`+answer("consumers/shop/credentials/a", `"id": "a", "plugins": {"key-auth": {"key": "`+gatewayKeys["shop"]+`"}}`)+
		`], "routes": `+answer("routes/1",
		`"id": "1", "uri": "\/site\/*", "upstream_id": "a", "status": 1`,
		`"id": "2", "uri": "/site/admin/*", "upstream_id": "a", "plugin_config_id": "a", "plugins": {"key-auth": {}}`,
		`"id": "3", "uri": "/old/*", "upstream_id": "a", "status": 0`,
		`"id": "4", "uri": "/site/users/:id/mail", "upstream_id": "a", "plugins": {"key-auth": {}}`,
		`"id": "5", "uri": "/api/*", "upstream_id": "a", "plugins": {"proxy-rewrite": {"regex_uri": ["^/api(/.*)", "/v2$1"]}}`)+"}"))

	s.expectDoors([]door{
		{"GET /site/about", everybody, "site /site/about"},
		{"GET /site/admin/users", "shop", "site /site/admin/users"},
		{"GET /old/7", "", ""},
		{"GET /site/users/7", everybody, "site /site/users/7"},
		{"GET /site/users/7/mail", "shop", "site /site/users/7/mail"},
		{"GET /api/7", everybody, "site /v2/7"},
	}, gatewayKeys, s.inHeader("apikey"))
}

func TestAStarWithinAURIOpensOneSegmentAndYieldsToWholePaths(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(1, "apisix", s.write(`
consumers: [{username: shop, plugins: {key-auth: {key: `+gatewayKeys["shop"]+`}}}]
upstreams: [{id: site, nodes: {"site.internal:8080": 1}}, {id: orders, nodes: {"orders.internal:8080": 1}}]
routes:
  - {name: pages, uri: /*, upstream_id: site}
  - {name: finish, uri: /jobs/*/finish, upstream_id: orders, plugins: {key-auth: {}}}
  - {name: answer, uri: /tasks/*/answer, upstream_id: site, plugins: {forward-auth: {}}}
  - {name: register, uri: /tasks/register, upstream_id: orders}`))

	s.expectDoors([]door{
		{"POST /jobs/7/finish", "shop", "orders /jobs/7/finish"},
		{"POST /jobs/7/8/finish", "", ""},
		{"POST /tasks/7/answer", "", ""},
		{"POST /tasks/register", everybody, "orders /tasks/register"},
		{"POST /tasks/register/", "", ""},
		{"POST /tasks/register/answer", "", ""},
	}, gatewayKeys, s.inHeader("apikey"))
}

func TestAProjectsOperationsComeFromTheDocumentBesideIt(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"api import", "import wso2 --apis"} {
		s := startSite(t)
		folder := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(folder, "Definitions"), 0o700))
		writeTestFile(t, filepath.Join(folder, "api.yaml"), s.backends.Replace(`
type: api
data: {name: Orders, version: v1, context: /orders, endpointConfig: {production_endpoints: {url: "http://orders.internal:8080"}}}`))
		writeTestFile(t, filepath.Join(folder, "Definitions", "swagger.yaml"), `
swagger: "2.0"
info: {title: Other, version: "7"}
basePath: /other
paths:
  /menu: {get: {x-auth-type: None}}
  /orders/{id}: {get: {security: []}}`)

		got := cliCall{args: append(strings.Fields(command), folder), env: s.admin.Env()}.run(t)
		require.Zero(t, got.code, got.err+got.out)
		s.awaitGateway()

		assert.Equal(t, "orders /menu", s.proxy.Send("GET", "/orders/v1/menu", nil).Body, command)
		assert.Equal(t, 401, s.proxy.Send("GET", "/orders/v1/orders/7", nil).Status, "WSO2 exempts only by x-auth-type")
	}
}

func TestAnImportedPublicPathLeavesItsTwinToTheWiderRoute(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(0, "apisix", s.write(`
consumers: [{username: shop, plugins: {key-auth: {key: `+gatewayKeys["shop"]+`}}}]
routes:
  - {name: app, uri: /app/*, upstream: {nodes: {"orders.internal:8080": 1}}, plugins: {key-auth: {}}}
  - {name: reports, uri: /app/reports, upstream: {nodes: {"orders.internal:8080": 1}}}
  - {name: feed, uri: /feed, enable_websocket: true, upstream: {nodes: {"site.internal:8080": 1}}}`))

	s.expectDoors([]door{
		{"GET /app/reports", everybody, "orders /app/reports"},
		{"GET /app/reports/", "shop", "orders /app/reports/"},
		{"GET /app/reports/7", "shop", "orders /app/reports/7"},
	}, map[string]string{"shop": gatewayKeys["shop"], "nobody": ""}, s.inHeader("apikey"))
	s.proxy.Expect(200, "GET", "/feed", nil, "Upgrade", "websocket")
	s.proxy.Expect(401, "GET", "/app/reports", nil, "Upgrade", "websocket")
}

func TestAnImportedKeyWorksOnlyAtTheAPIsOfItsRoutes(t *testing.T) {
	t.Parallel()
	kong := func(names ...string) (services string) {
		for _, name := range names {
			services += fmt.Sprintf("\n  - {name: %s, url: 'http://orders.internal:8080', "+
				"routes: [{paths: [/%[1]s], strip_path: false, plugins: [name: key-auth]}]}", name)
		}
		return kongWithShop(services)
	}
	apisix := func(names ...string) string {
		text := "consumers: [{username: shop, plugins: {key-auth: {key: " + gatewayKeys["shop"] + "}}}]\nroutes:"
		for _, name := range names {
			text += fmt.Sprintf("\n  - {name: %s, uri: /%[1]s/*, upstream: {nodes: {'orders.internal:8080': 1}}, plugins: {key-auth: {}}}", name)
		}
		return text
	}
	many := []string{"weather"}
	for i := range 40 {
		many = append(many, fmt.Sprint("more", i))
	}

	for product, c := range map[string]struct {
		write func(...string) string
		first []string
	}{"kong": {kong, many}, "apisix": {apisix, many[:1]}} {
		t.Run(product, func(t *testing.T) {
			t.Parallel()
			s := startSite(t)
			s.admin.Expect(201, "POST", "/admin/v1/apis",
				s.backends.Replace(`{"name":"staff","context":"/staff","subscription":"open","backend":"http://site.internal:8080"}`))
			doors := []door{{"GET /weather/1", "shop", "orders /weather/1"}, {"GET /staff/1", "", ""}}

			if product == "apisix" {
				s.migrate(0, product, s.write(c.write()+" [{name: news, uri: /news/*, upstream: {nodes: {'site.internal:8080': 1}}}]"))
				s.expectDoors(doors[1:], gatewayKeys, s.inHeader("apikey")) // its consumer has no route yet
			}
			s.migrate(0, product, s.write(c.write(c.first...)))
			s.expectDoors(doors, gatewayKeys, s.inHeader("apikey"))

			s.migrate(0, product, s.write(c.write(slices.Concat(c.first, []string{"tides"})...)))
			s.expectDoors(append(doors, door{"GET /tides/1", "shop", "orders /tides/1"}), gatewayKeys, s.inHeader("apikey"))
		})
	}
}

func TestAnImportedKeyNamesItsAPIsAtLevel2(t *testing.T) {
	t.Parallel()
	admin := apitest.Start(t, apitest.DevAtLevel(2)).Admin(t)
	file := filepath.Join(t.TempDir(), "kong.yaml")
	writeTestFile(t, file, kongWithShop(`
  - {name: weather, url: "http://orders.internal:8080", routes: [{paths: [/weather], plugins: [name: key-auth]}]}`))

	runMigration(t, admin, 0, "kong", file)

	assert.Contains(t, admin.Expect(200, "GET", "/admin/v1/api-keys", nil).Body, `"apis":["weather"]`)
}
