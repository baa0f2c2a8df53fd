package integration

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func toJSON(v any) string { raw, _ := json.Marshal(v); return string(raw) }

// TestKeyManagerUsageIsListedPerTenant checks that a key manager's usage can be queried before deletion. For a
// global key manager, a tenant sees only its own usage.
func TestKeyManagerUsageIsListedPerTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustApply(&command.PutKeyManager{
		KeyManager: &state.KeyManager{Tenant: "default", Name: "okta", Type: "oidc", Issuer: "https://okta.example", Global: true},
	})
	m := w.fsm.View().KeyManager("default", "okta")

	const path = "/admin/v1/key-managers/okta"
	got := w.expectJSON(200, "GET", path+"/usage", "")
	assert.Equal(t, `{"counts":{},"used_by":[],"whole":true}`, toJSON(got), "unused")

	for i := range 12 {
		w.expectJSON(201, "POST", "/admin/v1/apis", fmt.Sprintf(`{"name":"api-%d","key_managers":["okta"]}`, i))
	}
	w.expectJSON(201, "POST", "/t/acme/admin/v1/apis", `{"name":"theirs","key_managers":["okta"]}`)
	w.mustApply(&command.PutApplication{Application: &state.Application{Tenant: "default", Id: "a1", Name: "Shop"}})
	w.mustApply(&command.PutApplicationKey{
		Key: &state.ApplicationKey{
			Tenant: "default", Application: "a1", Id: "k1", KeyManager: "okta", KeyManagerId: m.GetId(),
			KeyType: "PRODUCTION", State: state.KeyFailed,
		},
	})

	got = w.expectJSON(200, "GET", path+"/usage", "")
	assert.Equal(t, `{"api":13,"key":1}`, toJSON(got["counts"]))
	require.Len(t, got["used_by"].([]any), 11)
	assert.Contains(t, toJSON(got), `"name":"a1/k1"`)

	resp := w.expectProblem(409, "in_use", "", "DELETE", path, "")
	assert.Contains(t, string(resp.body), `"name":"a1/k1"`)

	acmeResp := w.expectJSON(200, "GET", "/t/acme"+path+"/usage", "", "Authorization", "Bearer "+acmeToken)
	assert.Equal(t, `{"counts":{"api":1},"used_by":[{"kind":"api","name":"theirs","tenant":"acme"}],"whole":true}`, toJSON(acmeResp))

	w.expectProblem(404, "not_found", "", "GET", "/admin/v1/key-managers/nobody/usage", "")
	w.expectJSON(200, "GET", "/admin/v1/key-managers/resident/usage", "")
}

// TestScopeUsageListsScopesAPIsAndClients checks that a scope's usage lists scopes, APIs and clients.
func TestScopeUsageListsScopesAPIsAndClients(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/scopes", `{"name":"read"}`)
	w.expectJSON(201, "POST", "/admin/v1/scopes", `{"name":"all","includes":["read"]}`)
	w.expectJSON(201, "POST", "/admin/v1/apis", `{"name":"orders","operations":[{"path":"/a","scopes":["read"]}]}`)
	w.expectJSON(201, "POST", "/admin/v1/apis", `{"name":"stock","operations":[{"path":"/b"},{"path":"/c","scopes":["write","read"]}]}`)
	w.expectJSON(201, "POST", "/admin/v1/apis", `{"name":"open"}`)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"shop","scope":"read write"}`)
	w.expectJSON(201, "POST", "/admin/v1/clients", `{"client_id":"other","scope":"write"}`)
	w.expectJSON(201, "POST", "/admin/v1/clients",
		`{"client_id":"web","scope":"read","grant_types":["authorization_code"],"redirect_uris":["https://web.example/cb"]}`)
	got := w.expectJSON(200, "GET", "/admin/v1/scopes/read/usage", "")
	assert.Equal(t, `{"api":2,"client":2,"scope":1}`, toJSON(got["counts"]))
	assert.Equal(t, true, got["whole"])
	assert.Contains(t, toJSON(got), `{"kind":"client","name":"shop","tenant":"default"}`)
	resp := w.expectProblem(409, "in_use", "", "DELETE", "/admin/v1/scopes/read", "")
	assert.Contains(t, string(resp.body), `"name":"all"`)
}
