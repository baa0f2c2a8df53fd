package api

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/sdk/gateway"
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

func TestBehindAnotherProxyASandboxKeyNeedsAProxyThatRoutesIt(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	f.change(object{"sandbox": true})
	app := f.createApp("Trial")
	f.subscribe("shop", object{"application": path.Base(app), "key_type": "SANDBOX"})
	key := f.As(keyAuth(f.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))))
	credentials := []string{key.askOwnToken(), f.Await(201, "POST", app+"/api-keys", object{"key_type": "SANDBOX"}).Field("key")}

	expect := func(sandboxBackend string, ownProxy, others int) {
		t.Helper()
		f.change(object{"sandbox_backend": sandboxBackend})
		for _, credential := range credentials {
			for where, got := range f.askEverywhere("/shop/1", "Authorization", "Bearer "+credential) {
				want := others
				if where == "proxy" {
					want = ownProxy
				}
				require.Equal(t, want/100, got.Status/100, "%s with the sandbox backend %q: %s", where, sandboxBackend, got.Body)
				if want == 403 {
					assert.Equal(t, "no_sandbox", got.Header.Get("X-Keyraft-Reason"), where)
				}
			}
		}
		f.eachCall(func(what string, got Response) { assert.Less(t, got.Status, 300, what) })
	}
	expect("", 403, 403)
	expect(f.Await(200, "GET", deprecatedAPI, nil).Field("backend")+"/sandbox", 200, 403)
	expect("proxy", 403, 200)
}

func TestThePublicPackageTakesASandboxKeyOnlyWhereThatIsMeant(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"sandbox": true})
	app := b.createApp("Shop")
	tokenOf := func(keyType string) gateway.Request {
		key := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", keyRequest("resident", keyType))))
		return gateway.Request{Token: key.getLedgerToken(), API: "ledger"}
	}
	live, trial := tokenOf("PRODUCTION"), tokenOf("SANDBOX")
	reasonAt := func(g *gateway.Gateway, r gateway.Request) gateway.Reason {
		_, err := g.Validate(t.Context(), r)
		_, errCheck := g.Check(t.Context(), r)
		assert.Equal(t, gateway.ReasonOf(err), gateway.ReasonOf(errCheck))
		if err == nil {
			return ""
		}
		return gateway.ReasonOf(err)
	}

	production := b.startSDKWith(gateway.Config{Instance: "production", Audience: []string{ledger}})
	assert.Empty(t, reasonAt(production, live))
	assert.Equal(t, gateway.NoSandbox, reasonAt(production, trial))
	assert.Equal(t, gateway.NoSandbox, reasonAt(production, gateway.Request{Token: trial.Token}), "without an API")
	assert.Empty(t, reasonAt(b.startSDKWith(gateway.Config{Instance: "sandbox", Sandbox: true}), trial))

	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"sandbox_backend": "proxy"})
	assert.Empty(t, reasonAt(b.startSDK(), trial))
}
