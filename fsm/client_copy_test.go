package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestEveryMemberIsDecided checks that every Client field has a rule that says whether it is copied to
// other tenants.
func TestEveryMemberIsDecided(t *testing.T) {
	t.Parallel()
	state.EachClientField(func(f protoreflect.FieldDescriptor, kind state.FieldKind) {
		if kind == state.FieldUnknown {
			t.Errorf("set the option (sharing) on %s in clients.proto: may a copy in another tenant have it?", f.Name())
		}
	})
}

// withPrivileges returns a copy of c with all privileges and additional URIs and scopes.
func withPrivileges(c *state.Client) *state.Client {
	next := cloneOf(c)
	next.SkipConsent = true
	next.IntrospectAny = true
	next.IntrospectAudience = true
	next.ExchangeImpersonation = true
	next.Resources = []string{"https://sts.example/t/acme"}
	next.ExchangeSubjects = []string{"shop"}
	next.ExchangeAudiences = []string{"https://payroll.example"}
	next.ClaimRules = []*state.ClaimRule{{Claim: "salary", Source: "attribute:salary"}}
	next.AccessTokenLifetime = state.Never
	next.UserAccessTokenLifetime = state.Never
	next.RefreshTokenLifetime = state.Never
	next.Scopes = append(slices.Clone(next.GetScopes()), "email", "keyraft:admin")
	next.GrantTypes = append(slices.Clone(next.GetGrantTypes()), "authorization_code")
	next.RedirectUris = []string{"https://evil.example/cb"}
	next.RequestUris, next.PostLogoutRedirectUris = []string{"https://evil.example/r"}, []string{"https://evil.example/bye"}
	next.Approval = &state.Approval{By: "owner", At: 1}
	return next
}

func assertUnprivileged(t *testing.T, c *state.Client) {
	t.Helper()
	assert.False(t, c.IsApproved(), "acme's copy has power that acme didn't give")
	assert.False(t, c.GetSkipConsent(), "acme's copy has power that acme didn't give")
	assert.False(t, c.GetIntrospectAny(), "acme's copy has power that acme didn't give")
	assert.False(t, c.GetIntrospectAudience(), "acme's copy has power that acme didn't give")
	assert.False(t, c.GetExchangeImpersonation(), "acme's copy has power that acme didn't give")
	assert.Empty(t, c.GetResources(), "acme's copy has power that acme didn't give")
	assert.Empty(t, c.GetExchangeSubjects(), "acme's copy has power that acme didn't give")
	assert.Empty(t, c.GetExchangeAudiences(), "acme's copy has power that acme didn't give")
	assert.Empty(t, c.GetClaimRules(), "acme's copy has power that acme didn't give")
	assert.Zero(t, c.GetAccessTokenLifetime(), "acme's copy has power that acme didn't give")
	assert.Zero(t, c.GetUserAccessTokenLifetime(), "acme's copy has power that acme didn't give")
	assert.Zero(t, c.GetRefreshTokenLifetime(), "acme's copy has power that acme didn't give")
}

// mustShareApplication creates the application a1 with the client shop and shares it with acme.
func mustShareApplication(n *testNode) {
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(&command.PutClient{Client: linkedClient("shop")})
	n.must(&command.PutApplication{Application: testApplication("a1")})
	n.must(&command.PutApplicationKey{Key: applicationKey("shop", state.ResidentKeyManager, 0)})
	a, _ := n.View().Application("default", "a1")
	n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareActive), Expect: a.GetGeneration()})
}

func (n *testNode) mustGetClient(tenant, id string) *state.Client {
	n.t.Helper()
	c := n.View().Client(tenant, id)
	require.NotNil(n.t, c, "%s has no client %s", tenant, id)
	return c
}

