package authz_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

func TestMain(m *testing.M) { testnode.Main(m) }

// operator is a principal with all permissions.
var operator = authz.Principal{Power: authz.Applications | authz.Tenant | authz.Cluster | authz.Keys}

// TestEveryKindDeclaresItsEffects checks that every command kind declares its effects. A command without
// declared effects is rejected for all principals.
func TestEveryKindDeclaresItsEffects(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	kinds := 0
	for kind := command.Kind(0); kind < 1000; kind++ {
		c, err := command.New(kind, command.Version)
		if err != nil || kind == command.KindAudited { // Audited wraps a command that was checked
			continue
		}
		kinds++
		assert.NoError(t, authz.Check(authz.WithPrincipal(t.Context(), operator), n.FSM.View, c), "%T", c)
		err = authz.Check(authz.WithPrincipal(t.Context(), authz.Principal{}), n.FSM.View, c)
		assert.Error(t, err, "%T: somebody without any power may do it", c)
	}
	assert.GreaterOrEqual(t, kinds, 60)
}

// TestRuleDependsOnChangedFields checks that a user without a recent login can only make changes that grant no
// rights, regardless of the command.
func TestRuleDependsOnChangedFields(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	user := &state.User{Tenant: "default", Id: "u1", Username: "alice", Key: "alice"}
	client := &state.Client{Tenant: "default", Id: "web", Scopes: []string{"read"}, RedirectUris: []string{"https://web.example/cb"}}
	n.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	n.MustPropose(t, &command.PutGroup{Group: &state.Group{Tenant: "default", Name: "staff"}})
	n.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "pay", Roles: []string{"clerk"}}})
	n.MustPropose(t, &command.PutUser{User: user})
	n.MustPropose(t, &command.PutClient{Client: client})
	v := n.FSM.View()
	storedUser, _ := v.User("default", "u1")
	storedClient := v.Client("default", "web")
	group := v.Group("default", "staff")
	scope := v.Scope("default", "pay")
	tenant := v.Tenant("default")

	changedUser := func(change func(*state.User)) command.Command {
		next := proto.CloneOf(storedUser)
		change(next)
		return &command.PutUser{User: next, Expect: storedUser.GetGeneration()}
	}
	changedClient := func(change func(*state.Client)) command.Command {
		next := proto.CloneOf(storedClient)
		change(next)
		return &command.PutClient{Client: next, Expect: storedClient.GetGeneration()}
	}
	changedTenant := func(change func(*state.Tenant)) command.Command {
		next := proto.CloneOf(tenant)
		if next.Settings == nil {
			next.Settings = &state.TenantSettings{}
		}
		change(next)
		return &command.PutTenant{Tenant: next, Expect: tenant.GetGeneration()}
	}
	changedGroup, changedScope := proto.CloneOf(group), proto.CloneOf(scope)
	changedGroup.Roles = []string{"clerk"}
	changedScope.Roles = nil

	old := authz.Principal{Power: authz.Applications | authz.Tenant, Tenant: "default", Person: true}
	recent := old
	recent.Recent = true
	// An API developer can change only what is hers.
	apis := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.APIs, Tenant: "default", Owner: "pat"})
	err := authz.Check(apis, n.FSM.View, &command.PutAPI{Api: &state.API{Tenant: "default", Name: "orders", Owner: "pat"}})
	assert.NoError(t, err, "an API")
	assert.Error(t, authz.Check(apis, n.FSM.View, &command.PutScope{Scope: changedScope, Expect: scope.GetGeneration()}),
		"a scope of the administrators")

	for name, tt := range map[string]struct {
		command command.Command
		login   bool
	}{
		"a name":                    {changedUser(func(u *state.User) { u.Name = "Alice" }), false},
		"the case of a username":    {changedUser(func(u *state.User) { u.Username = "Alice" }), true},
		"an address":                {changedUser(func(u *state.User) { u.Email = "a@example.com" }), true},
		"a verified address":        {changedUser(func(u *state.User) { u.Email, u.EmailVerified = "a@example.com", true }), true},
		"a password":                {changedUser(func(u *state.User) { u.Password = "$argon2id$" }), true},
		"a link for a password":     {changedUser(func(u *state.User) { u.ResetHash = []byte{1} }), true},
		"a role":                    {changedUser(func(u *state.User) { u.Roles = []string{"clerk"} }), true},
		"a group":                   {changedUser(func(u *state.User) { u.Groups = []string{"staff"} }), true},
		"an account disabled":       {changedUser(func(u *state.User) { u.Disabled = true }), true},
		"no second factor any more": {&command.DeleteCredential{Tenant: "default", User: "u1", Id: "c"}, true},
		"a user without rights":     {&command.PutUser{User: &state.User{Tenant: "default", Id: "u2", Username: "bob", Key: "bob"}}, false},
		"a user with a role": {&command.PutUser{
			User: &state.User{Tenant: "default", Id: "u2", Username: "bob", Key: "bob", Roles: []string{"clerk"}},
		}, true},
		"a user with a password": {&command.PutUser{
			User: &state.User{Tenant: "default", Id: "u2", Username: "bob", Key: "bob", Password: "$argon2id$"},
		}, true},
		"a group's role":           {&command.PutGroup{Group: changedGroup, Expect: group.GetGeneration()}, true},
		"a scope for everybody":    {&command.PutScope{Scope: changedScope, Expect: scope.GetGeneration()}, true},
		"a scope deleted":          {&command.DeleteScope{Tenant: "default", Name: "pay"}, true},
		"a client's name":          {changedClient(func(c *state.Client) { c.Name = "Web" }), false},
		"a client's redirect URI":  {changedClient(func(c *state.Client) { c.RedirectUris = []string{"https://evil.example/cb"} }), true},
		"a client's secret":        {changedClient(func(c *state.Client) { c.Secrets = []*state.SecretHash{{Id: "2"}} }), true},
		"a client's scopes":        {changedClient(func(c *state.Client) { c.Scopes = append(c.Scopes, "keyraft:admin") }), true},
		"a client's consent page":  {changedClient(func(c *state.Client) { c.SkipConsent = true }), true},
		"a new client":             {&command.PutClient{Client: &state.Client{Tenant: "default", Id: "new"}}, true},
		"a developer's new client": {&command.PutClient{Client: &state.Client{Tenant: "default", Id: "new", Application: "a1"}}, false},
		"that with an admin scope": {&command.PutClient{
			Client: &state.Client{Tenant: "default", Id: "new", Application: "a1", Scopes: []string{"keyraft:admin"}},
		}, true},
		"that with introspection": {&command.PutClient{
			Client: &state.Client{Tenant: "default", Id: "new", Application: "a1", IntrospectAny: true},
		}, true},
		"that with impersonation": {&command.PutClient{
			Client: &state.Client{Tenant: "default", Id: "new", Application: "a1", ExchangeImpersonation: true},
		}, true},
		"an identity provider":  {&command.PutIdentityProvider{Provider: &state.IdentityProvider{Tenant: "default", Name: "corp"}}, true},
		"a key manager":         {&command.PutKeyManager{KeyManager: &state.KeyManager{Tenant: "default", Name: "corp", Type: "oidc"}}, true},
		"the name of a tenant":  {changedTenant(func(t *state.Tenant) { t.DisplayName = "Us" }), false},
		"a setting of security": {changedTenant(func(t *state.Tenant) { t.Settings.ScopePatterns = []string{".*"} }), true},
		"a SAML key":            {&command.PutClusterKey{Key: &state.ClusterKey{Name: "saml/default"}}, true},
		"a revocation":          {&command.Revoke{Tenant: "default", TargetKind: "client", Target: "web"}, false},
	} {
		err := authz.Check(authz.WithPrincipal(t.Context(), old), n.FSM.View, tt.command)
		if tt.login {
			assert.ErrorIs(t, err, oauth.InsufficientUserAuthentication, "%s with an old login", name)
		} else {
			assert.NoError(t, err, "%s with an old login", name)
		}
		err = authz.Check(authz.WithPrincipal(t.Context(), recent), n.FSM.View, tt.command)
		assert.NoError(t, err, "%s with a recent login", name)
	}

	// A tenant cannot change cluster settings, even with a recent login.
	for name, c := range map[string]command.Command{
		"a host":                       changedTenant(func(t *state.Tenant) { t.Hosts = []string{"login.example.com"} }),
		"power over the whole cluster": changedTenant(func(t *state.Tenant) { t.Settings.OperatesCluster = true }),
		"a tenant":                     &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}},
		"an admin token":               &command.PutAdminToken{Token: &state.AdminToken{}},
		"a signing key":                &command.RotateSigningKey{Tenant: "default"},
		"a gateway":                    &command.PutGateway{Gateway: &state.Gateway{Id: "g"}},
		"another tenant's role":        &command.PutRole{Role: &state.Role{Tenant: "acme", Name: "clerk"}},
		"another tenant's tokens":      &command.Revoke{Tenant: "acme", TargetKind: "client", Target: "web"},
		"a global key manager": &command.PutKeyManager{
			KeyManager: &state.KeyManager{Tenant: "default", Name: "corp", Type: "oidc", Global: true},
		},
		"a share nobody accepted": &command.PutApplication{Application: &state.Application{Tenant: "default",
			Id: "a1", Shares: []*state.ApplicationShare{
				{Tenant: "acme", State: state.ShareActive},
			}}},
	} {
		err := authz.Check(authz.WithPrincipal(t.Context(), recent), n.FSM.View, c)
		assert.Error(t, err, "%s: an administrator of one tenant may change it", name)
	}
}

