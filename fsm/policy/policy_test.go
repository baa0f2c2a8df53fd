package policy

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const (
	tenantID = "t"
	shopID   = "aaaaaaaaaaaaaaaaa"
	corpID   = 7 // another key manager
	audience = "https://orders.example"

	openAudience = "https://news.example"
)

// world is a tenant whose application Shop belongs to a user without roles. The API orders needs an approval,
// while maps and news are open.
type world struct {
	*state.View
	tenant *state.Tenant
	shop   *state.Application
	owner  *state.User
}

// newWorld gives Shop the subscriptions, by default to orders.
func newWorld(t *testing.T, subscriptions ...*state.Subscription) world {
	w := world{
		tenant: &state.Tenant{Id: tenantID, Settings: state.NewTenantSettings()},
		shop:   &state.Application{Tenant: tenantID, Id: shopID, Owner: "ann"},
		owner:  &state.User{Tenant: tenantID, Id: "ann", Key: "ann"},
	}
	w.View = teststate.New(t, func(b *state.Batch) {
		b.SetLevel(command.Level)
		w.fill(b, subscriptions)
	})
	return w
}

func (w world) fill(b *state.Batch, subscriptions []*state.Subscription) {
	b.PutTenant(w.tenant)
	b.PutUser(nil, w.owner)
	b.PutApplication(nil, w.shop)
	b.PutRole(&state.Role{Tenant: tenantID, Name: "boss"})
	for id, isSandbox := range map[string]bool{"production": false, "sandbox": true} {
		name := subscription.OfClient(0, id)
		b.PutSubscriber(&state.Subscriber{Tenant: tenantID, Name: name, Holder: w.shop.HolderIn(tenantID), Sandbox: isSandbox})
	}

	for _, scope := range []*state.Scope{
		{Name: "read", Api: "orders"}, {Name: "write", Api: "orders"}, {Name: "refund", Api: "orders", AssignedOnly: true},
		{Name: "audit", Api: "orders", Roles: []string{"boss"}},
		{Name: "tiles", Api: "maps"}, {Name: "edit", Api: "maps", AssignedOnly: true}, {Name: "planned", Api: "later"},
		{Name: "shared"}, {Name: "guarded", Roles: []string{"boss"}}, {Name: "groups", Claims: []string{"groups"}},
		{Name: "all", Includes: []string{"shared", "guarded"}}, {Name: "root", Includes: []string{"keyraft:admin"}},
	} {
		scope.Tenant = tenantID
		b.PutScope(scope)
	}

	b.PutAPI(nil, &state.API{
		Tenant: tenantID, Name: "orders", Owner: "kim", EveryKeyManager: true, Sandbox: true,
		Audience: []string{audience}, NormalAudience: []string{audience}, Scopes: []string{"read", "write", "refund", "audit", "openid"},
	})
	b.PutAPI(nil, &state.API{
		Tenant: tenantID, Name: "maps", Subscription: state.Open, EveryKeyManager: true, Scopes: []string{"tiles", "edit"},
	})
	b.PutAPI(nil, &state.API{
		Tenant: tenantID, Name: "news", Subscription: state.Open, EveryKeyManager: true,
		Audience: []string{openAudience}, NormalAudience: []string{openAudience},
	})

	b.PutKeyManager(nil, &state.KeyManager{Tenant: tenantID, Name: "corp", Id: corpID, Global: true})
	b.PutClient(key())
	b.PutClient(&state.Client{Tenant: tenantID, Id: "parent", Agent: &state.Agent{}, Resources: []string{audience}})

	for _, s := range subscriptions {
		if s.Tenant, s.Holder = tenantID, w.shop.HolderIn(tenantID); s.GetApi() == "" {
			s.Api = "orders"
		}
		b.PutSubscription(nil, s)
	}
}

func active(scopes ...string) []*state.Subscription {
	return []*state.Subscription{{Granted: &state.Terms{Limited: scopes != nil, Scopes: scopes}}}
}

