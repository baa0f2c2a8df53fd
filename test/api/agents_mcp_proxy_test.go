package api

import (
	"context"
	"io"
	"net"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// createKey creates an application with an API key, and waits for the gateways. It returns the key and its path.
func (f *mcpFixture) createKey(application string, body object) (key, path string) {
	keys := f.acme.createApp(application) + "/api-keys"
	apiKey := f.acme.expectJSON(201, "POST", keys+"?wait=gateways&timeout=30", body)
	return text(apiKey, "key"), keys + "/" + text(apiKey, "id")
}

func (f *mcpFixture) checkAPIKeys(t *testing.T) {
	post := func(body string, header ...string) Response {
		return f.at(t, "proxy_listen").Send("POST", "/mcp", body, append(header, "Host", mcpHost)...)
	}
	reader, _ := f.createKey("reader", object{"apis": []string{"shop"}, "scopes": []string{"orders:read"}, "networks": []string{"127.0.0.1"}})
	r := post(listTools, "ApiKey", reader, "X-API-Key", "secret", "X-Flag-Key", "secret", "X_Flag_Key", "secret")
	got := r.Field("header")
	assert.NotContains(t, got, reader, "a key for the peer's address: %d %s", r.Status, r.Body)
	assert.NotContains(t, got, "secret", "a key for the peer's address")
	assert.Contains(t, got, `"X-Keyraft-Principal":["apikey"]`, "a key for the peer's address")
	plain, _ := f.createKey("plain", object{"apis": []string{"plain"}})
	r = f.at(t, "proxy_listen").Send("GET", "/plain/a", nil, "X-Plain-Key", plain, "X-Flag-Key", plain)
	assert.Equal(t, 200, r.Status, "a key in the API's own header: %s", r.Body)
	assert.NotContains(t, r.Body, plain, "a key in the API's own header")
	remote, _ := f.createKey("remote", object{"apis": []string{"shop"}, "networks": []string{"192.0.2.0/24"}})
	expectChallenge(t, "a forged address", post(listTools, "ApiKey", remote, "X-Forwarded-For", "192.0.2.7"), 403, "wrong_network")

	expectChallenge(t, "a key without the tool's scope", post(deleteOrder, "ApiKey", reader), 403, `scope="orders:read orders:admin"`)
	explanation := f.acme.Await(200, "POST", "/admin/v1/explain",
		object{"token": reader, "api": "shop", "tool": "delete_order", "address": "127.0.0.1"})
	assert.Contains(t, explanation.Field("detail"), "all of these scopes: orders:read, orders:admin", "a node explains %s", explanation.Body)
}

// checkExpiry runs a second proxy, which has a load balancer in front and a clock that the test sets.
func (f *mcpFixture) checkExpiry(t *testing.T) {
	var ahead atomic.Int64
	g, err := core.New(core.Config{
		Nodes: []string{f.node}, CredentialFile: f.credential, Tenant: "acme",
		FailMode: core.FailOpen, // otherwise the step of the clock would end the streams as out of date
		Clock:    core.Clock{Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }},
	})
	require.NoError(t, err)

	backend, err := url.Parse(f.backend)
	require.NoError(t, err)
	s, err := gatewayserver.New(gatewayserver.Config{
		Check: g.Check, Status: g.Status, APIKeyHeaders: g.APIKeyHeaders, TrustedHops: 2,
		Proxy: &gatewayserver.ProxyConfig{Gateway: g, Backends: map[string]*url.URL{"shop": backend}},
	})
	require.NoError(t, err)

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan error, 2)
	go func() { done <- g.Run(t.Context()) }()
	go func() { done <- s.ServeProxy(ln) }()
	t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background())
		cancel() // do not wait for idle connections
		_ = s.Shutdown(ended)
		<-done
		<-done
	})

	second := &mcpFixture{addr: map[string]string{"proxy_listen": ln.Addr().String()}}
	apiKey := f.acme.expectJSON(201, "POST", f.acme.createApp("expiring")+"/api-keys",
		object{"apis": []string{"shop"}, "expires_in": 3600, "networks": []string{"192.0.2.7"}})
	headers := map[string][]string{
		"a token":    {"Authorization", "Bearer " + f.issue("orders:read", mcp)},
		"an API key": {"ApiKey", text(apiKey, "key"), "X-Forwarded-For", "198.51.100.1, 192.0.2.7"},
	}
	ask := func(name string) Response {
		return second.at(t, "proxy_listen").Send("GET", "/mcp", nil, headers[name]...)
	}

	streams := map[string]io.Reader{}
	for name, header := range headers {
		testwait.Until(t, name, func() bool { return ask(name).Status == 200 })
		streams[name] = second.openStream(t, "/mcp", header...)
	}

	ahead.Store(int64(48 * time.Hour))
	for name, stream := range streams {
		expectStreamEnd(t, stream)
		expectChallenge(t, name, ask(name), 401, "expired")
	}
}
