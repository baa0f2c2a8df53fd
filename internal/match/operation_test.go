package match_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/match"
)

func TestRequestSelectsRequiredScopes(t *testing.T) {
	t.Parallel()
	table := mustBuildTable(t, nil, []match.API{{Name: "orders", Context: "/shop/v1", Operations: []match.Operation{
		{Method: "GET", Path: "/orders", Scopes: []string{"read", "admin"}},
		{Method: "GET", Path: "/orders/{id}", Scopes: []string{"read"}},
		{Method: "GET", Path: "/orders/export", Scopes: []string{"export"}},
		{Method: "DELETE", Path: "/orders/*", Scopes: []string{"admin"}},
		{Path: "/health"},
		{Method: "POST", Path: "/pay", Scopes: []string{"pay"}},
	}}, {Name: "whole"}})
	api := table.API("default", "orders")

	tests := []struct {
		name, scope, method, url string
		want                     match.Verdict
	}{
		{"one of the scopes is enough", "x read", "GET", "/shop/v1/orders", ""},
		{"none is not", "write", "GET", "/shop/v1/orders", match.InsufficientScope},
		{"a part of a scope is none", "rea", "GET", "/shop/v1/orders", match.InsufficientScope},
		{"a whole URL with a query", "read", "GET", "https://api.example/shop/v1/orders?x=/pay", ""},
		{"not below the context", "read", "GET", "/orders/5", match.UnknownOperation},
		{"below a longer text than the context", "read", "GET", "/shop/v10/orders/5", match.UnknownOperation},
		{"the context in another case", "read", "GET", "/Shop/v1/orders/5", match.UnknownOperation},
		{"a text goes before a name", "read", "GET", "/shop/v1/orders/export", match.InsufficientScope},
		{"encoded text is the same text", "read", "GET", "/shop/v1/orders/%65xport", match.InsufficientScope},
		{"HEAD is GET", "read", "HEAD", "/shop/v1/orders/5", ""},
		{"the method in another case is the same", "read", "get", "/shop/v1/orders/5", ""},
		{"an end of * is all below", "read", "DELETE", "/shop/v1/orders/5/lines/6", match.InsufficientScope},
		{"and the place itself", "read", "DELETE", "/shop/v1/orders", match.InsufficientScope},
		{"a slash at the end makes no other operation", "write", "GET", "/shop/v1/orders/", match.InsufficientScope},
		{"no scope needed", "", "PUT", "/shop/v1/health", ""},
		{"the context twice", "pay", "POST", "/shop/v1/shop/v1/pay", match.UnknownOperation},
		{"a name in capital letters avoids no scope", "read", "GET", "/shop/v1/orders/EXPORT", match.InsufficientScope},
		{"a method without an operation", "read", "PATCH", "/shop/v1/orders/5", match.UnknownOperation},
		{"another path", "read", "GET", "/shop/v1/secret", match.UnknownOperation},
		{"an encoded slash", "read", "GET", "/shop/v1/orders%2fexport", match.AmbiguousPath},
		{"dots", "read", "GET", "/shop/v1/health/../orders/export", match.AmbiguousPath},
		{"encoded dots", "read", "GET", "/shop/v1/health/%2e%2e/orders/export", match.AmbiguousPath},
		{"twice encoded", "read", "GET", "/shop/v1/orders/%2565xport", match.AmbiguousPath},
		{"twice encoded, with encoded digits", "read", "GET", "/shop/v1/orders/%25%36%35xport", match.AmbiguousPath},
		{"an empty part", "read", "GET", "/shop/v1//orders/export", match.AmbiguousPath},
		{"a backslash", "read", "GET", `/shop/v1/orders\export`, match.AmbiguousPath},
		{"a parameter of a part", "read", "GET", "/shop/v1/orders/export;x=1", match.AmbiguousPath},
		{"a fragment", "read", "GET", "/shop/v1/health#/orders", match.AmbiguousPath},
		{"who tells no URL must be good for all", "read export admin pay", "", "", ""},
		{"or is refused", "read export admin", "", "", match.InsufficientScope},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			needs, got := api.CheckScopes(tt.scope, match.Request{Method: tt.method, URL: tt.url})
			assert.Equal(t, tt.want, got, "%q", needs)
			assert.Equal(t, got == match.InsufficientScope, len(needs) > 0, "%q %q", got, needs)
		})
	}

	_, v := table.API("default", "whole").CheckScopes("", match.Request{Method: "GET", URL: "/a//b%2Fc"})
	assert.Empty(t, v, "an API without operations asks for its paths")
}

