package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestDirectoryConfirmsBeforeANameIsReassigned checks that a username is reassigned only after the directory confirms that
// its previous owner lost it. The new user inherits nothing else.
func TestDirectoryConfirmsBeforeANameIsReassigned(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	corp := testpeer.StartLDAP(t, 0)
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"grant_types":["password","authorization_code"]}`)
	s.patch("clients/web", 200, `{"grant_types":["password","authorization_code"],"scope":"openid profile email","skip_consent":true}`)
	store := map[string]any{
		"name": "CORP", "type": "ldap", "urls": []string{corp.URL}, "bind_dn": testpeer.ReaderDN, "bind_password": testpeer.ReaderPassword,
		"user_base": "ou=people," + testpeer.BaseDN, "group_base": "ou=groups," + testpeer.BaseDN,
		"login_attributes": []string{"uid", "employeeNumber"},
	}
	s.create("user-stores", store)
	login := func(name string) (id, username string) {
		t.Helper()
		got := s.webToken(200, "grant_type", "password", "username", "CORP/"+name, "password", phrase, "scope", "openid profile email")
		me := s.As("Bearer "+got["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
		if me["email_verified"] != false { // trust_email is not set
			t.Errorf("%s has the address %v, verified %v", name, me["email"], me["email_verified"])
		}
		return fmt.Sprint(me["sub"]), fmt.Sprint(me["preferred_username"])
	}
	name := func(id string) string {
		t.Helper()
		return fmt.Sprint(s.Await(200, "GET", "/admin/v1/users/"+id, nil).JSON["username"])
	}
	rename := func(from, to string) {
		t.Helper()
		corp.ApplyLDIF(t, "dn: uid="+from+",ou=people,"+testpeer.BaseDN+"\nchangetype: modrdn\nnewrdn: uid="+to+"\ndeleteoldrdn: 1\n")
	}
	alice, was := login("alice")
	bob, _ := login("bob")
	s.patchUser("CORP/alice", map[string]any{"roles": []string{"admin"}})
	require.Equal(t, "CORP/alice", was)

	rename("alice", "alicia")
	rename("bob", "alice")
	id, now := login("alice")
	assert.Equal(t, bob, id)
	assert.Equal(t, "CORP/alice", now)
	assert.Nil(t, s.Await(200, "GET", "/admin/v1/users/"+bob, nil).JSON["roles"])
	assert.NotEqual(t, "CORP/alice", name(alice))
	id, now = login("alicia")
	assert.Equal(t, alice, id)
	assert.Equal(t, "CORP/alicia", now)

	// A directory cannot take a built-in account's name.
	s.create("users", map[string]any{"username": "CORP/carol", "password": phrase})
	_, now = login("carol")
	assert.True(t, strings.HasPrefix(now, "CORP/carol-"), "carol of the directory is %q", now)

	// A recreated store has different users, even if the names match.
	s.Await(204, "DELETE", "/admin/v1/user-stores/CORP", nil)
	s.create("user-stores", store)
	id, now = login("alicia")
	assert.NotEqual(t, alice, id)
	assert.Equal(t, "CORP/alicia", now)
}