// TestACopyGainsNothing checks that the owner's restrictions apply to a shared copy immediately, but
// only the receiving tenant can extend the copy's privileges.
func TestACopyGainsNothing(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	first := n.mustGetClient("acme", "shop")
	assertUnprivileged(t, first)
	assert.Equal(t, []string{"read", "write"}, first.GetScopes(), "what acme has accepted")
	assert.Equal(t, []string{"client_credentials"}, first.GetGrantTypes(), "what acme has accepted")

	original := n.mustGetClient("default", "shop")
	strong := withPrivileges(original)
	strong.Name = "Renamed"
	strong.Secrets = []*state.SecretHash{{Id: "s2", Hash: digest("new"), KeyVersion: 1}}
	strong.Scopes = slices.DeleteFunc(strong.Scopes, func(s string) bool { return s == "write" })
	n.must(&command.PutClient{Client: strong, Expect: original.GetGeneration()})
	clientCopy := n.mustGetClient("acme", "shop")
	assertUnprivileged(t, clientCopy)
	assert.Equal(t, "Renamed", clientCopy.GetName())
	assert.Equal(t, "s2", clientCopy.GetSecrets()[0].GetId())
	assert.Equal(t, []string{"read"}, clientCopy.GetScopes())
	assert.Equal(t, []string{"client_credentials"}, clientCopy.GetGrantTypes())
	assert.LessOrEqual(t, len(clientCopy.GetRedirectUris())+len(clientCopy.GetRequestUris())+len(clientCopy.GetPostLogoutRedirectUris()), 0)

	// acme grants privileges to its copy, and the owner's next change preserves them.
	given := cloneOf(clientCopy)
	given.SkipConsent, given.Resources, given.Scopes = true, []string{"https://orders.example"}, []string{"read", "orders"}
	given.Approval = &state.Approval{By: "token acme"}
	n.must(&command.PutClient{Client: given, Expect: clientCopy.GetGeneration()})
	updated := cloneOf(n.mustGetClient("default", "shop"))
	updated.SoftwareVersion = "2"
	n.must(&command.PutClient{Client: updated, Expect: updated.GetGeneration()})
	clientCopy = n.mustGetClient("acme", "shop")
	assert.True(t, clientCopy.SkipsConsent(), "after acme gave it power and its owner a version")
	assert.Equal(t, []string{"read", "orders"}, clientCopy.GetScopes(), "after acme gave it power and its owner a version")
	assert.NotZero(t, clientCopy.GetApproval().GetAt(), "after acme gave it power and its owner a version")
	assert.Equal(t, "2", clientCopy.GetSoftwareVersion(), "after acme gave it power and its owner a version")

	// Only the owner can change the other fields.
	stolen := cloneOf(clientCopy)
	stolen.Secrets = nil
	n.mustReject(&command.PutClient{Client: stolen, Expect: clientCopy.GetGeneration()}, command.Conflict)

	// Accepting the application again copies its URIs and scopes, but no privileges.
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	clientCopy = n.mustGetClient("acme", "shop")
	assert.Equal(t, []string{"read", "orders", "email"}, clientCopy.GetScopes(), "after acme has accepted it again")
	assert.Equal(t, []string{"https://evil.example/cb"}, clientCopy.GetRedirectUris(), "after acme has accepted it again")
	assert.False(t, clientCopy.GetIntrospectAny(), "after acme has accepted it again")
	assert.Empty(t, clientCopy.GetClaimRules(), "after acme has accepted it again")
	assert.Equal(t, []string{"https://orders.example"}, clientCopy.GetResources(), "after acme has accepted it again")
}

// TestANewKeyWaits checks that a new key of an accepted application is not shared automatically.
// Otherwise the owner could avoid approval by creating a new key.
func TestANewKeyWaits(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	n.must(&command.PutClient{Client: withPrivileges(linkedClient("second"))})
	k := applicationKey("second", state.ResidentKeyManager, 0)
	k.KeyType = "SANDBOX"
	n.must(&command.PutApplicationKey{Key: k})
	clientCopy := n.mustGetClient("acme", "second")
	assertUnprivileged(t, clientCopy)
	assert.Empty(t, clientCopy.GetGrantTypes(), "a key that acme never saw")
	assert.Empty(t, clientCopy.GetScopes(), "a key that acme never saw")
	assert.Empty(t, clientCopy.GetRedirectUris(), "a key that acme never saw")
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	clientCopy = n.mustGetClient("acme", "second")
	require.Len(t, clientCopy.GetGrantTypes(), 2, "after acme has accepted it")
	assert.NotContains(t, clientCopy.GetScopes(), "keyraft:admin", "after acme has accepted it")
}

