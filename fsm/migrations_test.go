package fsm

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func unnamedAPI(name string) *state.API {
	return &state.API{Tenant: "default", Name: name, Subscription: state.Open, EveryKeyManager: true}
}

// fillWithFormerDefaults brings an empty node to level 2, with records from level 1 and the key manager "later" from level 2.
func (n *testNode) fillWithFormerDefaults() {
	n.must(bootstrapAtLevel(1))
	n.must(&command.PutClient{Client: client("app")})
	n.addRole("clerk")
	for _, name := range []string{"early", "binned"} {
		n.must(&command.PutKeyManager{KeyManager: keyManager(name)})
	}
	n.must(&command.DeleteKeyManager{Tenant: "default", Name: "binned"})

	ownOnly := unnamedAPI("own")
	ownOnly.EveryKeyManager = false
	ownOnly.KeyManagers = []*state.KeyManagerRef{{Name: state.ResidentKeyManager}}
	for _, api := range []*state.API{unnamedAPI("wiki"), unnamedAPI("gone"), ownOnly, {Tenant: "default", Name: "drafted"}} {
		n.must(&command.PutAPI{Api: api})
	}
	n.must(&command.DeleteAPI{Tenant: "default", Name: "gone"})
	n.must(&command.PutAPI{Api: unnamedAPI("drafted"), ByDeveloper: true, Expect: n.readAPI("drafted").GetGeneration()})

	rules := []*state.ClaimMapping{{Remote: "staff", Local: "clerk"}}
	mapped, silent := identityProvider("mapped"), identityProvider("silent")
	mapped.RoleMapping = rules
	silent.RolesClaim = ""
	for _, p := range []*state.IdentityProvider{identityProvider("named"), identityProvider("gone"), mapped, silent} {
		n.must(&command.PutIdentityProvider{Provider: p})
	}
	n.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "gone"})
	issuer := testIssuer("https://ci.example", 600)
	issuer.RolesClaim = "roles"
	issuer.RoleMapping = rules
	n.must(&command.PutTrustedIssuer{Issuer: issuer})

	n.must(&command.SetFeatureLevel{Level: 2})
	n.must(&command.PutKeyManager{KeyManager: keyManager("later")})
}

func (n *testNode) readAPI(name string) *state.API {
	n.t.Helper()
	api, err := n.View().API("default", name)
	require.NoError(n.t, err)
	return api
}

// finishMigration does what the leader does, and returns how many entries that took.
func (n *testNode) finishMigration(level uint64) (entries int) {
	n.t.Helper()
	for next := NextMigrationStep(n.View(), level); next != nil; next = NextMigrationStep(n.View(), level) {
		n.must(next)
		entries++
	}
	return entries
}

func assertWrittenOut(t *testing.T, api *state.API, managers ...string) {
	t.Helper()
	require.NotNil(t, api.GetOpenTo(), api.GetName())
	var names []string
	for _, ref := range api.GetOpenTo().GetKeyManagers() {
		names = append(names, ref.GetName())
	}
	assert.Equal(t, managers, names, api.GetName())
	assert.True(t, api.GetPartners(), api.GetName())
}

func (n *testNode) assertDefaultsAreWrittenOut(t *testing.T) {
	t.Helper()
	assertWrittenOut(t, n.readAPI("wiki"), "early", "binned")
	assertWrittenOut(t, n.readAPI("own"))
	assertWrittenOut(t, n.readAPI("drafted").GetDraft(), "early", "binned")
	assertWrittenOut(t, n.binEntry("default", state.BinAPI, "gone").GetApi(), "early", "binned")
	assert.Nil(t, n.readAPI("drafted").GetOpenTo(), "what is in force is not open")
	assert.False(t, n.readAPI("drafted").GetPartners())

	v := n.View()
	assert.Equal(t, new(true), v.IdentityProvider("default", "named").RolesByName)
	assert.Equal(t, new(false), v.IdentityProvider("default", "mapped").RolesByName)
	assert.Nil(t, v.IdentityProvider("default", "silent").RolesByName)
	assert.Equal(t, new(true), n.binEntry("default", state.BinIdentityProvider, "gone").GetIdentityProvider().RolesByName)
	assert.Equal(t, new(false), v.TrustedIssuer("default", "https://ci.example").RolesByName)
}

func TestLevel3WritesOutTheFormerDefaults(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.fillWithFormerDefaults()
	before, head := n.readAPI("wiki"), n.View().Head()
	admits := func(manager string) bool {
		return n.View().IsOpenToClientsOf(n.readAPI("wiki"), n.View().KeyManager("default", manager).GetId())
	}
	require.Nil(t, before.GetOpenTo())
	require.True(t, admits("early"))
	require.False(t, admits("later"))

	n.finishMigration(3)

	n.assertDefaultsAreWrittenOut(t)
	assert.True(t, admits("early"))
	assert.False(t, admits("later"))
	n.undelete("default", state.BinKeyManager, "binned")
	assert.True(t, admits("binned"), "as it would have without the migration")
	assert.Greater(t, n.View().Revocation("default", "", eventAPI, "wiki", 0).Seq, head, "gateways get the new form")

	after := n.readAPI("wiki")
	after.OpenTo = nil
	after.Partners = false
	after.ListsGrants = false
	assert.True(t, proto.Equal(before, after), "nothing else has changed: %v", after)
}

