package httpapi_test

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// TestUnderscoreHeadersDoNotAliasDashedOnes checks that a header name may have an underscore, and that such a
// header never stands for the name with dashes.
func TestUnderscoreHeadersDoNotAliasDashedOnes(t *testing.T) {
	t.Parallel()
	echo := func(c *fasthttp.RequestCtx, _ *state.View) error {
		c.SetBodyString(httpapi.ClientIP(c) + string(c.Request.Header.Peek("Idempotency-Key")))
		return nil
	}
	s := start(t, httpapi.Config{
		Routes: []httpapi.Route{{Method: "GET", Path: "/echo", Serve: echo}}, Proxies: httpapi.Proxies{netip.MustParsePrefix("127.0.0.0/8")},
	})
	for _, header := range []string{
		"SM_USER: alice", "_: 1", "X_Forwarded_For: 192.0.2.1", "X-Forwarded_For: 192.0.2.1", "Idempotency_Key: k",
	} {
		got := sendRaw(t, s.addr, rawRequest("GET /echo HTTP/1.1", "Host: a", header, "", ""), 1)
		require.Len(t, got, 1, header)
		assert.Equal(t, 200, got[0].status, header)
		assert.Equal(t, "127.0.0.1", got[0].body, header)
	}
}

// TestDeclaredLengthIsRejectedWithoutTheBody checks that the response does not wait for a body that never
// comes, and that the body is never read as another request.
func TestDeclaredLengthIsRejectedWithoutTheBody(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{Limits: httpapi.Limits{ReadTimeout: time.Hour}})
	for path, want := range map[string]int{"/oauth2/token": 413, "/admin/v1/clients": 413, "/nowhere": 404, "/plain": 405} {
		for _, length := range []string{"10000000000", "65537"} {
			for _, body := range []string{"", "a=b", "GET /plain HTTP/1.1\r\nHost: a\r\n\r\n"} {
				got := sendRaw(t, s.addr, rawRequest("POST "+path+" HTTP/1.1", "Host: a", "Content-Length: "+length, "", body), 0)
				require.Len(t, got, 1, "%s with %s bytes declared and %q sent", path, length, body)
				assert.Equal(t, want, got[0].status, "%s with %s bytes declared and %q sent", path, length, body)
				assert.True(t, got[0].close, "%s with %s bytes declared and %q sent", path, length, body)
			}
		}
	}
}

// TestBasePathIsOptional checks routes and link prefixes under an issuer with a path.
func TestBasePathIsOptional(t *testing.T) {
	t.Parallel()
	const metadata = "/.well-known/oauth-authorization-server"
	echo := func(c *fasthttp.RequestCtx, _ *state.View) error {
		c.SetBodyString(httpapi.TenantID(c) + " " + httpapi.TenantPrefix(c))
		return nil
	}
	routes := []httpapi.Route{
		{Method: "GET", Path: "/oauth2/jwks", Tenanted: true, Serve: echo},
		{Method: "GET", Path: metadata, Aliases: []string{metadata + "/t/{tenant}"}, Tenanted: true, Serve: echo},
	}

	for issuer, paths := range map[string]map[string]string{
		"https://a/id/v1": {
			"/oauth2/jwks": "default /id/v1", "/id/v1/oauth2/jwks": "default /id/v1",
			"/t/acme/oauth2/jwks": "acme /id/v1/t/acme", "/id/v1/t/acme/oauth2/jwks": "acme /id/v1/t/acme",
			metadata + "/id/v1": "default /id/v1", metadata + "/id/v1/t/acme": "acme /id/v1/t/acme", "/id/v1" + metadata: "default /id/v1",
			"/id/v1x/oauth2/jwks": "", "/id/oauth2/jwks": "", "/id/v1/id/v1/oauth2/jwks": "", "/id/v1": "", metadata + "/id/v1x": "",
		},
		"https://a/oauth2":            {"/oauth2/jwks": "default /oauth2", "/oauth2/oauth2/jwks": "default /oauth2"},
		"https://a/auth/oauth2/token": {"/auth/oauth2/jwks": "default /auth", metadata + "/auth/t/acme/oauth2/token": "acme /auth/t/acme"},
		"https://a":                   {"/oauth2/jwks": "default ", "/auth/oauth2/jwks": "", metadata + "/auth": ""},
	} {
		s := start(t, httpapi.Config{Routes: routes, Issuer: func() string { return issuer }})
		for path, want := range paths {
			got := sendRaw(t, s.addr, rawRequest("GET "+path+" HTTP/1.1", "Host: a", "", ""), 1)
			require.Len(t, got, 1, "issuer %s, path %s", issuer, path)
			if want == "" {
				assert.Equal(t, 404, got[0].status, "issuer %s, path %s", issuer, path)
			} else {
				assert.Equal(t, want, got[0].body, "issuer %s, path %s", issuer, path)
			}
		}
	}
}

// TestUnusedCertificateHeadersAreLogged checks that the log says once why a header was not used, and does not
// quote the header.
func TestUnusedCertificateHeadersAreLogged(t *testing.T) {
	t.Parallel()
	client := &http.Client{}
	defer client.CloseIdleConnections()
	for _, tt := range []struct{ network, value, want string }{
		{"127.0.0.0/8", "Hash=c0ffee", "set cert: true"},
		{"127.0.0.0/8", "CN=c0ffee", "unknown format"},
		{"192.0.2.0/24", "c0ffee", "proxy.trusted"},
	} {
		s := start(t, httpapi.Config{
			Routes: certEchoRoutes(), Proxies: httpapi.Proxies{netip.MustParsePrefix(tt.network)},
			ClientCerts: &httpapi.ClientCerts{Header: "X-Cert"},
		})
		for range 3 {
			assert.Equal(t, "none", fetch(t, client, "http://"+s.addr+"/cert", "X-Cert", tt.value), tt.value)
		}
		log := s.log.String()
		assert.Equal(t, 1, strings.Count(log, tt.want), "%s: %q", tt.value, tt.want)
		assert.Contains(t, log, "header=X-Cert", "%s: %q", tt.value, tt.want)
		assert.NotContains(t, log, "c0ffee", "%s: %q", tt.value, tt.want)
	}
}
