package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func testApplication(id string) *state.Application {
	return &state.Application{Tenant: "default", Id: id, Name: "Orders", Description: "Sells things", Owner: "u1", Groups: []string{"staff"},
		Attributes: []*state.ApplicationAttribute{{Name: "cost centre", Value: "42"}}}
}

func sharedApplication(id, tenant, shareState string) *state.Application {
	a := testApplication(id)
	a.Shares = []*state.ApplicationShare{{Tenant: tenant, State: shareState}}
	return a
}

// linkedClient returns a client that names the application of applicationKey.
func linkedClient(id string) *state.Client {
	c := client(id)
	c.Application = "a1"
	return c
}

func applicationKey(id, manager string, managerID uint64) *state.ApplicationKey {
	return &state.ApplicationKey{Tenant: "default", Application: "a1", Id: id, KeyManager: manager,
		KeyManagerId: managerID, KeyType: "PRODUCTION",
		State: state.KeyCreated, ClientName: "orders_PRODUCTION_" + id, ConsumerKey: id,
		GrantTypes: []string{"client_credentials"}, Sealed: "sealed",
		Settings: []*state.ConnectorSetting{{Name: "app_type", Values: []string{"web"}}}}
}

// newNodeWithSharedApp returns a node with the tenants acme and beta. An application with a client of the
// built-in key manager is shared with acme.
func newNodeWithSharedApp(t *testing.T) *testNode {
	t.Helper()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "beta"}})
	c := linkedClient("shop")
	c.Scopes = []string{"read", "keyraft:admin"}
	c.SkipConsent = true
	c.IntrospectAny = true
	n.must(&command.PutClient{Client: c})
	n.must(&command.PutApplication{Application: sharedApplication("a1", "acme", state.ShareActive)})
	n.must(&command.PutApplicationKey{Key: applicationKey("shop", state.ResidentKeyManager, 0)})
	return n
}

func (n *testNode) isClientRevoked(tenant, id string) bool {
	_, isRevoked := n.View().IsRevoked(tenant, "", "client", id, 0, 0)
	return isRevoked
}

// TestACopyFollowsItsSharedClient checks that a shared client's copy has the same ID and secrets, but none of its
// privileges. The copy follows changes to the original. Ending the share removes the copy and revokes its
// tokens.
func TestACopyFollowsItsSharedClient(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	clientCopy := n.View().Client("acme", "shop")
	require.NotNil(t, clientCopy)
	require.Equal(t, "default", clientCopy.GetSharedBy())
	require.Empty(t, clientCopy.GetScopes(), "acme has accepted none")
	require.False(t, clientCopy.GetSkipConsent())
	require.False(t, clientCopy.GetIntrospectAny())
	renamed := cloneOf(clientCopy)
	renamed.Name = "Ours"
	n.mustReject(&command.PutClient{Client: renamed, Expect: clientCopy.GetGeneration()}, command.Conflict)
	n.mustReject(&command.DeleteClient{Tenant: "acme", Id: "shop"}, command.Conflict)

	original := n.View().Client("default", "shop")
	changed := cloneOf(original)
	changed.Name = "Other"
	changed.SharedWith = nil
	changed.Disabled = true
	n.must(&command.PutClient{Client: changed, Expect: original.GetGeneration()})
	clientCopy = n.View().Client("acme", "shop")
	assert.Equal(t, "Other", clientCopy.GetName())
	assert.True(t, clientCopy.GetDisabled())
	assert.True(t, n.isClientRevoked("acme", "shop"))

	a, _ := n.View().Application("default", "a1")
	next := cloneOf(a)
	next.Shares = []*state.ApplicationShare{{Tenant: "beta", State: state.ShareActive}}
	n.must(&command.PutApplication{Application: next, Expect: a.GetGeneration()})
	assert.Nil(t, n.View().Client("acme", "shop"), "acme has the client after its share ended")
	assert.NotNil(t, n.View().Client("beta", "shop"), "beta has no client")
	n.must(&command.DecideShare{Owner: "default", Application: "a1", Tenant: "beta", State: state.ShareEnded})
	assert.Nil(t, n.View().Client("beta", "shop"), "beta has the client after its share ended")
	assert.True(t, n.isClientRevoked("beta", "shop"), "beta's tokens must be revoked")
	if !changed.GetDisabled() {
		assert.False(t, n.isClientRevoked("default", "shop"), "the owner's tokens must stay valid")
	}
}

