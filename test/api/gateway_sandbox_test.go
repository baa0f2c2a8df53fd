package api

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

func TestSandboxKeysReachOnlyTheSandbox(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL.Path, "|", r.Header.Get("X-Keyraft-Key-Type"), "|", r.Header.Get("Authorization"))
	}))
	defer backend.Close()
	at := func(path string) *url.URL {
		return &url.URL{Scheme: "http", Host: backend.Listener.Addr().String(), Path: path}
	}

	file := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, []byte("live-key"), 0o600))
	credential, err := gatewayserver.LoadCredential(file, "Authorization", slog.Default())
	require.NoError(t, err)

	server, err := gatewayserver.New(gatewayserver.Config{
		Status: b.g.Status,
		Check:  b.g.Check,
		Proxy: &gatewayserver.ProxyConfig{
			Gateway: b.g, Credentials: map[string]*gatewayserver.Credential{"orders": credential},
			Backends: map[string]*url.URL{"orders": at("/o/live"), "stock": at("/s")}, SandboxBackends: map[string]*url.URL{"orders": at("/o")},
		},
	})
	require.NoError(t, err)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = server.ServeProxy(listener) }()
	defer server.Shutdown(t.Context())

	app := b.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "production")
	b.linkAtAcme(app, "SANDBOX", "sandbox")
	for _, name := range []string{"orders", "stock"} {
		b.createOpenAPI(object{"name": name, "context": "/" + name, "subscription": "open", "sandbox": true})
		b.awaitReason("", core.Request{Token: b.partners["acme"].Token("k1", nil), API: name})
	}

	with := func(keyType string) *Client {
		return NewClient(t, "http://"+listener.Addr().String(), "").As("Bearer " + b.partners["acme"].Token("k1", object{"azp": keyType}))
	}
	assert.Equal(t, "/o/live/5|PRODUCTION|Bearer live-key", with("production").Send("GET", "/orders/5", nil).Body)
	assert.Equal(t, "/o/5|SANDBOX|", with("sandbox").Send("GET", "/orders/5", nil).Body)
	assert.Equal(t, "/s/5|PRODUCTION|", with("production").Send("GET", "/stock/5", nil).Body)

	expectChallenge(t, "no backend for the sandbox", with("sandbox").Send("GET", "/stock/5", nil), 403, "no_sandbox")
	expectChallenge(t, "production below the sandbox", with("sandbox").Send("GET", "/orders/live/5", nil), 403, "ambiguous_path")
}
