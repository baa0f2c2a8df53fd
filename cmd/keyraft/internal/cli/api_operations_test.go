package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestOnlyItsOwnFlagChangesWhetherAOperationIsForUsers(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.run(0, "api", "create", "shop", "--operation", "GET /me=a", "--users-only", "GET /me", "--create-missing")
	for _, step := range []struct{ flag, value, want string }{
		{"--operation", "GET /me=b", `[{"method":"GET","path":"/me","scopes":["b"],"users_only":true}]`},
		{"--remove-users-only", "GET /me", `[{"method":"GET","path":"/me","scopes":["b"]}]`},
		{"--users-only", "GET /me", `[{"method":"GET","path":"/me","scopes":["b"],"users_only":true}]`},
		{"--replace-operation", "GET /me=a", `[{"method":"GET","path":"/me","scopes":["a"],"users_only":true}]`},
		{"--replace-users-only", "* /b=b", `[{"method":"GET","path":"/me","scopes":["a"]},{"path":"/b","scopes":["b"],"users_only":true}]`},
	} {
		e.run(0, "api", "update", "shop", step.flag, step.value, "--create-missing")
		assert.JSONEq(t, step.want, apitest.ToJSON(e.Expect(200, "GET", "/admin/v1/apis/shop", nil).JSON["operations"]), step.flag)
	}
	e.run(1, "api", "update", "shop", "--users-only", "GET /other").says("has no operation")
}

func TestOriginsAndRatesOutlastAnImportANewVersionAndAnExport(t *testing.T) {
	t.Parallel()
	source := startWatchedNode(t).newEnv(t)
	source.run(2, "api", "create", "shop", "--public", "POST /login=often").says("5/min")
	source.run(0, "api", "create", "shop", "--context", "/shop", "--public", "POST /login=5/min",
		"--allowed-origin", "https://app.example", "--allow-cookies")

	document := filepath.Join(t.TempDir(), "shop.yaml")
	const text = "{openapi: 3.0.3, info: {title: shop, version: '1'}, paths: {/login: {post: {security: []}}}}"
	require.NoError(t, os.WriteFile(document, []byte(text), 0o600))
	source.run(0, "api", "import", document, "--name", "shop", "--yes")
	source.run(0, "api", "new-version", "shop", "shop-v2", "--context", "/v2/shop")

	dir := t.TempDir()
	source.run(0, "export", "--dir", dir)
	target := startWatchedNode(t).newEnv(t)
	target.run(0, "apply", "-f", dir)
	got := target.Expect(200, "GET", "/admin/v1/apis/shop-v2", nil)
	assert.Subset(t, got.JSON, map[string]any{"allowed_origins": []any{"https://app.example"}, "allow_cookies": true})
	assert.Contains(t, got.Body, `"rate_per_address":{"limit":5,"per":"minute"}`)
}

func TestAnExportTrustsNoNewKeyManagerWithADeletedOnesName(t *testing.T) {
	t.Parallel()
	source := startWatchedNode(t).newEnv(t)
	const manager = `{"name":"k","type":"oidc","issuer":"https://k.example","certificates":{"kind":"jwks","value":"https://k.example/jwks"}}`
	source.Expect(201, "POST", "/admin/v1/key-managers", manager)
	source.run(0, "api", "create", "shop", "--key-manager", "k", "--claim-header", "org", "--backend-jwt", "--token-header", "X-Token",
		"--pass-token", "--backend-audience", "urn:shop", "--keep-host", "--backend-timeout", "30s", "--keep-origin", "--encoded-slashes")
	source.Expect(204, "DELETE", "/admin/v1/key-managers/k?force=true&purge=true", nil)
	source.Expect(201, "POST", "/admin/v1/key-managers", manager)
	dir := t.TempDir()
	source.run(0, "export", "--dir", dir)
	target := startWatchedNode(t).newEnv(t)
	target.run(0, "apply", "-f", dir)
	assert.Subset(t, target.Expect(200, "GET", "/admin/v1/apis/shop", nil).JSON, map[string]any{
		"key_managers": []any{}, "enabled": false, "claim_headers": []any{"org"}, "backend_jwt": true, "token_header": "X-Token",
		"pass_token": true, "backend_audience": "urn:shop", "keep_host": true, "backend_timeout": 30.0,
		"keep_origin": true, "encoded_slashes": true,
	})
}

func TestMarkingAnOperationBeyondTheBudgetKeepsItsScopes(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.run(0, "api", "create", "llm", "--operation", "POST /files=a", "--operation", "POST /images beyond-budget=a", "--create-missing")
	e.run(0, "api", "update", "llm", "--operation", "POST /files beyond-budget")
	assert.JSONEq(t, `[{"method":"POST","path":"/files","scopes":["a"],"beyond_budget":true},
		{"method":"POST","path":"/images","scopes":["a"],"beyond_budget":true}]`,
		apitest.ToJSON(e.Expect(200, "GET", "/admin/v1/apis/llm", nil).JSON["operations"]))
}