func key(scopes ...string) *state.Client {
	return &state.Client{Tenant: tenantID, Id: "production", Application: shopID, Scopes: scopes}
}

func TestWhichScopesAKeyHas(t *testing.T) {
	t.Parallel()
	sandboxKey, approvedKey := key(), key("write", "refund")
	sandboxKey.Id = "sandbox"
	approvedKey.Approval = &state.Approval{By: "administrator"}
	sandboxOnly := func() []*state.Subscription {
		return []*state.Subscription{{Granted: &state.Terms{SandboxOnly: true}}}
	}

	for name, c := range map[string]struct {
		subscriptions []*state.Subscription
		client        *state.Client
		want          []string
	}{
		"without a subscription":          {nil, key(), nil},
		"with a request":                  {[]*state.Subscription{{Asked: &state.Terms{}}}, key(), nil},
		"with a block":                    {[]*state.Subscription{{Blocked: true}}, key("read"), nil},
		"by default":                      {active(), key(), []string{"read", "write"}},
		"read only":                       {active("read"), key(), []string{"read"}},
		"an assigned scope":               {active("refund"), key(), []string{"refund"}},
		"a role that its owner lacks":     {active("audit"), key(), nil},
		"narrowed by its developer":       {active(), key("read"), []string{"read"}},
		"OpenID's scopes narrow nothing":  {active(), key("openid", "email"), []string{"read", "write"}},
		"it names more than it was given": {active("read"), key("read", "write", "refund"), []string{"read"}},
		"an administrator has named them": {nil, approvedKey, []string{"write", "refund"}},
		"a sandbox key":                   {sandboxOnly(), sandboxKey, []string{"read", "write"}},
		"production is not approved":      {sandboxOnly(), key(), nil},
		"picked at an open API":           {nil, key("tiles", "edit"), []string{"tiles"}},
		"asked for at an open API":        {[]*state.Subscription{{Api: "maps", Asked: &state.Terms{}}}, key(), []string{"tiles"}},
		"a client without an application": {active(), &state.Client{Tenant: tenantID, Id: "lone", Scopes: []string{"write"}}, []string{"write"}},
	} {
		w := newWorld(t, c.subscriptions...)
		holder := ForClient(w.View, w.tenant, c.client)
		holder.OnlyGiven = true

		var got []string
		for _, scope := range []string{"read", "write", "refund", "audit", "tiles", "edit", "shared"} {
			if err := holder.CheckScope(scope); err == nil {
				got = append(got, scope)
			} else {
				require.True(t, IsDenial(err), "%s: %v", name, err)
			}
		}

		assert.Equal(t, c.want, got, name)
		assert.Subset(t, holder.AppendScopes(nil), c.want, name)
	}
}

func TestOnlyAKeyWithoutScopesMayAskForThoseOfAnOpenAPI(t *testing.T) {
	t.Parallel()
	emptied, shared := key(), key()
	emptied.StaysNarrow = true
	shared.SharedBy = "other"
	check := func(w world, client *state.Client, scope string) error {
		holder := ForClient(w.View, w.tenant, client)
		assert.NotContains(t, holder.AppendScopes(nil), scope, "it never comes unasked")
		return holder.CheckScope(scope)
	}

	w := newWorld(t, active()...)
	assert.NoError(t, check(w, key(), "tiles"))
	assert.NoError(t, check(w, key("openid"), "tiles"))
	assert.ErrorIs(t, check(w, key(), "edit"), ErrNotRegistered, "it is assigned_only")
	for _, client := range []*state.Client{key("read"), emptied, shared, {Tenant: tenantID, Id: "lone"}} {
		assert.ErrorIs(t, check(w, client, "tiles"), ErrNotRegistered, "%v", client)
	}
	assert.ErrorIs(t, check(newWorld(t, &state.Subscription{Api: "maps", Blocked: true}), key(), "tiles"), ErrNotRegistered)
}

