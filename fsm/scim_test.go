package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func scimSource(name string) *state.ScimSource {
	return &state.ScimSource{Tenant: "default", Name: name, TokenHash: digest(name), JoinBy: state.JoinByExternalID}
}

func scimUser(id, name string, disabled bool) *state.User {
	scim := &state.ScimUser{Source: "hr", UserName: name, Key: name, Document: []byte("{}"), ExternalId: "id of " + name}
	return &state.User{Tenant: "default", Id: id, Username: id, Key: id, Disabled: disabled, Scim: scim}
}

func scimGroup(name, newName string, expect uint64, add ...string) *command.PutScimGroup {
	scim := &state.ScimGroup{Source: "hr", Id: "g1", DisplayName: "Sales"}
	return &command.PutScimGroup{Tenant: "default", Name: name, NewName: newName, Expect: expect, Add: add, Scim: scim}
}

func (d commandGen) scim(tenant, name string) command.Command {
	user := d.pick("scim user", "u", "v")
	switch d.pick("scim command", "user", "group", "source", "no source", "no group") {
	case "user":
		return &command.PutUser{User: scimUser(user, name, d.flag("disabled")), Expect: d.generation()}
	case "source":
		return &command.PutScimSource{Source: scimSource(name), Expect: d.generation() % 3}
	case "no source":
		return &command.DeleteScimSource{Tenant: tenant, Name: name}
	case "no group":
		return &command.DeleteGroup{Tenant: tenant, Name: name}
	}
	c := scimGroup(name, d.pick("new name", "", "corp"), d.generation(), user)
	c.Remove = []string{d.pick("removed", "u", "v")}
	c.Release = d.flag("release")
	return c
}

func TestScimGroupTakesOnlyUsersOfItsSource(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUser{User: scimUser("own", "ann", false)})
	n.must(&command.PutUser{User: testUser("other", "bob")})
	n.must(scimGroup("sales", "", 0, "own", "other"))
	for id, want := range map[string][]string{"own": {"sales"}, "other": nil} {
		u, err := n.View().User("default", id)
		require.NoError(t, err)
		require.NotNil(t, u)
		assert.Equal(t, want, u.GetGroups(), id)
	}
}

func TestReleasedGroupDoesNotBeginToAdminister(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "staff"}})
	r := n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "ops", Roles: []string{"admin", "staff"}}})
	r = n.must(scimGroup("ops", "", r.Generation))
	release := scimGroup("ops", "", r.Generation)
	release.Release = true
	n.must(release)
	assert.Equal(t, []string{"staff"}, n.View().RolesGivenBy(n.View().Group("default", "ops")))
}