// TestPathsAreReadBelowTheContext checks that a path has only one interpretation, regardless of context and
// operation names.
func TestPathsAreReadBelowTheContext(t *testing.T) {
	t.Parallel()
	guarded := []match.Operation{
		{Path: "/users/admin", Scopes: []string{"admin"}}, {Method: "DELETE", Path: "/*", Scopes: []string{"admin"}},
		{Path: "/caf%C3%A9", Scopes: []string{"admin"}}, {Path: "/*"},
	}
	table := mustBuildTable(t, nil, []match.API{
		{Name: "users", Context: "/users", Operations: guarded}, {Name: "slash", Context: "/users/", Operations: guarded},
		{Name: "root", Context: "/", Operations: guarded}, {Name: "none", Operations: guarded},
		{Name: "coded", Context: "/caf%C3%A9", Operations: guarded}, {Name: "version", Context: "/users/1.0", Operations: guarded},
	})

	tests := []struct {
		api  string
		r    match.Request
		want match.Verdict
	}{
		{"users", match.Request{URL: "/users/users/admin"}, match.InsufficientScope},
		{"users", match.Request{URL: "https://api.example/users/users/admin?x=/users/open#"}, match.InsufficientScope},
		{"users", match.Request{URL: "https://api.example/users/users/admin?x=/users/open"}, match.InsufficientScope},
		{"users", match.Request{URL: "/users/users/admin/"}, match.InsufficientScope},
		{"users", match.Request{URL: "/users/users/%61dmin"}, match.InsufficientScope},
		{"users", match.Request{URL: "/%75sers/users/admin"}, match.InsufficientScope},
		{"users", match.Request{URL: "/users/Users/Admin"}, match.InsufficientScope},
		{"users", match.Request{URL: "/users//users/admin"}, match.AmbiguousPath},
		{"users", match.Request{URL: "//users/users/admin"}, match.AmbiguousPath},
		{"users", match.Request{URL: "/users/./users/admin"}, match.AmbiguousPath},
		{"users", match.Request{URL: "/users/x/../users/admin"}, match.AmbiguousPath},
		{"users", match.Request{URL: "/users/caf%C3%A9"}, match.InsufficientScope},
		{"users", match.Request{URL: "/users/café"}, match.InsufficientScope},
		{"users", match.Request{URL: "/users/admin"}, match.Allowed},
		{"users", match.Request{URL: "/users"}, match.Allowed},
		{"users", match.Request{URL: "/users-2/x"}, match.UnknownOperation},
		{"users", match.Request{URL: "/x"}, match.UnknownOperation},
		{"users", match.Request{URL: "/users/admin", ContextRemoved: true}, match.InsufficientScope},
		{"users", match.Request{URL: "/users/users/admin", ContextRemoved: true}, match.Allowed},
		{"users", match.Request{Method: "POST", Override: "DELETE", URL: "/users/5"}, match.InsufficientScope},
		{"users", match.Request{Method: "DELETE", Override: "GET", URL: "/users/5"}, match.InsufficientScope},
		{"users", match.Request{Method: "POST", Override: "PUT", URL: "/users/5"}, match.Allowed},
		{"slash", match.Request{URL: "/users/users/admin"}, match.InsufficientScope},
		{"slash", match.Request{URL: "/users/admin"}, match.Allowed},
		{"root", match.Request{URL: "/users/admin"}, match.InsufficientScope},
		{"none", match.Request{URL: "/users/admin"}, match.InsufficientScope},
		{"none", match.Request{URL: "/users/users/admin"}, match.Allowed},
		{"coded", match.Request{URL: "/caf%c3%a9/users/admin"}, match.InsufficientScope},
		{"version", match.Request{URL: "/users/1.0/users/admin"}, match.InsufficientScope},
		{"version", match.Request{URL: "/users/users/admin"}, match.UnknownOperation},
	}

	for _, tt := range tests {
		if tt.r.Method == "" {
			tt.r.Method = "GET"
		}
		_, got := table.API("default", tt.api).CheckScopes("read", tt.r)
		assert.Equal(t, tt.want, got, "%s %+v", tt.api, tt.r)
	}
}

