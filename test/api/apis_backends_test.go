package api

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
)

// runGateway runs "keyraft gateway" with these further flags, and returns clients of its listeners by their settings.
func (s *fixture) runGateway(flags map[string]string) map[string]*Client {
	return s.runGatewayLoggingTo(io.Discard, flags)
}

func (s *fixture) runGatewayLoggingTo(log io.Writer, flags map[string]string) map[string]*Client {
	t := s.t
	flags["credential-file"] = s.writeFile(s.create("gateways", object{"name": "edge-" + strings.ToLower(rand.Text())})["credential"].(string))
	flags["nodes"], flags["listen"] = s.node.URL, "127.0.0.1:0"
	flags["shutdown-delay"] = "0s"
	cfg, _, err := config.LoadGateway(config.Sources{Flags: flags})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	out, in := io.Pipe()
	done := make(chan error, 1)
	go func() { done <- gatewayserver.Run(ctx, cfg, process.Process{Stdout: in, Stderr: log}) }()
	t.Cleanup(func() {
		cancel()
		assert.NoError(t, <-done)
	})
	var addresses map[string]string
	require.NoError(t, json.NewDecoder(out).Decode(&addresses))
	clients := map[string]*Client{}
	for setting, address := range addresses {
		clients[setting] = NewClient(t, "http://"+address, "")
	}
	clients["listen"].Await(200, "GET", "/readyz", nil)
	return clients
}

func (s *fixture) writeFile(content string) string {
	file := filepath.Join(s.t.TempDir(), "file")
	require.NoError(s.t, os.WriteFile(file, []byte(content), 0o600))
	return file
}

// startBackend returns the URL of a server that answers with its name, the path and the credential that it got.
func startBackend(t *testing.T, name string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, name, " ", r.URL.Path, " ", r.Header.Get("Authorization"))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestAnAPIWarnsOfABackendThatNoGatewayAllows(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	allowed := startBackend(t, "allowed")
	warnings := func(name string) string {
		return fmt.Sprint(s.Expect(200, "GET", "/admin/v1/apis/"+name, nil).JSON["warnings"])
	}
	for name, backend := range map[string]string{"near": allowed, "far": "http://far.example", "replaced": "http://replaced.example"} {
		s.create("apis", object{"name": name, "context": "/" + name, "backend": backend})
	}
	assert.NotContains(t, warnings("far"), "gateway", "there is no reverse proxy yet")

	s.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": allowed, "backend": "replaced=" + allowed})
	assert.Contains(t, warnings("far"), "backend: no running gateway allows this address")
	assert.NotContains(t, warnings("near"), "gateway")
	assert.NotContains(t, warnings("replaced"), "gateway")

	s.Expect(200, "PATCH", "/admin/v1/apis/near", object{"sandbox": true, "sandbox_backend": "http://far.example"})
	assert.Contains(t, warnings("near"), "sandbox_backend: no running gateway allows this address")
}

// getCurrent returns the body of a proxied call, or else the reason for its refusal, once the gateways know all earlier changes.
func (s *fixture) getCurrent(proxy *Client, path string) string {
	s.t.Helper()
	s.awaitTenantReceipt()
	got := proxy.Send("GET", path, nil)
	if got.Status != 200 {
		return got.Header.Get("X-Keyraft-Reason")
	}
	return got.Body
}

func TestTheProxyServesAllowedBackendsWithoutARestart(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	one, two, other := startBackend(t, "one"), startBackend(t, "two"), startBackend(t, "other")
	proxy := s.runGateway(map[string]string{
		"proxy-listen": "127.0.0.1:0", "allow-backend": one + "," + two, "backend": "stock=" + other,
		"backend-credential-file": one + "=" + s.writeFile("wide") + "," + one + "/v2=" + s.writeFile("narrow"),
	})["proxy_listen"].As("Bearer " + ownToken(s.createMachine("shop", object{}), ""))
	s.create("apis", object{"name": "orders", "context": "/orders", "subscription": "open"})
	assert.Equal(t, "unknown_api", s.getCurrent(proxy, "/orders/5"), "without a backend")

	for _, step := range []struct{ backend, want string }{
		{one, "one /orders/5 Bearer wide"}, {one + "/v2", "one /v2/5 Bearer narrow"}, {two, "two /orders/5 "}, {other, "unknown_api"},
	} {
		s.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"backend": step.backend})
		assert.Equal(t, step.want, s.getCurrent(proxy, "/orders/5"))
	}

	s.create("apis", object{"name": "stock", "context": "/stock", "subscription": "open", "backend": one})
	assert.Equal(t, "other /stock/5 ", s.getCurrent(proxy, "/stock/5"), "the flag overrides the record")

	s.create("apis", object{"name": "trial", "context": "/trial", "subscription": "open", "sandbox": true, "sandbox_backend": two})
	assert.Equal(t, "backend_down", s.getCurrent(proxy, "/trial/5"), "a production key at an API that has only a sandbox")

	s.Expect(400, "PATCH", "/admin/v1/apis/orders", object{"backend": "orders:3000"})
	s.Expect(400, "POST", "/admin/v1/apis", object{"name": "bare", "backend": one})
}

