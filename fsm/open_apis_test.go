package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

func TestAnAPIThatNamesNobodyIsOpenOnlyToTheKeyManagersOfLevel1(t *testing.T) {
	t.Parallel()
	n := newNodeAtLevel(t, 1)
	put := func(name string, expect uint64) {
		m := &state.KeyManager{Tenant: "default", Name: name, Type: "oidc", Issuer: "https://" + name + ".example"}
		n.must(&command.PutKeyManager{KeyManager: m, Expect: expect})
	}
	put("earlier", 0)
	n.must(&command.SetFeatureLevel{Level: 2})
	put("later", 0)

	api := &state.API{Tenant: "default", Subscription: state.Open, EveryKeyManager: true}
	for name, want := range map[string]bool{"earlier": true, "later": false} {
		put(name, n.View().KeyManager("default", name).GetGeneration())
		assert.Equal(t, want, n.View().IsOpenToClientsOf(api, n.View().KeyManager("default", name).GetId()), name)
	}

}

func TestAnApplicationIsMarkedWhileItsOwnerIsAPartner(t *testing.T) {
	t.Parallel()
	n := newNodeAtLevel(t, 1)
	user, app := testUser("u1", "alice"), testApplication("a1")
	user.Groups = []string{"globex"}
	app.Groups = user.GetGroups()
	putGroup := func(roles ...string) {
		expect := n.View().Group("default", "globex").GetGeneration()
		n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "globex", Roles: roles}, Expect: expect})
	}
	isMarked := func() bool {
		row, err := n.View().SubscriberNamed("default", "app/a1")
		require.NoError(t, err)
		require.Equal(t, row.GetOfPartner(), n.View().RuleFor("default", "app/a1", subscription.Rule{NoPartners: true}).Required)
		return row.GetOfPartner()
	}

	if n.View().Role("default", oauth.RolePartner) == nil {
		n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: oauth.RolePartner}})
	}
	putGroup(oauth.RolePartner)
	n.must(&command.PutUser{User: user})
	n.must(&command.PutApplication{Application: app})
	assert.False(t, isMarked(), "at level 1")
	n.must(&command.SetFeatureLevel{Level: 2})
	assert.True(t, isMarked(), "once the level has risen")

	putGroup()
	assert.False(t, isMarked(), "her group has lost the role")
	putGroup(oauth.RolePartner)
	assert.True(t, isMarked(), "it has the role again")
	n.must(&command.DeleteUser{Tenant: "default", Id: "u1"})
	assert.True(t, isMarked(), "her team goes on without her")
}
