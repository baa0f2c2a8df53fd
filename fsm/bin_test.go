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

func (n *testNode) binEntry(tenant, kind, id string) *state.BinEntry {
	e, err := n.View().BinEntry(tenant, kind, id)
	require.NoError(n.t, err)
	return e
}

func (n *testNode) undelete(tenant, kind, id string) {
	n.t.Helper()
	n.must(&command.Undelete{Tenant: tenant, RecordKind: kind, Id: id, Expect: n.binEntry(tenant, kind, id).GetGeneration()})
}

func (n *testNode) countRowsWith(text string) int {
	count, err := n.View().CountRowsWith([]byte(text))
	require.NoError(n.t, err)
	return count
}

// putPerson stores a user in whose record and factor the word "Montgomery" occurs.
func (n *testNode) putPerson() {
	n.must(&command.PutUser{
		User:        &state.User{Tenant: "default", Id: "u", Username: "Montgomery", Key: "ann"},
		Credentials: []*state.Credential{{Tenant: "default", User: "u", Id: "f", Kind: state.KindTOTP, Name: "Montgomery", Sealed: []byte("s")}},
	})
}

func TestAPurgedUserLeavesNothingInTheBin(t *testing.T) {
	t.Parallel()
	for name, purge := range map[string]func(n *testNode){
		"from the bin": func(n *testNode) {
			expect := n.binEntry("default", state.BinUser, "u").GetGeneration()
			n.mustReject(&command.Purge{Tenant: "default", RecordKind: state.BinUser, Id: "u", Expect: expect + 1}, command.Stale)
			n.must(&command.Purge{Tenant: "default", RecordKind: state.BinUser, Id: "u", Expect: expect})
		},
		"after she has signed in again": func(n *testNode) {
			n.putPerson()
			n.must(&command.DeleteUser{Tenant: "default", Id: "u", Purge: true})
		},
		"after 30 days": func(n *testNode) {
			expireAfter := func(seconds int64) {
				n.now += seconds * 1000
				n.must(&command.Expire{UpTo: n.now, Limit: 100})
			}
			expireAfter(state.BinRetention - 60)
			require.NotNil(t, n.binEntry("default", state.BinUser, "u"))
			expireAfter(120)
		},
	} {
		n := newBootedNode(t)
		n.putPerson()
		n.must(&command.DeleteUser{Tenant: "default", Id: "u"})
		require.Equal(t, 2, n.countRowsWith("Montgomery"), name)

		purge(n)
		assert.Zero(t, n.countRowsWith("Montgomery"), name)
	}
}

func TestADeletedAPIWithARouteExpiresOnlyIfTheLeaderFreesIt(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for _, api := range []*state.API{{Name: "held", Context: "/held"}, {Name: "freed", Context: "/freed"}, {Name: "routeless"}} {
		api.Tenant, api.EveryKeyManager = "default", true
		n.must(&command.PutAPI{Api: api})
		n.must(&command.DeleteAPI{Tenant: "default", Name: api.GetName()})
	}
	expireFreeing := func(name string) {
		n.now += (state.BinRetention + 120) * 1000
		row := n.binEntry("default", state.BinAPI, name).Row()
		n.must(&command.Expire{UpTo: n.now, Limit: 100, KeepsRoutes: true, FreedRoutes: [][]byte{row}})
	}

	expireFreeing("freed")
	assert.Nil(t, n.binEntry("default", state.BinAPI, "freed"))
	assert.Nil(t, n.binEntry("default", state.BinAPI, "routeless"))
	require.NotNil(t, n.binEntry("default", state.BinAPI, "held"))

	expireFreeing("held")
	assert.Nil(t, n.binEntry("default", state.BinAPI, "held"), "it is due again after a further term")
}