func TestOneCommandWalksEveryStep(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.must(bootstrapAtLevel(1))
	n.must(&command.PutAPI{Api: unnamedAPI("wiki")})

	n.must(&command.SetFeatureLevel{Level: 3})

	assert.EqualValues(t, 3, n.View().Counters().Level)
	assert.Equal(t, t0, n.View().Cluster().GetLevel2At())
	assertWrittenOut(t, n.readAPI("wiki"))
}

// addManyUnnamedAPIs stores more APIs than two batches take.
func (n *testNode) addManyUnnamedAPIs() (names []string) {
	var puts []command.Command
	for i := range 2*workOfBatch + 50 {
		names = append(names, fmt.Sprintf("many-%04d", i))
		puts = append(puts, &command.PutAPI{Api: unnamedAPI(names[i])})
	}
	n.do(puts...)
	return names
}

func TestAMigrationGoesInBatchesAndOnAfterARestart(t *testing.T) {
	t.Parallel()
	n := newDiskNode(t)
	n.fillWithFormerDefaults()
	names := n.addManyUnnamedAPIs()
	last := names[len(names)-1]

	n.must(&command.SetFeatureLevel{Level: 3})
	require.NotNil(t, n.readAPI(names[0]).GetOpenTo())
	require.Nil(t, n.readAPI(last).GetOpenTo())
	assert.True(t, n.readAPI(last).IsOpenToPartners(), "it keeps its meaning until its turn")

	n.must(&command.DeleteAPI{Tenant: "default", Name: last})
	binned := n.binEntry("default", state.BinAPI, last).GetGeneration()
	n.mustReject(&command.Undelete{Tenant: "default", RecordKind: state.BinAPI, Id: last, Expect: binned}, command.Busy)
	n.mustReject(&command.SetFeatureLevel{Level: 3}, command.Busy)
	backup := n.snapshot()
	_, err := PrepareRestore(bytes.NewReader(backup), io.Discard, t.TempDir(), smallStoreOptions(), n.plan())
	assert.ErrorContains(t, err, "try again in a few seconds")

	require.NoError(t, n.Close())
	require.NoError(t, n.open())
	assert.Equal(t, 2, n.finishMigration(3))

	check := func() {
		n.assertDefaultsAreWrittenOut(t)
		for _, name := range names[:len(names)-1] {
			assertWrittenOut(t, n.readAPI(name), "early", "binned")
		}
		assertWrittenOut(t, n.binEntry("default", state.BinAPI, last).GetApi(), "early", "binned")
		assert.Nil(t, n.View().Cluster().GetMigration())
	}
	check()
	assert.Empty(t, n.restoreWith(t, backup, nil), "a backup from the middle of it")
	check()
}

func TestAKilledNodeReplaysAMigrationToTheSameRows(t *testing.T) {
	t.Parallel()
	n := newDiskNode(t)
	n.fillWithFormerDefaults()
	n.addManyUnnamedAPIs()
	first := n.index + 1
	var log [][]byte
	for next := NextMigrationStep(n.View(), 3); next != nil; next = NextMigrationStep(n.View(), 3) {
		if len(log) <= 1 {
			n.snapshot() // flushes, so that the kill loses only what follows the first batch
		}
		log = append(log, entry(n.header(), mustEncode(t, next, command.Key{}, [8]byte{}, false)))
		n.applyRaw(log[len(log)-1])
	}
	want := n.mustChecksum()

	require.NoError(t, n.Kill())
	require.NoError(t, n.open())
	for _, data := range log[n.index+1-first:] {
		n.applyRaw(data)
	}
	assert.Equal(t, want, n.mustChecksum())
}

func TestARestoreMigratesItsBackup(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.fillWithFormerDefaults()
	backup := n.snapshot()
	n.finishMigration(3)

	assert.Empty(t, n.restoreWith(t, backup, nil), "the migration is no difference")
	n.assertDefaultsAreWrittenOut(t)
	assert.EqualValues(t, 3, n.View().Counters().Level)
}

func TestAWriteThatMeansTheSameKeepsTheFormOfLevel1(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.fillWithFormerDefaults()
	v, old := n.View(), n.readAPI("wiki")
	spell := func(change func(*state.API)) *state.API {
		next := cloneOf(old)
		next.Partners = true
		next.OpenTo = v.OpenToOf(old)
		change(next)
		v.SpellLike(old, next, false)
		return next
	}

	assert.True(t, proto.Equal(old, spell(func(*state.API) {})))
	assert.False(t, spell(func(a *state.API) { a.Partners = false }).IsOpenToPartners())
	assert.Empty(t, v.OpenToOf(spell(func(a *state.API) { a.OpenTo = &state.OpenTo{} })).GetKeyManagers())
}
