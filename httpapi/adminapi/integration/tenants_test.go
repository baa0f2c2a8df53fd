package integration

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants"
)

const globex = `{"id":"globex","display_name":"Globex","hosts":["Login.Globex.example"],"settings":{"access_token_lifetime":"10m","narrow_scopes":true}}`

// TestNewTenantHasASigningKey checks that a new tenant has an active signing key before the response is sent.
func TestNewTenantHasASigningKey(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.expectJSON(201, "POST", "/admin/v1/tenants", globex)
	inner, _ := resp["settings"].(map[string]any)
	for member, want := range map[string]any{
		"id": "globex", "display_name": "Globex", "enabled": true, "state": "active", "issuer": issuer + "/t/globex",
		"access_token_lifetime": 600.0, "narrow_scopes": true,
	} {
		assert.Equal(t, want, resp[member], member)
	}
	assert.Equal(t, []any{"login.globex.example"}, resp["hosts"])
	assert.Equal(t, 600.0, inner["access_token_lifetime"])
	keys := w.expectJSON(200, "GET", "/t/globex/admin/v1/keys", "")["items"].([]any)
	require.Len(t, keys, 1, "its keys")
	assert.Equal(t, "ES256", keys[0].(map[string]any)["alg"], "its keys")
	assert.Equal(t, "active", keys[0].(map[string]any)["state"], "its keys")
	w.expectProblem(409, "exists", "id", "POST", "/admin/v1/tenants", `{"id":"globex"}`)
	secondResp := w.expectJSON(201, "POST", "/admin/v1/tenants", `{"id":"once"}`, "Idempotency-Key", "the-same-call")
	retry := w.expectJSON(201, "POST", "/admin/v1/tenants", `{"id":"once"}`, "Idempotency-Key", "the-same-call")
	assert.Equal(t, secondResp["created_at"], retry["created_at"])
}

// TestInvalidTenantsAreRefused checks that invalid tenant IDs and bodies are rejected.
func TestInvalidTenantsAreRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/tenants", globex)
	before := w.fsm.View().Index()

	for _, id := range []string{
		"", "default", "Default", "t", "admin", "well-known", ".well-known", "аcme", "acme\u200b", "caf\u00e9", "cafe\u0301",
		strings.Repeat("a", 300), "xn--80ak6aa92e", "a..b", ".b", "a.", "a.xn--b", "a/b", "-a", "a-", "carbon.super", "api", "oauth2",
	} {
		body, err := json.Marshal(map[string]string{"id": id})
		require.NoError(t, err)
		w.expectProblem(400, "invalid_request", "id", "POST", "/admin/v1/tenants", string(body))
	}

	for _, tt := range []struct{ field, members string }{
		{"id", ``}, {"id", `"id":7`},
		{"hosts", `"id":"new","hosts":["sts.example"]`}, {"hosts", `"id":"new","hosts":["127.0.0.1"]`}, {"hosts", `"id":"new","hosts":["localhost"]`},
		{"hosts", `"id":"new","hosts":["a.example:443"]`}, {"hosts", `"id":"new","hosts":["*.example"]`}, {"hosts", `"id":"new","hosts":["a.example","A.example"]`},
		{"hosts", `"id":"new","hosts":["a.example."]`}, {"hosts", `"id":"new","hosts":["https://a.example"]`},
		{"hosts", `"id":"new","hosts":"a.example"`}, {"hosts", `"id":"new","hosts":["bücher.example"]`},
		{"display_name", `"id":"new","display_name":"a\u202eb"`}, {"display_name", `"id":"new","display_name":"a\nb"`},
		{"display_name", `"id":"new","display_name":"` + strings.Repeat("n", 101) + `"`},
		{"enabled", `"id":"new","enabled":"no"`}, {"settings", `"id":"new","settings":[]`}, {"seq",
			`"id":"new","seq":1`}, {"created_at", `"id":"new","created_at":1`}, {"generation", `"id":"new","settings":{"generation":1}`},
		{"narrow_scopes", `"id":"new","narrow_scopes":true,"settings":{"narrow_scopes":false}`}, {"access_token_signed_response_alg", `"id":"new","settings":{"access_token_signed_response_alg":"none"}`},
		{"branding", `"id":"new","branding":"red"`}, {"css", `"id":"new","branding":{"css":"*{}"}`}, {"branding.accent", `"id":"new","branding":{"accent":"red;}*{"}`},
		{"branding.logo_uri", `"id":"new","branding":{"logo_uri":"javascript:alert(1)"}`}, {"branding.logo_uri", `"id":"new","branding":{"logo_uri":"https://a.example/x'; script-src *"}`},
		{"branding.logo_uri", `"id":"new","branding":{"logo_uri":"https://a.example;script-src/x"}`}, {"branding.name", `"id":"new","branding":{"name":"a\u0000"}`},
	} {
		w.expectProblem(400, "invalid_request", tt.field, "POST", "/admin/v1/tenants", `{`+tt.members+`}`)
	}

	assert.Equal(t, before, w.fsm.View().Index(), "something was written")
	w.expectProblem(409, "taken", "hosts", "POST", "/admin/v1/tenants", `{"id":"new","hosts":["login.globex.example"]}`)
}

