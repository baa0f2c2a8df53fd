package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func userStore(name string) *state.UserStore {
	return &state.UserStore{
		Tenant: "default", Name: name, Id: "s-" + name, DisplayName: "Corporate directory", Type: "ldap",
		Order: 1, Urls: []string{"ldaps://dc1.example"},
		BindDn: "cn=reader", BindPassword: "sealed", UserBase: "ou=people", ClaimMapping: []*state.ClaimMapping{{Remote: "mail", Local: "email"}},
	}
}

func kerberosRealm(name string) *state.KerberosRealm {
	return &state.KerberosRealm{
		Tenant: "default", Name: name, Id: "r-" + name, Services: []string{"HTTP/login.example"}, Keytab: "sealed",
		Keys:      []string{"HTTP/login.example 3 aes256"},
		UserStore: "corp", Spnego: true,
	}
}

func TestUserStoresAndRealmsKeepTheirIdentityWhenChanged(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUserStore{Store: userStore("CORP")})
	again := userStore("corp")
	n.mustReject(&command.PutUserStore{Store: again}, command.Exists)

	first := n.View().UserStore("default", "Corp")
	again.Id = "another"
	again.Order = 7
	n.must(&command.PutUserStore{Store: again, Expect: first.GetGeneration()})
	got := n.View().UserStoreByID("default", first.GetId())
	require.NotNil(t, got, "a change makes it another one")
	assert.Equal(t, "CORP", got.GetName(), "a change makes it another one")
	assert.EqualValues(t, 7, got.GetOrder(), "a change makes it another one")
	assert.Equal(t, first.GetCreatedAt(), got.GetCreatedAt(), "a change makes it another one")
	n.mustReject(&command.PutUserStore{Store: userStore("CORP"), Expect: first.GetGeneration()}, command.Stale)

	lab := userStore("lab")
	lab.Order = 3
	n.must(&command.PutUserStore{Store: lab})
	list := n.View().UserStores("default")
	require.Len(t, list, 2, "the order is not theirs")
	assert.Equal(t, "lab", list[0].GetName(), "the order is not theirs")

	for name, bad := range map[string]*state.UserStore{
		"a slash in its name": userStore("a/b"), "no id": {Tenant: "default", Name: "x", Type: "ldap"},
		"no type": {Tenant: "default", Name: "x", Id: "i"},
	} {
		assert.Equal(t, command.Invalid, n.applyOne(&command.PutUserStore{Store: bad}).Reject, name)
	}

	n.must(&command.PutKerberosRealm{Realm: kerberosRealm("EXAMPLE.COM")})
	assert.Nil(t, n.View().KerberosRealm("default", "example.com"), "a realm in small letters is another realm (RFC 4120 §6.1)")
	nowhere := kerberosRealm("LAB")
	nowhere.UserStore = "gone"
	n.mustReject(&command.PutKerberosRealm{Realm: nowhere}, command.Conflict)

	n.mustReject(&command.DeleteUserStore{Tenant: "default", Name: "CORP"}, command.Conflict)
	n.must(&command.DeleteKerberosRealm{Tenant: "default", Name: "EXAMPLE.COM"})
	n.must(&command.DeleteUserStore{Tenant: "default", Name: "Corp"})
	n.mustReject(&command.DeleteUserStore{Tenant: "default", Name: "CORP"}, command.NotFound)
}

func TestAnAuthenticatorWorksOnceInAllTenants(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	use := func(tenant, kind string) command.Command {
		return &command.Consume{Tenant: tenant, ValueKind: kind, Id: "x", ExpiresAt: seconds(500)}
	}
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(use("default", "jti"))
	n.must(use("acme", "jti"))
	n.must(use("acme", state.KerberosKind))
	n.mustReject(use("default", state.KerberosKind), command.AlreadyUsed)
}
