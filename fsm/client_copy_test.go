package fsm

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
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
			t.Errorf("set the option (sharing) on %s in records.proto: may a copy in another tenant have it?", f.Name())
		}
	})
}

// withPrivileges returns a copy of c with all privileges and additional URIs and scopes.
func withPrivileges(c *state.Client) *state.Client {
	next := cloneOf(c)
	next.SkipConsent, next.IntrospectAny, next.IntrospectAudience, next.ExchangeImpersonation = true, true, true, true
	next.Resources, next.ExchangeSubjects, next.ExchangeAudiences = []string{"https://sts.example/t/acme"}, []string{"shop"}, []string{"https://payroll.example"}
	next.AccessTokenClaims = []*state.ClaimRule{{Claim: "salary", Source: "attribute:salary"}}
	next.AccessTokenLifetime, next.UserAccessTokenLifetime, next.RefreshTokenLifetime = state.Never, state.Never, state.Never
	next.Scopes = append(slices.Clone(next.GetScopes()), "email", "keyraft:admin")
	next.GrantTypes = append(slices.Clone(next.GetGrantTypes()), "authorization_code")
	next.RedirectUris = []string{"https://evil.example/cb"}
	next.RequestUris, next.PostLogoutRedirectUris = []string{"https://evil.example/r"}, []string{"https://evil.example/bye"}
	next.Vetting = &state.Vetting{By: "owner", At: 1}
	return next
}

func assertUnprivileged(t *testing.T, c *state.Client) {
	t.Helper()
	if c.IsVetted() || c.GetSkipConsent() || c.GetIntrospectAny() || c.GetIntrospectAudience() || c.GetExchangeImpersonation() || len(c.GetResources()) > 0 ||
		len(c.GetExchangeSubjects()) > 0 || len(c.GetExchangeAudiences()) > 0 || len(c.GetAccessTokenClaims()) > 0 ||
		c.GetAccessTokenLifetime() != 0 || c.GetUserAccessTokenLifetime() != 0 || c.GetRefreshTokenLifetime() != 0 {
		t.Errorf("acme's copy has power that acme didn't give: %v", c)
	}
}

// mustShareApplication creates the application a1 with the client shop and shares it with acme.
func mustShareApplication(n *testNode) {
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(&command.PutClient{Client: client("shop")})
	n.must(&command.PutApplication{Application: testApplication("a1")})
	n.must(&command.PutApplicationKey{Key: applicationKey("shop", state.ResidentKeyManager, 0)})
	a, _ := n.View().Application("default", "a1")
	n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareActive), Expect: a.GetGeneration()})
}

func (n *testNode) mustGetClient(tenant, id string) *state.Client {
	n.t.Helper()
	c, ok := n.View().Client(tenant, id)
	if !ok {
		n.t.Fatalf("%s has no client %s", tenant, id)
	}
	return c
}

