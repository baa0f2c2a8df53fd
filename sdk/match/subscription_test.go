package match

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSubscriptionsAreCheckedWithoutAllocating(t *testing.T) {
	const listed = "5b0c1f0e-7d0a-4c59-9d53-0f6a1c3e8b21"
	api := &API{Tenant: "t", Subscription: &SubscriptionRule{
		Applications: []string{"a1"}, Roles: []string{"boss"}, Audiences: []string{"ledger"}, RolesHead: 5, ApplicationsHead: 9,
	}}
	table, err := new(Table).WithChange(Change{Subscribers: []*Subscriber{
		{Tenant: "t", Name: "0/" + listed, Application: "a1"},
		{Tenant: "t", Name: "0/shared", Application: "other/a1"},
		{Tenant: "other", Name: "0/foreign", Application: "a1"},
	}})
	require.NoError(t, err)
	own := &Manager{Own: true}
	for caller, want := range map[Caller]Verdict{
		{ClientID: listed}: Allowed,
		{ClientID: "next", RootClient: listed, IsClient: true}:  Allowed,
		{ClientID: "shared", Application: "a1", IsClient: true}: NotSubscribed,
		{ClientID: "foreign", IsClient: true}:                   NotSubscribed,
		{ClientID: "left", Application: "a1", Head: 9}:          NotSubscribed,
		{ClientID: "withdrawn", Application: "a2", Head: 8}:     RoleUnchecked,
		{ClientID: "withdrawn", Application: "a2", Head: 9}:     Allowed,
		{ClientID: "web", Head: 5}:                              Allowed,
	} {
		var got Verdict
		allocations := testing.AllocsPerRun(10, func() { got = table.CheckSubscription(api, own, caller) })
		assert.Equal(t, want, got, "%+v", caller)
		assert.LessOrEqual(t, allocations, float64(0), "%+v", caller)
	}
}

func TestATokenForTheIssuerProvesNoRole(t *testing.T) {
	t.Parallel()
	issuers := []string{"https://id.example"}
	api := &API{Subscription: &SubscriptionRule{Roles: []string{"boss"}, Audiences: issuers}}
	got := new(Table).CheckSubscription(api, &Manager{Own: true, Issuers: issuers}, Caller{ClientID: "web"})
	assert.Equal(t, NotSubscribed, got)
}
