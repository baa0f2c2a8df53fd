package audit

import (
	"reflect"
	"testing"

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
	if acme := sharedWith("acme"); !reflect.DeepEqual(acme, want) || reflect.DeepEqual(acme, sharedWith("beta")) {
		t.Errorf("shared with acme: %v", acme)
	}
}
