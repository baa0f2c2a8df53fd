package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

func closedAPI() *state.API {
	return &state.API{Tenant: "default", Name: "closed", EveryKeyManager: true, NormalAudience: []string{"closed"}, Sandbox: true}
}

func requestCommand(isSandboxOnly bool) *command.RequestSubscription {
	return &command.RequestSubscription{Tenant: "default", Api: "closed", Application: "a1", SandboxOnly: isSandboxOnly}
}

func decision(next string, isSandboxOnly bool, expect uint64) *command.PutSubscription {
	s := &state.Subscription{Tenant: "default", Api: "closed", Holder: "app/a1", Blocked: next == state.SubscriptionBlocked}
	if next != "" {
		s.Granted = &state.Terms{SandboxOnly: isSandboxOnly}
	}
	return &command.PutSubscription{Subscription: s, Expect: expect}
}

// newNodeWithAPI returns a node with the API closed, and with the application a1 of a user who has the role reseller.
func newNodeWithAPI(t *testing.T, policy, role string) *testNode {
	n := newBootedNode(t)
	n.addRole("reseller")
	user, api := testUser("u1", "alice"), closedAPI()
	user.Roles = []string{"reseller"}
	api.Subscription = policy
	api.SubscriptionRole = role
	n.must(&command.PutUser{User: user})
	n.must(&command.PutApplication{Application: testApplication("a1")})
	n.must(&command.PutAPI{Api: api})
	return n
}

// subscription returns that of a1 to the API closed, or nil.
func (n *testNode) subscription() *state.Subscription {
	s, err := n.View().Subscription("default", "closed", "app/a1")
	require.NoError(n.t, err)
	return s
}

func TestOnlySelfServiceGrantsARequest(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]subscription.Access{
		"": subscription.None, state.Open: subscription.None, state.SelfService: subscription.AllKeys,
	} {
		n := newNodeWithAPI(t, policy, "")
		n.must(requestCommand(false))
		assert.Equal(t, want, n.subscription().Access(), policy)
	}
}

func TestAskingForProductionKeepsTheSandbox(t *testing.T) {
	t.Parallel()
	n := newNodeWithAPI(t, "", "")
	n.must(decision(state.SubscriptionActive, true, 0))
	n.must(requestCommand(false))
	assert.Equal(t, subscription.SandboxKeys, n.subscription().Access())
	assert.True(t, n.subscription().IsWaiting())
}

func TestARepeatedRequestCannotOvertakeABlock(t *testing.T) {
	t.Parallel()
	n := newNodeWithAPI(t, state.Open, "")
	read := n.must(requestCommand(false)).Generation
	n.must(requestCommand(false))
	n.must(requestCommand(true))
	n.must(decision(state.SubscriptionBlocked, false, read))

	n = newNodeWithAPI(t, state.Open, "")
	n.must(requestCommand(false))
	n.mustReject(decision(state.SubscriptionActive, false, 0), command.Exists)
	n.must(decision(state.SubscriptionBlocked, false, 0))
}

func TestASubscriberCannotGetRidOfABlock(t *testing.T) {
	t.Parallel()
	n := newNodeWithAPI(t, state.SelfService, "")
	n.must(decision(state.SubscriptionBlocked, false, 0))
	n.mustReject(requestCommand(false), command.Disabled)
	n.mustReject(&command.DeleteSubscription{Tenant: "default", Api: "closed", Holder: "app/a1", BySubscriber: true}, command.Disabled)
	n.mustReject(&command.DeleteApplication{Tenant: "default", Id: "a1", ByDeveloper: true}, command.Disabled)
}

func TestASubscriptionByRoleEndsWithTheRole(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*testNode){
		"the owner loses it": func(n *testNode) {
			u, _ := n.View().User("default", "u1")
			u = cloneOf(u)
			u.Roles = nil
			n.must(&command.PutUser{User: u, Expect: u.GetGeneration()})
		},
		"the API asks for another": func(n *testNode) {
			n.addRole("boss")
			api, _ := n.View().API("default", "closed")
			api.SubscriptionRole = "boss"
			n.must(&command.PutAPI{Api: api, Expect: api.GetGeneration()})
		},
		"it is deleted": func(n *testNode) { n.must(&command.DeleteRole{Tenant: "default", Name: "reseller", Force: true}) },
	} {
		n := newNodeWithAPI(t, state.SelfService, "reseller")
		n.must(requestCommand(false))
		require.Equal(t, subscription.AllKeys, n.subscription().Access(), name)
		lose(n)
		assert.Equal(t, state.SubscriptionRequested, n.subscription().State(), name)
	}
}

