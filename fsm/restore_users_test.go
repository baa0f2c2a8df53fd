package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (n *testNode) deleteAndRestoreUser(t *testing.T, backup []byte) *state.User {
	t.Helper()
	n.must(&command.DeleteUser{Tenant: "default", Id: "u"})
	n.restoreWith(t, backup, nil)
	return recordOnly(n.View().User("default", "u"))
}

func TestAUserKeepsHerPasswordAndFactorsButGetsNoLostRoleBack(t *testing.T) {
	t.Parallel()
	for _, isDeleted := range []bool{false, true} {
		n := newBootedNode(t)
		for _, name := range []string{"lost", "held", "gained"} {
			n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: name}})
			n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: name}})
		}
		n.must(&command.PutUser{User: testUser("u", "ann")})

		set := func(text string, names ...string) {
			n.editUser("u", func(u *state.User) { u.Name, u.Password, u.Roles, u.Groups = text, text, names, names })
			n.must(&command.PutCredential{Credential: testCredential("u", text, state.KindPasskey)})
		}
		set("older", "lost", "held")
		backup := n.snapshot()

		set("newer", "held", "gained")
		n.must(&command.DeleteCredential{Tenant: "default", User: "u", Id: "older"})
		if isDeleted {
			n.must(&command.DeleteUser{Tenant: "default", Id: "u"})
		}

		check := func(want string, names []string, isDisabled bool) {
			t.Helper()
			u := recordOnly(n.View().User("default", "u"))
			assert.Equal(t, "older", u.GetName())
			assert.Equal(t, want, u.GetPassword(), "deleted: %v", isDeleted)
			assert.Equal(t, names, u.GetRoles(), "deleted: %v", isDeleted)
			assert.Equal(t, names, u.GetGroups(), "deleted: %v", isDeleted)
			assert.Equal(t, isDisabled, u.GetDisabled())
			assert.Len(t, recordOnly(n.View().CredentialsOf("default", "u")), 1)
			assert.Equal(t, "u", recordOnly(n.View().UserByPasskey("default", want)))
			assert.Nil(t, recordOnly(n.View().BinEntry("default", state.BinUser, "u")))
		}

		n.restoreWith(t, backup, nil)
		check("newer", []string{"held"}, isDeleted)

		n.restoreWith(t, backup, exactly)
		check("older", []string{"lost", "held"}, false)
	}
}

func TestRestoredUserLeavesTheGroupsOfHerSource(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "choir"}})
	u := scimUser("u", "ann", false)
	u.Groups = []string{"choir"}
	n.must(&command.PutUser{User: u})
	r := n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "sales", Roles: []string{"admin"}}})
	n.must(scimGroup("sales", "", r.Generation, "u"))
	n.editUser("u", func(u *state.User) { u.Password = "known to the source" })
	u = n.deleteAndRestoreUser(t, n.snapshot())
	assert.Equal(t, []string{"choir"}, u.GetGroups())
	assert.Empty(t, u.GetPassword())
}

func TestRestoredUserStaysWithinTheReachOfHerProvider(t *testing.T) {
	t.Parallel()
	n, u := newNodeWithProvider(t)
	u.Roles = []string{"clerk", "staff"}
	for _, role := range u.GetRoles() {
		n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: role}})
	}
	r := n.must(&command.PutUser{User: u})
	login := providerLogin("default", "u", "l1")
	login.Login.Provider = u.GetStore()
	n.must(login)
	backup := n.snapshot()
	u.StoreRoles = []string{"staff"}
	n.must(&command.PutUser{User: u, Expect: r.Generation})

	assert.Equal(t, []string{"staff"}, n.deleteAndRestoreUser(t, backup).GetStoreRoles())
	assert.Equal(t, []string{"u"}, recordOnly(n.View().UsersAtProvider("default", u.GetStore(), state.NameEmail, login.GetEmail())))
}

func TestUsedCodeStaysUsedWhenItsUserIsRestored(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	r := n.must(&command.PutUser{User: testUser("u", "ann")})
	factor := &state.Credential{Tenant: "default", User: "u", Id: "phone", Kind: state.KindTOTP, Sealed: []byte("sealed")}
	n.must(&command.PutCredential{Credential: factor, UserGeneration: r.Generation})
	backup, used := n.snapshot(), uint64(n.now/1000)/state.TOTPStep+1
	n.must(&command.UseCredential{Tenant: "default", User: "u", Id: "phone", Counter: used})
	n.deleteAndRestoreUser(t, backup)
	assert.Equal(t, used, recordOnly(n.View().Credential("default", "u", "phone")).GetCounter())
}

// newNodeWithProvider returns a node with an identity provider, and a user of that who is not stored yet.
func newNodeWithProvider(t *testing.T) (*testNode, *state.User) {
	t.Helper()
	n, provider, u := newBootedNode(t), identityProvider("corp"), testUser("u", "ann")
	n.must(&command.PutIdentityProvider{Provider: provider})
	u.Store = provider.GetId()
	u.StoreUser = "7"
	return n, u
}

func TestAnExactRestoreKeepsLoginsEnded(t *testing.T) {
	t.Parallel()
	const end = t0/1000 + 3600
	for name, revocation := range map[string]command.Command{
		"the user":   &command.Revoke{Tenant: "default", TargetKind: "subject", Target: "u", ExpiresAt: end},
		"all tokens": &command.Revoke{Tenant: "default", TargetKind: "keymanager", Target: state.ResidentKeyManager, ExpiresAt: end},
		"a deletion": &command.DeleteUser{Tenant: "default", Id: "u"},
	} {
		n := newBootedNode(t)
		n.must(&command.PutUser{User: testUser("u", "alice")})
		backup := n.snapshot()
		n.now += 5000
		endedAt := n.now
		n.must(revocation)
		n.restoreWith(t, backup, func(p *RestorePlan) { p.Exact = true })
		assert.GreaterOrEqual(t, n.View().SessionsAfter(recordOnly(n.View().UserByName("default", "alice"))), endedAt, name)
	}
}

func TestAnExactRestoreKeepsCodesUsed(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUser{User: testUser("u", "alice")})
	for _, kind := range []string{state.KindTOTP, state.KindRecovery} {
		n.must(&command.PutCredential{Credential: testCredential("u", kind, kind)})
		use := func(counter uint64) command.Command {
			return &command.UseCredential{Tenant: "default", User: "u", Id: kind, Counter: counter}
		}
		backup := n.snapshot()
		n.must(use(40))
		n.restoreWith(t, backup, func(p *RestorePlan) { p.Exact = true })
		n.mustReject(use(40), command.AlreadyUsed)
		n.must(use(41))
	}
}

func TestAnUndoPutsAUserBackIntoTheBin(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUser{User: testUser("u", "ann")})
	backup := n.snapshot()
	n.must(&command.DeleteUser{Tenant: "default", Id: "u"})
	safety := n.snapshot()
	n.restoreWith(t, backup, nil)
	n.restoreWith(t, safety, exactly)
	assert.Equal(t, "ann", recordOnly(n.View().BinEntry("default", state.BinUser, "u")).GetUser().GetUsername())
}
