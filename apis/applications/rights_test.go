package applications

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

var (
	acmeDeveloper = &Developer{Tenant: "acme", Owner: "ann"}
	acmeAdmin     = &Developer{Tenant: "acme", Admin: true}
	operator      = &Developer{Tenant: "acme", Admin: true, Cluster: true}

	acmeManager   = &state.KeyManager{Tenant: "acme"}
	globalManager = &state.KeyManager{Tenant: state.GlobalTenant, Global: true}
)

func TestWhoMayChangeAKeysClient(t *testing.T) {
	t.Parallel()
	mapped := &state.ApplicationKey{Mapped: true}
	for _, tt := range []struct {
		name    string
		caller  *Developer
		manager *state.KeyManager
		key     *state.ApplicationKey
		want    bool
	}{
		{"a developer changes a client that was created for her", acmeDeveloper, globalManager, &state.ApplicationKey{}, true},
		{"she does not change a mapped client", acmeDeveloper, acmeManager, mapped, false},
		{"an administrator may have allowed that", acmeDeveloper, acmeManager, &state.ApplicationKey{Mapped: true, Managed: true}, true},
		{"an administrator changes it at the tenant's key manager", acmeAdmin, acmeManager, mapped, true},
		{"she does not at a global one", acmeAdmin, globalManager, mapped, false},
		{"an operator does", operator, globalManager, mapped, true},
	} {
		assert.Equal(t, tt.want, mayManage(tt.caller, tt.manager, tt.key) == nil, tt.name)
	}
}

func TestWhoMayNameAPrivilegedScope(t *testing.T) {
	t.Parallel()
	v := teststate.New(t, func(b *state.Batch) {
		b.PutTenant(&state.Tenant{Id: state.GlobalTenant})
		b.PutScope(&state.Scope{Tenant: state.GlobalTenant, Name: "reserved", AssignedOnly: true})
		b.PutScope(&state.Scope{Tenant: state.GlobalTenant, Name: "read"})
	})
	vendor := &keymanagers.Vendor{IsPrivilegedScope: func(_ keymanagers.Settings, scope string) bool { return scope == "register" }}
	for _, tt := range []struct {
		name    string
		caller  *Developer
		manager *state.KeyManager
		scopes  []string
		want    bool
	}{
		{"anybody names an ordinary scope", acmeDeveloper, globalManager, []string{"read"}, true},
		{"a developer names none with power over the server", acmeDeveloper, acmeManager, []string{"read", "register"}, false},
		{"an administrator does at the tenant's key manager", acmeAdmin, acmeManager, []string{"register"}, true},
		{"she does not at a global one", acmeAdmin, globalManager, []string{"register"}, false},
		{"nor does she name what its owner has reserved", acmeAdmin, globalManager, []string{"reserved"}, false},
		{"naming no scope could get her that one", acmeAdmin, globalManager, nil, false},
		{"the same name is free at the tenant's key manager", acmeDeveloper, acmeManager, []string{"reserved"}, true},
		{"an operator names any", operator, globalManager, []string{"register", "reserved"}, true},
	} {
		assert.Equal(t, tt.want, checkPrivileges(v, tt.caller, tt.manager, vendor, tt.scopes, nil) == nil, tt.name)
	}
}
