package match

import (
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"

	whatwg "github.com/nlnwa/whatwg-url/url"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func newMount(name, context, backend string, addresses ...string) Mount {
	mount := Mount{API: &API{Name: name, Context: context, Audience: addresses}}
	if len(addresses) > 0 {
		mount.API.MCP = &MCPServer{}
	}
	mount.Backend, _ = url.Parse(backend)
	return mount
}

func TestHostDecidesOnlyBetweenEqualContexts(t *testing.T) {
	t.Parallel()
	mounts := []Mount{
		newMount("root", "/", "http://127.0.0.1:1", "https://root.example"), newMount("admin", "/admin", "http://127.0.0.1:1"),
		newMount("a", "/mcp", "http://localhost:1/a", "https://a.example/mcp"), newMount("b", "/mcp", "http://b/b", "https://b.example/mcp"),
		newMount("weak", "/twin", "http://c", "https://a.example/twin"), newMount("strong", "/twin",
			"http://C:80/twin", "https://b.example/twin"),
		{Backend: newMount("", "", "http://127.0.0.1:1/deleted").Backend},
	}
	for request, want := range map[string]string{
		"root.example /admin/users": "admin /admin/users", "root.example /%62/x%2Fy": "root /%62/x%2Fy",
		"A.example:443 /mcp": "a /a", "b.example /mcp/": "b /b/", "root.example /mcp": "unknown_operation",
		"a.example /twin": "weak /twin", "root.example /x%1Fy": "root /x%1Fy", "root.example /admin%09/users": "ambiguous_path",
		"root.example /a": "ambiguous_path", "root.example /deleted": "ambiguous_path", "root.example /adm%C4%B1n": "ambiguous_path",
	} {
		host, target, _ := strings.Cut(request, " ")
		route, verdict := NewRoutes(mounts).Find(host, target)
		got := string(verdict)
		if verdict == Allowed {
			got = route.API.Name + " " + route.BackendPath
		}
		assert.Equal(t, want, got, request)
	}
}

func TestTheWiderOfTwoBackendsIsRefusedThePathsOfTheNarrower(t *testing.T) {
	t.Parallel()
	mounts := []Mount{newMount("bank", "/bank", "http://backend/v2"), newMount("accounts", "/v2/accounts", "http://backend")}
	for target, want := range map[string]Verdict{"/v2/accounts/7": Allowed, "/bank/7": Allowed, "/bank/Accounts/7": AmbiguousPath} {
		_, verdict := NewRoutes(mounts).Find("", target)
		assert.Equal(t, want, verdict, target)
	}
}

func TestWhichAPIOfOneContextGetsAHost(t *testing.T) {
	t.Parallel()
	// Each API is named by its host, or "any". A minus disables it.
	for _, c := range []struct{ apis, host, want string }{
		{"a", "x", "a"},
		{"a b", "A:443", "a"},
		{"a b", "b:8080", "b"},
		{"a b", "x", ""},
		{"a b any", "x", "any"},
		{"any a", "a", "a"},
		{"any a", "a.", "a"},
		{"any a", "a:x", "a"},
		{"any a", "a:]", "a"},
		{"any a:8080", "a", ""},
		{"any a:8080", "a:08080", ""},
		{"any [::1]", "[::1]:8080", "[::1]"},
		{"any a", "a.:80", "a"},
		{"any a:8080", "a.:8080", "a:8080"},
		{"a a:8080", "a:8080", "a:8080"},
		{"a:8080 a:8081", "a:8082", ""},
		{"a -b", "x", "a"},
		{"a -b", "b", "-b"},
		{"-a a", "a", "a"},
		{"-any any", "x", "any"},
		{"-any a", "x", "a"},
		{"any any", "x", ""},
	} {
		var mounts []Mount
		for name := range strings.FieldsSeq(c.apis) {
			mount := newMount(name, "/v1", "http://backend")
			host, disabled := strings.CutPrefix(name, "-")
			mount.API.Disabled = disabled
			if host != "any" {
				mount.API.Address = "https://" + host + "/v1"
			}
			mounts = append(mounts, mount)
		}

		got := ""
		if route, verdict := NewRoutes(mounts).Find(c.host, "/v1/7"); verdict == Allowed {
			got = route.API.Name
		}
		assert.Equal(t, c.want, got, "%s at the host %s", c.apis, c.host)
	}
}

func TestPathThatNamesAHostIsAmbiguous(t *testing.T) {
	t.Parallel()
	table, err := New(nil, []API{{Name: "bare"}, {Name: "open", Operations: []Operation{{Path: "/*", Public: true}}}})
	require.NoError(t, err)
	for _, api := range []*API{table.API("", "bare"), table.API("", "open")} {
		for _, target := range []string{"//x/mcp", `/\x/mcp`, "https://api.example///x/mcp"} {
			request := Request{Method: "POST", URL: target}
			_, got := api.CheckScopes("", request)
			assert.Equal(t, AmbiguousPath, got, "%s at %s", target, api.Name)
			assert.False(t, api.IsPublic(request), "%s at %s", target, api.Name)
		}
	}
}

// FuzzRoute checks that a backend gives each request to the API whose rules the proxy has applied, whether it uses
// Go's router or parses the path by the WHATWG URL Standard.
func FuzzRoute(f *testing.F) {
	for _, seed := range []string{
		"/", "/mcp", "/mcp/", "//x/mcp", `/\x/mcp`, "/%6dcp", "/a/../mcp", "/a/%2e%2E/mcp", "/mcp/../a", "/mcp%2Fa", "/mcp;a", "/inner/shop",
		"/shop/a%2Fb", "/alias//x/mcp", "/alias/mcp", "/inner//shop", "/inner/./shop", "/mcp#a",
		"http://mcp.example/mcp", "/%252e%252e/mcp", "/%70rivate/a", "/shop/a%2Fb|c", `/inner\shop`, "/shop/é",
	} {
		f.Add("root.example", seed)
	}

	table, err := New(nil, []API{{Name: "root", Operations: []Operation{{Path: "/*", Public: true}, {Path: "/private/*"}}}})
	require.NoError(f, err)
	mounts := []Mount{
		newMount("root", "/", "http://backend/", "https://root.example"), newMount("root", "/alias", "http://backend/"),
		newMount("mcp", "/mcp", "http://backend/mcp", "https://mcp.example/mcp"), newMount("shop", "/shop", "http://backend/inner/shop"),
	}

	owners := map[string]string{"/": "root", "/private/": "root", "/mcp": "mcp", "/mcp/": "mcp", "/inner/shop": "shop", "/inner/shop/": "shop"}
	router := http.NewServeMux()
	for pattern := range owners {
		router.Handle(pattern, http.NotFoundHandler())
	}

	f.Fuzz(func(t *testing.T, host, target string) {
		received, err := url.ParseRequestURI(target)
		if err != nil {
			return
		}
		route, verdict := NewRoutes(mounts).Find(host, SentPath(received))
		if verdict != Allowed {
			return
		}

		sent := route.RequestURL(&url.URL{}).RequestURI()
		byGo, goErr := url.ParseRequestURI(sent)
		byStandard, err := whatwg.ParseRef("http://backend", sent)
		require.NoError(t, goErr, "%q is sent as %q", target, sent)
		require.NoError(t, err, "%q is sent as %q", target, sent)
		require.Equal(t, route.BackendPath, sent, "%q", target)
		require.Equal(t, "backend", byStandard.Host(), "%q", target)

		isPublic := route.API == mounts[0].API && table.API("", "root").IsPublic(Request{Method: "GET", URL: route.Path})
		for _, reading := range []*url.URL{byGo, {Path: byStandard.Pathname()}, {Path: path.Clean(byGo.Path)}} {
			_, pattern := router.Handler(&http.Request{Method: "GET", URL: reading})
			require.Equal(t, owners[pattern], route.API.Name, "%q reaches %q as %q", target, pattern, reading)
			if isPublic {
				require.Equal(t, "/", pattern, "%q is public, and read as %q", target, reading)
			}
		}
	})
}

// FuzzResourceURI checks that a URI never passes without the scope if a URL parser turns it into a guarded one.
func FuzzResourceURI(f *testing.F) {
	for _, seed := range []string{
		"file:///open/a", "file:/hr/pay", "file:hr/pay", "file://localhost/hr/pay", "file://x/hr/pay",
		`file:///hr\pay`, " file:///hr/pay", "file:///a/%2e./hr/pay",
		"https:a.example/hr/a", "https://a.example:0443/hr/a", "https://@a.example/hr/a", "https://ａ.example/hr/a",
		"https://a.example/open", "http://0x7f.1/a",
		"http://[0::1]/a", "docs://hr:/a", "docs://hr/../a", "DOCS://hr/a", "docs://open/a", "file:///löhne/a", "file:///%68r/OPEN/a",
	} {
		f.Add(seed)
	}

	guarded := []string{"file:///hr/", "file:///l%C3%B6hne/", "https://a.example/hr/", "http://127.0.0.1/", "http://[::1]/", "docs://hr/"}
	server := &MCPServer{Rules: []MCPRule{{resourcesRead, "file:///hr/open/*", nil}}}
	for _, prefix := range guarded {
		server.Rules = append(server.Rules, MCPRule{resourcesRead, prefix + "*", []string{"hr"}})
	}
	table, err := New(nil, []API{{Name: "files", Audience: []string{"https://mcp.example"}, MCP: server}})
	require.NoError(f, err)

	f.Fuzz(func(t *testing.T, uri string) {
		if _, verdict := table.API("", "files").CheckScopes("", Request{MCP: NewMCPRequest(resourcesRead, uri)}); verdict != Allowed {
			return
		}

		var readings []string
		if parsed, err := whatwg.Parse(uri); err == nil {
			readings = append(readings, parsed.Href(true))
		}
		if parsed, err := url.Parse(uri); err == nil {
			if parsed.Scheme == "file" {
				parsed.Host = ""
			}
			readings = append(readings, (&url.URL{Scheme: parsed.Scheme, Host: parsed.Host, Path: path.Clean("/" + parsed.Path)}).String())
		}

		for _, reading := range readings {
			for _, prefix := range guarded {
				if strings.HasPrefix(reading, prefix) && !IsBelow(reading, "file:///hr/open") {
					t.Fatalf("%q passes without the scope, but a server reads it as %q", uri, reading)
				}
			}
		}
	})
}

func TestAMissingAPIKeepsItsPossiblePathsClosed(t *testing.T) {
	t.Parallel()
	mounts := []Mount{
		newMount("shop", "/shop", "http://a"), newMount("wiki", "/wiki", "http://b"), {Backend: &url.URL{Scheme: "http", Host: "a"}},
	}
	for target, want := range map[string]Verdict{"/shop/admin": AmbiguousPath, "/shop": Allowed, "/wiki/admin": Allowed} {
		_, got := NewRoutes(mounts).Find("", target)
		assert.Equal(t, want, got, target)
	}
}

func TestAnAPIWithoutAContextIsAtTheRoot(t *testing.T) {
	t.Parallel()
	mounts := []Mount{newMount("bare", "", "http://a"), newMount("shop", "/shop", "http://b")}
	for target, want := range map[string]string{"/pay/1": "bare", "/shop/1": "shop"} {
		route, verdict := NewRoutes(mounts).Find("", target)
		require.Equal(t, Allowed, verdict, target)
		assert.Equal(t, want, route.API.Name, target)
	}
}

func TestALocationGetsTheContextOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ context, backend, prefix, location, want string }{
		{"/shop", "http://b", "", "http://b/shop/a", "/shop/a"},
		{"/shop", "http://b", "", "https://api.example/login", "https://api.example/login"},

		{"/shop", "http://b/", "/shop", "/items/", "/shop/items/"},
		{"/shop", "http://b/", "/shop", "/shop/items/", "/shop/items/"},
		{"/shop", "http://b/", "/shop", "/shopping", "/shop/shopping"},
		{"/shop", "http://b/", "/shop", "shop/", "/shop/shop/"},
		{"/shop", "http://b/", "/shop", "https://b/shop/items/?a;b", "/shop/items/?a;b"},
		{"/shop", "http://b/", "/shop", "https://api.example/items/", "https://api.example/shop/items/"},
		{"/shop", "http://b/", "/shop", "//api.example:443/items/", "//api.example:443/shop/items/"},
		{"/shop", "http://b/", "/shop", "https://api.example/shop/items/", "https://api.example/shop/items/"},
		{"/shop", "http://b/", "/shop", "https://api.example:8443/items/", "https://api.example:8443/items/"},

		{"/shop", "http://b/v2", "/shop", "/v2/items/", "/shop/items/"},
		{"/shop", "http://b/v2", "/shop", "/shop/items/", "/shop/items/"},
		{"/shop", "http://b/v2", "/shop", "/shop/v2/items/", "/shop/items/"},
		{"/shop", "http://b/shop/v2", "/shop", "/shop/v2/items/", "/shop/items/"},
		{"/v2/shop", "http://b/v2", "/v2/shop", "/v2/shop/items/", "/v2/shop/items/"},
		{"/shop/v2", "http://b/v2", "/shop", "/v2/items/", "/shop/v2/items/"},
		{"/shop/v2", "http://b/v2", "/shop", "/shop/v2/items/", "/shop/v2/items/"},
		{"/", "http://b/v2", "", "/v2/items/", "/items/"},
	} {
		route, verdict := NewRoutes([]Mount{newMount("shop", c.context, c.backend)}).Find("", path.Join(c.context, "items"))
		require.Equal(t, Allowed, verdict)
		assert.Equal(t, c.prefix, route.Prefix(), "%+v", c)
		assert.Equal(t, c.want, route.PublicLocation(c.location, "api.example"), "%+v", c)
	}
}
