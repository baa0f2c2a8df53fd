package integration

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestScopeRoleAndGroupLifeCycle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	role := w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk","description":"Takes orders"}`)
	assert.Equal(t, "clerk", role["name"], "role")
	assert.Equal(t, "Takes orders", role["description"], "role")
	assert.NotNil(t, role["created_at"], "role")
	w.expectJSON(201, "POST", "/admin/v1/groups", `{"name":"staff","roles":["clerk"]}`)

	resp := w.call("POST", "/admin/v1/scopes", `{"name":"orders:read","display_name":"Read orders","roles":["clerk"]}`)
	require.Equal(t, 201, resp.status, "%v %s", resp.header, resp.body)
	require.Equal(t, "/admin/v1/scopes/orders:read", resp.header.Get("Location"))
	require.NotEmpty(t, resp.header.Get("Etag"))
	w.expectJSON(201, "POST", "/admin/v1/scopes", `{"name":"orders","includes":["orders:read"]}`)

	w.expectProblem(400, "invalid_request", "includes", "PATCH", "/admin/v1/scopes/orders:read", `{"includes":["orders"]}`)
	w.expectProblem(400, "invalid_request", "includes", "PATCH", "/admin/v1/scopes/orders:read", `{"includes":["nothing"]}`)
	w.expectProblem(400, "invalid_request", "roles", "PATCH", "/admin/v1/scopes/orders:read", `{"roles":["nobody"]}`)
	w.expectProblem(400, "invalid_request", "name", "PATCH", "/admin/v1/scopes/orders:read", `{"name":"other"}`)
	w.expectProblem(400, "invalid_request", "name", "POST", "/admin/v1/scopes", `{"name":"a b"}`)
	w.expectProblem(400, "invalid_request", "name", "POST", "/admin/v1/roles", `{}`)
	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/scopes", `{"name":"orders"}`)

	patched := w.expectJSON(200, "PATCH", "/admin/v1/scopes/orders:read", `{"description":"All","display_name":null}`)
	assert.Equal(t, "All", patched["description"], "patched")
	assert.Nil(t, patched["display_name"], "patched")
	assert.Len(t, patched["roles"].([]any), 1, "patched")
	w.expectProblem(412, "precondition_failed", "If-Match", "PUT", "/admin/v1/scopes/orders:read", `{}`, "If-Match", resp.header.Get("Etag"))

	w.expectProblem(409, "in_use", "", "DELETE", "/admin/v1/roles/clerk", "")
	w.expectProblem(409, "in_use", "", "DELETE", "/admin/v1/scopes/orders:read", "")
	resp = w.call("DELETE", "/admin/v1/roles/clerk?force=true", "")
	assert.Equal(t, 204, resp.status, "by force: %s", resp.body)
	got := w.expectJSON(200, "GET", "/admin/v1/scopes/orders:read", "")
	assert.Len(t, got["roles"].([]any), 1, "the scope was opened")

	put := w.expectJSON(200, "PUT", "/admin/v1/scopes/orders:read", `{"name":"orders:read"}`)
	assert.Nil(t, put["roles"], "put")
	assert.Nil(t, put["description"], "put")

	for _, path := range []string{"/admin/v1/scopes/orders", "/admin/v1/scopes/orders:read", "/admin/v1/groups/staff"} {
		resp := w.call("DELETE", path, "")
		assert.Equal(t, 204, resp.status, "%s: %s", path, resp.body)
		for _, method := range []string{"GET", "PUT", "PATCH", "DELETE"} {
			body := ""
			if method[0] == 'P' {
				body = "{}"
			}
			w.expectProblem(404, "not_found", "", method, path, body)
		}
	}
}

// TestServerFieldsOfScopesCannotBeSet checks that a request cannot set server-managed fields.
func TestServerFieldsOfScopesCannotBeSet(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, member := range []string{"tenant", "generation", "created_at", "id"} {
		w.expectProblem(400, "invalid_request", member, "POST", "/admin/v1/scopes", `{"name":"x","`+member+`":1}`)
	}
}

// TestNamesWithASlashAreEncodedInPaths checks that such a name appears in a path as "~" followed by its base64url
// encoding.
func TestNamesWithASlashAreEncodedInPaths(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, name := range []string{"https://api.example/read", "~x", "..", "a%2Fb"} {
		resp := w.call("POST", "/admin/v1/scopes", `{"name":"`+name+`"}`)
		at := resp.header.Get("Location")
		require.Equal(t, 201, resp.status, "%s: %s", name, resp.body)
		assert.Equal(t, name, w.expectJSON(200, "GET", at, "")["name"], "%s at %s", name, at)
		coded := "/admin/v1/scopes/~" + base64.RawURLEncoding.EncodeToString([]byte(name))
		resp = w.call("DELETE", coded, "")
		assert.Equal(t, 204, resp.status, "%s: %s", coded, resp.body)
	}
	w.expectProblem(400, "invalid_request", "name", "GET", "/admin/v1/scopes/~!", "")
}

// TestScopesStayInTheirTenant checks that a tenant cannot read or change another tenant's scopes.
func TestScopesStayInTheirTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/scopes", `{"name":"theirs"}`)
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/scopes/theirs", "")
	page := w.call("GET", "/admin/v1/scopes?limit=1", "")
	assert.NotContains(t, string(page.body), "theirs", "another tenant's scopes")
}

