package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// TestRouterUsesOnlyTheRawPath checks that the router uses only the raw path.
func TestRouterUsesOnlyTheRawPath(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})

	tests := []struct {
		name, method, path string
		status             int
		body               string
	}{
		{"a literal path", "GET", "/plain", 200, "default "},
		{"a segment", "GET", "/admin/v1/clients/c1", 200, "default c1"},
		{"a literal segment wins over {id}", "GET", "/admin/v1/clients/all", 200, "the literal one"},
		{"a segment before a literal one", "POST", "/admin/v1/clients/c1/secret", 200, "default c1"},
		{"the literal one falls back to {id}", "POST", "/admin/v1/clients/all/secret", 200, "default all"},
		{"a segment is decoded once", "GET", "/admin/v1/clients/a%20b%C3%A9", 200, "default a bé"},
		{"a tenant's path", "GET", "/t/acme/admin/v1/clients/c1", 200, "acme c1"},
		{"RFC 8414 §3.1 form", "GET", "/.well-known/oauth-authorization-server/t/acme", 200, "acme "},
		{"RFC 8414 form of a reserved tenant", "GET", "/.well-known/oauth-authorization-server/t/default", 404, ""},
		{"default lives at the root only", "GET", "/t/default/admin/v1/clients/c1", 404, ""},
		{"Default", "GET", "/t/Default/admin/v1/clients/c1", 404, ""},
		{"reserved: t", "GET", "/t/t/admin/v1/clients/c1", 404, ""},
		{"reserved: admin", "GET", "/t/admin/admin/v1/clients/c1", 404, ""},
		{"reserved: .well-known", "GET", "/t/.well-known/admin/v1/clients/c1", 404, ""},
		{"Cyrillic letter", "GET", "/t/%D0%B0cme/admin/v1/clients/c1", 404, ""},
		{"raw Cyrillic letter", "GET", "/t/\xd0\xb0cme/admin/v1/clients/c1", 400, ""},
		{"zero-width space", "GET", "/t/acme%E2%80%8B/admin/v1/clients/c1", 404, ""},
		{"64 letters", "GET", "/t/" + strings.Repeat("a", 64) + "/admin/v1/clients/c1", 404, ""},
		{"63 letters", "GET", "/t/" + strings.Repeat("a", 63) + "/admin/v1/clients/c1", 200, strings.Repeat("a", 63) + " c1"},
		{"a domain", "GET", "/t/acme.example/admin/v1/clients/c1", 200, "acme.example c1"},
		{"two dots", "GET", "/t/acme..example/admin/v1/clients/c1", 404, ""},
		{"punycode behind a dot", "GET", "/t/a.xn--acme/admin/v1/clients/c1", 404, ""},
		{"punycode", "GET", "/t/xn--acme/admin/v1/clients/c1", 404, ""},
		{"dot segments", "GET", "/t/acme/../default/", 400, ""},
		{"one dot", "GET", "/./plain", 400, ""},
		{"encoded dots", "GET", "/t/%2e%2e/", 400, ""},
		{"encoded slash", "GET", "/t/acme%2fadmin", 400, ""},
		{"encoded slash in a segment", "GET", "/admin/v1/clients/a%2Fb", 400, ""},
		{"doubled slash", "GET", "//admin", 400, ""},
		{"path parameter", "GET", "/t/acme;x/admin/v1/clients/c1", 400, ""},
		{"backslash", "GET", "/admin\\v1", 400, ""},
		{"encoded backslash", "GET", "/admin/v1/clients/%5c", 400, ""},
		{"double encoding", "GET", "/t/%252e%252e/admin", 400, ""},
		{"upper case", "GET", "/PLAIN", 404, ""},
		{"trailing dot", "GET", "/plain.", 404, ""},
		{"empty tenant", "GET", "/t//plain", 400, ""},
		{"no tenant", "GET", "/t/", 404, ""},
		{"an encoded letter", "POST", "/oauth2/%74oken", 400, ""},
		{"capitals in the token endpoint", "POST", "/OAUTH2/token", 404, ""},
		{"slash after the token endpoint", "POST", "/oauth2/token/", 404, ""},
		{"measured: everything at once", "GET", "/t/acme/..%2f..//admin/%2e%2e/x", 400, ""},
		{"measured: NUL", "GET", "/a%00b", 400, ""},
		{"a malformed escape", "GET", "/admin/v1/clients/%zz", 400, ""},
		{"an escape that ends early", "GET", "/admin/v1/clients/a%2", 400, ""},
		{"a segment that is not UTF-8", "GET", "/admin/v1/clients/%ff", 400, ""},
		{"a fragment", "GET", "/plain#a", 400, ""},
		{"an empty segment", "GET", "/admin/v1/clients/", 404, ""},
		{"nothing there", "GET", "/nothing", 404, ""},
		{"a path that a tenant does not have", "GET", "/t/acme/plain", 404, ""},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := sendOne(t, s.addr, rawRequest(tt.method+" "+tt.path+" HTTP/1.1", "Host: a", "Content-Length: 0", "", ""))
			assert.Equal(t, tt.status, got.status, got.body)
			if tt.status == 200 {
				assert.Equal(t, tt.body, got.body)
			}
		})
	}
}