// TestAnUnknownMethodIsAnyMethod checks that a token must be valid for all methods if the proxy sends none.
func TestAnUnknownMethodIsAnyMethod(t *testing.T) {
	t.Parallel()
	api := mustBuildTable(t, nil, []match.API{{Name: "a", Operations: []match.Operation{
		{Method: "DELETE", Path: "/x", Scopes: []string{"admin"}}, {Path: "/*"}, {Method: "GET", Path: "/y", Scopes: []string{"read"}},
	}}}).API("default", "a")
	for _, tt := range []struct {
		scope, url string
		want       match.Verdict
	}{
		{"read", "/x", match.InsufficientScope}, {"read admin", "/x", match.Allowed}, {"", "/y",
			match.InsufficientScope}, {"read", "/y", match.Allowed}, {"", "/z", match.Allowed},
	} {
		_, got := api.CheckScopes(tt.scope, match.Request{URL: tt.url})
		assert.Equal(t, tt.want, got, "%q at %s", tt.scope, tt.url)
	}
}

func TestOperationCheck(t *testing.T) {
	t.Parallel()
	for path, ok := range map[string]bool{
		"/": true, "/a/{id}/b": true, "/a/*": true, "/*/b": true, "": false, "a": false, "/a*": false, "/{id}.json": true, "/a/../b": false,
		"/{a}{b}": false, "/{a}:{": false, "/{a}*": false, "/{a/b}": false,
		"/a//b": false, "/a?x": false, "/{}": false, "/" + strings.Repeat("a/", 60): false,
	} {
		err := (&match.Operation{Path: path}).Check()
		assert.Equal(t, ok, err == nil, "%q: %v", path, err)
	}
	for method, ok := range map[string]bool{"GET": true, "*": true, "": true, "get": false, "GET /": false, "M-SEARCH": true} {
		err := (&match.Operation{Method: method, Path: "/"}).Check()
		assert.Equal(t, ok, err == nil, "method %q: %v", method, err)
	}
}

// FuzzPermits checks that no URL or pattern causes a panic, and that a valid operation without parameters
// matches its own path.
func FuzzPermits(f *testing.F) {
	f.Add("/orders/{id}", "/orders/5")
	f.Add("/a/*", "https://h/a/b?c")
	f.Add("/*", "/%2e%2e/")
	f.Add("/{a}/{b}", "x")
	f.Fuzz(func(t *testing.T, path, url string) {
		r := match.Operation{Path: path, Scopes: []string{"s"}}
		if r.Check() != nil {
			return
		}
		table := mustBuildTable(t, nil, []match.API{{Name: "a", Operations: []match.Operation{r}}})
		api := table.API("", "a")
		_, v := api.CheckScopes("", match.Request{Method: "GET", URL: url})
		require.NotEqual(t, match.Allowed, v, "%q gets by without a scope at %q", url, path)
		if !strings.ContainsAny(path, "{*%") {
			_, v := api.CheckScopes("s", match.Request{Method: "GET", URL: path})
			require.Equal(t, match.Allowed, v, "%q does not find itself", path)
		}
	})
}

// FuzzHandling checks that no accepted pattern matches the empty token, panics or hangs.
func FuzzHandling(f *testing.F) {
	f.Add(match.Custom, "(a+)+b", "aaaaaaaaaaaaaaaaaaaaaaaa")
	f.Add(match.Reference, "kc_", "kc_1")
	f.Fuzz(func(t *testing.T, kind, value, token string) {
		h := match.Handling{Kind: kind, Value: value}
		if h.Check() == nil && h.MatchesToken("") {
			t.Fatalf("%s %q fits an empty token", kind, value)
		}
		h.MatchesToken(token)
	})
}

func TestAnEncodedCapitalInARuleIsFoldedToo(t *testing.T) {
	t.Parallel()
	for rule, url := range map[string]string{"/%41dmin": "/admin", "/%c3%89tat": "/%c3%a9tat", "/{id}.%4aSON": "/5.json"} {
		api := apiWith(t, match.Operation{Path: "/*"}, match.Operation{Path: rule, Scopes: []string{"admin"}})
		_, got := api.CheckScopes("read", match.Request{Method: "GET", URL: url, ContextRemoved: true})
		assert.Equal(t, match.InsufficientScope, got, rule)
	}
}