// TestAShareTakesNoOthersClient checks that sharing fails without side effects if the other tenant already
// has a client with that ID.
func TestAShareTakesNoOthersClient(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	own := client("shop")
	own.Tenant = "beta"
	n.must(&command.PutClient{Client: own})
	a, _ := n.View().Application("default", "a1")
	next := cloneOf(a)
	next.Shares = append(next.Shares, &state.ApplicationShare{Tenant: "beta", State: state.ShareActive})
	n.mustReject(&command.PutApplication{Application: next, Expect: a.GetGeneration()}, command.Conflict)
	c := n.View().Client("beta", "shop")
	assert.Empty(t, c.GetSharedBy(), "beta's own client was replaced")
}

// TestDeletingAnApplicationEndsAll checks that local clients and their copies are deleted immediately.
// External clients get pending changes, and their tokens are rejected in the meantime.
func TestDeletingAnApplicationEndsAll(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	m := n.View().KeyManager("default", "okta")
	n.must(&command.PutApplicationKey{Key: applicationKey("k1", "okta", m.GetId())})
	sandbox := applicationKey("k2", "okta", m.GetId())
	sandbox.KeyType = "SANDBOX"
	sandbox.Mapped = true
	n.must(&command.PutApplicationKey{Key: sandbox})
	n.mustReject(&command.DeleteKeyManager{Tenant: "default", Name: "okta"}, command.Conflict)

	n.must(&command.DeleteApplication{Tenant: "default", Id: "a1"})
	v := n.View()
	for _, tenant := range []string{"default", "acme"} {
		assert.Nil(t, v.Client(tenant, "shop"), "%s has the client or its tokens yet", tenant)
		assert.True(t, n.isClientRevoked(tenant, "shop"), "%s has the client or its tokens yet", tenant)
	}
	assert.True(t, n.isEnded("default", "okta", "client", "k1"), "the tokens of the client at okta are taken yet")
	assert.True(t, n.isEnded("default", "okta", "client", "k2"), "an administrator ends those of a mapped client too")
	owed := v.PendingChanges("default")
	require.Len(t, owed, 1)
	assert.Equal(t, "k1", owed[0].GetKeyId())
	rows := n.dump()
	for _, left := range []string{
		"\napplication ", "\napplication by holder", "\nkey of application", "\nconsumer key", `use of key manager "1" "key"`,
	} {
		assert.NotContains(t, rows, left)
	}
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "okta"})
}

// TestAnApplicationHasOneKeyPerManagerAndType checks that an application has one key per key manager and type, and
// that a client belongs to at most one application.
func TestAnApplicationHasOneKeyPerManagerAndType(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	n.mustReject(&command.PutApplicationKey{Key: applicationKey("k9", state.ResidentKeyManager, 0)}, command.AlreadyUsed)
	stolen := applicationKey("k9", state.ResidentKeyManager, 0)
	stolen.KeyType = "SANDBOX"
	stolen.ConsumerKey = "shop"
	n.mustReject(&command.PutApplicationKey{Key: stolen}, command.Conflict)
	n.mustReject(&command.PutApplicationKey{Key: applicationKey("k9", "nobody", 7)}, command.NotReady)
}

// TestAnIDThatWasTakenSince recreates a shared client after another tenant has taken its ID. It must still be
// possible to end a third tenant's share and delete that tenant.
func TestAnIDThatWasTakenSince(t *testing.T) {
	t.Parallel()
	n := newNodeWithSharedApp(t)
	a, _ := n.View().Application("default", "a1")
	next := cloneOf(a)
	next.Shares = append(next.Shares, &state.ApplicationShare{Tenant: "beta", State: state.ShareActive})
	n.must(&command.PutApplication{Application: next, Expect: a.GetGeneration()})
	n.must(&command.DeleteClient{Tenant: "default", Id: "shop"})
	own := client("shop")
	own.Tenant = "beta"
	n.must(&command.PutClient{Client: own})
	n.must(&command.PutClient{Client: linkedClient("shop")})

	n.must(&command.DeleteTenant{Id: "acme", Force: true})
	for range 5 {
		if n.View().Tenant("acme") == nil {
			break
		}
		n.must(&command.EraseTenant{Id: "acme", Limit: 1000, Last: true})
	}
	assert.Nil(t, n.View().Tenant("acme"), "acme is never gone")
	c := n.View().Client("beta", "shop")
	assert.Empty(t, c.GetSharedBy(), "beta's own client was replaced")
}