func TestWrongMethodSaysAllow(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	tests := []struct{ name, line, allow, contentType string }{
		{"the token endpoint wants POST", "GET /oauth2/token?grant_type=client_credentials&client_id=a&client_secret=b", "POST", "application/json"},
		{"a path of two methods names both, and HEAD", "PUT /admin/v1/clients/c1", "DELETE, GET, HEAD", "application/problem+json"},
		{"an unknown method too", "BREW /plain", "GET, HEAD", "application/json"},
		{"OPTIONS too", "OPTIONS /plain", "GET, HEAD", "application/json"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := sendOne(t, s.addr, rawRequest(tt.line+" HTTP/1.1", "Host: a", "", ""))
			assert.Equal(t, 405, got.status)
			assert.Equal(t, tt.allow, got.header.Get("Allow"))
			assert.Equal(t, tt.contentType, got.header.Get("Content-Type"))
		})
	}
}

// TestNotFoundUsesTheErrorFormatOfItsPrefix checks that a 404 uses the error format of routes with the same
// prefix, also under a tenant path.
func TestNotFoundUsesTheErrorFormatOfItsPrefix(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for path, want := range map[string]string{
		"/admin/v1/nothing": "application/problem+json", "/t/acme/admin/v1/nothing": "application/problem+json",
		"/oauth2/nothing": "application/json", "/": "application/json",
	} {
		got := sendOne(t, s.addr, rawRequest("GET "+path+" HTTP/1.1", "Host: a", "", ""))
		assert.Equal(t, 404, got.status, path)
		assert.Equal(t, want, got.header.Get("Content-Type"), path)
		assert.False(t, got.close, path)
	}
}