// TestTenantsArePatchedAndReplaced checks that PATCH changes the given fields, PUT replaces all fields, and both
// honor the ETag.
func TestTenantsArePatchedAndReplaced(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/tenants", globex)
	const path = "/admin/v1/tenants/globex"
	got := w.expectJSON(200, "PATCH", path, `{"branding":{"accent":"#0A7D32","name":"Globex Login"},"settings":{"refresh_grace":0},"display_name":null}`)
	assert.Equal(t, "globex", got["display_name"])
	assert.Equal(t, 600.0, got["access_token_lifetime"])
	assert.Equal(t, 0.0, got["refresh_grace"])
	assert.Equal(t, "map[accent:#0a7d32 name:Globex Login]", fmt.Sprint(got["branding"]))
	if got = w.expectJSON(200, "PATCH", path, `{"branding":{"accent":null,"background":"#ffffff"}}`); fmt.Sprint(got["branding"]) != "map[background:#ffffff name:Globex Login]" {
		t.Errorf("branding is patched as a whole: %v", got["branding"])
	}
	w.expectProblem(412, "precondition_failed", "If-Match", "PUT", path, `{}`, "If-Match", `"1"`)
	w.expectProblem(400, "invalid_request", "id", "PUT", path, `{"id":"acme"}`)
	got = w.expectJSON(200, "PUT", path, `{"id":"globex","display_name":"G"}`)
	assert.Nil(t, got["access_token_lifetime"])
	assert.Nil(t, got["branding"])
	assert.Equal(t, "[]", fmt.Sprint(got["hosts"]))
	assert.Equal(t, "G", got["display_name"])
	w.expectProblem(404, "not_found", "", "PATCH", "/admin/v1/tenants/nobodys", `{}`)
}

// TestTenantReportsReadOnlyDefaults checks that a single tenant's response reports the defaults for unset settings,
// and that they are read-only.
func TestTenantReportsReadOnlyDefaults(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	got, _ := w.expectJSON(200, "GET", "/admin/v1/tenants/acme", "")["defaults"].(map[string]any)
	for name, want := range map[string]float64{
		"access_token_lifetime": 3600, "refresh_token_lifetime": 2_592_000, "refresh_grace": 10, "id_token_lifetime": 3600,
		"password_min_length": 10, "password_max_length": 1024, "lockout_failures": 10, "lockout_window": 900, "lockout_time": 900,
	} {
		assert.Equal(t, want, got[name], name)
	}
	w.expectProblem(400, "invalid_request", "defaults", "PATCH", "/admin/v1/tenants/acme", `{"defaults":{}}`)
}

// TestTenantAdministratorChangesOnlyTenantSettings checks that a tenant administrator can change only tenant-level
// settings, and only under the tenant's path.
func TestTenantAdministratorChangesOnlyTenantSettings(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/tenants", globex)
	const path = "/t/acme/admin/v1/tenants/acme"
	auth := []string{"Authorization", "Bearer " + acmeToken}
	got := w.expectJSON(200, "PATCH", path, `{"display_name":"Acme Inc."}`, auth...)
	assert.Equal(t, "Acme Inc.", got["display_name"])
	for _, member := range []string{`"enabled":true`, `"hosts":["a.example"]`, `"settings":{"allow_never_expires":true}`} {
		w.expectProblem(403, "insufficient_scope", "", "PATCH", path, `{`+member+`}`, auth...)
	}
	for _, other := range []string{
		"/admin/v1/tenants/acme", "/t/acme/admin/v1/tenants/globex", "/t/acme/admin/v1/tenants/default",
		"/t/globex/admin/v1/tenants/globex", "/t/globex/admin/v1/tenants/acme",
	} {
		w.expectProblem(404, "not_found", "", "GET", other, "", auth...)
		w.expectProblem(404, "not_found", "", "PATCH", other, `{}`, auth...)
	}
	w.expectProblem(404, "not_found", "", "GET", "/t/acme/admin/v1/tenants/globex", "")
}

