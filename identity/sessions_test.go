package identity_test

import (
	"cmp"
	"crypto/sha256"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// newTestSessions returns a session service for node n.
func newTestSessions(t *testing.T, n *testnode.Node) *identity.Sessions {
	t.Helper()
	shared := tokens.NewClusterKeys(n.Ring)
	boxes := tokens.NewSealer(shared, tokens.KeyCode)
	s, err := identity.NewSessions(identity.SessionsConfig{
		Propose: n.Propose, View: n.View, Now: n.Now, Seal: boxes.Seal, Open: boxes.Open,
		Hashes: shared.HashSecret,
	})
	require.NoError(t, err)
	return s
}

// TestSessionIsValidInItsTenantUntilItEnds checks that a cookie is valid only in its tenant, until the session idles out or ends, or the
// user's logins are revoked.
func TestSessionIsValidInItsTenantUntilItEnds(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")

	start := func() string {
		started, err := s.Start(t.Context(), w.FSM.View(), "default", user, identity.Authentication{AMR: []string{"pwd"}, ACR: "1"})
		value, made := started.Cookie, started.Session
		require.NoError(t, err)
		require.Equal(t, user.GetId(), made.GetUser())
		require.NotZero(t, made.GetCreatedAt())
		return value
	}
	signedIn := func(tenant, value string) bool {
		found, err := s.FromCookie(w.FSM.View(), tenant, value)
		require.NoError(t, err)
		return found.Session != nil && found.User.GetId() == user.GetId()
	}

	value := start()
	require.True(t, signedIn("default", value), "a fresh session is none")
	assert.False(t, signedIn("acme", value), "a cookie of another tenant, a changed one or none is good")
	assert.False(t, signedIn("default", value[:len(value)-1]), "a cookie of another tenant, a changed one or none is good")
	assert.False(t, signedIn("default", value+"A"), "a cookie of another tenant, a changed one or none is good")
	assert.False(t, signedIn("default", ""), "a cookie of another tenant, a changed one or none is good")

	w.AdvanceClock(90 * time.Minute)
	used, err := s.FromCookie(w.FSM.View(), "default", value)
	renewed := used.Cookie
	require.NoError(t, err, "a session that is used is not renewed")
	require.NotEmpty(t, renewed, "a session that is used is not renewed")

	w.AdvanceClock(time.Hour)
	assert.False(t, signedIn("default", value), "the idle time is not that of the last use")
	assert.True(t, signedIn("default", renewed), "the idle time is not that of the last use")

	for range 20 { // it expires despite activity
		w.AdvanceClock(time.Hour)
		if again, _ := s.FromCookie(w.FSM.View(), "default", renewed); again.Cookie != "" {
			renewed = again.Cookie
		}
	}
	assert.False(t, signedIn("default", renewed), "a session outlives its lifetime")

	value = start()
	found, _ := s.FromCookie(w.FSM.View(), "default", value)
	for range 2 { // the second time is no error
		require.NoError(t, s.EndSession(t.Context(), "default", found.Session.GetId()))
	}
	assert.False(t, signedIn("default", value), "an ended session is good")

	value = start()
	require.NoError(t, w.users.EndLogins(t.Context(), w.FSM.View(), "default", user.GetId()))
	assert.False(t, signedIn("default", value), "a session outlives the end of all logins")
}

// TestLoginsEndWithARestore checks that only sessions created after a restore are valid. The backup may
// contain sessions that have since ended.
func TestLoginsEndWithARestore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")

	start := func() (string, *state.Session) {
		started, err := s.Start(t.Context(), w.FSM.View(), "default", user, identity.Authentication{AMR: []string{"pwd"}, ACR: "1"})
		value, made := started.Cookie, started.Session
		require.NoError(t, err)
		return value, made
	}
	signedIn := func(value string) bool {
		found, err := s.FromCookie(w.FSM.View(), "default", value)
		require.NoError(t, err)
		return found.Session != nil
	}

	ended, made := start()
	backup := w.Backup(t)
	err := s.EndSession(t.Context(), "default", made.GetId())
	require.NoError(t, err, "it has not ended")
	require.False(t, signedIn(ended), "it has not ended")

	w.AdvanceClock(time.Second)
	w.Restore(t, backup)
	assert.False(t, signedIn(ended), "a session that was ended is good again")

	w.AdvanceClock(time.Second)
	fresh, _ := start()
	assert.True(t, signedIn(fresh), "after a restore nobody can sign in")
}

