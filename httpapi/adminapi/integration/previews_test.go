package integration

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi/adminapi"
)

// TestListsAreSearchedByIDAndName checks that each list can be searched by ID and by display name.
func TestListsAreSearchedByIDAndName(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for path, resource := range map[string][2]string{
		"clients":      {`{"client_id":"orders-7","client_name":"Shop"}`, `{"client_id":"invoices"}`},
		"users":        {`{"username":"orders-7","name":"Shop keeper"}`, `{"username":"eve"}`},
		"gateways":     {`{"name":"orders-7-shop"}`, `{"name":"eve"}`},
		"roles":        {`{"name":"orders-7"}`, `{"name":"eve"}`},
		"scopes":       {`{"name":"orders-7","display_name":"Shop"}`, `{"name":"eve"}`},
		"apis":         {`{"name":"orders-7","context":"/shop"}`, `{"name":"eve"}`},
		"key-managers": {`{"name":"orders-7","display_name":"Shop","type":"acme","connection":{"client_id":"x","client_secret":"y"},"endpoints":{"token":"https://a.example/token"},"issuer":"https://a.example","certificates":{"kind":"jwks","value":"https://a.example/jwks"}}`, `{"name":"eve","type":"acme","connection":{"client_id":"x","client_secret":"y"},"endpoints":{"token":"https://a.example/token"},"issuer":"https://b.example","certificates":{"kind":"jwks","value":"https://b.example/jwks"}}`},
	} {
		for _, body := range resource {
			w.expectJSON(201, "POST", "/admin/v1/"+path, body)
		}
		for search, want := range map[string]int{"orders-7": 1, "ORDERS": 1, "shop": 1, "nobody": 0} {
			if path == "roles" && search == "shop" {
				want = 0
			}
			got := w.expectJSON(200, "GET", "/admin/v1/"+path+"?search="+search, "")
			items, _ := got["items"].([]any)
			require.Len(t, items, want, "%s: %s", path, search)
			assert.Nil(t, got["next_cursor"], "%s: %s", path, search)
		}
	}
	assert.Len(t, w.expectJSON(200, "GET", "/admin/v1/tenants?search=ACM", "")["items"].([]any), 1)
}

// TestClaimsPreviewNeedsNoToken applies a key manager's rules to claims without a token.
func TestClaimsPreviewNeedsNoToken(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	got := w.expectJSON(200, "POST", "/admin/v1/claims/preview", `{"type":"oidc","client_claims":["appid"],"scope_claims":["scp"],"claim_mappings":[{"remote":"upn","local":"sub"},{"remote":"dept","local":"department"}],
		"claims":{"iss":"https://a.example","appid":"shop","scp":["read","write"],"upn":"ada@a.example","dept":"7","sub":"x"}}`)
	claims, _ := got["claims"].(map[string]any)
	assert.Equal(t, "shop", got["client_id"])
	assert.Equal(t, "ada@a.example", got["sub"])
	assert.Equal(t, "read write", got["scope"])
	assert.Equal(t, "7", claims["department"])
	assert.Nil(t, claims["dept"])
	for body, field := range map[string]string{
		`{}`:                           "claims",
		`{"claims":"x"}`:               "claims",
		`{"claims":{"azp":7}}`:         "claims",
		`{"claims":{"a":1,"a":2}}`:     "claims.a",
		`{"claims":{},"colour":"red"}`: "colour",
		`{"claims":{},"claim_mappings":[{"remote":"x","local":"iss"}]}`: "claim_mappings",
	} {
		w.expectProblem(400, "", field, "POST", "/admin/v1/claims/preview", body)
	}
}

// TestReceiptIsStreamedAsEvents checks that a caller that accepts an event stream receives each gateway's confirmation
// as it arrives.
func TestReceiptIsStreamedAsEvents(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.receipt = func(adminapi.Revocation, time.Duration) ([]adminapi.Confirmation, bool) {
		return []adminapi.Confirmation{{Gateway: "g1", Head: 9, MS: 12, OK: true}, {Gateway: "g2", MS: -1}}, false
	}
	w.mustCreateUser(`{"username":"alice"}`)

	resp := w.call("POST", "/admin/v1/revocations?wait=gateways", `{"subject":"alice"}`, "Accept", "text/event-stream")
	require.Equal(t, 200, resp.status, "%v %s", resp.header, resp.body)
	require.Equal(t, "text/event-stream", resp.header.Get("Content-Type"))

	var lines []string
	for line := range strings.Lines(string(resp.body)) {
		data, ok := strings.CutPrefix(line, "data: ")
		if !ok {
			continue
		}

		var e struct {
			Seq      uint64 `json:"seq"`
			Complete *bool  `json:"complete"`
			Receipt  []struct {
				OK bool `json:"ok"`
			} `json:"receipt"`
		}
		err := json.Unmarshal([]byte(data), &e)
		require.NoError(t, err, data)
		assert.NotZero(t, e.Seq)
		assert.NotNil(t, e.Complete)
		lines = append(lines, fmt.Sprint(len(e.Receipt)))
	}
	assert.Equal(t, "0 2 2", strings.Join(lines, " "), "gateways in the events")

	w.expectProblem(400, "", "", "POST", "/admin/v1/revocations?wait=gateways", `{}`, "Accept", "text/event-stream")
}