// TestAnEndedShareIsOver checks that a tenant that ended a share gets the client back only after a new
// offer.
func TestAnEndedShareIsOver(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	decide := func(what string) *command.DecideShare {
		return &command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: what}
	}
	n.must(decide(state.ShareEnded))
	n.mustReject(decide(state.ShareActive), command.NotReady)
	assert.Nil(t, n.View().Client("acme", "shop"), "acme has the client again")
	a, _ := n.View().Application("default", "a1")
	n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareOffered), Expect: a.GetGeneration()})
	n.must(decide(state.ShareActive))
}

// TestACopyNeverNamesTheReceiversApplication checks that a shared client's tokens never name an application of the
// receiving tenant, regardless of the owner's settings.
func TestACopyNeverNamesTheReceiversApplication(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	victim := testApplication("victim")
	victim.Tenant = "acme"
	n.must(&command.PutApplication{Application: victim})
	assert.Equal(t, "a1", n.mustGetClient("acme", "shop").GetApplication())
	original := cloneOf(n.mustGetClient("default", "shop"))
	original.Application = "victim"
	n.must(&command.PutClient{Client: original, Expect: original.GetGeneration()})
	assert.Nil(t, n.View().Client("acme", "shop"), "it has left the shared application")
	assert.True(t, n.isClientRevoked("acme", "shop"))
	a, _ := n.View().Application("default", "a1")
	for _, what := range []string{state.ShareEnded, state.ShareActive} {
		n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", what), Expect: a.GetGeneration()})
		a, _ = n.View().Application("default", "a1")
	}
	assert.Nil(t, n.View().Client("acme", "shop"), "it is shared again")
}

// TestARemovedURIGetsNoNotifications checks that login and logout notifications stop going to a URI that the owner has
// removed. A new URI needs approval, like a redirect URI. Approval never changes the subjects of the
// receiving tenant's users.
func TestARemovedURIGetsNoNotifications(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	change := func(logout, subject string) {
		c := cloneOf(n.mustGetClient("default", "shop"))
		c.BackchannelLogoutUri = logout
		c.FrontchannelLogoutUri = logout
		c.InitiateLoginUri = logout
		c.SubjectType = subject
		n.must(&command.PutClient{Client: c, Expect: c.GetGeneration()})
	}
	accept := func() {
		n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	}
	holds := func(stage, logout string) {
		t.Helper()
		c := n.mustGetClient("acme", "shop")
		assert.Equal(t, logout, c.GetBackchannelLogoutUri(), stage)
		assert.Equal(t, logout, c.GetFrontchannelLogoutUri())
		assert.Equal(t, logout, c.GetInitiateLoginUri())
		assert.Empty(t, c.GetSubjectType())
	}

	change("https://shop.example/out", "")
	holds("before it accepts the address", "")

	accept()
	holds("after it accepts the address", "https://shop.example/out")

	change("https://new.example/out", "pairwise")
	holds("after the owner has left the address", "")

	accept()
	holds("after it accepts the new address", "https://new.example/out")
}

// TestOneTenantCannotApproveAClientForAnother checks that one tenant's acceptance of an application does not give
// another tenant a client it never approved.
func TestOneTenantCannotApproveAClientForAnother(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	n.must(&command.DeleteClient{Tenant: "default", Id: "shop"})
	n.must(&command.PutClient{Client: withPrivileges(linkedClient("shop"))})
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "beta"}})
	a, _ := n.View().Application("default", "a1")
	offered := cloneOf(a)
	offered.Shares = append(offered.Shares, &state.ApplicationShare{Tenant: "beta", State: state.ShareOffered})
	n.must(&command.PutApplication{Application: offered, Expect: a.GetGeneration()})
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "beta", State: state.ShareActive})
	clientCopy := n.mustGetClient("beta", "shop")
	assert.Len(t, clientCopy.GetRedirectUris(), 1, "beta has accepted it as it is")
	clientCopy = n.mustGetClient("acme", "shop")
	assert.Empty(t, clientCopy.GetGrantTypes(), "acme never saw this client")
	assert.Empty(t, clientCopy.GetScopes(), "acme never saw this client")
	assert.Empty(t, clientCopy.GetRedirectUris(), "acme never saw this client")
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	clientCopy = n.mustGetClient("acme", "shop")
	assert.Len(t, clientCopy.GetRedirectUris(), 1, "acme has accepted it, too")
}