// TestSuspendedTenantRejectsItsCallers checks that a suspended tenant rejects its own callers, stays readable for
// operators, and can be resumed.
func TestSuspendedTenantRejectsItsCallers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"app"}`)
	for _, off := range [][3]string{{"POST", "/admin/v1/tenants/acme/suspend", ""}, {"PATCH", "/admin/v1/tenants/acme", `{"enabled":false}`}} {
		got := w.expectJSON(200, off[0], off[1], off[2])
		assert.Equal(t, "suspended", got["state"])
		assert.Equal(t, false, got["enabled"])
		w.expectProblem(403, "access_denied", "", "GET", "/t/acme/admin/v1/clients/app", "", "Authorization", "Bearer "+acmeToken)
		w.expectProblem(403, "access_denied", "", "GET", "/t/acme/admin/v1/tenants/acme", "", "Authorization", "Bearer "+acmeToken)
		w.expectJSON(200, "GET", "/t/acme/admin/v1/clients/app", "")
		assert.Equal(t, "active", w.expectJSON(200, "POST", "/admin/v1/tenants/acme/resume", "")["state"])
		w.expectJSON(200, "GET", "/t/acme/admin/v1/clients/app", "", "Authorization", "Bearer "+acmeToken)
	}
}

func TestADeletionsReceiptWaitsForTheTenantsApplications(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t) // nothing erases its tenants
	w.mustApply(&command.PutApplication{Application: &state.Application{Tenant: "acme", Id: "a1", Name: "Shop"}})
	assert.Equal(t, 503, w.call("DELETE", "/admin/v1/tenants/acme?force=true&wait=gateways&timeout=1ms", "").status)
}

// TestTenantAdminTokenLifeCycle checks that tenant admin tokens can be created, listed, used in their tenant and
// revoked, and are shown only once.
func TestTenantAdminTokenLifeCycle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const path = "/admin/v1/tenants/acme/admin-tokens"
	result := w.expectJSON(201, "POST", path, `{"name":"CI","ttl":"1h"}`)
	token, id := result["token"].(string), result["id"].(string)
	endless := w.expectJSON(201, "POST", path, "")
	assert.EqualValues(t, 3600, result["expires_at"].(float64)-result["created_at"].(float64))
	assert.Nil(t, endless["expires_at"])
	assert.NotEqual(t, token, endless["token"])
	auth := []string{"Authorization", "Bearer " + token}
	w.expectJSON(200, "GET", "/t/acme/admin/v1/clients", "", auth...)
	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/clients", "", auth...)
	w.expectProblem(404, "not_found", "", "POST", path, "", auth...)
	list := w.expectJSON(200, "GET", path, "")
	text := fmt.Sprint(list)
	require.Len(t, list["items"].([]any), 2, "the list")
	assert.NotContains(t, text, token, "the list")
	assert.Contains(t, text, "CI", "the list")
	w.expectProblem(404, "not_found", "", "DELETE", "/admin/v1/tenants/default/admin-tokens/"+id, "")
	resp := w.call("DELETE", path+"/"+id, "")
	require.Equal(t, 204, resp.status, "delete: %s", resp.body)
	w.expectProblem(401, "invalid_token", "", "GET", "/t/acme/admin/v1/clients", "", auth...)
	w.expectProblem(400, "invalid_request", "ttl", "POST", path, `{"ttl":0}`)
	w.expectProblem(404, "not_found", "", "POST", "/admin/v1/tenants/nobodys/admin-tokens", "")
}

// TestTenantsAreDeleted checks that deleting a non-empty tenant requires force. The tenant stops working
// immediately, and its ID is free once the leader's cleanup finishes.
func TestTenantsAreDeleted(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"app"}`)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/users", `{"username":"alice","password":"correct horse battery"}`)

	const path = "/admin/v1/tenants/acme"
	resp := w.expectProblem(409, "in_use", "", "DELETE", path, "")
	assert.Contains(t, string(resp.body), `"holds":{"clients":1,"users":1}`)
	w.expectProblem(409, "conflict", "", "DELETE", "/admin/v1/tenants/default?force=true", "")
	w.expectProblem(404, "not_found", "", "DELETE", "/admin/v1/tenants/nobodys", "")

	for range 2 { // repeating the request is allowed
		got := w.expectJSON(202, "DELETE", path+"?force=true", "")
		assert.Equal(t, "deleting", got["state"])
		assert.Equal(t, "map[clients:1 users:1]", fmt.Sprint(got["deletion"].(map[string]any)["remaining"]))
	}

	w.expectProblem(403, "access_denied", "", "GET", "/t/acme/admin/v1/clients", "", "Authorization", "Bearer "+acmeToken)
	w.expectProblem(409, "deleting", "", "POST", path+"/resume", "")
	w.expectProblem(409, "exists", "id", "POST", "/admin/v1/tenants", `{"id":"acme"}`)

	_, err := w.Propose(t.Context(), &command.EraseTenant{Id: "acme", Limit: 1})
	require.NoError(t, err)
	assert.Equal(t, 1.0, w.expectJSON(200, "GET", path, "")["deletion"].(map[string]any)["removed"], "progress")

	require.NoError(t, (&tenants.Eraser{View: w.View, Propose: w.Propose}).Run(t.Context()))
	w.expectProblem(404, "not_found", "", "GET", path, "")
	w.expectProblem(401, "invalid_token", "", "GET", "/t/acme/admin/v1/clients", "", "Authorization", "Bearer "+acmeToken)

	w.expectJSON(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	w.expectProblem(404, "not_found", "", "GET", "/t/acme/admin/v1/clients/app", "")

	w.mustApply(&command.PutTenant{Tenant: &state.Tenant{Id: "empty"}})
	w.expectJSON(202, "DELETE", "/admin/v1/tenants/empty", "")
}