// TestACopyGainsNothing checks that the owner's restrictions apply to a shared copy immediately, but
// only the receiving tenant can extend the copy's privileges.
func TestACopyGainsNothing(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	mustShareApplication(n)
	first := n.mustGetClient("acme", "shop")
	assertUnprivileged(t, first)
	if !slices.Equal(first.GetScopes(), []string{"read", "write"}) || !slices.Equal(first.GetGrantTypes(), []string{"client_credentials"}) {
		t.Errorf("what acme has accepted: %v", first)
	}

	ours := n.mustGetClient("default", "shop")
	strong := withPrivileges(ours)
	strong.Name, strong.Secrets = "Renamed", []*state.SecretHash{{Id: "s2", Hash: digest("new"), KeyVersion: 1}}
	strong.Scopes = slices.DeleteFunc(strong.Scopes, func(s string) bool { return s == "write" })
	n.must(&command.PutClient{Client: strong, Expect: ours.GetGeneration()})
	theirs := n.mustGetClient("acme", "shop")
	assertUnprivileged(t, theirs)
	if theirs.GetName() != "Renamed" || theirs.GetSecrets()[0].GetId() != "s2" || !slices.Equal(theirs.GetScopes(), []string{"read"}) ||
		!slices.Equal(theirs.GetGrantTypes(), []string{"client_credentials"}) || len(theirs.GetRedirectUris())+len(theirs.GetRequestUris())+len(theirs.GetPostLogoutRedirectUris()) > 0 {
		t.Errorf("after its owner has changed it acme has %v", theirs)
	}

	// acme grants privileges to its copy, and the owner's next change preserves them.
	given := cloneOf(theirs)
	given.SkipConsent, given.Resources, given.Scopes = true, []string{"https://orders.example"}, []string{"read", "orders"}
	given.Vetting = &state.Vetting{By: "token acme"}
	n.must(&command.PutClient{Client: given, Expect: theirs.GetGeneration()})
	updated := cloneOf(n.mustGetClient("default", "shop"))
	updated.SoftwareVersion = "2"
	n.must(&command.PutClient{Client: updated, Expect: updated.GetGeneration()})
	theirs = n.mustGetClient("acme", "shop")
	if !theirs.SkipsConsent() || !slices.Equal(theirs.GetScopes(), []string{"read", "orders"}) || theirs.GetVetting().GetAt() == 0 || theirs.GetSoftwareVersion() != "2" {
		t.Errorf("after acme gave it power and its owner a version: %v", theirs)
	}

	// Only the owner can change the other fields.
	stolen := cloneOf(theirs)
	stolen.Secrets = nil
	n.mustReject(&command.PutClient{Client: stolen, Expect: theirs.GetGeneration()}, command.Conflict)

	// Accepting the application again copies its URIs and scopes, but no privileges.
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	theirs = n.mustGetClient("acme", "shop")
	if !slices.Equal(theirs.GetScopes(), []string{"read", "orders", "email"}) || !slices.Equal(theirs.GetRedirectUris(), []string{"https://evil.example/cb"}) ||
		theirs.GetIntrospectAny() || len(theirs.GetAccessTokenClaims()) > 0 || !slices.Equal(theirs.GetResources(), []string{"https://orders.example"}) {
		t.Errorf("after acme has accepted it again: %v", theirs)
	}
}

// TestANewKeyWaits checks that a new key of an accepted application is not shared automatically.
// Otherwise the owner could avoid approval by creating a new key.
func TestANewKeyWaits(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	mustShareApplication(n)
	n.must(&command.PutClient{Client: withPrivileges(client("second"))})
	k := applicationKey("second", state.ResidentKeyManager, 0)
	k.KeyType = "SANDBOX"
	n.must(&command.PutApplicationKey{Key: k})
	theirs := n.mustGetClient("acme", "second")
	assertUnprivileged(t, theirs)
	if len(theirs.GetGrantTypes())+len(theirs.GetScopes())+len(theirs.GetRedirectUris()) > 0 {
		t.Errorf("a key that acme never saw: %v", theirs)
	}
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	if theirs = n.mustGetClient("acme", "second"); len(theirs.GetGrantTypes()) != 2 || slices.Contains(theirs.GetScopes(), "keyraft:admin") {
		t.Errorf("after acme has accepted it: %v", theirs)
	}
}

// TestAnEndedShareIsOver checks that a tenant that ended a share gets the client back only after a new
// offer.
func TestAnEndedShareIsOver(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	mustShareApplication(n)
	decide := func(what string) *command.DecideShare {
		return &command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: what}
	}
	n.must(decide(state.ShareEnded))
	n.mustReject(decide(state.ShareActive), command.NotReady)
	if _, there := n.View().Client("acme", "shop"); there {
		t.Error("acme has the client again")
	}
	a, _ := n.View().Application("default", "a1")
	n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareOffered), Expect: a.GetGeneration()})
	n.must(decide(state.ShareActive))
}

// TestWhoseApplication checks that a shared client's tokens never name an application of the receiving
// tenant, regardless of the owner's settings.
func TestWhoseApplication(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	mustShareApplication(n)
	victim := testApplication("victim")
	victim.Tenant = "acme"
	n.must(&command.PutApplication{Application: victim})
	for _, c := range []struct{ says, copied string }{{"a1", "a1"}, {"victim", ""}, {"a1", "a1"}, {"", ""}} {
		ours := cloneOf(n.mustGetClient("default", "shop"))
		ours.Application = c.says
		n.must(&command.PutClient{Client: ours, Expect: ours.GetGeneration()})
		if got := n.mustGetClient("acme", "shop").GetApplication(); got != c.copied {
			t.Errorf("its owner says %q, and acme has %q", c.says, got)
		}
	}
	ours := cloneOf(n.mustGetClient("default", "shop"))
	ours.Application = "victim"
	n.must(&command.PutClient{Client: ours, Expect: ours.GetGeneration()})
	a, _ := n.View().Application("default", "a1")
	for _, what := range []string{state.ShareEnded, state.ShareActive} { // a recreated copy behaves the same
		n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", what), Expect: a.GetGeneration()})
		a, _ = n.View().Application("default", "a1")
	}
	if got := n.mustGetClient("acme", "shop").GetApplication(); got != "" {
		t.Errorf("a new copy is of %q", got)
	}
}

