package api

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestANewRoleOrGroupHasNoHoldersOfADeletedOne(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, name := range []string{"clerk", "other"} {
		s.create("roles", object{"name": name})
		s.create("groups", object{"name": name, "roles": []string{"clerk"}})
	}
	const both = `{"roles":["clerk","other"],"groups":["clerk","other"]}`
	holders := []string{"users/" + s.userID("alice"), "clients/web"}
	for _, holder := range holders {
		s.patch(holder, 200, both)
	}

	s.Expect(204, "DELETE", "/admin/v1/roles/clerk?force=true", nil)
	s.Expect(204, "DELETE", "/admin/v1/groups/clerk", nil)
	s.create("roles", object{"name": "clerk"})
	s.create("groups", object{"name": "clerk"})

	for _, holder := range holders {
		got := s.Expect(200, "GET", "/admin/v1/"+holder, nil).JSON
		assert.Equal(t, []any{"other"}, got["roles"], holder)
		assert.Equal(t, []any{"other"}, got["groups"], holder)
	}
	assert.Empty(t, s.Expect(200, "GET", "/admin/v1/groups/other", nil).JSON["roles"])
}

func TestARoleLeavesMoreHoldersThanOneCommandReaches(t *testing.T) {
	t.Parallel()
	const holders = 520
	for name, remove := range map[string]func(*fixture){
		"at its deletion": func(s *fixture) { s.Expect(204, "DELETE", "/admin/v1/roles/clerk", nil) },
		"before it is created again, if its deletion was cut short": func(s *fixture) {
			require.NoError(t, command.Propose(s.node.Propose).Commit(t.Context(), &command.DeleteRole{Tenant: "default", Name: "clerk"}))
			s.create("roles", object{"name": "clerk"})
		},
	} {
		s := newFixture(t)
		s.create("roles", object{"name": "clerk"})
		var all sync.WaitGroup
		for worker := range 10 {
			all.Go(func() {
				for i := worker; i < holders; i += 10 {
					id := fmt.Sprint("u", i)
					user := &state.User{Tenant: "default", Id: id, Username: id, Key: id, Roles: []string{"clerk"}}
					assert.NoError(t, command.Propose(s.node.Propose).Commit(t.Context(), &command.PutUser{User: user}))
				}
			})
		}
		all.Wait()

		remove(s)
		for i := range holders {
			user, err := s.node.LocalView().User("default", fmt.Sprint("u", i))
			require.NoError(t, err)
			require.Empty(t, user.GetRoles(), name)
		}
	}
}

func TestLeaversStayOutWhenTheirSourceIsDeleted(t *testing.T) {
	forEachKey(t, func(t *testing.T, s scimClient, p *fakeProvider) {
		signsIn := func(name string) bool {
			p.Browser = p.newBrowser()
			p.followButton(p.Open(t, authorizePath()), loginOf(name))
			return p.Cookies["keyraft-session"] != ""
		}
		stays, leaves := s.addPerson("ann"), s.addPerson("bea")
		s.addUser("cat", `"externalId":"scat"`, `"active":false`)
		require.True(t, signsIn("bea"))
		s.Expect(204, "DELETE", "/Users/"+leaves, nil)

		p.Expect(204, "DELETE", "/admin/v1/scim-sources/hr", nil)
		p.patch(corpProvider, 200, `{"display_name":"Corp"}`)
		assert.False(t, signsIn("bea"), "deleted")
		assert.False(t, signsIn("cat"), "deactivated before her first login")
		assert.Equal(t, stays, p.login(loginOf("ann"))["sub"])
		assert.True(t, signsIn("dan"), "a newcomer")

		newSCIMClient(&p.fixture.Client, "next", `"identity_provider":"corp"`).addPerson("bea")
		assert.True(t, signsIn("bea"), "another source has her again")
	})
}