// TestOperatorsWithAnAccount checks that operators who log in as users need a recent login for every change,
// because any change could grant them privileges.
func TestOperatorsWithAnAccount(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	person := operator
	person.Person = true
	role := &command.PutAPI{Api: &state.API{Tenant: "default", Name: "orders"}}
	err := authz.Check(authz.WithPrincipal(t.Context(), person), n.FSM.View, role)
	assert.ErrorIs(t, err, oauth.InsufficientUserAuthentication, "an old login")
	err = authz.CheckEffects(authz.WithPrincipal(t.Context(), person), authz.Members)
	assert.ErrorIs(t, err, oauth.InsufficientUserAuthentication, "members with an old login")
	person.Recent = true
	assert.NoError(t, authz.Check(authz.WithPrincipal(t.Context(), person), n.FSM.View, role), "a recent login")
}

// TestAGatewayChangesNothing checks that gateways are read-only. It also checks the permissions of
// a key manager's credential.
func TestAGatewayChangesNothing(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	gateway := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.Read})
	notifier := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.Notify, Tenant: "default", KeyManager: "km/7"})
	for kind := command.Kind(0); kind < 1000; kind++ {
		c, err := command.New(kind, command.Version)
		if err != nil || kind == command.KindAudited {
			continue
		}
		upkeep := authz.Check(gateway, n.FSM.View, c) == nil
		_, isRevoke := c.(*command.Revoke)
		assert.False(t, upkeep && isRevoke, "a gateway may revoke")
		assert.Equal(t, upkeep, authz.Check(notifier, n.FSM.View, c) == nil, "whether a key manager may propose %T", c)
	}
	err := authz.Check(notifier, n.FSM.View, &command.Revoke{Tenant: "default", KeyManager: "km/7"})
	assert.NoError(t, err, "its own tokens")
	for _, c := range []*command.Revoke{{Tenant: "default"}, {Tenant: "default", KeyManager: "km/8"}, {Tenant: "acme", KeyManager: "km/7"}} {
		if authz.Check(notifier, n.FSM.View, c) == nil {
			t.Errorf("a key manager revokes tokens of %q in %q", c.GetKeyManager(), c.GetTenant())
		}
	}
}

// TestOnlyWorkOutsideARequestSkipsAuthorization checks that work outside a request needs no authorization, and that work which outlives
// its request keeps the request's principal.
func TestOnlyWorkOutsideARequestSkipsAuthorization(t *testing.T) {
	t.Parallel()
	request := authz.WithPrincipal(t.Context(), authz.Principal{Power: authz.Read})
	for name, tt := range map[string]struct {
		ctx  context.Context
		good bool
	}{
		"a job":                {t.Context(), true},
		"a step of the server": {authz.AsServer(request), true},
		"the request":          {request, false},
		"work after it":        {authz.CopyPrincipal(t.Context(), request), false},
	} {
		err := authz.CheckEffects(tt.ctx, authz.Snapshots)
		assert.Equal(t, tt.good, err == nil, "%s: %v", name, err)
	}
}
