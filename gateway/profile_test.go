package gateway

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	sdk "github.com/keyraft/keyraft/sdk/gateway"
)

// The codes and statuses follow "Error Handling" in the manual of WSO2 API Manager.
func TestRefusalsGetTheCodesOfWSO2(t *testing.T) {
	t.Parallel()
	s := &Server{cfg: Config{ErrorProfile: ProfileWSO2}}
	perSecond, perMonth := &sdk.Limit{Reason: sdk.RateLimited, Per: "second"}, &sdk.Limit{Per: "month"}
	for _, tt := range []struct {
		name    string
		refusal sdk.Refusal
		status  int
		code    string // "": the body is our own
	}{
		{"the token is missing", sdk.Refusal{Reason: sdk.NoToken, Status: 401}, 401, "900902"},
		{"it has expired", sdk.Refusal{Reason: sdk.Expired, Status: 401}, 401, "900903"},
		{"it is revoked", sdk.Refusal{Reason: sdk.Revoked, Status: 401}, 401, "900901"},
		{"it is no user's", sdk.Refusal{Reason: sdk.UsersOnly, Status: 403}, 403, "900905"},
		{"it lacks a scope", sdk.Refusal{Reason: sdk.InsufficientScope, Status: 403}, 403, "900910"},
		{"there is no subscription", sdk.Refusal{Reason: sdk.NotSubscribed, Status: 403}, 403, "900908"},
		{"a waiting subscription gives a 401", sdk.Refusal{Reason: sdk.NotSubscribed, Status: 403, IsInactive: true}, 401, "900909"},
		{"so does a blocked one", sdk.Refusal{Reason: sdk.SubscriptionBlocked, Status: 403}, 401, "900907"},
		{"a fault of the gateway blames no credential", sdk.Refusal{Reason: sdk.Stale, Status: 503}, 503, "900900"},
		{"a quota is used up", sdk.Refusal{Status: 429, Limit: perMonth}, 429, "900804"},
		{"a rate per second is burst control", sdk.Refusal{Status: 429, Limit: perSecond}, 429, "900807"},
		{"an MCP client gets JSON-RPC", sdk.Refusal{Status: 429, Limit: perMonth, RPCID: "1"}, 429, ""},
		{"a bad request has no code there", sdk.Refusal{Reason: sdk.BadMCPRequest, Status: 400}, 400, ""},
	} {
		out := refusalResponse{status: tt.refusal.Status}
		s.addBody(&out, &tt.refusal)
		var body struct{ Code string }
		require.NoError(t, json.Unmarshal(out.body, &body), tt.name)
		assert.Equal(t, tt.status, out.status, tt.name)
		assert.Equal(t, tt.code, body.Code, tt.name)
	}
}
