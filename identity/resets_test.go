package identity_test

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

func (w *testEnv) newResets() *identity.Resets {
	shared := tokens.NewClusterKeys(w.Ring)
	boxes := tokens.NewSealer(shared, tokens.KeyCode)
	return &identity.Resets{Users: w.users, Hashes: shared.HashSecret, Seal: boxes.Seal, Open: boxes.Open}
}

// mustCreateResetToken returns a new password reset token for a user.
func (w *testEnv) mustCreateResetToken(r *identity.Resets, id string) string {
	w.t.Helper()
	reset, err := r.New(w.t.Context(), w.view(), tenant, id)
	require.NoError(w.t, err)
	require.Greater(w.t, reset.Until, w.Now().Unix())
	return reset.Token
}

// TestResetLinkWorksOnceForItsUser checks that a link works once, for an hour, for its own user and tenant. A newer link,
// a new password or an account lock invalidates it.
func TestResetLinkWorksOnceForItsUser(t *testing.T) {
	t.Parallel()
	const next = "a newer phrase of mine"
	w := newTestEnv(t)
	r := w.newResets()
	alice, bob := w.mustCreateUser("alice"), w.mustCreateUser("bob")
	refused := func(name, token string) {
		t.Helper()
		_, err := r.ResetPassword(t.Context(), w.view(), tenant, token, next)
		assert.ErrorIs(t, err, oauth.InvalidGrant, name)
	}
	token := w.mustCreateResetToken(r, alice.GetId())
	row, err := w.view().User(tenant, alice.GetId())
	require.NoError(t, err, "the state holds the token itself, or no hash of it")
	require.NotNil(t, row)
	assert.NotContains(t, row.String(), strings.TrimPrefix(token, alice.GetId()+"."), "the state holds the token itself, or no hash of it")
	assert.Len(t, row.GetResetHash(), 32, "the state holds the token itself, or no hash of it")
	_, secret, _ := strings.Cut(token, ".")
	refused("another user's name before it", bob.GetId()+"."+secret)
	refused("half of it", token[:len(token)-1])
	refused("nothing", "")
	refused("the user alone", alice.GetId())
	refused("nobody's", "nobody."+secret)
	_, err = r.UserForToken(w.view(), "acme", token)
	assert.ErrorIs(t, err, oauth.InvalidGrant, "at another tenant")
	// An action token of another type: the hash input includes the purpose.
	shared := tokens.NewClusterKeys(w.Ring)
	if plain, err := shared.HashSecret(w.view(), []byte(secret)); err != nil {
		t.Error(err)
	} else if row, _ := w.view().User(tenant, alice.GetId()); string(row.GetResetHash()) == string(plain[0][:]) {
		t.Error("the hash is that of any secret of ours: a token of another type would pass")
	}
	var field *validation.FieldError
	_, err = r.ResetPassword(t.Context(), w.view(), tenant, token, "short")
	assert.ErrorAs(t, err, &field, "a weak password")
	w.proposed = nil
	_, err = r.ResetPassword(t.Context(), w.view(), tenant, token, next)
	require.NoError(t, err)
	require.Len(t, w.proposed, 1)
	refused("a second time", token)
	w.assertLoginSucceeds("alice", next, "")

	token = w.mustCreateResetToken(r, alice.GetId())
	newer := w.mustCreateResetToken(r, alice.GetId())
	refused("one with a newer one", token)
	w.AdvanceClock(time.Hour + time.Second)
	refused("after its hour", newer)
	token = w.mustCreateResetToken(r, alice.GetId())
	require.NoError(t, r.RevokeLink(t.Context(), w.view(), tenant, alice.GetId()))
	refused("one that was withdrawn", token)
	token = w.mustCreateResetToken(r, alice.GetId())
	_, err = w.users.Update(t.Context(), w.view(), tenant, alice.GetId(), &identity.Profile{Username: "alice", Password: testPassword}, 0)
	require.NoError(t, err)
	refused("after another new password", token)
	token = w.mustCreateResetToken(r, bob.GetId())
	off := false
	_, err = w.users.Update(t.Context(), w.view(), tenant, bob.GetId(), &identity.Profile{Username: "bob", Enabled: &off}, 0)
	require.NoError(t, err)
	refused("of a user who may not sign in", token)
	_, err = r.New(t.Context(), w.view(), tenant, bob.GetId())
	assert.ErrorIs(t, err, command.Disabled, "a link for one")
}

