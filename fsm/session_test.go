package fsm

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func testSession(id, secret string) *state.Session {
	return &state.Session{Tenant: "default", Id: id, User: "u1", Secret: digest(secret), AuthTime: seconds(0),
		Acr: "1", Amr: []string{"pwd"}, ExpiresAt: seconds(7200), UserAgent: "browser", Address: "192.0.2.1"}
}

func joinSession(id, entity string) *command.JoinSession {
	return &command.JoinSession{
		Tenant: "default", Id: id, Application: &state.SessionApplication{EntityId: entity, Name: "alice", Format: "f"},
	}
}

// newNodeWithUser returns a node with the client "app" and the user "u1", and the user's generation.
func newNodeWithUser(t *testing.T) (*testNode, uint64) {
	t.Helper()
	n := newBootedNode(t)
	return n, n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation
}

// mustStartFamily starts a refresh family of u1 at app.
func (n *testNode) mustStartFamily(id, sid string, offline bool) {
	n.t.Helper()
	app := n.View().Client("default", "app")
	n.must(&command.Redeem{
		Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", User: "u1", Session: sid, Grant: id},
		Family:        &state.RefreshFamily{Id: id, Hash: digest(id), ExpiresAt: seconds(3600), Offline: offline},
		Decided:       &command.Decided{Client: app.GetGeneration(), Tenant: 1},
	})
}

func isMissingRow(t *testing.T, err error) bool {
	t.Helper()
	if err != nil && !errors.Is(err, storage.ErrNotFound) {
		t.Fatal(err)
	}
	return err != nil
}

// TestAnEndedSessionLeavesNoRow checks that an offline grant adds no logout recipient to a session that has
// ended. Recipients are stored with the session.
func TestAnEndedSessionLeavesNoRow(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	n.must(&command.PutSession{Session: testSession("s1", "a"), UserGeneration: generation})
	n.mustStartFamily("g1", "s1", true)
	clients := func() []string {
		t.Helper()
		list, err := n.View().ClientsOfSession("default", "s1", "", 10)
		require.NoError(t, err)
		return list
	}
	require.Len(t, clients(), 1)
	n.must(&command.EndSession{Tenant: "default", Id: "s1"})
	n.mustStartFamily("g2", "s1", true)
	left := clients()
	assert.Empty(t, left, "%v stay for a session that is gone", left)
}

// TestASessionNeedsAnUnchangedUser checks that a session is created only if the user has not changed
// since authenticating.
func TestASessionNeedsAnUnchangedUser(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	put := func(change func(c *command.PutSession)) *command.PutSession {
		c := &command.PutSession{Session: testSession("s1", "a"), UserGeneration: generation}
		change(c)
		return c
	}
	for name, tt := range map[string]struct {
		change func(c *command.PutSession)
		want   command.Reject
	}{
		"another generation of the user": {func(c *command.PutSession) { c.UserGeneration++ }, command.Stale},
		"a user who is not there":        {func(c *command.PutSession) { c.Session.User = "nobody" }, command.NotFound},
		"a step-up of no session":        {func(c *command.PutSession) { c.Expect = 9 }, command.NotFound},
		"a secret that is not a hash":    {func(c *command.PutSession) { c.Session.Secret = []byte("plain") }, command.Invalid},
		"no end":                         {func(c *command.PutSession) { c.Session.ExpiresAt = 0 }, command.Invalid},
		"an end that is over":            {func(c *command.PutSession) { c.Session.ExpiresAt = seconds(0) }, command.AlreadyExpired},
		"a user agent without bound": {func(c *command.PutSession) {
			c.Session.UserAgent = strings.Repeat("x", maxSessionText+1)
		}, command.Invalid},
	} {
		t.Log(name)
		n.mustReject(put(tt.change), tt.want)
	}
	n.must(put(func(*command.PutSession) {}))
	n.must(put(func(*command.PutSession) {})) // the same proposal, tried again
	n.mustReject(put(func(c *command.PutSession) { c.Session.Secret = digest("of another") }), command.Exists)

	ended := testUser("u1", "alice")
	generation = n.must(&command.PutUser{User: ended, Expect: generation, EndLogins: true}).Generation
	old, err := n.View().Session("default", "s1")
	require.NoError(t, err)
	require.NotNil(t, old)
	n.mustReject(put(func(c *command.PutSession) { c.Session.Secret, c.Expect = digest("b"), old.GetGeneration() }), command.Stale)
	n.must(put(func(c *command.PutSession) { c.Session.Id = "s2" })) // in the millisecond of the change
	u, _ := n.View().User("default", "u1")
	s, err := n.View().Session("default", "s2")
	require.NoError(t, err, "a login after the change of password is not good")
	require.NotNil(t, s)
	assert.Greater(t, s.GetCreatedAt(), u.GetSessionsAfter(), "a login after the change of password is not good")
	// The clock has not moved. Ending all logins again also ends the one created in between.
	generation = n.must(&command.PutUser{User: ended, Expect: generation, EndLogins: true}).Generation
	u, _ = n.View().User("default", "u1")
	s, err = n.View().Session("default", "s2")
	require.NoError(t, err, "a login of the same millisecond outlives the end of all")
	require.NotNil(t, s)
	assert.LessOrEqual(t, s.GetCreatedAt(), u.GetSessionsAfter(), "a login of the same millisecond outlives the end of all")
	ended.Disabled = true
	generation = n.must(&command.PutUser{User: ended, Expect: generation}).Generation
	n.mustReject(put(func(c *command.PutSession) { c.Session.Id = "s3" }), command.Disabled)
}

