package match

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/subscription"
)

func newSubscriptionTable(t *testing.T) *Table {
	table, err := new(Table).WithChange(Change{
		Subscribers: []*Subscriber{
			{Tenant: "t", Name: "0/live", Holder: "app/shop"},
			{Tenant: "t", Name: "0/test", Holder: "app/shop", Sandbox: true},
			{Tenant: "t", Name: "0/rogue", Holder: "app/rogue"},
			{Tenant: "t", Name: "0/early", Holder: "app/trial"},
			{Tenant: "t", Name: "0/shared", Holder: "app/other/shop"},
			{Tenant: "other", Name: "0/foreign", Holder: "app/shop"},
			{Tenant: "t", Name: "7/limited", Holder: "app/shop", Limited: true, Scopes: []string{"read"}},
			{Tenant: "t", Name: "7/free", Holder: "app/shop", Withheld: []string{"pay"}, ForUsers: []string{"write"}},
		},
		Subscriptions: []*Subscription{
			{Tenant: "t", Name: "ledger\tapp/shop", Access: subscription.AllKeys},
			{Tenant: "t", Name: "ledger\tapp/trial", Access: subscription.SandboxKeys},
			{Tenant: "t", Name: "ledger\tapp/rogue", Access: subscription.Blocked},
			{Tenant: "t", Name: "ledger\t0/alone", Access: subscription.AllKeys},
			{Tenant: "t", Name: "ledger\t0/banned", Access: subscription.Blocked},
		},
	})
	require.NoError(t, err)
	return table
}

func TestSubscriptionsAreCheckedWithoutAllocating(t *testing.T) {
	table, own, other := newSubscriptionTable(t), &Manager{Own: true}, &Manager{ID: 7}
	closed := &API{Tenant: "t", Name: "ledger", Subscription: SubscriptionRule{Required: true}}
	withSandbox := &API{Tenant: "t", Name: "ledger", Subscription: SubscriptionRule{Required: true, HasSandbox: true}}
	open := &API{Tenant: "t", Name: "ledger"}

	for _, c := range []struct {
		api     *API
		manager *Manager
		token   Token
		want    Verdict
	}{
		{closed, own, Token{ClientID: "live"}, Allowed},
		{closed, own, Token{ClientID: "alone"}, Allowed},
		{closed, own, Token{ClientID: "next", RootClient: "live"}, Allowed},
		{closed, own, Token{ClientID: "proxy", APIKeyOf: "shop"}, Allowed},
		{closed, own, Token{ClientID: "banned", APIKeyOf: "shop"}, SubscriptionBlocked},
		{closed, own, Token{ClientID: "early"}, NotSubscribed},
		{closed, own, Token{ClientID: "shared"}, NotSubscribed},
		{closed, own, Token{ClientID: "foreign"}, NotSubscribed},
		{closed, own, Token{ClientID: "test"}, NoSandbox},
		{closed, own, Token{ClientID: "alone", RootClient: "test"}, NoSandbox},
		{closed, own, Token{ClientID: "live", RootClient: "banned"}, SubscriptionBlocked},
		{closed, own, Token{ClientID: "live", RootClient: "urn:keyraft:client:7/"}, SubscriptionBlocked},
		{closed, other, Token{ClientID: "limited"}, Allowed},
		{closed, other, Token{ClientID: "alone"}, NotSubscribed},
		{closed, other, Token{ClientID: "next", RootClient: "live", APIKeyOf: "shop"}, NotSubscribed},
		{closed, other, Token{}, SubscriptionBlocked},
		{withSandbox, own, Token{ClientID: "test"}, Allowed},
		{open, own, Token{ClientID: "anybody"}, Allowed},
		{open, own, Token{ClientID: "banned"}, SubscriptionBlocked},
		{open, own, Token{ClientID: "live", Behind: []string{"alone", "banned"}}, SubscriptionBlocked},
		{open, own, Token{ClientID: "live", Behind: []string{"rogue"}}, SubscriptionBlocked},
		{closed, own, Token{ClientID: "next", Behind: []string{"live"}}, NotSubscribed},
		{open, other, Token{ClientID: "free", Behind: []string{"banned"}}, Allowed},
	} {
		var got Verdict
		caller := table.FindCaller("t", c.manager, c.token, nil)
		allocations := testing.AllocsPerRun(10, func() { got = table.CheckSubscription(c.api, &caller) })
		assert.Equal(t, c.want, got, "%+v", c.token)
		assert.Zero(t, allocations, "%+v", c.token)
	}
}

func TestAnotherServersTokenCountsForTheScopesOfItsKey(t *testing.T) {
	t.Parallel()
	table := newSubscriptionTable(t)
	findScope := func(client string, isUser bool) string {
		token := Token{ClientID: client, Scope: "openid read write pay"}
		return table.FindCaller("t", &Manager{ID: 7}, token, func() bool { return isUser }).Scope
	}
	for client, want := range map[string]string{"limited": "openid read", "free": "openid read write", "unknown": "openid read write pay"} {
		assert.Equal(t, want, findScope(client, true), client)
	}
	assert.Equal(t, "openid read", findScope("free", false), "without a user")
}