// mustRevoke revokes all tokens and sessions of a target.
func (w *testEnv) mustRevoke(kind, target string) {
	w.t.Helper()
	w.MustPropose(w.t, &command.Revoke{Tenant: tenant, TargetKind: kind, Target: target, ExpiresAt: w.Now().Unix() + 3600})
}

// TestARevocationEndsOnlyEarlierLinks creates both kinds of links before each event. All revocations have
// the same cluster time. Removing the stamp from a token must not bring the link back.
func TestARevocationEndsOnlyEarlierLinks(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	id := w.mustCreateUser("alice").GetId()
	expectEnded := func(name string, event func()) {
		t.Helper()
		admins := w.mustCreateResetToken(r, id)
		user, err := r.UserForToken(w.view(), tenant, admins)
		require.NoError(t, err)
		mailed, err := r.NewMailLink(w.view(), user, identity.LinkPasswordReset, "")
		require.NoError(t, err)
		_, err = r.UserForToken(w.view(), tenant, mailed.Token)
		require.NoError(t, err)
		event()
		for kind, token := range map[string]string{
			"administrator's": admins, "shortened": admins[:strings.LastIndex(admins, ".")], "mailed": mailed.Token,
		} {
			_, err := r.UserForToken(w.view(), tenant, token)
			assert.ErrorIs(t, err, oauth.InvalidGrant, "%s: %s", name, kind)
		}
	}
	revokeTenant := func() { w.mustRevoke("keymanager", state.ResidentKeyManager) }
	expectEnded("tenant", revokeTenant)
	expectEnded("user after tenant", func() { w.mustRevoke("subject", id) })
	expectEnded("all logins", func() { require.NoError(t, w.users.EndLogins(t.Context(), w.view(), tenant, id)) })
	expectEnded("tenant after user", revokeTenant)

	w.AdvanceClock(25 * time.Hour)
	expectEnded("clock reset", func() {
		w.AdvanceClock(-24 * time.Hour)
		w.MustPropose(t, &command.ResetClock{To: w.Now().UnixMilli()})
	})
}

// TestARestoreBringsNoLinkBack checks that a used link stays invalid after restoring a backup from
// before its use.
func TestARestoreBringsNoLinkBack(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	id := w.mustCreateUser("alice").GetId()
	token := w.mustCreateResetToken(r, id)
	backup := w.Backup(t)
	w.AdvanceClock(time.Second)
	_, err := r.ResetPassword(t.Context(), w.view(), tenant, token, "a newer phrase of mine")
	require.NoError(t, err)
	w.Restore(t, backup)
	_, err = r.ResetPassword(t.Context(), w.view(), tenant, token, "a third phrase of mine")
	assert.ErrorIs(t, err, oauth.InvalidGrant, "a link of the backup")
	w.AdvanceClock(2 * time.Second)
	_, err = r.UserForToken(w.view(), tenant, w.mustCreateResetToken(r, id))
	assert.NoError(t, err, "a link from after it")
}

// FuzzResetTokens checks that only the issued reset token is accepted.
func FuzzResetTokens(f *testing.F) {
	w := newTestEnv(f)
	r := w.newResets()
	id := w.mustCreateUser("alice").GetId()
	token := w.mustCreateResetToken(r, id)
	v := w.view()
	value, err := r.SealToken(v, tenant, token, testBrowser)
	require.NoError(f, err)
	for _, seed := range []string{
		token, id, id + ".", "." + token, token + ".", token[:len(token)-1], strings.ToUpper(token), value,
		"", ".", "\x00.\x00", strings.Repeat("a", 300),
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, said string) {
		if user, err := r.UserForToken(v, tenant, said); err == nil {
			assert.Equal(t, token, said)
			assert.Equal(t, id, user.GetId())
		} else {
			assert.ErrorIs(t, err, oauth.InvalidGrant)
		}
		got, err := r.OpenToken(v, tenant, said, testBrowser)
		assert.NoError(t, err)
		assert.Contains(t, []string{"", token}, got)
	})
}

