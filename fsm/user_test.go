package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func testUser(id, name string) *state.User {
	return &state.User{Tenant: "default", Id: id, Username: name, Key: name, Password: "phc", Roles: []string{"admin"}}
}

func attemptCommand(id string, ok bool) *command.RecordAttempt {
	return &command.RecordAttempt{Tenant: "default", User: id, Ok: ok, Limit: 3, Window: 60_000, Lock: 300_000}
}

// TestUserNamesAreUnique checks that a case-folded username identifies one account, and that a
// released name can be reused.
func TestUserNamesAreUnique(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	generation := n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation
	n.mustReject(&command.PutUser{User: testUser("u1", "alice")}, command.Exists)
	n.mustReject(&command.PutUser{User: testUser("u2", "alice")}, command.Conflict)
	n.mustReject(&command.PutUser{User: testUser("u1", "bob"), Expect: generation + 1}, command.Stale)
	n.must(&command.PutUser{User: testUser("u1", "bob"), Expect: generation})
	n.must(&command.PutUser{User: testUser("u2", "alice")})
	u, err := n.View().UserByName("default", "alice")
	require.NoError(t, err)
	require.NotNil(t, u)
	assert.Equal(t, "u2", u.GetId())
	n.must(&command.DeleteUser{Tenant: "default", Id: "u2"})
	n.mustReject(&command.DeleteUser{Tenant: "default", Id: "u2"}, command.NotFound)
	n.must(&command.PutUser{User: testUser("u3", "alice")})
	list, err := n.View().ListUsers("default", "", 9)
	require.NoError(t, err)
	assert.Len(t, list, 2)
}

// TestADisabledUsersTokensEnd checks that disabling a user revokes the public and pairwise subjects and
// invalidates earlier logins.
func TestADisabledUsersTokensEnd(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	generation := n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation
	redeem.Authorization.User = "u1"
	redeem.Authorization.Sector = "app.example"
	redeem.Authorization.Subject = "pairwise"
	n.must(redeem)

	off := testUser("u1", "alice")
	off.Disabled = true
	n.must(&command.PutUser{User: off, Expect: generation, RevokeUntil: seconds(9000)})
	for _, subject := range []string{"u1", "pairwise"} {
		_, isRevoked := n.View().IsRevoked("default", "", "subject", subject, 0, 0)
		assert.True(t, isRevoked, "subject %s is not revoked", subject)
	}

	u, err := n.View().User("default", "u1")
	require.NoError(t, err)
	require.NotNil(t, u)
	assert.Equal(t, n.now, u.GetSessionsAfter())

	for _, subject := range []string{"u1", "pairwise"} { // both subjects identify the user (OpenID Connect Core §8)
		same, err := n.View().UserBySubject("default", subject)
		require.NoError(t, err, subject)
		require.NotNil(t, same)
		assert.Equal(t, "u1", same.GetId(), subject)
	}
	_, err = teststate.Required(n.View().UserBySubject("acme", "pairwise"))
	assert.Error(t, err, "another tenant knows the subject")

	next := rotateCommand(redeem.Decided, "r1", "r2", 0)
	next.Decided = &command.Decided{Client: next.Decided.Client, Tenant: 1, User: u.GetGeneration()}
	n.mustReject(next, command.Stale) // a disabled user cannot refresh, whatever view was used

	n.must(&command.DeleteUser{Tenant: "default", Id: "u1"})
	_, err = teststate.Required(n.View().UserBySubject("default", "pairwise"))
	assert.Error(t, err, "the subject of a deleted user stands for somebody")
}
