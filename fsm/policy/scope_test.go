package policy

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

func unapproved(scopes ...string) *state.Client {
	return &state.Client{Tenant: tenantID, Id: "lone", Scopes: scopes}
}

func approve(c *state.Client) *state.Client {
	c.Approval = &state.Approval{By: "administrator"}
	return c
}

func approved(scopes ...string) *state.Client { return approve(unapproved(scopes...)) }

func share(c *state.Client) *state.Client {
	c.SharedBy = "other"
	return c
}

func asChild(c *state.Client) *state.Client {
	c.Agent = &state.Agent{Ancestors: []string{"parent"}}
	return c
}

func userWith(roles ...string) *state.User {
	return &state.User{Tenant: tenantID, Id: "bob", Roles: roles}
}

func TestScopesOfAClientThatActsForItself(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, tt := range []struct {
		name   string
		client *state.Client
		scope  string
		want   error
	}{
		{"it gets a scope that it is registered for", unapproved("shared"), "shared", nil},
		{"it gets no other", approved("shared"), "guarded", ErrNotRegistered},
		{"a scope that the tenant lacks is unknown", approved("typo"), "typo", ErrUnknown},
		{"a scope gives those that it includes", approved("all"), "shared", nil},
		{"a scope does not give one that includes it", approved("shared"), "all", ErrNotRegistered},
		{"openid needs a user", approved("openid"), "openid", ErrNeedsUser},
		{"offline_access needs a user", approved("offline_access"), "offline_access", ErrNeedsUser},
		{"operating the cluster needs a user", approved(oauth.ScopeCluster), oauth.ScopeCluster, ErrNeedsUser},
		{"an approved client needs no role", approved("guarded"), "guarded", nil},
		{"an unapproved client has no role", unapproved("guarded"), "guarded", ErrNeedsRole},
		{"a shared client has no role", share(approved("guarded")), "guarded", ErrNeedsRole},
		{"a scope without roles stands in for the role of one that it includes", unapproved("all"), "guarded", nil},
		{"an assigned scope needs an approval", unapproved("refund"), "refund", ErrNeedsApproval},
		{"an approved client may administer", approved(oauth.ScopeAdmin), oauth.ScopeAdmin, nil},
		{"an unapproved client may not administer", unapproved(oauth.ScopeAdmin), oauth.ScopeAdmin, ErrNeedsApproval},
		{"a shared client may not administer", share(approved(oauth.ScopeAdmin)), oauth.ScopeAdmin, ErrNeedsApproval},
		{"an approved client may administer through another scope", approved("root"), oauth.ScopeAdmin, nil},
		{"an unapproved client may not administer through another scope", unapproved("root"), oauth.ScopeAdmin, ErrNotRegistered},
		{"a child agent may not administer through another scope", asChild(approved("root")), oauth.ScopeAdmin, ErrNotRegistered},
	} {
		holder := ForClient(w.View, w.tenant, tt.client)
		assert.Equal(t, tt.want, holder.CheckScope(tt.scope), tt.name)
	}
}

func TestScopesOfAUsersToken(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	portal := approved(oauth.ScopeApplications)
	portal.Id = oauth.PortalClient
	for _, tt := range []struct {
		name   string
		client *state.Client
		user   *state.User
		scope  string
		want   error
	}{
		{"a client that names no scopes has those of OpenID Connect", unapproved(), userWith(), "email", nil},
		{"a client that names scopes has only those", approved("shared"), userWith(), "email", ErrNotRegistered},
		{"a user with the role gets the scope", unapproved("guarded"), userWith("boss"), "guarded", nil},
		{"an approval does not replace her role", approved("guarded"), userWith(), "guarded", ErrNeedsRole},
		{"roles wait until she has signed in", unapproved("guarded"), nil, "guarded", nil},
		{"her role does not replace an approval", unapproved("refund"), userWith("boss"), "refund", ErrNeedsApproval},
		{"an administrator administers through any client", unapproved(oauth.ScopeAdmin), userWith("admin"), oauth.ScopeAdmin, nil},
		{"nobody else administers", approved(oauth.ScopeAdmin), userWith("boss"), oauth.ScopeAdmin, ErrNeedsRole},
		{"no other scope stands in for an administrator's role", approved("root"), userWith(), oauth.ScopeAdmin, ErrNeedsRole},
		{"only the default tenant operates the cluster", approved(oauth.ScopeCluster), userWith("admin"), oauth.ScopeCluster, ErrNeedsRole},
		{"a developer manages applications in the portal", portal, userWith("developer"), oauth.ScopeApplications, nil},
		{"another user does not", portal, userWith(), oauth.ScopeApplications, ErrNeedsRole},
		{"an approved client lets any user manage them", approved(oauth.ScopeApplications), userWith(), oauth.ScopeApplications, nil},
		{"an unapproved client does not", unapproved(oauth.ScopeApplications), userWith(), oauth.ScopeApplications, ErrNeedsRole},
	} {
		holder := ForUser(w.View, w.tenant, tt.client, tt.user)
		assert.Equal(t, tt.want, holder.CheckScope(tt.scope), tt.name)
	}
}

