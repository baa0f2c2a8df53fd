package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// withNotifyCredential adds to m the credential that its server uses to report revocations.
func withNotifyCredential(m *state.KeyManager) *state.KeyManager {
	m.NotifyCredential = digest("notify")
	return m
}

// TestNotifyCredentialStays checks that a key manager update without a new credential keeps the existing one.
func TestNotifyCredentialStays(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.addRole("developer")
	result := n.must(&command.PutKeyManager{KeyManager: withNotifyCredential(keyManager("okta"))})
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta"), Expect: result.Generation})
	if m := n.View().KeyManager("default", "okta"); !bytes.Equal(m.GetNotifyCredential(), digest("notify")) {
		t.Errorf("%x", m.GetNotifyCredential())
	}
}

func keyManager(name string) *state.KeyManager {
	return &state.KeyManager{
		Tenant: "default", Name: name, DisplayName: "Okta", Type: "oidc", Issuer: "https://" + name + ".example",
		FurtherIssuers: []string{"https://" + name + ".example/v2"},
		Endpoints:      &state.KeyManagerEndpoints{Token: "https://" + name + ".example/token"}, GrantTypes: []string{"client_credentials"},
		Registration:  true,
		TokenHandling: []*state.TokenHandling{{Order: 1, Kind: "reference", Value: name + "_"}},
		Connection: []*state.ConnectorSetting{
			{Name: "client_id", Values: []string{"keyraft"}}, {Name: "client_secret", Sealed: []byte("sealed")},
		},
	}
}

func api(name, manager string, id uint64) *state.API {
	return &state.API{Tenant: "default", Name: name, Version: "v1", Context: "/" + name,
		KeyManagers: []*state.KeyManagerRef{{Name: manager, Id: id}, {Name: "resident"}},
		Audience:    []string{"https://orders.example"}, Subscription: state.Open,
		Operations: []*state.Operation{{Method: "GET", Path: "/{id}", Scopes: []string{"read"}}}}
}

// TestIssuerBelongsToOneKeyManagerPerTenant checks that an issuer is unique among a tenant's own and global key
// managers. Different tenants may use the same issuer.
func TestIssuerBelongsToOneKeyManagerPerTenant(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	putManager := func(tenant, name, issuer string, global bool) *command.PutKeyManager {
		return &command.PutKeyManager{KeyManager: &state.KeyManager{Tenant: tenant, Name: name, Type: "oidc", Issuer: issuer, Global: global}}
	}

	n.must(putManager("default", "a", "https://a", false))
	n.mustReject(putManager("default", "b", "https://a", false), command.Conflict)
	second := putManager("default", "b", "https://b", false)
	second.KeyManager.FurtherIssuers = []string{"https://a"}
	n.mustReject(second, command.Conflict)

	n.must(putManager("acme", "a", "https://a", false))
	n.mustReject(putManager("default", "everyone", "https://a", true), command.Conflict)
	n.must(putManager("default", "everyone", "https://g", true))
	n.mustReject(putManager("acme", "g", "https://g", false), command.Conflict)
	n.mustReject(putManager("acme", "g", "https://h", true), command.Invalid) // only the default tenant can have global key managers

	n.must(putManager("acme", "c", "", false))
	n.must(putManager("acme", "d", "", false)) // an empty issuer never conflicts

	m := n.View().KeyManager("acme", "everyone")
	require.NotNil(t, m)
	assert.Equal(t, "https://g", m.GetIssuer())
	assert.Nil(t, n.View().KeyManager("acme", "b"), "acme has a key manager of the default tenant that is not global")

	var names []string
	for _, m := range n.View().KeyManagers("acme") {
		names = append(names, m.GetName())
	}
	assert.Empty(t, cmp.Diff([]string{"a", "c", "d", "everyone"}, names, cmpopts.EquateEmpty()))

	// Deleting the key manager or changing its issuer frees the issuer.
	old := n.View().KeyManager("default", "a")
	moved := putManager("default", "a", "https://moved", false)
	moved.Expect = old.GetGeneration()
	n.must(moved)
	n.must(putManager("default", "b", "https://a", false))
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "b"})
	n.must(putManager("default", "again", "https://a", false))
}

// TestARecreatedKeyManagerGetsANewID checks that references to a deleted key manager do not match a new one
// with the same name. Otherwise APIs would accept the new one's tokens.
func TestARecreatedKeyManagerGetsANewID(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	first := n.View().KeyManager("default", "okta")
	n.mustReject(&command.PutAPI{Api: api("orders", "okta", first.GetId()+1)}, command.Conflict)
	n.must(&command.PutAPI{Api: api("orders", "okta", first.GetId())})
	uses, err := n.View().KeyManagerUses(first.GetId(), state.UseAPI, "", 10)
	require.NoError(t, err)
	require.Len(t, uses, 1)
	assert.Equal(t, state.KeyManagerUse{Kind: state.UseAPI, Tenant: "default", Target: "orders"}, uses[0])
	n.mustReject(&command.DeleteKeyManager{Tenant: "default", Name: "okta"}, command.Conflict)
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "okta", Force: true})
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	second := n.View().KeyManager("default", "okta")
	a, err := n.View().API("default", "orders")
	require.NoError(t, err, "the API names the new one")
	require.NotNil(t, a)
	require.NotEqual(t, second.GetId(), a.GetKeyManagers()[0].GetId(), "the API names the new one")
	stale := api("orders", "okta", first.GetId())
	n.must(&command.PutAPI{Api: stale, Expect: a.GetGeneration()}) // an update may keep what it had
	n.mustReject(&command.PutAPI{Api: api("stock", "okta", first.GetId())}, command.Conflict)
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "okta"}) // nothing uses this one
}