// TestConsentsAddUp checks that a new consent is added to earlier ones.
func TestConsentsAddUp(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	user := w.mustCreateUser("alice")
	c := &identity.Consents{Propose: w.Propose, View: w.View}
	w.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "web"}})
	for _, scopes := range [][]string{{"openid"}, {"openid", "email"}} {
		err := c.AddConsent(t.Context(), &state.Consent{
			Tenant: "default", User: user.GetId(), ClientId: "web", Scopes: scopes, Resources: []string{"https://api.example"},
		})
		require.NoError(t, err)
	}
	got, err := w.FSM.View().Consent("default", user.GetId(), "web")
	require.NoError(t, err)
	require.NotNil(t, got)
	require.Len(t, got.GetScopes(), 2)
	assert.Len(t, got.GetResources(), 1)
	index := w.FSM.View().Index()
	err = c.AddConsent(t.Context(), &state.Consent{Tenant: "default", User: user.GetId(), ClientId: "web", Scopes: []string{"email"}})
	require.NoError(t, err)
	assert.Equal(t, index, w.FSM.View().Index(), "what was allowed before was written once more")
}

func TestSessionsFollowTheirTenantsLifetimes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s, user := newTestSessions(t, w.Node), w.mustCreateUser("alice")
	const day = 24 * time.Hour
	set := func(lifetime, idle time.Duration) {
		old := w.FSM.View().Tenant("default")
		settings := &state.TenantSettings{SessionLifetime: int64(lifetime.Seconds()), SessionIdleLifetime: int64(idle.Seconds())}
		w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "default", Settings: settings}, Expect: old.GetGeneration()})
	}
	var cookie string
	signIn := func() {
		started, err := s.Start(t.Context(), w.FSM.View(), "default", user, identity.Authentication{})
		require.NoError(t, err)
		cookie = started.Cookie
	}
	isSignedInAfter := func(pause time.Duration) bool {
		w.AdvanceClock(pause)
		found, err := s.FromCookie(w.FSM.View(), "default", cookie)
		require.NoError(t, err)
		cookie = cmp.Or(found.Cookie, cookie)
		return found.Session != nil
	}
	set(5*day, 3*day)
	signIn()
	assert.True(t, isSignedInAfter(2*day))
	assert.True(t, isSignedInAfter(2*day))
	assert.False(t, isSignedInAfter(2*day), "after its lifetime")

	signIn()
	set(5*day, time.Minute)
	assert.False(t, isSignedInAfter(2*time.Minute), "a lower idle limit applies at once")
	set(5*day, 3*day)
	assert.False(t, isSignedInAfter(0), "the earlier limit revives nothing")
	signIn()
	set(5*day, time.Minute)
	set(5*day, day)
	assert.True(t, isSignedInAfter(time.Hour), "it had not timed out")
	set(5*day, time.Minute)

	signIn()
	w.AdvanceClock(2 * time.Minute)
	set(5*day, day)
	assert.False(t, isSignedInAfter(0), "a higher idle limit revives nothing")
}

func TestRefreshesKeepASessionFromGoingIdle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s, user := newTestSessions(t, w.Node), w.mustCreateUser("alice")
	w.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "web"}})
	for name, c := range map[string]struct {
		pauses []time.Duration // each is followed by a refresh, and the last by a visit
		want   bool
	}{
		"in use":                  {[]time.Duration{time.Hour, 90 * time.Minute, 90 * time.Minute, time.Hour}, true},
		"idle after the last one": {[]time.Duration{time.Hour, 3 * time.Hour}, false},
		"idle before the first":   {[]time.Duration{3 * time.Hour, time.Minute}, false},
		"idle in between":         {[]time.Duration{time.Hour, 3 * time.Hour, time.Minute}, false},
	} {
		started, err := s.Start(t.Context(), w.FSM.View(), "default", user, identity.Authentication{})
		require.NoError(t, err)
		refresh := w.grantIn(t, started.Session)
		for i, pause := range c.pauses {
			if w.AdvanceClock(pause); i < len(c.pauses)-1 {
				refresh()
			}
		}
		found, err := s.FromCookie(w.FSM.View(), "default", started.Cookie)
		require.NoError(t, err)
		assert.Equal(t, c.want, found.Session != nil, name)
	}
}

// grantIn gives the client "web" a refresh token in the session, and returns a function that refreshes it.
func (w *testEnv) grantIn(t *testing.T, session *state.Session) (refresh func()) {
	t.Helper()
	v, id, token := w.view(), session.GetId(), make([]byte, 32)
	client := v.Client(tenant, "web")
	owner := v.Tenant(tenant)
	user := w.mustGetUser(session.GetUser())
	decided := &command.Decided{
		Client: client.GetGeneration(), Tenant: owner.GetGeneration(), User: user.GetGeneration(), Head: session.GetHead(),
	}
	w.MustPropose(t, &command.Redeem{
		ValueKind: "code", ValueId: id, ValueExpiresAt: w.Now().Unix() + 60, Decided: decided,
		Authorization: &state.Authorization{Tenant: tenant, ClientId: "web", User: user.GetId(), Subject: user.GetId(), Grant: id, Session: id},
		Family:        &state.RefreshFamily{Id: id, Hash: token, ExpiresAt: session.GetExpiresAt()},
	})
	return func() {
		next := sha256.Sum256(token)
		w.MustPropose(t, &command.RotateRefresh{
			Tenant: tenant, Family: id, Presented: token, Next: next[:], ExpiresAt: session.GetExpiresAt(), Decided: decided,
		})
		token = next[:]
	}
}
