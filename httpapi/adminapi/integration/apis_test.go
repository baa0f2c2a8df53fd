package integration

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestAPIsAreStoredAndValidated(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutKeyManager{
		KeyManager: &state.KeyManager{Tenant: "default", Name: "okta", Type: "oidc", Issuer: "https://okta.example", Disabled: true},
	})

	resp := w.expectJSON(201, "POST", "/admin/v1/apis", `{"name":"orders","key_managers":["resident","okta"],"operations":[{"method":"*","path":"/a","scopes":["read"]}]}`)
	got, _ := json.Marshal(resp["key_managers"])
	assert.Equal(t, `["resident","okta"]`, string(got), "a disabled key manager may be named")
	assert.Equal(t, true, resp["enabled"], "a disabled key manager may be named")

	afterPatch := w.expectJSON(200, "PATCH", "/admin/v1/apis/orders", `{"key_managers":"all"}`)
	assert.Equal(t, "all", afterPatch["key_managers"])
	assert.NotNil(t, afterPatch["operations"], "PATCH keeps omitted fields")

	afterPut := w.expectJSON(200, "PUT", "/admin/v1/apis/orders", `{"version":"2"}`)
	assert.Equal(t, "all", afterPut["key_managers"])
	assert.Nil(t, afterPut["operations"], "PUT resets omitted fields")

	for _, tt := range []struct{ field, body string }{
		{"name", `{}`},
		{"key_managers", `{"name":"x","key_managers":["nobody"]}`},
		{"operations[0].scopes", `{"name":"x","operations":[{"path":"/a","scopes":["a b"]}]}`},
	} {
		w.expectProblem(400, "invalid_request", tt.field, "POST", "/admin/v1/apis", tt.body)
	}

	refusal := w.expectJSON(400, "POST", "/admin/v1/apis", `{"name":"x","key_managers":["nobody"]}`)
	assert.Contains(t, refusal["detail"], "resident, okta")
	// another tenant's
	w.expectProblem(400, "invalid_request", "key_managers", "POST", "/t/acme/admin/v1/apis", `{"name":"x","key_managers":["okta"]}`)
}

// TestPagingReturnsEachAPIOnce checks that pagination returns each API once, regardless of name length.
func TestPagingReturnsEachAPIOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	var want, got []string
	for i := range 25 {
		name := fmt.Sprint(strings.Repeat("a", i%4+1), i)
		want = append(want, name)
		w.MustPropose(t, &command.PutAPI{Api: &state.API{Tenant: "default", Name: name, EveryKeyManager: true}})
	}
	for cursor := ""; ; {
		p := w.expectJSON(200, "GET", "/admin/v1/apis?limit=7&cursor="+cursor, "")
		for _, item := range p["items"].([]any) {
			got = append(got, item.(map[string]any)["name"].(string))
		}
		if cursor, _ = p["next_cursor"].(string); cursor == "" {
			break
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	assert.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()))
}