// TestAStepUpChangesTheSecret checks that a step-up replaces the session's secret but keeps its creation
// time, absolute expiry and user.
func TestAStepUpChangesTheSecret(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	sessionGeneration := n.must(&command.PutSession{Session: testSession("s1", "before"), UserGeneration: generation}).Generation
	n.now += 5000
	next := testSession("s1", "after")
	next.ExpiresAt = seconds(999_999)
	next.Acr = "2"
	n.must(&command.PutSession{Session: next, Expect: sessionGeneration, UserGeneration: generation})
	s, err := n.View().Session("default", "s1")
	require.NoError(t, err)
	require.NotNil(t, s)
	assert.Equal(t, string(digest("after")), string(s.GetSecret()))
	assert.Equal(t, "2", s.GetAcr())
	assert.Equal(t, t0, s.GetCreatedAt())
	assert.Equal(t, seconds(7200), s.GetExpiresAt())
	other := testUser("u2", "bob")
	generation = n.must(&command.PutUser{User: other}).Generation
	taken := testSession("s1", "of bob")
	taken.User = "u2"
	n.mustReject(&command.PutSession{Session: taken, Expect: s.GetGeneration(), UserGeneration: generation}, command.Conflict)
	n.mustReject(&command.PutSession{Session: testSession("s1", "late"), Expect: sessionGeneration, UserGeneration: generation}, command.Stale)
}

// TestEndingASessionEndsItsGrants checks that ending a session revokes its dependent grants in limited
// batches, and leaves offline grants valid.
func TestEndingASessionEndsItsGrants(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	n.must(&command.PutSession{Session: testSession("s1", "a"), UserGeneration: generation})
	n.mustStartFamily("away", "s1", true)
	for i := range endLimit + 3 {
		n.mustStartFamily(fmt.Sprintf("g%04d", i), "s1", false)
	}
	head := n.View().Head()
	r := n.must(&command.EndSession{Tenant: "default", Id: "s1"})
	require.EqualValues(t, 1, r.Generation, "it does not say that more is left")
	_, err := teststate.Required(n.View().Session("default", "s1"))
	require.True(t, isMissingRow(t, err), "the session is there while its families end")
	d := n.dump()
	assert.NotContains(t, d, "session by user ", "its other rows are left")
	assert.NotContains(t, d, "client of session ", "its other rows are left")
	r = n.must(&command.EndSession{Tenant: "default", Id: "s1"})
	require.Zero(t, r.Generation, "more is left for ever")
	left, err := n.View().FamiliesOf("default", "u1", "", 9)
	require.NoError(t, err, "families left")
	require.Len(t, left, 1, "families left")
	assert.Equal(t, "away", left[0], "families left")
	assert.EqualValues(t, endLimit+3+1, n.View().Head()-head, "one event for each grant, and one for the session")
	assert.Equal(t, state.SessionKind, n.events()[0].GetKind())
	assert.Equal(t, "grant", n.events()[1].GetKind())
	n.must(&command.EndSession{Tenant: "default", Id: "s1"}) // again: nothing, and no error
}

// TestSessionsExpire checks that a session and its related rows are deleted when it expires, and not
// earlier.
func TestSessionsExpire(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	n.must(&command.PutSession{Session: testSession("s1", "a"), UserGeneration: generation})
	n.mustStartFamily("g1", "s1", false)
	n.now = t0 + 7_199_000
	n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 100})
	_, err := teststate.Required(n.View().Session("default", "s1"))
	require.NoError(t, err, "gone before its end")
	n.now = t0 + 7_260_000
	n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 100})
	for _, row := range []string{"session ", "session by user ", "client of session "} {
		assert.NotContains(t, n.dump(), "\n"+row, "a row is left: %s", row)
	}
}

// TestASessionRecordsEachApplicationOnce checks that a session records each application once, with the latest name sent
// to it, and keeps the list across reauthentication. The oldest are dropped at the limit. An ended session
// accepts none.
func TestASessionRecordsEachApplicationOnce(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	n.mustReject(joinSession("s1", "urn:a"), command.NotFound)

	first := n.must(&command.PutSession{Session: testSession("s1", "a"), UserGeneration: generation}).Generation
	n.mustReject(joinSession("s1", ""), command.Invalid)
	n.must(joinSession("s1", "urn:a"))
	n.must(joinSession("s1", "urn:b"))
	renamed := joinSession("s1", "urn:a")
	renamed.Application.Name = "ada"
	n.must(renamed)
	n.must(&command.PutSession{Session: testSession("s1", "b"), Expect: first, UserGeneration: generation})

	have := func() (out []string) {
		t.Helper()
		s, err := n.View().Session("default", "s1")
		require.NoError(t, err)
		require.NotNil(t, s)
		for _, a := range s.GetApplications() {
			out = append(out, a.GetEntityId()+" "+a.GetName())
		}
		return out
	}
	n.must(joinSession("s1", "urn:b"))
	assert.Equal(t, "[urn:a alice urn:b alice urn:a ada]", fmt.Sprint(have()))

	for i := range state.MaxSessionApplications - 3 {
		n.must(joinSession("s1", fmt.Sprint("urn:", i)))
	}
	n.mustReject(joinSession("s1", "urn:c"), command.NotReady)
	n.must(joinSession("s1", "urn:a"))
	require.Len(t, have(), state.MaxSessionApplications)

	n.now += 7200 * 1000
	n.mustReject(joinSession("s1", "urn:a"), command.NotFound)
}
