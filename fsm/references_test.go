package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (n *testNode) refuseUnknownScopes() {
	tenant := cloneOf(recordOnly(n.View().Tenant("default")))
	tenant.Settings = state.NewTenantSettings(command.Level)
	n.must(&command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()})
}

func TestReferencesHoldWithinOneEntry(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	n.refuseUnknownScopes()
	api := &command.PutAPI{Api: &state.API{Tenant: "default", Name: "bank", EveryKeyManager: true, Scopes: []string{"pay"}}}
	create := &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "pay"}}
	remove := &command.DeleteScope{Tenant: "default", Name: "pay"}
	want := []command.Reject{command.Accepted, command.Accepted, command.Invalid, command.Accepted, command.Accepted, command.Conflict}
	for i, result := range n.do(create, remove, api, create, api, remove) {
		assert.Equal(t, want[i], result.Reject, "command %d", i)
	}
}

func TestOlderRulesStayClosedAfterAnUpgradeAndARestore(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.SetFeatureLevel{Level: state.ReferenceLevel - 1})
	n.must(&command.PutAPI{Api: &state.API{
		Tenant: "default", Name: "bank", Disabled: true, EveryKeyManager: true, Scopes: []string{"pay"},
		NormalAudience: []string{"bank"}, AudienceAccess: &state.AudienceAccess{Roles: []string{"boss"}},
	}})
	backup := n.snapshot()
	check := func(stage string, wantKnown bool) {
		v, hasRule := n.View(), false
		v.EachAudienceRule("default", "bank", func(rule *state.AudienceRule) bool { hasRule = rule.GetDormant(); return false })
		known := v.KnowsScope(recordOnly(v.Tenant("default")), "pay")
		require.True(t, hasRule, "after the %s", stage)
		assert.Equal(t, wantKnown, known, "after the %s", stage)
	}
	n.must(&command.SetFeatureLevel{Level: state.ReferenceLevel})
	check("upgrade", true)
	n.refuseUnknownScopes()
	n.restoreWith(t, backup, nil)
	check("restore", false)
}

func TestAnIssuerThatLimitsAKeyManagerCannotBeDeleted(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	issuer := testIssuer("https://idp.example", 0)
	n.must(&command.PutTrustedIssuer{Issuer: issuer})
	n.must(&command.PutKeyManager{
		KeyManager: &state.KeyManager{Tenant: "default", Name: "idp", Type: "oidc", Issuer: issuer.GetIssuer(), TokenType: "both"},
	})
	n.mustReject(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: issuer.GetIssuer()}, command.Conflict)
}

func TestTheRolesThatLimitAClientMustExist(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	limited := client("payroll")
	limited.OnlyRoles = []string{"boss"}
	n.mustReject(&command.PutClient{Client: limited}, command.Invalid)
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "boss"}})
	n.must(&command.PutClient{Client: limited})
	n.mustReject(&command.DeleteRole{Tenant: "default", Name: "boss"}, command.Conflict)
}

func TestOnlyTheLastAPIThatGuardsAnAudienceMustStay(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	holder := client("shop")
	holder.Resources = []string{"bank"}
	n.must(&command.PutClient{Client: holder})
	for _, name := range []string{"v1", "v2"} {
		n.must(&command.PutAPI{Api: &state.API{
			Tenant: "default", Name: name, EveryKeyManager: true, Audience: holder.Resources, NormalAudience: holder.Resources,
			AudienceAccess: &state.AudienceAccess{Applications: []string{"a1"}},
		}})
	}
	n.must(&command.DeleteAPI{Tenant: "default", Name: "v1"})
	n.mustReject(&command.DeleteAPI{Tenant: "default", Name: "v2"}, command.Conflict)
}