// TestKeyManagerChangesReachGatewaysOnce checks that gateways receive each change once, and receive changes to
// global key managers regardless of their tenants.
func TestKeyManagerChangesReachGatewaysOnce(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	m := n.View().KeyManager("default", "okta")
	n.must(&command.PutKeyManagerKeys{Keys: &state.KeyManagerKeys{Tenant: "default", Name: "okta", Id: m.GetId(), Jwks: []byte("{}")}})
	n.mustReject(&command.PutKeyManagerKeys{Keys: &state.KeyManagerKeys{Tenant: "default", Name: "okta", Id: m.GetId() + 1}}, command.Stale)
	n.must(&command.PutAPI{Api: api("orders", "okta", m.GetId())})
	global := keyManager("all")
	global.Global = true
	n.must(&command.PutKeyManager{KeyManager: global})
	var got []string
	err := n.View().EachEvent(0, func(e *state.Event) bool {
		got = append(got, fmt.Sprintf("%s/%s/%s", e.GetTenant(), e.GetKind(), e.GetTarget()))
		return true
	})
	require.NoError(t, err)
	want := []string{"default/manager/okta", "default/api/orders", "/manager/all"}
	assert.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()))
}

// TestDeletionEventsLastAWeek checks that deletion events expire after a week. A gateway that was offline
// longer is below the log's floor and must reload. Recreated records must remain.
func TestDeletionEventsLastAWeek(t *testing.T) {
	t.Parallel()
	t.Run("a purge", func(t *testing.T) { checkDeletionEventsLastAWeek(t, newBootedNode(t), true) })
	t.Run("any deletion at level 1", func(t *testing.T) { checkDeletionEventsLastAWeek(t, newNodeAtLevel(t, 1), false) })
}

func checkDeletionEventsLastAWeek(t *testing.T, n *testNode, purge bool) {
	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	m := n.View().KeyManager("default", "okta")
	n.must(&command.PutAPI{Api: api("orders", "okta", m.GetId())})
	n.must(&command.PutAPI{Api: api("again", "okta", m.GetId())})

	for _, name := range []string{"orders", "again"} {
		n.must(&command.DeleteAPI{Tenant: "default", Name: name, Purge: purge})
	}
	deletionSeq := n.View().Head()
	n.must(&command.PutAPI{Api: api("again", "okta", m.GetId())})

	eventNames := func() (names []string) {
		err := n.View().EachEvent(0, func(e *state.Event) bool { names = append(names, e.GetTarget()); return true })
		require.NoError(t, err)
		return names
	}

	n.now = n.View().Clock() + (deletionEventTTL-60)*1000
	n.must(&command.Expire{UpTo: n.now, Limit: 1000})
	got := eventNames()
	assert.Equal(t, []string{"okta", "orders", "again"}, got, "within a week")
	assert.Zero(t, n.View().Counters().Floor, "within a week")

	n.now += 120_000
	n.must(&command.Expire{UpTo: n.now, Limit: 1000})
	got = eventNames()
	assert.Equal(t, []string{"okta", "again"}, got, "after it: %d", deletionSeq)
	assert.Equal(t, deletionSeq-1, n.View().Counters().Floor, "after it")
	ok := n.View().Revocation("default", "", "api", "orders", 0).Seq != 0
	assert.False(t, ok, "its row in memory is still there")
}

func TestInvalidKeyManagersAreRejected(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for name, change := range map[string]func(m *state.KeyManager){
		"no name":          func(m *state.KeyManager) { m.Name = "" },
		"no type":          func(m *state.KeyManager) { m.Type = "" },
		"a role twice":     func(m *state.KeyManager) { m.Roles = []string{"a", "a"} },
		"an issuer twice":  func(m *state.KeyManager) { m.FurtherIssuers = []string{m.Issuer} },
		"too much of it":   func(m *state.KeyManager) { m.Certificates = string(make([]byte, maxKeyManager)) },
		"a nameless grant": func(m *state.KeyManager) { m.GrantTypes = []string{""} },
	} {
		m := keyManager("okta")
		change(m)
		t.Run(name, func(t *testing.T) { n.mustReject(&command.PutKeyManager{KeyManager: m}, command.Invalid) })
	}
	elsewhere := keyManager("okta")
	elsewhere.Tenant = "nowhere"
	n.mustReject(&command.PutKeyManager{KeyManager: elsewhere}, command.NotFound)
}

func TestKeysThatWereFetchedWithOlderSettingsAreRefused(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	first := n.must(&command.PutKeyManager{KeyManager: keyManager("corp")}).Generation
	m := keyManager("corp")
	m.Certificates, m.Tls = "https://new.example/keys", &state.ServerTLS{CaCertificates: [][]byte{{1}}}
	second := n.must(&command.PutKeyManager{KeyManager: cloneOf(m), Expect: first}).Generation
	stored := n.View().KeyManager("default", "corp")
	keys := &state.KeyManagerKeys{Tenant: "default", Name: "corp", Id: stored.GetId(), Jwks: []byte(`{"keys":[]}`)}
	n.mustReject(&command.PutKeyManagerKeys{Keys: keys, Expect: first}, command.Stale)
	n.must(&command.PutKeyManagerKeys{Keys: keys, Expect: second})
	m.Tls = nil
	n.must(&command.PutKeyManager{KeyManager: m, Expect: second})
	assert.Nil(t, n.View().KeyManagerKeys("default", "corp"), "the CA that vouched for them is gone")
}
