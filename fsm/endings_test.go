package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const worldIssuer = "https://world.example"

// changeWorld creates or changes the key manager world, and returns its record.
func (n *testNode) changeWorld(change func(*state.KeyManager)) *state.KeyManager {
	m, ok := n.View().KeyManager("default", "world")
	if !ok {
		m = keyManager("world")
	}
	next := cloneOf(m)
	change(next)
	n.must(&command.PutKeyManager{KeyManager: next, Expect: m.GetGeneration()})
	m, _ = n.View().KeyManager("default", "world")
	return m
}

func (n *testNode) endOfSubject(tenant string) state.Revocation {
	n.t.Helper()
	r, ok := n.View().Revocation(tenant, worldIssuer, "subject", "ann", 1)
	require.True(n.t, ok)
	return r
}

func TestRaisingTheLifetimeRevivesNoToken(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.changeWorld(func(m *state.KeyManager) { m.MaxTokenLifetime, m.Global = 10, true })
	n.now += 20_000
	for _, tenant := range []string{"default", "acme"} {
		n.must(&command.Revoke{Tenant: tenant, Issuer: worldIssuer, TargetKind: "subject", Target: "ann"})
	}
	m := n.changeWorld(func(m *state.KeyManager) { m.MaxTokenLifetime = 86_400 })
	assert.Equal(t, n.View().Clock()/1000-10, m.GetTokensAfter(), "older tokens may have lost their revocation")
	m = n.changeWorld(func(m *state.KeyManager) { m.MaxTokenLifetime, m.TokensAfter = 60, 0 })
	assert.NotZero(t, m.GetTokensAfter())
	for _, tenant := range []string{"default", "acme"} {
		r := n.endOfSubject(tenant)
		assert.Greater(t, r.ExpiresAt, r.IssuedBefore+86_400+state.RevocationGrace, tenant)
	}
}

func TestRevocationsAreRepeatedWhenAKeyManagerBecomesGlobal(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.changeWorld(func(*state.KeyManager) {})
	before := n.must(&command.Revoke{Tenant: "default", Issuer: worldIssuer, TargetKind: "subject", Target: "ann", ByAdmin: true}).Head
	n.changeWorld(func(m *state.KeyManager) { m.Global = true })
	assert.Greater(t, n.endOfSubject("default").Seq, before)
	assert.EqualValues(t, state.KeptForGood, n.endOfSubject("default").ExpiresAt)
}

func TestCreatedClientEndsWithItsShareAndItsTenant(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	world := n.changeWorld(func(m *state.KeyManager) { m.Global = true })
	for _, id := range []string{"acme", "beta"} {
		n.must(&command.PutTenant{Tenant: &state.Tenant{Id: id}})
	}
	application := sharedApplication("a1", "beta", state.ShareActive)
	application.Tenant, application.Groups = "acme", nil
	n.must(&command.PutApplication{Application: application})
	created, linked := applicationKey("created", "world", world.GetId()), applicationKey("linked", "world", world.GetId())
	linked.Mapped, linked.KeyType = true, "SANDBOX"
	for _, k := range []*state.ApplicationKey{created, linked} {
		k.Tenant = "acme"
		n.must(&command.PutApplicationKey{Key: k})
	}
	isEnded := func(tenant, client string) bool {
		_, revoked := n.View().IsRevoked(tenant, worldIssuer, "client", client, 0, 1)
		return revoked
	}
	n.must(&command.DecideShare{Owner: "acme", Application: "a1", Tenant: "beta", State: state.ShareEnded})
	assert.True(t, isEnded("beta", "created"))
	assert.False(t, isEnded("beta", "linked"))
	assert.False(t, isEnded("default", "created"))

	n.must(&command.DeleteTenant{Id: "acme", Force: true})
	n.must(&command.EraseTenant{Id: "acme", Limit: 1})
	assert.True(t, isEnded("default", "created"))
	assert.False(t, isEnded("default", "linked"))
}