// TestALeftAddress checks that login and logout notifications stop going to a URI that the owner has
// removed. A new URI needs approval, like a redirect URI. Approval never changes the subjects of the
// receiving tenant's users.
func TestALeftAddress(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	mustShareApplication(n)
	change := func(logout, subject string) {
		c := cloneOf(n.mustGetClient("default", "shop"))
		c.BackchannelLogoutUri, c.FrontchannelLogoutUri, c.InitiateLoginUri, c.SubjectType = logout, logout, logout, subject
		n.must(&command.PutClient{Client: c, Expect: c.GetGeneration()})
	}
	accept := func() {
		n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	}
	holds := func(when, logout string) {
		t.Helper()
		c := n.mustGetClient("acme", "shop")
		if c.GetBackchannelLogoutUri() != logout || c.GetFrontchannelLogoutUri() != logout || c.GetInitiateLoginUri() != logout || c.GetSubjectType() != "" {
			t.Errorf("%s acme has %v", when, c)
		}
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

// TestAnotherTenantsConsent checks that one tenant's acceptance of an application does not give another
// tenant a client it never approved.
func TestAnotherTenantsConsent(t *testing.T) {
	t.Parallel()
	n := newLatestLevelNode(t)
	mustShareApplication(n)
	n.must(&command.DeleteClient{Tenant: "default", Id: "shop"})
	n.must(&command.PutClient{Client: withPrivileges(client("shop"))})
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "beta"}})
	a, _ := n.View().Application("default", "a1")
	offered := cloneOf(a)
	offered.Shares = append(offered.Shares, &state.ApplicationShare{Tenant: "beta", State: state.ShareOffered})
	n.must(&command.PutApplication{Application: offered, Expect: a.GetGeneration()})
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "beta", State: state.ShareActive})
	if theirs := n.mustGetClient("beta", "shop"); len(theirs.GetRedirectUris()) != 1 {
		t.Errorf("beta has accepted it as it is: %v", theirs)
	}
	if theirs := n.mustGetClient("acme", "shop"); len(theirs.GetGrantTypes())+len(theirs.GetScopes())+len(theirs.GetRedirectUris()) > 0 {
		t.Errorf("acme never saw this client: %v", theirs)
	}
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "acme", State: state.ShareActive})
	if theirs := n.mustGetClient("acme", "shop"); len(theirs.GetRedirectUris()) != 1 {
		t.Errorf("acme has accepted it, too: %v", theirs)
	}
}

// TestOldCopiesLoseTheirPower checks that existing copies lose their privileges when the feature level
// rises, and not earlier.
func TestOldCopiesLoseTheirPower(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	mustShareApplication(n)
	ours := n.mustGetClient("default", "shop")
	strong := withPrivileges(ours)
	strong.Vetting = nil
	n.must(&command.PutClient{Client: strong, Expect: ours.GetGeneration()})
	if theirs := n.mustGetClient("acme", "shop"); !theirs.GetExchangeImpersonation() || theirs.IsVetted() {
		t.Errorf("at level 1 the copy is %v", theirs)
	}
	n.must(&command.SetFeatureLevel{Level: 2})
	theirs := n.mustGetClient("acme", "shop")
	assertUnprivileged(t, theirs)
	if len(theirs.GetRedirectUris()) != 1 {
		t.Errorf("what acme's users sign in by is gone: %v", theirs)
	}
	if !proto.Equal(n.mustGetClient("default", "shop"), func() *state.Client {
		strong.Generation, strong.UpdatedAt = n.mustGetClient("default", "shop").GetGeneration(), n.mustGetClient("default", "shop").GetUpdatedAt()
		strong.CreatedAt, strong.LongestLifetime, strong.SharedWith = n.mustGetClient("default", "shop").GetCreatedAt(), n.mustGetClient("default", "shop").GetLongestLifetime(), []string{"acme"}
		return strong
	}()) {
		t.Error("the original has changed with the level")
	}
}