// TestTwoUsesOfALinkAtOnce checks that only one of many concurrent uses of a link succeeds.
func TestTwoUsesOfALinkAtOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	token := w.mustCreateResetToken(r, w.mustCreateUser("alice").GetId())
	v := w.view()
	var won atomic.Int32
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() {
			_, err := r.ResetPassword(t.Context(), v, tenant, token, "a newer phrase of mine "+string(rune('a'+i)))
			if err == nil {
				won.Add(1)
			} else if !errors.Is(err, oauth.InvalidGrant) {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if won.Load() != 1 {
		t.Errorf("%d uses of one link were good", won.Load())
	}
}

// TestResetPageIsBoundToItsBrowser checks that the reset page's URL does not contain the token and works
// only in the browser that opened the link.
func TestResetPageIsBoundToItsBrowser(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	value, err := r.SealToken(w.view(), tenant, "alice.secret", testBrowser)
	require.NoError(t, err)
	require.NotContains(t, value, "secret")
	for _, tt := range []struct{ name, tenant, value, browser, want string }{
		{"here", tenant, value, testBrowser, "alice.secret"}, {"at another browser", tenant, value, "another",
			""}, {"at another tenant", "acme", value, testBrowser, ""},
		{"changed", tenant, testproof.Tamper(value), testBrowser, ""}, {"nothing", tenant, "", testBrowser,
			""}, {"the token itself", tenant, "alice.secret", testBrowser, ""},
	} {
		got, err := r.OpenToken(w.view(), tt.tenant, tt.value, tt.browser)
		require.NoError(t, err, tt.name)
		assert.Equal(t, tt.want, got, tt.name)
	}
	v := w.view()
	if other, err := r.Seal(v, "session cookie", []byte(`{"t":"default","k":"x","b":"`+testBrowser+`"}`)); err != nil {
		t.Error(err)
	} else if got, err := r.OpenToken(v, tenant, other, testBrowser); got != "" || err != nil {
		t.Errorf("a value of another kind passes: %q, %v", got, err)
	}
}

// TestPagingListsEachSessionOnce checks that pagination returns each of a user's sessions once, and no other user's.
func TestPagingListsEachSessionOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	alice, bob := w.mustCreateUser("alice"), w.mustCreateUser("bob")
	var theirs string
	for _, u := range []*state.User{alice, bob, alice, alice, alice, alice} {
		started, err := s.Start(t.Context(), w.view(), tenant, u, identity.Authentication{AMR: []string{"pwd"}})
		require.NoError(t, err)
		if u == bob {
			theirs = started.Session.GetId()
		}
	}

	seen := map[string]int{}
	after, pages := "", 0
	for {
		page, err := s.ListActive(w.view(), alice, after, 2)
		rows, next := page.Sessions, page.Next
		require.NoError(t, err)
		require.LessOrEqual(t, len(rows), 2)
		for _, row := range rows {
			seen[row.GetId()]++
		}
		if pages++; next == "" {
			break
		}
		after = next
	}

	require.Len(t, seen, 5)
	assert.Equal(t, 3, pages)
	assert.Zero(t, seen[theirs])

	for id := range seen {
		has, err := s.HasActive(w.view(), alice, id)
		require.True(t, has, "a session of hers is none")
		assert.NoError(t, err, "a session of hers is none")
	}
	for _, id := range []string{theirs, "", "nobody"} {
		has, err := s.HasActive(w.view(), alice, id)
		assert.False(t, has, "%q is hers", id)
		assert.NoError(t, err, "%q is hers", id)
	}
}