func TestAKeyHasTheRolesOfItsOwner(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ownerless := &state.Application{Tenant: tenantID, Id: shopID}
	disabled := userWith("boss")
	disabled.Disabled = true
	for _, tt := range []struct {
		name string
		key  Key
		want error
	}{
		{"an owner with the role lends it", Key{Application: w.shop, Owner: userWith("boss")}, nil},
		{"an owner without the role lends none", Key{Application: w.shop, Owner: userWith()}, ErrNeedsRole},
		{"a disabled owner lends none", Key{Application: w.shop, Owner: disabled}, ErrNeedsRole},
		{"a deleted owner lends none", Key{Application: w.shop}, ErrNeedsRole},
		{"an approval does not replace the owner's role", Key{Application: w.shop, Owner: userWith(), IsApproved: true}, ErrNeedsRole},
		{"an administrator's key without an owner needs no role", Key{Application: ownerless, IsApproved: true}, nil},
		{"a member's key without an owner has no role", Key{Application: ownerless}, ErrNeedsRole},
		{"another tenant's owner lends none", Key{Application: &state.Application{Tenant: "other"}, Owner: userWith("boss")}, ErrNeedsRole},
		{"a key for users leaves the role to them", Key{Application: w.shop, Owner: userWith(), ForUsers: true}, nil},
	} {
		holder := ForKey(w.View, w.tenant, tt.key)
		assert.Equal(t, tt.want, holder.CheckScope("guarded"), tt.name)
	}
}

func TestARequestWidensAndLimitsTheScopesOfItsClient(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	holder := ForUser(w.View, w.tenant, unapproved("all"), userWith())
	holder.Offer = []string{"tiles", "edit"}
	holder.Limit = func(scope string) bool { return scope != "shared" }
	assert.NoError(t, holder.CheckScope("tiles"), "an MCP server offers it")
	assert.Equal(t, ErrNeedsApproval, holder.CheckScope("edit"), "an offer is no approval")
	assert.Equal(t, ErrExceedsGrant, holder.CheckScope("shared"))
}

func TestScopesOfAnAPIKeyThatNamesNone(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name          string
		subscriptions []*state.Subscription
		apis, want    []string
	}{
		{"it has those of its subscriptions", active("write", "refund"), nil, []string{"refund", "write"}},
		{"it has none that needs a role which its owner lacks", active("read", "audit"), nil, []string{"read"}},
		{"it has none without a subscription", nil, nil, nil},
		{"it has none while it is blocked", []*state.Subscription{{Blocked: true}}, nil, nil},
		{"naming an API does not replace the subscription", nil, []string{"orders"}, nil},
		{"naming an open API gives its scopes, except the assigned ones", active(), []string{"maps"}, []string{"tiles"}},
	} {
		w := newWorld(t, tt.subscriptions...)
		holder := ForKey(w.View, w.tenant, Key{Application: w.shop, Owner: w.owner})
		got, err := holder.ListScopesForAPIKey(tt.apis...)
		require.NoError(t, err, tt.name)
		assert.Equal(t, tt.want, got, tt.name)
	}
}
