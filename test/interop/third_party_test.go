package interop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// scenario drives a node, a gateway and a third-party server as an administrator, a developer and an API
// caller.
type scenario struct {
	t            *testing.T
	api, gateway proc.API
	proxy        string // the URL of the gateway's reverse proxy

	namesAudience bool // the check has asked for one
}

func newScenario(t *testing.T) *scenario {
	s := start(t)
	calls := proc.NewHTTP()
	credential := filepath.Join(t.TempDir(), "gateway")
	require.NoError(t, os.WriteFile(credential, []byte(s.GatewayCredential+"\n"), 0o600))
	bin := testsuite.Keyraft(t)
	p, err := proc.Start(proc.Spec{
		Bin: bin, Args: []string{
			"gateway", "--nodes", s.URL, "--credential-file", credential, "--name", "edge", "--listen", "127.0.0.1:0", "--allow-unnamed-api",
			"--proxy-listen", "127.0.0.1:0", "--allow-backend", "http://127.0.0.1:*",
		},
		Log: filepath.Join(t.TempDir(), "gateway.log"),
	})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	ready, err := p.AwaitReady(t.Context())
	require.NoError(t, err)
	var listeners struct {
		Proxy string `json:"proxy_listen"`
	}
	require.NoError(t, json.Unmarshal([]byte(ready.Line), &listeners))
	return &scenario{
		t: t, api: proc.API{Base: s.URL, Token: s.AdminToken, HTTP: calls}, gateway: proc.API{Base: "http://" + ready.Listen, HTTP: calls},
		proxy: "http://" + listeners.Proxy,
	}
}

func (s *scenario) do(method, path string, body, into any) {
	s.t.Helper()
	require.NoError(s.t, s.api.Write(s.t.Context(), method, path, body, into), "%s %s", method, path)
}

// validateToken returns the gateway's result for a token at an API.
func (s *scenario) validateToken(ctx context.Context, token, api string) (status int, reason string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.gateway.Base+"/validate", nil)
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	if api != "" {
		req.Header.Set("X-Keyraft-Api", api)
	}
	resp, err := s.gateway.HTTP.Do(req)
	if err != nil {
		return 0, "", err
	}
	return resp.StatusCode, resp.Header.Get("X-Keyraft-Reason"), resp.Body.Close()
}

// awaitStatus waits until the gateway returns want. Changes reach the gateway with a short delay, but a new key of the
// third party can take 35 seconds if another unknown key was looked up just before.
func (s *scenario) awaitStatus(what, token, api string, want int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	err := proc.RetryUntil(ctx, what, func(ctx context.Context) error {
		status, reason, err := s.validateToken(ctx, token, api)
		if err == nil && status != want {
			err = fmt.Errorf("the gateway says %d %s, want %d", status, reason, want)
		}
		return err
	})
	require.NoError(s.t, err)
}

// appKey is an application key in the developer API.
type appKey struct {
	ID     string `json:"id"`
	State  string `json:"state"`
	Error  string `json:"error"`
	Client string `json:"consumer_key"`
	Secret string `json:"consumer_secret"`
}

// token requests a token from the third party, as the application would.
func (s *scenario) token(at string, k appKey, scopes []string) (string, error) {
	server := oidc.Server{HTTP: contract.NewHTTP(s.t), Endpoints: keymanagers.Endpoints{Token: at}}
	token, err := server.Token(s.t.Context(), oidc.Login{ID: k.Client, Secret: seal.Secret(k.Secret)}, scopes, nil)
	return token.AccessToken.Reveal(), err
}

// thirdParty is a server of another vendor.
type thirdParty struct {
	kind       string // connector type
	issuer     string
	connection map[string]any // connection settings
	scopes     []string       // the application's scopes; nil if it needs none
	// rotate switches to a new signing key and reports whether the old key stays published.
	rotate func(t *testing.T) (published bool)
}

