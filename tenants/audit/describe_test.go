package audit

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
)

// TestARowNamesWhomItIsSharedWith checks that an audit row names the tenants an application is shared with. A
// row holds only differences, so omitting the tenant would hide a move between tenants.
func TestARowNamesWhomItIsSharedWith(t *testing.T) {
	t.Parallel()
	sharedWith := func(tenant string) map[string]any {
		a := &state.Application{Tenant: "default", Shares: []*state.ApplicationShare{{Tenant: tenant, State: state.ShareOffered}}}
		return redactedFields(a.ProtoReflect())
	}
	want := map[string]any{"shares": []any{map[string]any{"tenant": "acme", "state": state.ShareOffered}}}
	acme := sharedWith("acme")
	assert.Equal(t, want, acme, "shared with acme")
	assert.NotEqual(t, sharedWith("beta"), acme, "shared with acme")
}
