package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/subscription"
)

// changeWorld creates or changes the key manager world, and returns its record.
func (n *testNode) changeWorld(change func(*state.KeyManager)) *state.KeyManager {
	m := n.View().KeyManager("default", "world")
	if m == nil {
		m = keyManager("world")
	}
	next := cloneOf(m)
	change(next)
	n.must(&command.PutKeyManager{KeyManager: next, Expect: m.GetGeneration()})
	m = n.View().KeyManager("default", "world")
	return m
}

// isEnded looks up a target's old tokens as a gateway does, at one of the tenant's key managers.
func (n *testNode) isEnded(tenant, manager, kind, target string) bool {
	n.t.Helper()
	m := n.View().KeyManager(tenant, manager)
	require.NotNil(n.t, m, manager)
	return slices.ContainsFunc(outside.Namespaces(tenant, m.GetId(), m.GetGlobal()), func(namespace outside.Namespace) bool {
		_, revoked := n.View().IsRevoked(namespace.Tenant, namespace.Issuer, kind, target, 0, 1)
		return revoked
	})
}

func TestRevocationsStayWithTheirRecord(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	issuer := n.changeWorld(func(m *state.KeyManager) { m.JwtsWithoutIss = true }).GetIssuer()
	n.must(&command.Revoke{Tenant: "default", KeyManager: "world", TargetKind: "subject", Target: "1001", ByAdmin: true})
	n.must(&command.Revoke{Tenant: "default", TargetKind: "keymanager", Target: outside.AllTokens, ExpiresAt: seconds(600)})
	n.changeWorld(func(m *state.KeyManager) { m.Issuer, m.JwtsWithoutIss = "https://moved.example", false })
	n.must(&command.PutKeyManager{KeyManager: &state.KeyManager{
		Tenant: "default", Name: "next", Type: "oidc", Issuer: issuer, JwtsWithoutIss: true,
	}})

	assert.True(t, n.isEnded("default", "world", "subject", "1001"))
	assert.False(t, n.isEnded("default", "next", "subject", "1001"))
	assert.False(t, n.isEnded("default", "next", "keymanager", outside.AllTokens))
	n.mustReject(&command.Revoke{Tenant: "default", KeyManager: "none", TargetKind: "subject", Target: "1001"}, command.NotFound)
}

func TestNoTenantUsesTwoKeyManagersWithOneNameOrIssuer(t *testing.T) {
	t.Parallel()
	put := func(tenant, name string, change func(*state.KeyManager)) *command.PutKeyManager {
		m := &state.KeyManager{Tenant: tenant, Name: name, Type: "oidc", Issuer: "https://" + tenant + ".example", Global: tenant == "default"}
		change(m)
		return &command.PutKeyManager{KeyManager: m}
	}

	for name, share := range map[string]func(*state.KeyManager){
		"name":             func(m *state.KeyManager) { m.Name = "corp" },
		"issuer":           func(m *state.KeyManager) { m.FurtherIssuers = []string{"https://corp.example"} },
		"JWTs without iss": func(m *state.KeyManager) { m.JwtsWithoutIss = true },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, order := range [][2]string{{"default", "acme"}, {"acme", "default"}, {"acme", "beta"}} {
				n := newBootedNode(t)
				n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
				n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "beta"}})

				n.must(put(order[0], "first", share))
				if second := put(order[1], "second", share); order[1] == "beta" {
					n.must(second)
				} else {
					n.mustReject(second, command.Conflict)
				}
			}
		})
	}
}

func TestGlobalIsFixedAtCreation(t *testing.T) {
	t.Parallel()
	for _, isGlobal := range []bool{false, true} {
		n := newBootedNode(t)
		m := cloneOf(n.changeWorld(func(m *state.KeyManager) { m.Global = isGlobal }))
		m.Global = !isGlobal
		n.mustReject(&command.PutKeyManager{KeyManager: m, Expect: m.GetGeneration()}, command.Invalid)
	}
}

func TestOwnersRevocationOfACreatedClientCountsEverywhere(t *testing.T) {
	t.Parallel()
	revokeClients := func(n *testNode, tenant string) {
		for _, client := range []string{"created", "mapped"} {
			n.must(&command.Revoke{Tenant: tenant, KeyManager: "world", TargetKind: "client", Target: client, ByAdmin: true, OnlyHere: true})
		}
	}
	for name, end := range map[string]func(*testNode){
		"client": func(n *testNode) { revokeClients(n, "acme") },
		"application": func(n *testNode) {
			n.must(&command.Revoke{Tenant: "acme", TargetKind: "application", Target: "a1", ExpiresAt: seconds(600)})
		},
		"key": func(n *testNode) {
			n.must(&command.RevokeApplicationKey{Tenant: "acme", Application: "a1", KeyId: "created", ByDeveloper: true})
		},
		"deletion": func(n *testNode) { n.must(&command.DeleteApplication{Tenant: "acme", Id: "a1"}) },
		"tenant":   func(n *testNode) { n.must(&command.DeleteTenant{Id: "acme", Force: true}) },
	} {
		n := newBootedNode(t)
		world := n.changeWorld(func(m *state.KeyManager) { m.Global = true })
		for _, id := range []string{"acme", "beta"} {
			n.must(&command.PutTenant{Tenant: &state.Tenant{Id: id}})
		}
		application := sharedApplication("a1", "beta", state.ShareActive)
		application.Tenant = "acme"
		application.Groups = nil
		n.must(&command.PutApplication{Application: application})
		created, mapped := applicationKey("created", "world", world.GetId()), applicationKey("mapped", "world", world.GetId())
		mapped.Mapped = true
		mapped.KeyType = "SANDBOX"
		for _, k := range []*state.ApplicationKey{created, mapped} {
			k.Tenant = "acme"
			n.must(&command.PutApplicationKey{Key: k})
		}
		assert.Nil(t, recordOnly(n.View().Subscriber(created.ClientIn("beta"))), "where it is shared, it is any client")
		revokeClients(n, "beta")
		assert.False(t, n.isEnded("default", "world", "client", "created"), "another tenant has revoked it")

		end(n)
		assert.True(t, n.isEnded("default", "world", "client", "created"), name)
		assert.False(t, n.isEnded("default", "world", "client", "mapped"), name)
	}
}