func TestADevelopersAPIWaitsForAnAdministrator(t *testing.T) {
	t.Parallel()
	const orders, confirmation = "/admin/v1/apis/orders", "/admin/v1/apis/orders/confirmation"
	s := newFixture(t)
	ann := s.createAPIDeveloper("ann")
	one, two := startBackend(t, "one"), startBackend(t, "two")
	proxy := s.runGateway(map[string]string{
		"proxy-listen": "127.0.0.1:0", "allow-backend": "http://127.0.0.1:*",
		"backend": "model=" + startBackend(t, "model"), "backend-credential-file": "model=" + s.writeFile("paid"),
	})["proxy_listen"].As("Bearer " + ownToken(s.createMachine("shop", object{}), ""))

	open := []object{{"path": "/*", "public": true}}
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "model", "context": "/model", "subscription": "open", "operations": open})
	assert.Equal(t, "api_disabled", s.getCurrent(proxy, "/model/5"), "she has taken the name of a backend")

	made := ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "orders", "context": "/orders", "subscription": "open", "backend": one})
	assert.Equal(t, true, made.JSON["unconfirmed"])
	assert.Equal(t, "unknown_api", s.getCurrent(proxy, "/orders/5"))
	ann.Expect(403, "POST", confirmation, nil)
	s.Expect(200, "PATCH", orders, object{"description": "Tea"})
	ann.Expect(204, "DELETE", orders, nil)
	ann.Expect(200, "POST", orders+"/undelete", nil)
	ann.Expect(200, "PATCH", orders, object{"enabled": true})
	assert.Equal(t, "unknown_api", s.getCurrent(proxy, "/orders/5"), "after an administrator's edit, and the way through the bin")
	assert.Contains(t, s.Expect(200, "GET", "/admin/v1/apis?unconfirmed=true", nil).Body, `"name":"orders"`)
	s.Expect(200, "POST", confirmation, nil)
	assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/apis?unconfirmed=true", nil).Body, `"name":"orders"`)
	const before = "one /orders/5 "
	require.Equal(t, before, s.getCurrent(proxy, "/orders/5"))

	ann.Expect(200, "PATCH", orders, object{"backend": two})
	s.Expect(200, "PATCH", orders+"?discard_draft=true", object{"sandbox": true, "sandbox_backend": one})
	assert.Equal(t, before, s.getCurrent(proxy, "/orders/5"), "after an administrator's edit of the other backend")
	s.Expect(200, "PATCH", orders, object{"backend": one, "sandbox": false, "sandbox_backend": nil})

	ann.Expect(201, "POST", "/admin/v1/scopes", object{"name": "orders:read", "api": "orders"})
	for _, step := range []struct {
		change, undo object
		want         string
	}{
		{object{"backend": two}, object{"backend": one}, "two /orders/5 "},
		{object{"context": "/internal"}, object{"context": "/orders"}, "unknown_api"},
		{object{"audience": "https://orders.example"}, object{"audience": nil}, "wrong_audience"},
		{object{"operations": []object{{"path": "/*", "scopes": []string{"orders:read"}}}}, object{"operations": nil}, "insufficient_scope"},
	} {
		assert.Equal(t, true, ann.Expect(200, "PATCH", orders, step.change).JSON["unconfirmed"])
		assert.Nil(t, ann.Expect(200, "PATCH", orders, step.undo).JSON["unconfirmed"], "she has withdrawn %v", step.change)

		ann.Expect(200, "PATCH", orders, step.change)
		s.Expect(200, "PATCH", orders, object{"description": fmt.Sprint(step.change)})
		assert.Equal(t, before, s.getCurrent(proxy, "/orders/5"), "while %v waits", step.change)
		ann.Expect(200, "PATCH", orders, object{"enabled": false})
		assert.Equal(t, "api_disabled", s.getCurrent(proxy, "/orders/5"), "disabling does not wait")
		ann.Expect(200, "PATCH", orders, object{"enabled": true})

		assert.Equal(t, one, s.Expect(200, "GET", orders, nil).Field("backend"))
		assert.Equal(t, false, s.Expect(200, "POST", confirmation, nil).JSON["unconfirmed"])
		assert.Equal(t, step.want, s.getCurrent(proxy, "/orders/5"))
		s.Expect(200, "PATCH", orders, step.undo)
		assert.Equal(t, before, s.getCurrent(proxy, "/orders/5"), "an administrator's own change does not wait")
	}
}

func TestAProxyMustNameTheAPI(t *testing.T) {
	t.Parallel()
	for flag, value := range map[string]string{"log-level": "error", "audience": "*", "allow-unnamed-api": "true"} {
		s := newFixture(t)
		s.create("apis", object{"name": "orders", "subscription": "open"})
		edge := s.runGateway(map[string]string{flag: value})["listen"].As("Bearer " + ownToken(s.createMachine("shop", object{}), ""))
		edge.Expect(204, "GET", "/validate?api=orders", nil)
		if got := edge.Send("GET", "/validate", nil); flag == "log-level" {
			expectChallenge(t, "no API", got, 403, "unknown_api")
		} else {
			assert.Equal(t, 204, got.Status, flag)
		}
	}
}

func TestAnAdministratorSeesTheContextThatSheConfirms(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	ann := s.createAPIDeveloper("ann")
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "tools", "kind": "mcp", "audience": mcp, "context": "/tools"})
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "pay", "context": "/pay/{version}", "version": "v1"})
	s.confirmAPIs("tools", "pay")
	for _, step := range []struct {
		api       string
		change    object
		now, next string
	}{
		{"tools", object{"context": "/internal"}, "/tools", "/internal"},
		{"pay", object{"version": "internal"}, "/pay/v1", "/pay/internal"},
	} {
		path := "/admin/v1/apis/" + step.api
		assert.Contains(t, ann.Expect(200, "PATCH", path, step.change).Body, "the change of context")
		assert.Contains(t, s.waitingChanges(step.api), "context: "+step.now+" -> "+step.next)

		s.confirmAPIs(step.api)
		assert.Empty(t, s.waitingChanges(step.api))
	}
}