func TestWhatADeveloperMayName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, active("read", "refund")...)
	for _, c := range []struct {
		scope   string
		manager uint64
		want    error
	}{
		{"read", 0, nil}, {"refund", 0, nil}, {"write", 0, ErrNotSubscribed}, {"audit", 0, ErrNotSubscribed},
		{"tiles", 0, nil}, {"edit", 0, ErrNeedsApproval},
		{"openid", 0, nil}, {"groups", 0, nil}, {"guarded", 0, nil},
		{"shared", 0, ErrNotSubscribed}, {"planned", 0, ErrNotSubscribed}, {"unknown", 0, ErrNotSubscribed},
		{"keyraft:admin", 0, ErrNeedsApproval},
		{"tiles", corpID, nil}, {"read", corpID, ErrNotSubscribed}, // no operator has confirmed its API
	} {
		holder := ForKey(w.View, w.tenant, Key{Application: w.shop, Owner: w.owner, Manager: c.manager})
		assert.Equal(t, c.want, holder.CheckChoice(c.scope), "%s at key manager %d", c.scope, c.manager)
	}
}

func TestWhoseScopesAnAPIMayName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	missing := &state.MissingError{Field: "scopes", API: "new", Missing: []state.Ref{{Kind: state.RefScope, Name: "unknown"}}}
	for _, c := range []struct {
		api, owner, scope string
		byAdmin           bool
		want              error
	}{
		{"new", "kim", "read", false, nil},
		{"new", "eve", "read", false, &OthersScopeError{Scope: "read", API: "orders"}},
		{"new", "", "read", true, &OthersScopeError{Scope: "read", API: "orders"}},
		{"new", "kim", "tiles", true, &OthersScopeError{Scope: "tiles", API: "maps"}},
		{"later", "eve", "planned", false, nil},
		{"new", "eve", "planned", false, &OthersScopeError{Scope: "planned", API: "later"}},
		{"new", "kim", "guarded", false, &OthersScopeError{Scope: "guarded"}},
		{"new", "kim", "keyraft:admin", false, &OthersScopeError{Scope: "keyraft:admin"}},
		{"new", "kim", "shared", true, nil},
		{"new", "kim", "email", false, nil},
		{"new", "kim", "unknown", false, missing},
		{"new", "", "unknown", true, nil},
	} {
		api := &state.API{Tenant: tenantID, Name: c.api, Owner: c.owner, Scopes: []string{c.scope}}
		assert.Equal(t, c.want, CheckAPIScopes(w.View, nil, api, nil, c.byAdmin), "%+v", c)
		assert.NoError(t, CheckAPIScopes(w.View, api, api, nil, c.byAdmin), "what it names already may stay: %+v", c)
	}
}

func TestATokenForAnAudienceHasOnlyTheScopesOfThatSubscription(t *testing.T) {
	t.Parallel()
	for want, subscriptions := range map[string][]*state.Subscription{
		"openid read write tiles": active(), "openid read tiles": active("read"), "openid refund tiles": active("refund"),
	} {
		w := newWorld(t, subscriptions...)
		assert.Equal(t, want, CallerOf(w.View, tenantID, w.shop, false).NarrowScope(audience, "openid read write refund tiles"))
	}
}

func TestSubscribedScopesCostNoAllocation(t *testing.T) {
	w := newWorld(t, active()...)
	client, caller := key(), CallerOf(w.View, tenantID, w.shop, false)
	allocations := testing.AllocsPerRun(10, func() {
		var space [16]string
		holder := ForClient(w.View, w.tenant, client)
		isGiven := len(holder.AppendScopes(space[:0])) == 3 && holder.CheckScope("read") == nil
		if !isGiven || caller.NarrowScope(audience, "read write") != "read write" {
			t.Error("the subscription does not give its scopes")
		}
	})
	assert.Zero(t, allocations)
}