// TestPagingReturnsEachTenantOnce checks that pagination returns each tenant once, even if tenants are added or deleted
// between pages.
func TestPagingReturnsEachTenantOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t) // default and acme
	for _, id := range []string{"b", "aa", "zebra-crossing", "c9", "mno"} {
		w.mustApply(&command.PutTenant{Tenant: &state.Tenant{Id: id}})
	}
	seen := map[string]int{}
	for query := "?limit=2"; query != ""; {
		page := w.expectJSON(200, "GET", "/admin/v1/tenants"+query, "")
		items := page["items"].([]any)
		for _, item := range items {
			seen[item.(map[string]any)["id"].(string)]++
		}
		query = ""
		if next, hasMore := page["next_cursor"].(string); hasMore {
			query = "?limit=2&cursor=" + next
			if len(seen) == 2 { // delete the tenant that the cursor points to
				w.expectJSON(202, "DELETE", "/admin/v1/tenants/"+items[1].(map[string]any)["id"].(string), "")
				require.NoError(t, (&tenants.Eraser{View: w.View, Propose: w.Propose}).Run(t.Context()))
			}
		}
	}
	require.Len(t, seen, 7)
	assert.Equal(t, 1, seen["acme"])
	assert.Equal(t, 1, seen["zebra-crossing"])
	assert.Equal(t, 1, seen["default"])
}

// TestLastOperatorTokenCannotBeDeleted checks that the cluster's admin token can be replaced, but the last one cannot be
// deleted.
func TestLastOperatorTokenCannotBeDeleted(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const path = "/admin/v1/admin-tokens"
	w.expectProblem(409, "last_one", "", "DELETE", path+"/bootstrap", "")
	w.expectJSON(201, "POST", path, `{"name":"for a while","ttl":"1h"}`)
	w.expectProblem(409, "last_one", "", "DELETE", path+"/bootstrap", "")
	resp := w.expectJSON(201, "POST", path, `{"name":"ops"}`)
	next := []string{"Authorization", "Bearer " + resp["token"].(string)}
	w.expectJSON(200, "GET", "/t/acme/admin/v1/clients", "", next...) // good for all
	w.expectProblem(403, "insufficient_scope", "", "POST", path, "", "Authorization", "Bearer "+acmeToken)
	a := w.call("DELETE", path+"/bootstrap", "", next...)
	require.Equal(t, 204, a.status, "%s", a.body)
	w.expectProblem(401, "invalid_token", "", "GET", path, "")
	w.expectProblem(404, "not_found", "", "DELETE", path+"/acme-1", "", next...) // tenant tokens are not operator tokens
	w.expectProblem(409, "last_one", "", "DELETE", path+"/"+resp["id"].(string), "", next...)
	list := fmt.Sprint(w.expectJSON(200, "GET", path, "", next...))
	assert.Contains(t, list, "ops")
	assert.NotContains(t, list, "bootstrap")
	assert.NotContains(t, list, resp["token"].(string))
}
