package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (n *testNode) refuseUnknownScopes() {
	tenant := cloneOf(n.View().Tenant("default"))
	tenant.Settings = state.NewTenantSettings()
	n.must(&command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()})
}

func TestReferencesHoldWithinOneEntry(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.refuseUnknownScopes()
	api := &command.PutAPI{Api: &state.API{Tenant: "default", Name: "bank", EveryKeyManager: true, Scopes: []string{"pay"}}}
	create := &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "pay"}}
	remove := &command.DeleteScope{Tenant: "default", Name: "pay"}
	want := []command.Reject{command.Accepted, command.Accepted, command.Invalid, command.Accepted, command.Accepted, command.Conflict}
	for i, result := range n.do(create, remove, api, create, api, remove) {
		assert.Equal(t, want[i], result.Reject, "command %d", i)
	}
}

func TestADisabledAPIStaysClosedAfterARestore(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutAPI{Api: &state.API{
		Tenant: "default", Name: "bank", Disabled: true, EveryKeyManager: true, Scopes: []string{"pay"},
		NormalAudience: []string{"bank"},
	}})
	n.refuseUnknownScopes()
	n.restoreWith(t, n.snapshot(), nil)
	v, hasRule := n.View(), false
	v.EachAudienceRule("default", "bank", func(rule *state.AudienceRule) bool { hasRule = rule.GetDormant(); return false })
	assert.True(t, hasRule)
	assert.False(t, v.KnowsScope(v.Tenant("default"), "pay"))
}

func TestAnIssuerThatLimitsAKeyManagerCannotBeDeleted(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	issuer := testIssuer("https://idp.example", 0)
	n.must(&command.PutTrustedIssuer{Issuer: issuer})
	n.must(&command.PutKeyManager{
		KeyManager: &state.KeyManager{Tenant: "default", Name: "idp", Type: "oidc", Issuer: issuer.GetIssuer(), TokenType: "both"},
	})
	n.mustReject(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: issuer.GetIssuer()}, command.Conflict)
}

func TestTheRolesThatLimitAClientMustExist(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	limited := client("payroll")
	limited.OnlyRoles = []string{"boss"}
	n.mustReject(&command.PutClient{Client: limited}, command.Invalid)
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "boss"}})
	n.must(&command.PutClient{Client: limited})
	n.mustReject(&command.DeleteRole{Tenant: "default", Name: "boss"}, command.Conflict)
}

func TestOnlyTheLastAPIThatGuardsAnAudienceMustStay(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	holder := client("shop")
	holder.Resources = []string{"bank"}
	n.must(&command.PutClient{Client: holder})
	for _, name := range []string{"v1", "v2"} {
		n.must(&command.PutAPI{Api: &state.API{
			Tenant: "default", Name: name, EveryKeyManager: true, Audience: holder.Resources, NormalAudience: holder.Resources,
		}})
	}
	for _, api := range []string{"v1", "v2"} { // or they could simply be taken back
		n.must(&command.PutSubscription{Subscription: &state.Subscription{
			Tenant: "default", Api: api, Holder: "0/app", Granted: &state.Terms{},
		}})
	}

	n.must(&command.DeleteAPI{Tenant: "default", Name: "v1"})
	n.mustReject(&command.DeleteAPI{Tenant: "default", Name: "v2"}, command.Conflict)
}

func TestAnAPIAndItsNewScopesAreStoredTogether(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.refuseUnknownScopes()
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "old"}})
	put := func(change func(*command.PutAPI)) command.Reject {
		operation := &state.Operation{Path: "/", ScopeSets: []*state.ScopeSet{{Scopes: []string{"old", "pay"}}}}
		c := &command.PutAPI{
			Api:       &state.API{Tenant: "default", Name: "bank", EveryKeyManager: true, Operations: []*state.Operation{operation}},
			NewScopes: []*state.Scope{{Name: "pay", Roles: []string{"clerk"}}}, NewRoles: []string{"clerk"},
		}
		change(c)
		return n.do(c)[0].Reject
	}

	text := strings.Repeat("a", command.MaxAPI-1000)
	for name, change := range map[string]func(*command.PutAPI){
		"a missing scope":   func(c *command.PutAPI) { c.NewScopes = nil },
		"a missing role":    func(c *command.PutAPI) { c.NewRoles = nil },
		"an existing scope": func(c *command.PutAPI) { c.NewScopes = append(c.NewScopes, &state.Scope{Name: "old"}) },
		"another version":   func(c *command.PutAPI) { c.Expect = 7 },
		"too large":         func(c *command.PutAPI) { c.Api.Description = text + text[:1000] },
	} {
		assert.NotEqual(t, command.Accepted, put(change), name)
		assert.Len(t, n.View().Scopes("default"), 1, name)
		assert.Empty(t, n.View().Roles("default"), name)
	}

	require.Equal(t, command.Accepted, put(func(c *command.PutAPI) { c.Api.Description = text }))
	n.restoreWith(t, n.snapshot(), nil)
	assert.Equal(t, command.Conflict, n.do(&command.DeleteScope{Tenant: "default", Name: "pay"})[0].Reject)
}