func TestABlockOfItsClientIsAUseOfAKeyManager(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	holder := subscription.OfClient(n.changeWorld(func(*state.KeyManager) {}).GetId(), "shop")
	n.must(&command.PutAPI{Api: closedAPI()})
	n.must(&command.PutSubscription{
		Subscription: &state.Subscription{Tenant: "default", Api: "closed", Holder: holder, Blocked: true},
	})
	n.mustReject(&command.DeleteKeyManager{Tenant: "default", Name: "world"}, command.Conflict)
	n.must(&command.DeleteSubscription{Tenant: "default", Api: "closed", Holder: holder})
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "world"})
}

func TestAClientThatCouldNotBeDeletedStaysRevoked(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		end     func(*state.PendingChange) command.Command
		forGood bool
	}{
		"deleted": {func(c *state.PendingChange) command.Command {
			return &command.DeletePendingChange{Tenant: "default", Application: "a1", KeyId: c.GetKeyId(), Confirmed: true}
		}, false},
		"its key manager is deleted": {func(*state.PendingChange) command.Command {
			return &command.DeleteKeyManager{Tenant: "default", Name: "world", Force: true}
		}, true},
		"given up": {func(c *state.PendingChange) command.Command {
			c.GivenUp = true
			return &command.PutPendingChange{Change: c, Expect: c.GetGeneration()}
		}, true},
	} {
		n := newBootedNode(t)
		world := n.changeWorld(func(*state.KeyManager) {})
		n.must(&command.PutApplication{Application: testApplication("a1")})
		n.must(&command.PutApplicationKey{Key: applicationKey("shop", "world", world.GetId())})

		n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "shop"})
		n.must(tt.end(cloneOf(n.View().PendingChanges("default")[0])))

		revoked := n.View().Revocation("default", outside.InTenant("default", world.GetId()).Issuer, "client", "shop", 0)
		require.NotZero(t, revoked.Seq, name)
		assert.Equal(t, tt.forGood, revoked.ExpiresAt == state.KeptForGood, name)
	}
}

func TestOnlyAPurgeForgetsAKeyManagersRevocationsAndBlocks(t *testing.T) {
	t.Parallel()
	for _, isPurgedAtOnce := range []bool{false, true} {
		n := newBootedNode(t)
		id := n.changeWorld(func(m *state.KeyManager) { m.Global = true }).GetId()
		n.must(&command.PutAPI{Api: closedAPI()})
		n.must(&command.PutSubscription{Subscription: &state.Subscription{
			Tenant: "default", Api: "closed", Holder: subscription.OfClient(id, "shop"), Blocked: true,
		}})
		for _, onlyHere := range []bool{false, true} {
			n.must(&command.Revoke{Tenant: "default", KeyManager: "world", TargetKind: "subject", Target: "ann", OnlyHere: onlyHere})
		}
		countRows := func() int {
			rows := len(recordOnly(n.View().KeyManagerUses(id, state.UseSubscription, "", 10)))
			for _, namespace := range outside.Namespaces("default", id, true) {
				rows += len(recordOnly(n.View().RevocationsIn(namespace)))
			}
			return rows
		}
		before := countRows()
		require.GreaterOrEqual(t, before, 3)

		n.must(&command.DeleteKeyManager{Tenant: "default", Name: "world", Force: true, Purge: isPurgedAtOnce})
		if !isPurgedAtOnce {
			assert.Equal(t, before, countRows(), "in the bin")
			n.must(&command.Purge{Tenant: "default", RecordKind: state.BinKeyManager, Id: "world", Expect: n.index})
		}
		assert.Zero(t, countRows())
	}
}

func TestAKeyThatIsDeletedWhileItsKeyManagerIsInTheBinStaysOut(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	id := n.changeWorld(func(*state.KeyManager) {}).GetId()
	n.must(&command.PutApplication{Application: testApplication("a1")})
	n.must(&command.PutApplicationKey{Key: applicationKey("shop", "world", id)})
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "world", Force: true})
	n.must(&command.DeleteApplication{Tenant: "default", Id: "a1"})
	_, isRevoked := n.View().IsRevoked("default", outside.InTenant("default", id).Issuer, "client", "shop", 0, seconds(3600))
	assert.True(t, isRevoked)
}