func TestTenantSettingsAreStoredAndValidated(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const at = "/t/acme/admin/v1/tenants/acme"
	got := w.expectJSON(200, "PATCH", at, `{"refresh_token_lifetime":"24h","refresh_grace":0,"scope_patterns":["device_.*"],"narrow_scopes":true,
		"refuse_unknown_scopes":true,"grant_types":["client_credentials"],"allow_never_expires":true}`)
	assert.Equal(t, 86400.0, got["refresh_token_lifetime"])
	assert.Equal(t, 0.0, got["refresh_grace"])
	assert.Equal(t, true, got["narrow_scopes"])
	assert.Equal(t, true, got["allow_never_expires"])
	assert.Equal(t, "ACME", got["display_name"])

	got = w.expectJSON(200, "PATCH", at, `{"refresh_grace":null,"grant_types":null}`, "Authorization", "Bearer "+acmeToken)
	_, ok := got["refresh_grace"]
	assert.False(t, ok)
	assert.Nil(t, got["grant_types"])
	assert.Equal(t, 86400.0, got["refresh_token_lifetime"])

	got = w.expectJSON(200, "PATCH", at, `{"claim_rules":[{"claim":"office","source":"attribute:office"}]}`)
	rules, _ := got["claim_rules"].([]any)
	assert.Len(t, rules, 1, "%v", got)
	w.expectProblem(400, "invalid_client_metadata", "claim_rules", "PATCH", at, `{"claim_rules":[{"claim":"sub","source":"email"}]}`)
	w.expectProblem(400, "invalid_request", "claim_rules", "PATCH", at, `{"claim_rules":[{"claim":"a","source":"email","x":1}]}`)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"claims","claim_rules":[{"claim":"roles","source":"roles"}]}`)
	w.expectProblem(400, "invalid_client_metadata", "claim_rules", "PATCH", "/admin/v1/clients/claims", `{"claim_rules":[{"claim":"scope","source":"roles"}]}`)

	got = w.expectJSON(200, "PATCH", at, `{"refresh_token_lifetime":-1,"user_access_token_lifetime":"10m","refresh_token_rotation":false,"require_pushed_authorization_requests":true,
		"require_pkce":true,"require_signed_request_object":true,"dpop_bound_access_tokens":true}`, "Authorization", "Bearer "+acmeToken)
	assert.Equal(t, -1.0, got["refresh_token_lifetime"])
	assert.Equal(t, 600.0, got["user_access_token_lifetime"])
	assert.Equal(t, false, got["refresh_token_rotation"])
	assert.Equal(t, true, got["require_pushed_authorization_requests"])
	assert.Equal(t, true, got["require_pkce"])
	assert.Equal(t, true, got["require_signed_request_object"])
	assert.Equal(t, true, got["dpop_bound_access_tokens"])

	w.expectProblem(400, "invalid_request", "refresh_token_lifetime", "PATCH", at, `{"allow_never_expires":false}`)
	w.expectJSON(200, "PATCH", at, `{"allow_never_expires":false,"refresh_token_lifetime":null,"refresh_token_rotation":null}`)
	for _, field := range []string{"access_token_lifetime", "user_access_token_lifetime", "refresh_token_lifetime"} {
		w.expectProblem(400, "invalid_request", field, "PATCH", at, `{"`+field+`":-1}`, "Authorization", "Bearer "+acmeToken)
		w.expectProblem(400, "invalid_client_metadata", field, "POST", "/t/acme/admin/v1/clients", `{"client_id":"endless","`+field+`":-1}`)
	}

	w.expectProblem(403, "insufficient_scope", "", "PATCH", at, `{"allow_never_expires":true}`, "Authorization", "Bearer "+acmeToken)
	w.expectProblem(404, "not_found", "", "PATCH", "/admin/v1/tenants/default", `{"narrow_scopes":true}`, "Authorization", "Bearer "+acmeToken)
	w.expectProblem(404, "not_found", "", "PATCH", "/admin/v1/tenants/nobody", `{}`)

	for field, input := range map[string]string{
		"scope_patterns": `["(a"]`, "grant_types": `["magic"]`, "refresh_token_lifetime": `0`, "id_token_lifetime": `-1`,
		"narrow_scopes": `"yes"`, "id": `"other"`, "generation": `1`, "longest_lifetime": `1`,
	} {
		w.expectProblem(400, "invalid_request", field, "PATCH", at, `{"`+field+`":`+input+`}`)
	}
}

// TestNamesOfScopesCannotLeaveTheirQuotes checks that scope names, which appear in challenges, cannot
// contain characters that end a quoted string or header (RFC 6749 §3.3).
func TestNamesOfScopesCannotLeaveTheirQuotes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, input := range []string{`a\"b`, `a\\b`, `a\r\nX: y`, `a\nb`, `a\tb`, `a\u0000b`, `a\u007fb`, `aéb`, `a b`, ``} {
		w.expectProblem(400, "invalid_request", "name", "POST", "/admin/v1/scopes", `{"name":"`+input+`"}`)
		if input == "" || input == "a b" { // none, and two
			continue
		}
		resp := w.call("POST", "/admin/v1/clients", `{"client_id":"c","scope":"`+input+`","grant_types":["client_credentials"]}`)
		assert.Equal(t, 400, resp.status, "a client's scope %q: %s", input, resp.body)
	}
}