func TestAnotherSpellingOfAnOpenPathNeedsTheRightsOfAWiderRule(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ open, guarded, plain, other string }{
		{"/docs", "/docs/*", "/docs", "/docs/"},
		{"/docs", "/*", "/docs", "/docs/"},
		{"/docs", "/docs/{id}", "/docs", "/docs/"},
		{"/docs", "/{folder}/*", "/docs", "/docs/"},
		{"/docs/{id}", "/docs/*", "/docs/1", "/docs/1/"},
		{"/docs/", "/*", "/docs/", "/docs"},
		{"/docs", "/*", "/docs", "/d%6fcs"},
		{"/users/@me", "/*", "/users/@me", "/users/%40me"},
		{"/users/{id}", "/*", "/users/a%40b", "/%75sers/a"},
		{"/users/@me", "/users/{id}", "/users/@me", "/%75sers/%40me"},
		{"/a!/@me", "/a!/{id}", "/a!/@me", "/a%21/%40me"},
		{"/users/!me", "/users/{id}", "/users/!me", "/%75sers/%21me"},
		{"/", "/*", "/", "/a"},
	} {
		api := mustBuildTable(t, nil, []match.API{{Name: "docs", Operations: []match.Operation{
			{Path: c.open, Public: true}, {Path: "/pub/*", Public: true}, {Path: c.guarded, Scopes: []string{"admin"}},
		}}}).API("default", "docs")
		assert.True(t, api.IsPublic(match.Request{Method: "GET", URL: c.plain}), c)
		assert.False(t, api.IsPublic(match.Request{Method: "GET", URL: c.other}), c)
		_, verdict := api.CheckScopes("admin", match.Request{Method: "GET", URL: c.other})
		assert.Equal(t, match.Allowed, verdict, c)
	}
}

func TestARuleForAOperationHasNoQuery(t *testing.T) {
	t.Parallel()
	assert.ErrorContains(t, (&match.MCPRule{Method: "resources/read", Name: "db://hr/doc?pay"}).Check(), "query")
}

func TestNoAPITakesAPathWithADotSegment(t *testing.T) {
	t.Parallel()
	for _, api := range []match.API{
		{Name: "orders"}, {Name: "orders", Context: "/orders"}, {Name: "orders", Operations: []match.Operation{{Path: "/*"}}},
	} {
		api := mustBuildTable(t, nil, []match.API{api}).API("default", "orders")
		for url, want := range map[string]match.Verdict{
			"/orders/a..b/.c%2Fd?e=/../": match.Allowed,
			"/orders/a/../b":             match.AmbiguousPath,
			"/orders/a/.":                match.AmbiguousPath,
			"/orders/a%2F%2E%2E%2Fb":     match.AmbiguousPath,
			"/orders/a/..;c/b":           match.AmbiguousPath,
		} {
			_, got := api.CheckScopes("", match.Request{Method: "GET", URL: url})
			assert.Equal(t, want, got, url)
			assert.Equal(t, want == match.Allowed, api.AllowsPreflight(match.Request{URL: url}), url)
		}
	}
}

func TestAnOverrideThatIsNoMethodMatchesNoOperation(t *testing.T) {
	t.Parallel()
	api := mustBuildTable(t, nil, []match.API{{Name: "items", Operations: []match.Operation{
		{Path: "/*"}, {Method: "DELETE", Path: "/*", Scopes: []string{"admin"}},
	}}}).API("default", "items")
	for override, want := range map[string]match.Verdict{"put": match.Allowed, "PUT!": match.UnknownOperation} {
		_, got := api.CheckScopes("", match.Request{Method: "POST", Override: override, URL: "/1"})
		assert.Equal(t, want, got, override)
	}
}

func TestAMethodThatABackendMayNotKnowNeedsTheRuleForAnyMethod(t *testing.T) {
	t.Parallel()
	api := mustBuildTable(t, nil, []match.API{{Name: "shop", Operations: []match.Operation{
		{Method: "GET", Path: "/items", Public: true}, {Path: "/*", Scopes: []string{"admin"}},
		{Method: "GET", Path: "/health", Public: true}, {Method: "HEAD", Path: "/health", Public: true},
	}}}).API("default", "shop")
	for request, isOpen := range map[match.Request]bool{
		{Method: "GET", URL: "/items"}: true, {Method: "HEAD", URL: "/health"}: true, {Method: "GET", Override: "get", URL: "/items"}: true,
		{Method: "get", URL: "/items"}: false, {Method: "HEAD", URL: "/items"}: false, {Method: "head", URL: "/health"}: false,
	} {
		assert.Equal(t, isOpen, api.IsPublic(request), "%v", request)
		_, verdict := api.CheckScopes("admin", request)
		assert.Equal(t, match.Allowed, verdict, "%v", request)
	}
}
