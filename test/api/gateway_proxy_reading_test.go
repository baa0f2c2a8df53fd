package api

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// serve replaces the backend until the test ends.
func (f *mcpFixture) serve(t *testing.T, handler http.HandlerFunc) {
	f.handler.Store(&handler)
	t.Cleanup(func() { f.handler.Store(nil) })
}

func TestProxyPassesOnWhatItHasChecked(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "backend", "shop=BACKEND/shop,second=BACKEND/second/,plain=BACKEND,site=BACKEND", "trust-mcp-headers", "true")
	proxy := f.at(t, "proxy_listen")
	token := "Bearer " + f.issue("orders:read", mcp)
	reader := proxy.As(token)

	t.Run("a public API on the same backend", func(t *testing.T) {
		f.acme.Await(201, "POST", "/admin/v1/apis",
			`{"subscription":"open","name":"site","context":"/","operations":[{"path":"/*","public":true,"websocket":true}]}`)
		defer f.acme.Send("DELETE", "/admin/v1/apis/site", nil)
		testwait.Until(t, "the public API", func() bool { return proxy.Send("GET", "/a", nil).Status == 200 })
		for _, path := range []string{"//x/mcp", "///x/plain", "/%5Cx/plain", "/%2570lain", "/a/%252e%252e/plain", "/shop", "/SHOP/"} {
			expectChallenge(t, path, proxy.Send("POST", path, deleteOrder), 403, "ambiguous_path")
		}
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.RequestURI, r.Header.Get("X-Original-URL"))
		})
		got, want := proxy.Send("GET", "/%61/b%2Fc?d=%61", nil, "X-Original-URL", "/shop").Body, "/%61/b%2Fc?d=%61"
		assert.Equal(t, want, got)
		f.serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Upgrade")) })
		assert.Equal(t, "websocket", proxy.Send("GET", "/a", nil, "Connection", "Upgrade", "Upgrade", "websocket").Body)
		assert.Empty(t, proxy.Send("GET", "/a", "a=b", "Connection", "Upgrade", "Upgrade", "websocket").Body, "a handshake has no body")
		f.serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Close) })
		assert.Equal(t, "false", proxy.Send("GET", "/a", nil).Body)
		assert.Equal(t, "true", proxy.Send("POST", "/a", "a=b").Body, "a stranger's body")
		known := proxy.As("Bearer " + f.issue("other:use", mcp+"/plain"))
		for method, closes := range map[string]string{"GET": "true", "DELETE": "true", "POST": "false"} {
			assert.Equal(t, closes, known.Send(method, "/plain/a", "a=b").Body, "%s: Python 3.11's http.server skips no body", method)
		}
		assert.Contains(t, proxy.Send("CONNECT", "/a", nil).Body, "opens a tunnel")
		assert.Contains(t, proxy.Send("connect", "/a", nil).Body, "capital letters")
	})
	t.Run("the host of an MCP server at another API's path", func(t *testing.T) {
		f.acme.Await(201, "POST", "/admin/v1/apis",
			`{"subscription":"open","name":"site","context":"/","kind":"mcp","audience":"https://root.example"}`)
		weak := proxy.As("Bearer " + f.issue("other:use", "https://root.example"))
		testwait.Until(t, "the server", func() bool { // the deletion of the earlier API can cause a 401 too
			return strings.Contains(proxy.Send("GET", "/", nil, "Host", "root.example").Header.Get("WWW-Authenticate"), "root.example")
		})
		expectChallenge(t, "its own path", weak.Send("GET", "/", nil, "Host", "root.example"), 200)
		expectChallenge(t, "the other path", weak.Send("GET", "/plain/users", nil, "Host", "root.example"), 401, "wrong_audience")
	})
	t.Run("resources", func(t *testing.T) {
		for uri, status := range map[string]int{
			"file:///open/a": 200, "file:///staff/pay": 403, "file:/staff/pay": 400, "file://localhost/staff/pay": 400,
		} {
			for _, method := range []string{"resources/read", "resources/subscribe"} {
				expectChallenge(t, method+" "+uri, reader.Send("POST", "/mcp", object{"id": 1, "method": method, "params": object{"uri": uri}}), status)
			}
		}
	})
	t.Run("underscores in the names of headers", func(t *testing.T) {
		expectChallenge(t, "a CGI variable", reader.Send("POST", "/mcp", listTools, "Server_Software", "a"), 401, "invalid_request")
		f.serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Session_id")) })
		assert.Equal(t, "kept", reader.Send("POST", "/mcp", listTools, "session_id", "kept").Body)
	})
	t.Run("trusted headers", func(t *testing.T) {
		f.at(t, "listen").As(token).Expect(204, "GET", "/validate?api=shop", nil, "X-Forwarded-Method", "POST", "X-Forwarded-Uri", "/mcp")
		expectChallenge(t, "a body that the gateway sees", reader.Send("POST", "/mcp", deleteOrder), 403)
	})
	t.Run("locations", func(t *testing.T) {
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", strings.ReplaceAll(r.Header.Get("X-Target"), "HOST", r.Host))
			w.WriteHeader(http.StatusTemporaryRedirect)
		})
		for location, want := range map[string]string{
			"http://HOST/shop/": "/mcp/", "https://HOST/shop/a%2Fb?c#d": "/mcp/a%2Fb?c#d", "//HOST/shop": "/mcp",
			"/shop/a": "/mcp/a", "shop/": "/mcp/",
			"http://HOST/shopping": "/shopping", "http://HOST//evil.example": "/.//evil.example",
			"https://login.example/shop": "https://login.example/shop",
		} {
			assert.Equal(t, want, reader.Send("POST", "/mcp", listTools, "X-Target", location).Header.Get("Location"), location)
		}
	})
	t.Run("redirects for a slash", func(t *testing.T) {
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			if target := map[string]string{"/shop": "/shop/", "/second/": "/second"}[r.URL.Path]; target != "" {
				http.Redirect(w, r, "http://"+r.Host+target, http.StatusTemporaryRedirect)
				return
			}
			body, _ := io.ReadAll(r.Body)
			fmt.Fprint(w, r.Header.Get("X-Keyraft-Subject"), string(body))
		})
		for path, audience := range map[string]string{"/mcp": mcp, "/second": "https://other.example.com/second/"} {
			client := proxy.As("Bearer " + f.issue("orders:read", audience))
			r := client.Send("POST", path, listTools)
			if location := r.Header.Get("Location"); strings.HasPrefix(location, "/") {
				r = client.Send("POST", location, listTools)
			}
			want := "machine" + listTools
			assert.Equal(t, want, r.Body, "%s: %d", path, r.Status)
		}
	})
}