func TestAnAPIWithThousandsOfSubscribersComesBackFromASnapshot(t *testing.T) {
	t.Parallel()
	const subscribers = 3000
	n := newBootedNode(t)
	n.must(&command.PutAPI{Api: &state.API{Tenant: "default", Name: "orders", EveryKeyManager: true}})
	holder := func(i int) string { return subscription.OfClient(7, fmt.Sprintf("%0400d", i)) } // together they exceed a row
	for i := range subscribers {
		n.must(&command.PutSubscription{
			Subscription: &state.Subscription{Tenant: "default", Api: "orders", Holder: holder(i), Granted: &state.Terms{}},
		})
	}
	n.must(&command.DeleteAPI{Tenant: "default", Name: "orders"})
	finish := func() {
		for n.hasBatchesLeft() {
			n.must(&command.ContinueAPIChange{Tenant: "default", Api: "orders"})
		}
	}
	finish()
	require.NoError(t, n.Restore(bytes.NewReader(n.snapshot())))
	n.undelete("default", state.BinAPI, "orders")
	finish()
	for i := range subscribers {
		require.Equal(t, state.SubscriptionActive, recordOnly(n.View().Subscription("default", "orders", holder(i))).State())
	}
}

func TestAClientGetsItsPlaceInTrustedIssuersBack(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for _, issuer := range []string{"https://earlier.example", "https://ci.example"} { // the first has named an earlier client
		n.must(&command.PutClient{Client: client("job")})
		i := testIssuer(issuer, 0)
		i.ClientId = "job"
		i.Clients = []string{"job"}
		n.must(&command.PutTrustedIssuer{Issuer: i})
		n.must(&command.DeleteClient{Tenant: "default", Id: "job"})
	}
	n.undelete("default", state.BinClient, "job")
	assert.Equal(t, []string{"job"}, n.View().TrustedIssuer("default", "https://ci.example").GetClients())
	assert.Equal(t, []string{"deleted/job"}, n.View().TrustedIssuer("default", "https://earlier.example").GetClients())
}

func TestAClientThatHasRegisteredItselfIsDeletedAtOnce(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	c := client("stranger")
	c.SelfRegistered = true
	n.must(&command.PutClient{Client: c})
	n.must(&command.DeleteClient{Tenant: "default", Id: "stranger"})
	assert.Nil(t, n.binEntry("default", state.BinClient, "stranger"))
}

func TestGatewaysLoseADeletedAPIWhenItExpires(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutAPI{Api: &state.API{Tenant: "default", Name: "pay", Context: "/pay"}})
	published := func() *state.API {
		log := must(n.View().OpenLog())
		defer log.Close()
		return must(log.API("default", "pay"))
	}

	n.must(&command.DeleteAPI{Tenant: "default", Name: "pay"})
	assert.True(t, published().GetDisabled())
	deletion := n.View().Revocation("default", "", eventAPI, "pay", 0)
	assert.Zero(t, deletion.ExpiresAt, "a gateway that starts later must get it too")

	later := n.now + (state.BinRetention+120)*1000
	n.must(&command.ClockAdvance{To: later})
	n.must(&command.Expire{UpTo: later, Limit: 100})
	assert.Nil(t, published())
	assert.Greater(t, n.View().Revocation("default", "", eventAPI, "pay", 0).Seq, deletion.Seq)
}

func TestARestoreReturnsAPurgedEntryBesideItsNamesake(t *testing.T) {
	t.Parallel()
	for level, want := range map[uint32]int{command.Level: 2, 1: 1} {
		n := newNodeAtLevel(t, level)
		createAndDelete := func() {
			n.now += 1000
			n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
			n.must(&command.DeleteKeyManager{Tenant: "default", Name: "okta"})
		}
		createAndDelete()
		backup, first := n.snapshot(), n.binEntry("default", state.BinKeyManager, "okta")
		n.must(&command.Purge{Tenant: "default", RecordKind: state.BinKeyManager, Id: "okta", Expect: first.GetGeneration()})
		createAndDelete()

		n.restoreWith(t, backup, nil)
		assert.Len(t, must(n.View().BinEntries("default", state.BinKeyManager, "okta")), want, "at level %d", level)
	}
}