// testLifecycle tests a third-party key manager from discovery to the deletion of its last client.
func (s *scenario) testLifecycle(p thirdParty) {
	t, ctx := s.t, s.t.Context()
	var manager map[string]any
	s.do(http.MethodPost, "/admin/v1/key-managers/discover",
		map[string]any{"url": p.issuer + "/.well-known/openid-configuration", "type": p.kind}, &manager)
	for _, only := range []string{"recognised", "warnings"} {
		delete(manager, only)
	}
	at := manager["endpoints"].(map[string]any)["token"].(string)
	manager["name"], manager["connection"] = "corp", p.connection
	s.do(http.MethodPost, "/admin/v1/key-managers", manager, nil)
	var report []struct {
		Step, Detail string
		OK           bool
	}
	s.do(http.MethodPost, "/admin/v1/key-managers/corp/check", nil, &report)
	for _, line := range report {
		if !line.OK && !strings.Contains(line.Detail, "http:") { // loopback has no TLS
			t.Errorf("check, %s: %s", line.Step, line.Detail)
		}
	}

	var app struct{ ID string }
	s.do(http.MethodPost, "/devportal/v1/applications", map[string]any{"name": "orders"}, &app)
	keys := "/devportal/v1/applications/" + url.PathEscape(app.ID) + "/keys"
	var k appKey
	s.do(http.MethodPost, keys, map[string]any{
		"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": p.scopes,
	}, &k)
	require.Equal(t, "created", k.State, "a key at the third party: %q", k.Error)
	require.NotEmpty(t, k.Client, "a key at the third party")
	require.NotEmpty(t, k.Secret, "a key at the third party")
	token, err := s.token(at, k, p.scopes)
	require.NoError(t, err)
	s.awaitStatus("the third party's token is taken", token, "", http.StatusNoContent)

	s.do(http.MethodPost, "/admin/v1/apis", map[string]any{
		"name": "orders", "subscription": "open", "context": "/orders", "key_managers": []string{"resident"},
	}, nil)
	s.awaitStatus("not at an API of another key manager", token, "orders", http.StatusForbidden)
	s.do(http.MethodPut, "/admin/v1/apis/orders",
		map[string]any{"name": "orders", "subscription": "open", "context": "/orders", "key_managers": []string{"corp"}}, nil)
	s.awaitStatus("at its own API", token, "orders", http.StatusNoContent)

	s.testKeyRotation(p, at, k)

	old := k
	s.do(http.MethodPost, keys+"/"+url.PathEscape(k.ID)+"/regenerate-secret", nil, &k)
	if _, err := s.token(at, old, p.scopes); err == nil {
		t.Error("the old secret is still taken")
	}
	token, err = s.token(at, k, p.scopes)
	require.NoError(t, err, "the new secret")
	s.awaitStatus("a token of the new secret", token, "orders", http.StatusNoContent)
	s.do(http.MethodPost, "/admin/v1/revocations", map[string]any{"client_id": k.Client, "key_manager": "corp"}, nil)
	s.awaitStatus("revoked with its client", token, "orders", http.StatusUnauthorized)

	assert.NoError(t, s.api.Write(ctx, http.MethodDelete, keys+"/"+url.PathEscape(k.ID), nil, nil), "delete the key")
	_, err = s.token(at, k, p.scopes)
	assert.Error(t, err, "the client is still there after its key was deleted")
	s.testTenantDeletion(p, manager, at)
}

// testTenantDeletion checks that deleting a tenant deletes its client at the third party.
func (s *scenario) testTenantDeletion(p thirdParty, manager map[string]any, at string) {
	t, ctx := s.t, s.t.Context()
	const tenant, there = "/admin/v1/tenants/leaving", "/t/leaving"

	s.do(http.MethodPost, "/admin/v1/tenants", map[string]any{"id": "leaving"}, nil)
	s.do(http.MethodPost, there+"/admin/v1/key-managers", manager, nil)
	var app struct{ ID string }
	s.do(http.MethodPost, there+"/devportal/v1/applications", map[string]any{"name": "orders"}, &app)
	var k appKey
	s.do(http.MethodPost, there+"/devportal/v1/applications/"+url.PathEscape(app.ID)+"/keys",
		map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": p.scopes}, &k)
	_, err := s.token(at, k, p.scopes)
	require.NoError(t, err, "a client of the tenant that leaves")

	s.do(http.MethodDelete, tenant+"?force=true", nil, nil)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err = proc.RetryUntil(ctx, "the tenant is gone", func(ctx context.Context) error {
		err := s.api.Call(ctx, http.MethodGet, tenant, nil, nil)
		if err == nil {
			return errors.New("it is still there")
		}
		if !strings.Contains(err.Error(), "404") {
			return err
		}
		return nil
	})
	require.NoError(t, err)

	_, err = s.token(at, k, p.scopes)
	assert.Error(t, err, "the client is still there after its tenant was deleted")
}

// testKeyRotation rotates the third party's signing key under load. Tokens must stay valid while their key is
// published.
func (s *scenario) testKeyRotation(p thirdParty, at string, k appKey) {
	t := s.t
	ctx, cancel := context.WithCancel(t.Context())
	old, err := s.token(at, k, p.scopes)
	require.NoError(t, err)
	refused := make(chan error, 1)
	go func() {
		defer close(refused)
		for ctx.Err() == nil {
			if status, reason, err := s.validateToken(ctx, old, "orders"); err == nil && status != http.StatusNoContent {
				refused <- fmt.Errorf("a good token was refused while keys changed: %d %s", status, reason)
				return
			}
		}
	}()
	published := p.rotate(t)
	next, err := s.token(at, k, p.scopes)
	assert.NoError(t, err)
	assert.NotEqual(t, strings.Split(old, ".")[0], strings.Split(next, ".")[0], "the third party still signs with its old key")
	s.awaitStatus("a token of the new key", next, "orders", http.StatusNoContent)
	cancel()
	if err := <-refused; err != nil && published {
		t.Error(err)
	}
}
