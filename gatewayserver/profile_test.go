package gatewayserver

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// The codes and statuses follow "Error Handling" in the manual of WSO2 API Manager.
func TestRefusalsGetTheCodesOfWSO2(t *testing.T) {
	t.Parallel()
	s := &Server{cfg: Config{ErrorProfile: ProfileWSO2}}
	perSecond, perMonth := &core.Limit{Reason: core.RateLimited, Per: "second"}, &core.Limit{Per: "month"}

	for _, tt := range []struct {
		name    string
		refusal core.Refusal
		status  int
		code    string // "": the body is our own
	}{
		{"the token is missing", core.Refusal{Reason: core.NoToken, Status: 401}, 401, "900902"},
		{"it has expired", core.Refusal{Reason: core.Expired, Status: 401}, 401, "900903"},
		{"it is revoked", core.Refusal{Reason: core.Revoked, Status: 401}, 401, "900901"},
		{"it is no user's", core.Refusal{Reason: core.UsersOnly, Status: 403}, 403, "900905"},
		{"it lacks a scope", core.Refusal{Reason: core.InsufficientScope, Status: 403}, 403, "900910"},
		{"there is no subscription", core.Refusal{Reason: core.NotSubscribed, Status: 403}, 403, "900908"},
		{"a waiting subscription gives a 401", core.Refusal{Reason: core.NotSubscribed, Status: 403, IsInactive: true}, 401, "900909"},
		{"so does a blocked one", core.Refusal{Reason: core.SubscriptionBlocked, Status: 403}, 401, "900907"},
		{"a fault of the gateway blames no credential", core.Refusal{Reason: core.Stale, Status: 503}, 503, "900900"},
		{"a quota is used up", core.Refusal{Status: 429, Limit: perMonth}, 429, "900804"},
		{"a rate per second is burst control", core.Refusal{Status: 429, Limit: perSecond}, 429, "900807"},
		{"an MCP client gets JSON-RPC", core.Refusal{Status: 429, Limit: perMonth, RPCID: "1"}, 429, ""},
		{"a bad request has no code there", core.Refusal{Reason: core.BadMCPRequest, Status: 400}, 400, ""},
	} {
		out := refusalResponse{status: tt.refusal.Status}
		s.addBody(&out, &tt.refusal)

		var body struct{ Code string }
		require.NoError(t, json.Unmarshal(out.body, &body), tt.name)
		assert.Equal(t, tt.status, out.status, tt.name)
		assert.Equal(t, tt.code, body.Code, tt.name)
	}
}