func TestASuccessorOfTheSameNameInheritsNoSubscription(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string][]command.Command{
		"API":         {&command.DeleteAPI{Tenant: "default", Name: "closed"}, &command.PutAPI{Api: closedAPI()}},
		"application": {&command.DeleteApplication{Tenant: "default", Id: "a1"}, &command.PutApplication{Application: testApplication("a1")}},
	} {
		n := newNodeWithAPI(t, "", "")
		n.must(decision(state.SubscriptionActive, false, 0))
		for _, r := range n.do(replace...) {
			require.Equal(t, command.Accepted, r.Reject, name)
		}
		assert.Nil(t, n.subscription(), name)
	}
}

func TestARestoreLiftsNoBlock(t *testing.T) {
	t.Parallel()
	n := newNodeWithAPI(t, "", "")
	generation := n.must(decision(state.SubscriptionActive, false, 0)).Generation
	backup := n.snapshot()
	n.must(decision(state.SubscriptionBlocked, false, generation))
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, n.plan())))
	assert.Equal(t, subscription.Blocked, n.subscription().Access())
}

func TestGatewaysLearnTheApplicationOfAKey(t *testing.T) {
	t.Parallel()
	n := newNodeWithAPI(t, "", "")
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	m := n.View().KeyManager("default", "okta")
	key := applicationKey("k1", "okta", m.GetId())
	key.KeyType = subscription.Sandbox
	key.CheckedScopes = []string{"read", "pay"}
	generation := n.must(&command.PutApplicationKey{Key: key}).Generation
	n.addRole("boss")
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "pay", Roles: []string{"boss"}}})
	row, err := n.View().Subscriber(state.ClientRef{Tenant: "default", KeyManager: m.GetId(), ID: "k1"})
	require.NoError(t, err)
	assert.Equal(t, "app/a1", row.GetHolder())
	assert.True(t, row.GetSandbox())
	assert.Equal(t, []string{"read"}, row.GetScopes(), "its owner lacks the role for pay")

	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "email", Roles: []string{"boss"}}})
	row, err = n.View().Subscriber(state.ClientRef{Tenant: "default", KeyManager: m.GetId(), ID: "k1"})
	require.NoError(t, err)
	assert.Equal(t, []string{"email"}, row.GetWithheld(), "its server may give that without being asked")

	key = cloneOf(key)
	key.GrantTypes = []string{"authorization_code"}
	n.must(&command.PutApplicationKey{Key: key, Expect: generation})
	row, err = n.View().Subscriber(state.ClientRef{Tenant: "default", KeyManager: m.GetId(), ID: "k1"})
	require.NoError(t, err)
	assert.Equal(t, []string{"pay", "email"}, row.GetForUsers(), "it must not count in an earlier token for itself")
}

func TestAFullQueueOfChangesStopsOnlyNewKeys(t *testing.T) {
	t.Parallel()
	n := newNodeWithAPI(t, "", "")
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	m := n.View().KeyManager("default", "okta")
	kept := applicationKey("kept", "okta", m.GetId())
	kept.KeyType = subscription.Sandbox
	generation := n.must(&command.PutApplicationKey{Key: cloneOf(kept)}).Generation
	for i := range maxPendingChanges {
		id := fmt.Sprint("k", i)
		n.must(&command.PutApplicationKey{Key: applicationKey(id, "okta", m.GetId())})
		n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: id, ByDeveloper: true})
	}
	n.mustReject(&command.PutApplicationKey{Key: applicationKey("next", "okta", m.GetId())}, command.NotReady)
	n.must(&command.PutApplicationKey{Key: kept, Expect: generation})
	n.must(&command.DeleteApplication{Tenant: "default", Id: "a1", ByDeveloper: true})
}
