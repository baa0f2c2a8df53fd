package cli

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// site is a node with a gateway's reverse proxy, and with backends that answer with their name and what they were asked for.
type site struct {
	t            *testing.T
	admin, proxy *apitest.Client
	backends     *strings.Replacer // from their addresses in the exports
}

func startSite(t *testing.T) *site {
	node := apitest.StartDev(t)
	s := &site{t: t, admin: node.Admin(t)}
	s.admin.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"refuse_unknown_scopes":true}`) // as outside tests
	var pairs []string
	for _, name := range []string{"orders", "stock", "site", "billing", "sandbox"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, name, " ", r.RequestURI)
			for _, hidden := range []string{"apikey", "X-Stock-Key", "Authorization", "X-Consumer-Username"} {
				fmt.Fprint(w, r.Header.Get(hidden))
			}
		}))
		t.Cleanup(server.Close)
		address := server.Listener.Addr().String()
		host, port, _ := net.SplitHostPort(address)
		pairs = append(pairs, name+".internal:8080", address, name+".internal, port: 8080", host+", port: "+port)
	}
	s.backends = strings.NewReplacer(pairs...)

	credential := s.admin.Expect(201, "POST", "/admin/v1/gateways", `{"name":"edge"}`).Field("credential")
	cfg, _, err := config.LoadGateway(config.Sources{Flags: map[string]string{
		"nodes": node.URL, "listen": "127.0.0.1:0", "proxy-listen": "127.0.0.1:0", "allow-backend": "http://127.0.0.1:*",
		"credential-file": writeTempCSV(t, credential), "shutdown-delay": "0s",
	}})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	out, in := io.Pipe()
	done := make(chan error, 1)
	go func() { done <- gatewayserver.Run(ctx, cfg, process.Process{Stdout: in, Stderr: io.Discard}) }()
	t.Cleanup(func() {
		cancel()
		assert.NoError(t, <-done)
	})
	var addresses map[string]string
	require.NoError(t, json.NewDecoder(out).Decode(&addresses))
	apitest.NewClient(t, "http://"+addresses["listen"], "").Await(200, "GET", "/readyz", nil)
	s.proxy = apitest.NewClient(t, "http://"+addresses["proxy_listen"], "")
	return s
}

// write returns the path of a file with this text, in which the backends have their real addresses.
func (s *site) write(text string) string { return writeTempCSV(s.t, s.backends.Replace(text)) }

// migrate runs an import, and waits until the gateway knows its records.
func (s *site) migrate(code int, args ...string) importReport {
	s.t.Helper()
	report := runMigration(s.t, s.admin, code, args...)
	for _, secret := range []string{gatewayKeys["shop"], gatewayKeys["mobile"], "not-a-real-password"} {
		assert.NotContains(s.t, apitest.ToJSON(report), secret)
	}
	s.awaitGateway()
	return report
}

func (s *site) awaitGateway() {
	require.Equal(s.t, true, s.admin.Expect(200, "GET", "/admin/v1/receipt?timeout="+testwait.Patience.String(), nil).JSON["complete"])
}

// door says who may make a request, and what the backend then answers.
type door struct{ request, callers, answer string }

const everybody = "*"

// expectDoors makes each request as each caller. send adds the caller's credential.
func (s *site) expectDoors(doors []door, credentials map[string]string, send func(method, path, credential string) apitest.Response) {
	s.t.Helper()
	for _, d := range doors {
		method, path, _ := strings.Cut(d.request, " ")
		for caller, credential := range credentials {
			got := send(method, path, credential)
			if d.callers == everybody || slices.Contains(strings.Fields(d.callers), caller) {
				assert.Equal(s.t, d.answer, got.Body, "%s as %s", d.request, caller)
			} else {
				assert.Contains(s.t, []int{401, 403, 404}, got.Status, "%s as %s: %s", d.request, caller, got.Body)
			}
		}
	}
}

func (s *site) inHeader(name string) func(method, path, key string) apitest.Response {
	return func(method, path, key string) apitest.Response {
		return s.proxy.Send(method, path, nil, name, key, "X-Consumer-Username", "forged")
	}
}

func (s *site) inQuery(name string) func(method, path, key string) apitest.Response {
	return func(method, path, key string) apitest.Response {
		return s.proxy.Send(method, path+"?"+name+"="+url.QueryEscape(key), nil)
	}
}

// gatewayKeys holds the API keys in the files of Kong and APISIX, and texts that are none.
var gatewayKeys = map[string]string{
	"shop": "Zq3vT8nLw1Xc5Rb7Ym2Kd9Hf4Js6Pa0E", "shop2": "4174348a-7c1e-4e81-b33e-5d72d2fd90aa", "mobile": "0123456",
	"backoffice": "pL4kM9nJ2bH7vG1cF6xD3zS8aQ5wE0rT", "former": "hB6mN1cV9xZ4lK7jG2fD5sA8qW3eR0tY",
	"sensor": "eyJhbGciOiJIUzI1NiJ9.eyJyb2xlIjoic2Vuc29yIn0.c2ln+bmF0/dXJl==", "office": "uI8oP2aS5dF7gH1jK4lZ9xC3vB6nM0qW",
	"placeholder": "$DASHBOARD_KEY", "reference": "$ENV://DASHBOARD_KEY", "stranger": "123456", "nobody": "",
}

func (s *site) copyGatewayFile(product string) string {
	text, err := os.ReadFile("../importer/" + product + "/testdata/" + product + ".yaml")
	require.NoError(s.t, err)
	return s.write(string(text))
}

func (s *site) expectLimits(header, path string, limits map[string]string) {
	s.t.Helper()
	for caller, limit := range limits {
		got := s.inHeader(header)("GET", path, gatewayKeys[caller])
		assert.Equal(s.t, limit, got.Header.Get("X-RateLimit-Limit"), "%s at %s", caller, path)
	}
}

// siteDoors are the same in both files.
var siteDoors = []door{
	{"GET /", everybody, "site /"},
	{"POST /about/us", everybody, "site /about/us"},
	{"GET /admin/users", "backoffice", "site /admin/users"},
	{"GET /admin", "backoffice", "site /admin"},
	{"GET /ADMIN/users", "", ""},
	{"GET /admin-tools", "", ""},
	{"GET /admin-tools/users", "", ""},
	{"GET /debug/vars", "", ""},
	{"GET /reports/7/raw", "", ""},
}

func TestKongsKeysOpenWhatTheyOpenedAndNothingElse(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	file := s.copyGatewayFile("kong")
	trial := s.migrate(1, "kong", file, "--dry-run")
	expectFields(t, s.admin, "apis", `!"orders"`)
	report := s.migrate(1, "kong", file)
	assert.Equal(t, report.Count, trial.Count)
	assert.Equal(t, map[string]int{"created": 7, "refused": 1}, report.Count["api key"])
	expectGaps(t, report, map[string][]string{
		"mobile#1": {"weak"}, "dashboard#1": {"placeholder"}, "dashboard": {"basicauth_credentials"}, "office-only": {"ip-restriction"},
		"billing": {"request-transformer"}, "site-debug": {"request-termination"}, "site-reports": {"jwt"}, "kong": {"prometheus"},
	})

	doors := append([]door{
		{"GET /orders/7", "shop shop2 mobile backoffice former", "orders /v2/7"},
		{"GET /orders", "shop shop2 mobile backoffice former", "orders /v2"},
		{"POST /orders", "shop shop2 backoffice", "orders /v2"},
		{"DELETE /orders/7", "shop shop2 backoffice", "orders /v2/7"},
		{"PUT /orders/7", "", ""},
		{"GET /stock/7", "", ""},
		{"GET /billing/7", "", ""},
	}, siteDoors...)
	s.expectDoors(doors[:len(doors)-len(siteDoors)], gatewayKeys, s.inQuery("apikey"))
	s.expectDoors(doors, gatewayKeys, s.inHeader("apikey"))
	s.expectDoors([]door{
		{"PUT /stock/7", "shop shop2 mobile backoffice sensor", "stock /stock/7"},
		{"GET /stock/health", "shop shop2 mobile backoffice sensor", "stock /stock/health"}, // a disabled plugin hides no other
		{"GET /orders/7", "", ""},
	}, gatewayKeys, s.inHeader("X-Stock-Key"))
	s.expectDoors([]door{{"GET /stock/7", "", ""}}, gatewayKeys, s.inQuery("X-Stock-Key"))
	s.expectLimits("apikey", "/orders/7", map[string]string{"shop": "600", "mobile": "5000", "backoffice": "900"})
	s.expectLimits("X-Stock-Key", "/stock/7", map[string]string{"shop": "6000", "mobile": "5000", "sensor": ""})

	again := s.migrate(1, "kong", file, "--ignore-plugin", "request-transformer")
	assert.Equal(t, map[string]int{"created": 1, "exists": 5, "refused": 2}, again.Count["api"], again.Rows)
	assert.Equal(t, map[string]int{"exists": 7}, again.Count["application"], again.Rows)
	assert.Zero(t, again.Count["subscription"]["differs"])
	s.expectDoors([]door{{"GET /billing/7", "shop shop2 mobile backoffice former sensor", "billing /7"}}, gatewayKeys, s.inHeader("apikey"))
}

func TestAPISIXsKeysOpenWhatTheyOpenedAndNothingElse(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	file := s.copyGatewayFile("apisix")
	report := s.migrate(1, "apisix", file)
	assert.Equal(t, map[string]int{"created": 7, "refused": 1}, report.Count["api key"])
	expectGaps(t, report, map[string][]string{
		"mobile#1": {"weak"}, "dashboard#1": {"placeholder"}, "dashboard": {"basic-auth"}, "office_only": {"ip-restriction"},
		"site-debug": {"ip-restriction"}, "site-reports": {"vars", "openid-connect"}, "apisix": {"billing is disabled"},
	})

	doors := []door{
		{"GET /orders/7", "shop shop2 mobile backoffice former", "orders /v2/7"},
		{"GET /orders", "shop shop2 mobile backoffice former", "orders /v2"},
		{"POST /orders", "shop shop2 backoffice former", "orders /v2"},
		{"DELETE /orders/7", "shop shop2 backoffice former", "orders /v2/7"},
		{"PUT /orders/7", "", ""},
		{"GET /stock/7", "", ""},
	}
	s.expectDoors(doors, gatewayKeys, s.inQuery("apikey"))
	s.expectDoors(slices.Concat(doors, siteDoors, []door{
		{"GET /ping", everybody, "orders /ping"},
		{"GET /ping/v2/7", "", ""},
		{"GET /stock/health", everybody, "stock /stock/health"},
		{"GET /stock/health/deep", "", ""},
		{"GET /billing/7", everybody, "site /billing/7"},
	}), gatewayKeys, s.inHeader("apikey"))
	doors = []door{
		{"PUT /stock/7", "shop shop2 mobile backoffice sensor", "stock /stock/7"},
		{"GET /stock/health/deep", "shop shop2 mobile backoffice sensor", "stock /stock/health/deep"},
		{"GET /orders/7", "", ""},
	}
	s.expectDoors(doors, gatewayKeys, s.inHeader("Authorization"))
	s.expectDoors(doors, gatewayKeys, s.inQuery("auth"))
	s.expectLimits("apikey", "/orders/7", map[string]string{"shop": "600", "mobile": "5000", "backoffice": "900"})

	for kind, results := range s.migrate(1, "apisix", file).Count {
		assert.Zero(t, results["created"]+results["differs"], kind)
	}
}

func TestADumpOfADCOpensNoPublicRouteUnasked(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	file := s.write(`
global_rules: {prometheus: {}}
services:
  - name: orders
    upstream: {nodes: [{host: orders.internal, port: 8080, weight: 1}]}
    routes: [{name: all, uris: [/orders/*], plugins: {key-auth: {}, consumer-restriction: {whitelist: [shop]}}}]
  - name: site
    upstream: {nodes: [{host: site.internal, port: 8080, weight: 1}]}
    routes: [{name: pages, uris: [/site/*]}]
consumers:
  - {username: shop, credentials: [{name: first, type: key-auth, config: {key: ` + gatewayKeys["shop"] + `}}]}
  - {username: former, credentials: [{name: first, type: key-auth, config: {key: ` + gatewayKeys["former"] + `}}]}`)

	expectGaps(t, s.migrate(1, "apisix", file), map[string][]string{"apisix": {"dump by ADC lacks"}, "site": {"--open-public"}})
	s.expectDoors([]door{{"GET /orders/7", "shop", "orders /orders/7"}, {"GET /site/about", "", ""}}, gatewayKeys, s.inHeader("apikey"))

	s.migrate(0, "apisix", file, "--open-public")
	s.expectDoors([]door{{"GET /site/about", everybody, "site /site/about"}}, gatewayKeys, s.inHeader("apikey"))
}

// kongFile returns a file in which each service needs a key, and the consumer shop has one.
func kongFile(key, services string) string {
	return "{_format_version: '3.0', plugins: [name: key-auth], consumers: [{username: shop, keyauth_credentials: [key: " + key +
		"]}], services: [" + services + "]}"
}

// The routes follow docker/volumes/api/kong.yml of supabase/supabase, and the requests its client supabase-js, which repeats the key in
// Authorization until a user has signed in.
func TestAnImportedBackendGetsItsOwnCredentialsButNoKey(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	key := gatewayKeys["sensor"]
	s.migrate(0, "kong", s.write(`
_format_version: "2.1"
consumers: [{username: anon, keyauth_credentials: [key: "`+key+`"]}]
services:
  - {name: rest, url: "http://orders.internal:8080/", routes: [paths: [/rest/v1/]], plugins: [name: key-auth]}
  - {name: storage, url: "http://site.internal:8080/", routes: [paths: [/storage/v1/]]}
  - name: stock
    url: http://stock.internal:8080/
    routes: [paths: [/stock/]]
    plugins: [{name: key-auth, config: {key_names: [X-Stock-Key]}}]`))

	const session = "Bearer eyJhbGciOiJIUzI1NiJ9.eyJyb2xlIjoiYXV0aGVudGljYXRlZCJ9.c2lnbmF0dXJl"
	for path, answer := range map[string]string{"/rest/v1/todos": "orders /todos", "/storage/v1/object": "site /object"} {
		for _, own := range []string{session, "Bearer opaque", "Basic dTpw", `Digest username="u", realm="r"`} {
			assert.Equal(t, answer+own, s.proxy.Send("GET", path, nil, "apikey", key, "Authorization", own).Body)
		}
		for _, repeated := range []string{key, "Bearer " + key, "token  " + key, "Basic " + base64.StdEncoding.EncodeToString([]byte(key+":"))} {
			assert.Equal(t, answer, s.proxy.Send("GET", path, nil, "apikey", key, "Authorization", repeated).Body)
		}
		assert.Equal(t, answer+"?a=1", s.proxy.Send("GET", path+"?a=1&apikey="+url.QueryEscape(key), nil).Body)
	}

	assert.Equal(t, "site /object"+session, s.proxy.Send("GET", "/storage/v1/object", nil, "Authorization", session).Body)
	assert.Equal(t, "site /object", s.proxy.Send("GET", "/storage/v1/object", nil, "Authorization", "Bearer "+key, "X-Stock-Key", key).Body)
	assert.Equal(t, 401, s.proxy.Send("GET", "/rest/v1/todos", nil, "Authorization", session).Status)
	assert.Equal(t, 401, s.proxy.Send("GET", "/rest/v1/todos", nil, "apikey", "wrong", "Authorization", session).Status)
}

func TestAnImportedLimitForAnHourAdmitsItsCallsAtOnceAndNoMore(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	key := gatewayKeys["shop"]
	s.migrate(0, "kong", s.write(kongFile(key, `{name: orders, url: 'http://orders.internal:8080', routes: [paths: [/orders]],
		plugins: [{name: rate-limiting, config: {hour: 3}}]}`)))
	var statuses []int
	for range 4 {
		statuses = append(statuses, s.inHeader("apikey")("GET", "/orders/7", key).Status)
	}
	assert.Equal(t, []int{200, 200, 200, 429}, statuses)
}

func TestARouteThatMayNotGetARequestOpensNothing(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	file := s.write(`
_format_version: "3.0"
consumers: [{username: shop, keyauth_credentials: [key: ` + gatewayKeys["shop"] + `]}]
services:
  - name: orders
    url: http://orders.internal:8080
    routes:
      - {name: inside, paths: [/orders], hosts: ["*.corp.example"]}
      - {name: outside, paths: [/orders], hosts: ["*.shop.example:8443"], plugins: [name: key-auth]}
  - name: stock
    url: http://stock.internal:8080
    routes:
      - {name: canary, paths: [/stock], headers: {x-canary: ["1"]}}
      - {name: stock, paths: [/stock], plugins: [name: key-auth]}
  - name: site
    url: http://site.internal:8080
    routes:
      - {name: pages, paths: [/site], strip_path: false}
      - {name: drafts, paths: ['~/site/pages/\d+/draft'], plugins: [name: key-auth]}
      - {name: root, expression: 'http.path == "/site/root"', plugins: [name: acl]}`)
	doors := []door{
		{"GET /orders/7", "", ""}, {"GET /stock/7", "shop", "stock /7"}, {"GET /site/about", everybody, "site /site/about"},
		{"GET /site/pages/7/draft", "shop", "site /site/pages/7/draft"}, {"GET /site/root", "", ""},
	}

	expectGaps(t, s.migrate(1, "kong", file), map[string][]string{"orders": {"--host"}, "stock": {"headers"}})
	s.expectDoors(doors, gatewayKeys, s.inHeader("apikey"))

	s.migrate(0, "kong", file, "--host", "api.shop.example")
	doors[0] = door{"GET /orders/7", "shop", "orders /7"}
	s.expectDoors(doors, gatewayKeys, s.inHeader("apikey"))
}

func TestTheReportSaysHowMuchOfADoubtfulRouteOpens(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	file := writeTempCSV(t, `{_format_version: '3.0', consumers: [{username: shop, keyauth_credentials: [key: `+gatewayKeys["shop"]+`]}],
		services: [{url: 'http://a.example', plugins: [name: key-auth], routes: [
			{name: files, paths: [/files, '~/files/\d+/raw'], strip_path: false},
			{name: drafts, paths: ['~/files/\d+/draft'], strip_path: false}]}]}`)

	report := apitest.ToJSON(runMigration(t, o, 0, "kong", file))
	assert.Contains(t, report, "the route files opens only a part of what it matches")
	assert.Contains(t, report, "the route drafts opens nothing")
}

func TestASecondImportRevivesNoKeyOrSubscription(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	key := gatewayKeys["shop"]
	file := s.write(kongFile(key, `{name: orders, url: 'http://orders.internal:8080', routes: [paths: [/orders]]},
		{name: stock, url: 'http://stock.internal:8080', routes: [paths: [/stock]]}`))
	s.migrate(0, "kong", file)
	for _, step := range []struct {
		command string
		doors   []door
	}{
		{"subscription delete stock --application shop --yes", []door{{"GET /orders/7", "shop", "orders /7"}, {"GET /stock/7", "", ""}}},
		{"token revoke " + key, []door{{"GET /orders/7", "", ""}}},
	} {
		got := cliCall{args: strings.Fields(step.command), env: s.admin.Env()}.run(t)
		require.Zero(t, got.code, got.err)
		assert.Contains(t, apitest.ToJSON(s.migrate(1, "kong", file)), "--recreate")
		s.expectDoors(step.doors, gatewayKeys, s.inHeader("apikey"))
	}
}

func TestAGatewaysImportTakesNothingOfAnothers(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(0, "kong", s.write(kongFile(gatewayKeys["shop"], `{name: orders, url: 'http://orders.internal:8080', routes: [paths: [/orders]]}`)))
	report := s.migrate(1, "kong", s.write(kongFile(gatewayKeys["former"], `
		{name: orders, url: 'http://billing.internal:8080', routes: [paths: [/billing]]},
		{name: twin, url: 'http://site.internal:8080', routes: [paths: [/orders]]},
		{name: stock, url: 'http://stock.internal:8080', routes: [paths: [/stock]]}`)))
	expectGaps(t, report, map[string][]string{"orders": {"differs in backend"}, "twin": {"take requests"}, "shop": {"another gateway"}})
	report = s.migrate(1, "kong", s.write(kongFile(gatewayKeys["shop"], `{name: part, url: 'http://site.internal:8080', routes: [paths: [/orders/7]]}`)))
	expectGaps(t, report, map[string][]string{"part": {"take requests"}})
	s.expectDoors([]door{{"GET /orders/7", "shop", "orders /7"}, {"GET /billing/7", "", ""}, {"GET /stock/7", "", ""}},
		gatewayKeys, s.inHeader("apikey"))
}

func TestAGatewaysFileThatMayHideARestrictionIsRefused(t *testing.T) {
	t.Parallel()
	file := writeTempCSV(t, "_format_version: '3.0'\nconsumers: [{key: 'not-a-real-password}]")
	got := cliCall{args: []string{"import", "kong", file}}.run(t)
	assert.Equal(t, 2, got.code)
	assert.Contains(t, got.err, "not valid YAML")
	assert.NotContains(t, got.err, "not-a-real-password")
}

func TestASecondImportReportsAccessThatTheFileNoLongerGives(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	consumer := func(name, groups string) string {
		return fmt.Sprintf("\n  - {username: %s, keyauth_credentials: [key: %s], acls: [%s]}", name, gatewayKeys[name], groups)
	}
	const both = "group: read, group: write"
	head := `
_format_version: "3.0"
plugins: [name: key-auth]
services:
  - name: orders
    url: http://orders.internal:8080
    routes:
      - {name: read, paths: [/orders], methods: [GET], plugins: [{name: acl, config: {allow: [read]}}]}
      - {name: write, paths: [/orders], methods: [POST], plugins: [{name: acl, config: {allow: [write]}}]}
consumers:` + consumer("office", "group: read") + consumer("sensor", both)
	s.migrate(0, "kong", s.write(head+consumer("shop", both)+consumer("backoffice", both)+consumer("former", both)))
	report := s.migrate(1, "kong", s.write(head+consumer("shop", "")+consumer("backoffice", "group: read")))
	expectGaps(t, report, map[string][]string{
		"kong": {"consumer former"}, "shop": {"still work"}, "orders/backoffice": {"scopes: [orders:post] here, none in the export"},
	})
	assert.NotContains(t, apitest.ToJSON(report), "consumer office")
	assert.Equal(t, map[string]int{"exists": 2, "differs": 1}, report.Count["subscription"])
}

// followAdvice runs the commands of the report's gaps that mention what.
func (s *site) followAdvice(report importReport, what string) {
	s.t.Helper()
	count := 0
	for _, row := range report.Rows {
		for _, gap := range row.Gaps {
			if _, rest, hasCommand := strings.Cut(gap.Fix, "run 'keyraft "); hasCommand && strings.Contains(gap.What, what) {
				command, _, _ := strings.Cut(rest, "'")
				args := append(strings.Fields(command), "--yes")
				if i := slices.Index(args, `""`); i >= 0 {
					args[i] = ""
				}
				got := cliCall{args: args, env: s.admin.Env()}.run(s.t)
				require.Zero(s.t, got.code, "%s: %s", command, got.err)
				count++
			}
		}
	}
	require.NotZero(s.t, count, "no advice about %q", what)
	s.awaitGateway()
}

// kongShop returns a file in which two groups read and write orders. consumers holds each one's name, key and groups.
func kongShop(perMinute int, consumers ...string) string {
	text := fmt.Sprintf(`
_format_version: "3.0"
plugins: [name: key-auth, {name: rate-limiting, config: {minute: %d}}]
services:
  - name: orders
    url: http://orders.internal:8080
    routes:
      - {name: read, paths: [/orders], methods: [GET], plugins: [{name: acl, config: {allow: [read]}}]}
      - {name: write, paths: [/orders], methods: [POST], plugins: [{name: acl, config: {allow: [write]}}]}
consumers:`, perMinute)
	for _, c := range consumers {
		words := strings.Fields(c)
		text += fmt.Sprintf("\n  - {username: %s, keyauth_credentials: [key: %s], acls: [group: %s]}",
			words[0], gatewayKeys[words[1]], strings.Join(words[2:], ", group: "))
	}
	return text
}

func TestANewConsumerGetsInAtAnAPIThatDiffers(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	first := []string{"shop shop read write", "office office read"}
	s.migrate(0, "kong", s.write(kongShop(60, first...)))
	report := s.migrate(1, "kong", s.write(kongShop(120, append(first, "backoffice backoffice read write", "former former read")...)))
	assert.Equal(t, map[string]int{"exists": 2, "created": 2}, report.Count["subscription"])
	expectGaps(t, report, map[string][]string{
		"orders": {"[60-per-minute] here, [120-per-minute] in the export", "keyraft api update"}, "orders/former": {"default limit"},
	})
	assert.NotContains(t, apitest.ToJSON(report), "--recreate")
	s.expectDoors([]door{
		{"GET /orders/7", "shop office backoffice former", "orders /7"}, {"POST /orders/7", "shop backoffice", "orders /7"},
	}, gatewayKeys, s.inHeader("apikey"))
}

func TestAnAPIThatDiffersGivesANewConsumerNoMoreThanTheFile(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(0, "kong", s.write(kongShop(60, "shop shop read write"))) // so writing needs no scope
	report := s.migrate(1, "kong", s.write(kongShop(60, "shop shop read write", "office office read", "former former read write")))
	expectGaps(t, report, map[string][]string{"orders/office": {"would also allow it POST"}})
	s.expectDoors([]door{{"POST /orders/7", "shop former", "orders /7"}}, gatewayKeys, s.inHeader("apikey"))
}

func TestTheReportsCommandsEndWhatConsumersHaveLost(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(0, "kong", s.write(kongShop(60,
		"shop shop read write", "office office read", "backoffice backoffice read", "former former read")))
	next := s.write(kongShop(60, "shop shop read", "office shop2 read", "backoffice backoffice none"))
	report := s.migrate(1, "kong", next)
	expectGaps(t, report, map[string][]string{"kong": {
		"shop keeps POST at /orders/*", "office keeps the API key", "backoffice keeps its subscription to orders", "consumer former",
	}})
	s.followAdvice(report, "keeps")
	assert.NotContains(t, apitest.ToJSON(s.migrate(1, "kong", next)), "keeps")
	s.expectDoors([]door{{"GET /orders/7", "shop shop2", "orders /7"}, {"POST /orders/7", "", ""}}, gatewayKeys, s.inHeader("apikey"))
}

func TestASecondImportReportsARouteThatIsNoLongerPublic(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	text := kongFile(gatewayKeys["shop"], `{name: orders, url: 'http://a.example', routes: [paths: [/orders]]}`)
	runMigration(t, o, 0, "kong", writeTempCSV(t, strings.Replace(text, "name: key-auth", "", 1)))
	expectGaps(t, runMigration(t, o, 1, "kong", writeTempCSV(t, text)), map[string][]string{"kong": {"orders keeps public operations"}})
}

func TestAnExactPublicRouteIsNotReportedAsTooPublic(t *testing.T) {
	t.Parallel()
	const upstream = `upstream: {type: roundrobin, nodes: {"a.example:80": 1}}`
	text := "routes:\n- {id: r1, uri: /app/reports, " + upstream + "}\n- {id: r2, uri: /app/*, plugins: {key-auth: {}}, " + upstream + "}\n"
	text += "consumers:\n- {username: shop, plugins: {key-auth: {key: " + gatewayKeys["shop"] + "}}}\n"
	report := runMigration(t, apitest.StartDev(t).Admin(t), 0, "apisix", writeTempCSV(t, text))
	assert.NotContains(t, apitest.ToJSON(report), "keeps public operations")
}

func TestAPluginThatGuardsAccessCannotBeIgnored(t *testing.T) {
	t.Parallel()
	for product, plugins := range map[string]string{
		"kong":   "jwt oauth2 openid-connect basic-auth hmac-auth ldap-auth-advanced mtls-auth ip-restriction key-auth acl request-termination",
		"apisix": "jwt-auth jwe-decrypt forward-auth authz-keycloak wolf-rbac opa consumer-restriction uri-blocker",
	} {
		for plugin := range strings.FieldsSeq(plugins) {
			got := cliCall{args: []string{"import", product, "any.yaml", "--ignore-plugin", "gzip," + plugin}}.run(t)
			assert.Equal(t, 2, got.code, plugin)
			assert.Contains(t, got.err, plugin+" guards access")
		}
	}
}

func TestTheReportSaysWhatAPluginThatIsLeftOutMeansForCallers(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	for product, text := range map[string]string{
		"kong": `{_format_version: '3.0', plugins: [name: cors, name: ours], services: [{url: 'http://a.example', routes: [
			{name: open, paths: [/open]}, {name: keyed, paths: [/keyed], plugins: [name: key-auth]}]}],
			consumers: [{username: shop, custom_id: crm-7, keyauth_credentials: [key: ` + gatewayKeys["shop"] + `]}]}`,
		"apisix": `{global_rules: [plugins: {cors: {}, ours: {}}], upstreams: [{id: a, nodes: {'a.example': 1}}], routes: [
			{name: open, uri: /open/*, upstream_id: a}, {name: keyed, uri: /keyed/*, upstream_id: a, plugins: {key-auth: {}}}],
			consumers: [{username: shop, plugins: {key-auth: {key: ` + gatewayKeys["shop"] + `}}}]}`,
	} {
		report := runMigration(t, o, 0, product, writeTempCSV(t, text), "--ignore-plugin", "ours", "--dry-run")
		expectGaps(t, report, map[string][]string{"open": {"is public without the plugin ours"}})
		assert.NotContains(t, apitest.ToJSON(report), "other origins fail")
		assert.NotContains(t, apitest.ToJSON(report), "keyed is public")
		assert.Equal(t, product == "kong", strings.Contains(apitest.ToJSON(report), "custom_id"))
	}
}

func TestAnImportCarriesHostTimeoutOriginsAndPublicRates(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	kong := writeTempCSV(t, `{_format_version: '3.0', services: [{url: 'http://a.example', read_timeout: 1500, routes: [
		{name: login, paths: [/login], preserve_host: true, plugins: [{name: rate-limiting, config: {minute: 5}},
			{name: cors, config: {origins: ['https://app.example:443', 'https://.*[.]example'], credentials: true, max_age: 60}}]},
		{name: any, paths: [/any], plugins: [{name: cors, config: {credentials: true}}, {name: rate-limiting, config: {day: 960}}]},
		{name: read, paths: [/mixed], methods: [GET], plugins: [name: cors, {name: rate-limiting, config: {hour: 7}}]},
		{name: write, paths: [/mixed], methods: [POST]}]}]}`)
	apisix := writeTempCSV(t, `{routes: [
		{name: pass, uri: /pass/*, upstream: {nodes: {'a.example': 1}, timeout: {read: 3}}, plugins: {limit-count: {count: 5, time_window: 60}}},
		{name: node, uri: /node/*, timeout: {read: 9}, upstream: {nodes: {'a.example': 1}, pass_host: node, timeout: {read: 3}}},
		{name: other, uri: /other/*, upstream: {nodes: {'a.example': 1}, pass_host: rewrite, upstream_host: b.example}},
		{name: own, uri: /own/*, upstream: {nodes: {'a.example:443': 1}, scheme: https, pass_host: rewrite, upstream_host: a.example},
			plugins: {cors: {allow_origins: 'https://app.example,https://shop.example', allow_credential: true}}}]}`)

	expectGaps(t, runMigration(t, o, 0, "kong", kong), map[string][]string{
		"login": {"no exact origin"}, "any": {"cannot send cookies", "becomes 40-per-hour"}, "read": {"differ in cors"},
	})
	expectGaps(t, runMigration(t, o, 1, "apisix", apisix), map[string][]string{"other": {"must get a Host"}})
	assert.NotContains(t, apitest.ToJSON(runMigration(t, o, 0, "kong", kong)), "differs")

	const fivePerMinute = `"rate_per_address":{"limit":5,"per":"minute"}`
	for name, want := range map[string]struct{ has, lacks []string }{
		"login": {has: []string{
			`"keep_host":true`, `"backend_timeout":2`, `"allowed_origins":["https://app.example"]`, `"allow_cookies":true`, fivePerMinute,
		}},
		"any": {[]string{`"allowed_origins":["*"]`, `{"limit":40,"per":"hour"}`}, []string{`"keep_host":true`, `"allow_cookies":true`}},
		"own": {[]string{
			`"allowed_origins":["https://app.example","https://shop.example"]`, `"allow_cookies":true`, `"backend_timeout":60`,
			`"backend":"https://a.example/own/"`,
		}, []string{`"keep_host":true`}},
		"read": {[]string{`"rate_per_address":{"limit":7,"per":"hour"}`}, []string{`"allowed_origins":["`}},
		"pass": {has: []string{`"keep_host":true`, `"backend_timeout":3`, fivePerMinute}},
		"node": {[]string{`"backend_timeout":9`}, []string{`"keep_host":true`}},
	} {
		got := apitest.ToJSON(o.Expect(200, "GET", "/admin/v1/apis/"+name, nil).JSON)
		for _, text := range want.has {
			assert.Contains(t, got, text, name)
		}
		for _, text := range want.lacks {
			assert.NotContains(t, got, text, name)
		}
	}
}

func TestTheRefusalAtAClosedRouteSaysThatItMayBeClosed(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.migrate(0, "kong", s.write(kongShop(60, "shop shop read")))
	for _, caller := range []string{"shop", "nobody"} {
		assert.Contains(t, s.inHeader("apikey")("POST", "/orders/7", gatewayKeys[caller]).Body, "closed", caller)
	}
}

func TestRegisteringAGatewayInATenantPointsToTheRightFlag(t *testing.T) {
	t.Parallel()
	got := cliCall{args: strings.Fields("gateway register edge --tenant shop")}.run(t)
	assert.Equal(t, 2, got.code)
	assert.Contains(t, got.err, "--tenants shop")
}