// TestGateUsesTheErrorFormatOfThePath checks that malformed requests with the admin API's prefix get
// the admin API's error format.
func TestGateUsesTheErrorFormatOfThePath(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for _, tt := range []struct {
		line   string
		status int
		form   string
	}{
		{"PATCH /admin/v1/clients/a%2fb", 400, "application/problem+json"},
		{"PATCH /t/acme/admin/v1/clients/a%2fb", 400, "application/problem+json"},
		{"GET /t/Default/admin/v1/clients/a", 404, "application/problem+json"},
		{"GET /t/a%2fb/admin/v1/clients/a", 400, "application/problem+json"},
		{"GET /admin/../oauth2/token", 400, "application/problem+json"},
		{"GET /admin%2fv1", 400, "application/problem+json"},
		{"GET /admin/v1/clients?a#b", 400, "application/problem+json"},
		{"GET /admin/v1/" + strings.Repeat("a", 9<<10), 414, "application/problem+json"},
		{"GET /administrators/a%2fb", 400, "application/json"},
		{"GET /oauth2/a%2fb", 400, "application/json"},
		{"GET /t/acme/oauth2/a%2fb", 400, "application/json"},
		{"GET /t/admin%2f", 400, "application/json"},
		{"GET //admin", 400, "application/json"},
		{"GET http://evil/admin/v1", 400, "application/json"},
	} {
		got := sendOne(t, s.addr, rawRequest(tt.line+" HTTP/1.1", "Host: a", "", ""))
		assert.Equal(t, tt.status, got.status, "%.60s", tt.line)
		assert.Equal(t, tt.form, got.header.Get("Content-Type"), "%.60s", tt.line)
	}

	for _, header := range []string{"Content_Length: 1", " folded: 1", "Expect: x"} {
		got := sendOne(t, s.addr, rawRequest("GET /admin/v1/clients/a HTTP/1.1", "Host: a", header, "", ""))
		assert.GreaterOrEqual(t, got.status, 400, "%q", header)
		assert.Equal(t, "application/problem+json", got.header.Get("Content-Type"), "%q", header)
	}
}

func TestNewRefusesBadTables(t *testing.T) {
	t.Parallel()
	ok := func(*fasthttp.RequestCtx, *state.View) error { return nil }

	tests := []struct {
		name   string
		routes []httpapi.Route
		detail string
	}{
		{"an unknown method", []httpapi.Route{{Method: "get", Path: "/", Serve: ok}}, "method"},
		{"no handler", []httpapi.Route{{Method: "GET", Path: "/"}}, "Serve"},
		{"a path without a slash", []httpapi.Route{{Method: "GET", Path: "a", Serve: ok}}, "slash"},
		{"the same route twice", []httpapi.Route{{Method: "GET", Path: "/a", Serve: ok}, {Method: "GET", Path: "/a", Serve: ok}}, "twice"},
		{"the same pattern under two names",
			[]httpapi.Route{{Method: "GET", Path: "/{a}", Serve: ok}, {Method: "PUT", Path: "/{b}", Serve: ok}}, "differently"},
		{"half a pattern", []httpapi.Route{{Method: "GET", Path: "/a{b}", Serve: ok}}, "literal or one"},
		{"a path that the gate refuses", []httpapi.Route{{Method: "GET", Path: "/a//b", Serve: ok}}, "never match a request"},
		{"a path in the tenants' space", []httpapi.Route{{Method: "GET", Path: "/t/a", Serve: ok}}, "Tenanted"},
		{"a segment name twice", []httpapi.Route{{Method: "GET", Path: "/{a}/{a}", Serve: ok}}, "twice"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := httpapi.New(httpapi.Config{Routes: tt.routes, View: nilView})
			assert.ErrorContains(t, err, tt.detail)
		})
	}

	_, err := httpapi.New(httpapi.Config{})
	assert.Error(t, err, "a configuration without View is accepted")
	_, err = httpapi.New(httpapi.Config{View: nilView, Limits: httpapi.Limits{Body: -1}})
	assert.Error(t, err, "a negative limit is accepted")
}

// TestHooksGetTheRoutePatternNotThePath checks that hooks receive the route pattern, never the requested path.
func TestHooksGetTheRoutePatternNotThePath(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for i := range 20 {
		sendOne(t, s.addr, rawRequest(fmt.Sprintf("BREW%s /admin/v1/clients/c%d?secret=canary%d HTTP/1.1", strings.Repeat("X", i), i, i), "Host: a", "", ""))
		sendOne(t, s.addr, rawRequest(fmt.Sprintf("GET /unknown%d HTTP/1.1", i), "Host: a", "", ""))
	}
	for _, a := range s.seen.all() {
		assert.Contains(t, []string{"", "/admin/v1/clients/{id}"}, a.Route)
		assert.Contains(t, []string{"other", "GET"}, a.Method)
		assert.NotContains(t, fmt.Sprintf("%+v", a), "canary", "the access log sees the query: %+v", a)
	}
}
