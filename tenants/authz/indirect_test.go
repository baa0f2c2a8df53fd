package authz_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestIndirectEscalationNeedsRecentLogin checks that a user needs a recent login for changes that look harmless but grant
// privileges.
func TestIndirectEscalationNeedsRecentLogin(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	const tenantID = "default"
	n.MustPropose(t, &command.PutUser{User: &state.User{Tenant: tenantID, Id: "u1", Username: "alice", Key: "alice"}})
	n.MustPropose(t, &command.PutGroup{Group: &state.Group{Tenant: tenantID, Name: "staff"}})
	n.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: tenantID, Id: "a1", Name: "Shop", Owner: "u1"}})
	n.MustPropose(t, &command.PutUserStore{Store: &state.UserStore{Tenant: tenantID, Name: "corp", Id: "s1", Type: "ldap"}})
	key := &state.ApplicationKey{
		Tenant: tenantID, Application: "a1", Id: "k0", KeyManager: state.ResidentKeyManager, KeyType: "SANDBOX", State: state.KeyPending,
	}
	keyGeneration := n.MustPropose(t, &command.PutApplicationKey{Key: proto.CloneOf(key)}).Generation
	redirectedKey := func(keyState string) command.Command {
		next := proto.CloneOf(key)
		next.State, next.RedirectUris = keyState, []string{"https://app.example/cb"}
		return &command.PutApplicationKey{Key: next, Expect: keyGeneration}
	}
	v := n.FSM.View()
	app, err := v.Application(tenantID, "a1")
	require.NoError(t, err)
	require.NotNil(t, app)
	store := v.UserStore(tenantID, "corp")
	tenant := v.Tenant(tenantID)
	user, err := v.User(tenantID, "u1")
	require.NoError(t, err)
	require.NotNil(t, user)

	changedApp := func(change func(*state.Application)) command.Command {
		next := proto.CloneOf(app)
		change(next)
		return &command.PutApplication{Application: next, Expect: app.GetGeneration()}
	}
	changedStore := func(change func(*state.UserStore)) command.Command {
		next := proto.CloneOf(store)
		change(next)
		return &command.PutUserStore{Store: next, Expect: store.GetGeneration()}
	}
	audience := proto.CloneOf(tenant)
	audience.Settings = &state.TenantSettings{DefaultAudience: "https://payroll.example"}
	withRole := proto.CloneOf(user)
	withRole.Roles = []string{"admin"}
	approved := &state.Approval{By: "client portal u9"}

	old := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.Applications | authz.Tenant, Tenant: tenantID, Person: true})
	for name, tt := range map[string]struct {
		command command.Command
		login   bool
	}{
		"another owner of an application": {changedApp(func(a *state.Application) { a.Owner = "u2" }), true},
		"a group that shares it":          {changedApp(func(a *state.Application) { a.Groups = []string{"staff"} }), true},
		"its description":                 {changedApp(func(a *state.Application) { a.Description = "Sells" }), false},
		"a new application of a group": {&command.PutApplication{
			Application: &state.Application{Tenant: tenantID, Id: "a2", Groups: []string{"staff"}},
		}, false},
		"an approved client of it": {&command.PutClient{
			Client: &state.Client{Tenant: tenantID, Id: "c1", Application: "a1", Approval: approved, GrantTypes: []string{"authorization_code"}},
		}, true},
		"one with a scope": {&command.PutClient{
			Client: &state.Client{Tenant: tenantID, Id: "c1", Application: "a1", Approval: approved, Scopes: []string{"pay"}},
		}, true},
		"one that asks for itself": {&command.PutClient{
			Client: &state.Client{Tenant: tenantID, Id: "c1", Application: "a1", Approval: approved, GrantTypes: []string{"client_credentials"}},
		}, false},
		"a mapped key for developers": {&command.PutApplicationKey{
			Key: &state.ApplicationKey{Tenant: tenantID, Application: "a1", Id: "k1", Mapped: true, Managed: true},
		}, true},
		"an approved key at another key manager": {&command.PutApplicationKey{
			Key: &state.ApplicationKey{Tenant: tenantID, Application: "a1", Id: "k1", KeyManagerId: 7, ApprovedBy: "ann"},
		}, true},
		"a mapped key": {&command.PutApplicationKey{
			Key: &state.ApplicationKey{Tenant: tenantID, Application: "a1", Id: "k1", Mapped: true},
		}, false},
		"another redirect URI of a key":           {redirectedKey(state.KeyPending), true},
		"one that its key manager has registered": {redirectedKey(state.KeyCreated), false},
		"which directory comes first":             {changedStore(func(s *state.UserStore) { s.Order = -1 }), true},
		"the name of a directory":                 {changedStore(func(s *state.UserStore) { s.DisplayName = "Corp" }), false},
		"the audience of all tokens":              {&command.PutTenant{Tenant: audience, Expect: tenant.GetGeneration()}, true},
		// Callers choose the generation by If-Match, and can guess the next one.
		"a role, once a change under way is done": {&command.PutUser{User: withRole, Expect: user.GetGeneration() + 100}, true},
		"a scope": {&command.PutScope{Scope: &state.Scope{Tenant: tenantID, Name: "pay"}}, false},
	} {
		err := authz.Check(old, n.FSM.View, tt.command)
		if tt.login {
			assert.ErrorIs(t, err, oauth.InsufficientUserAuthentication, "%s with an old login", name)
		} else {
			assert.NoError(t, err, "%s with an old login", name)
		}
	}

	strict := proto.CloneOf(tenant)
	strict.Settings = &state.TenantSettings{RefuseUnknownScopes: true}
	n.MustPropose(t, &command.PutTenant{Tenant: strict, Expect: tenant.GetGeneration()})
	open := &command.PutScope{Scope: &state.Scope{Tenant: tenantID, Name: "pay"}}
	err = authz.Check(old, n.FSM.View, open)
	assert.ErrorIs(t, err, oauth.InsufficientUserAuthentication, "a scope that nobody could have before, with an old login")
}
