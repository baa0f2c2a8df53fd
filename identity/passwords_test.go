package identity_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

func TestWeakPasswordsAreRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, tt := range []struct{ name, user, password, rule string }{
		{"nine characters are too few", "u1", "ninechars", "at least 10 characters"},
		{"length counts characters, not bytes", "u2", "ääääööööü", "at least 10 characters"},
		{"the user name is no password", "somebody.else", "Somebody.Else", "the user name"},
		{"the user name in full width is no password", "somebody.else", "ｓomebody.else", "the user name"},
		{"a common one is refused in any case", "u3", "PassWord123", "very common"},
		{"more than 1024 bytes is refused before any hash", "u4", strings.Repeat("x", 1025), "1024"},
		{"1024 bytes are good", "u5", strings.Repeat("xy", 512), ""},
		{"spaces are good", "u6", "correct horse battery", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := w.users.Create(context.Background(), tenant, &identity.Profile{Username: tt.user, Password: tt.password})
			var field *validation.FieldError
			if tt.rule == "" {
				assert.NoError(t, err)
				return
			}
			require.ErrorAs(t, err, &field)
			assert.Equal(t, "password", field.Field)
			assert.Contains(t, field.Detail, tt.rule)
			assert.NotContains(t, err.Error(), tt.password)
		})
	}
}

// TestPasswordCheckFoldsNamesAndFailsUniformly checks that all spellings of a name identify one account, and that every failure gives
// the same error and one write.
func TestPasswordCheckFoldsNamesAndFailsUniformly(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustCreateUser("Bob")

	for _, name := range []string{"bob", "BOB", "ｂｏｂ"} {
		w.assertLoginSucceeds(name, testPassword, "")
	}
	w.assertLoginSucceeds("bob", "a long\u00a0phrase of mine", "") // OpaqueString: a space is a space
	n := w.countAttempts()
	assert.Zero(t, n, "good logins without failures before made %d writes", n)

	disabled := w.mustCreateUser("disabled")
	off := identity.ProfileOf(disabled)
	enabled := false
	off.Enabled = &enabled
	_, err := w.users.Update(context.Background(), w.view(), tenant, disabled.GetId(), off, 0)
	require.NoError(t, err)
	_, err = w.users.Create(context.Background(), tenant, &identity.Profile{Username: "without"})
	require.NoError(t, err)
	w.mustCreateUser("locked")
	for range 3 {
		w.assertLoginFails("locked", "another phrase", "")
	}
	w.countAttempts()

	want := w.assertLoginFails("bob", "another phrase", "")
	w.countAttempts()
	for _, tt := range []struct{ cause, name, password string }{
		{"unknown", "nobody", testPassword}, {"disabled", "disabled", testPassword}, {"without a password", "without", testPassword},
		{"locked, the right password", "locked", testPassword}, {"locked, a wrong password", "locked", "another phrase"},
		{"a name that can't be", "bob\u200b", testPassword}, {"locked, a space behind", "locked ", testPassword},
		{"another domain", `DOM\bob`, testPassword}, {"a mail address", "bob@dom", testPassword},
		{"no password", "bob", ""}, {"a NUL", "bob", testPassword + "\x00"}, {"64 KiB", "bob", strings.Repeat("x", 64<<10)},
	} {
		assert.Equal(t, want, w.assertLoginFails(tt.name, tt.password, ""), tt.cause)
		assert.Equal(t, 1, w.countAttempts(), tt.cause)
		require.NoError(t, w.users.Unlock(context.Background(), tenant, mustID(w, "bob")))
		w.countAttempts()
	}
}

func mustID(w *testEnv, key string) string {
	w.t.Helper()
	u, err := w.view().UserByName(tenant, key)
	require.NoError(w.t, err)
	require.NotNil(w.t, u)
	return u.GetId()
}

func TestWrongPasswordsLockTheAccount(t *testing.T) {
	t.Parallel()
	t.Run("writings of one name count together", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		for _, name := range []string{"bob", "BOB", "ｂｏｂ"} {
			w.assertLoginFails(name, "another phrase", "")
		}
		w.assertLoginFails("bob", testPassword, "")
	})

	t.Run("strangers can't lock out a browser that its owner is known at", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		for range 9 {
			w.assertLoginFails("bob", "another phrase", "")
		}
		w.assertLoginSucceeds("bob", testPassword, "home")
		w.assertLoginFails("bob", testPassword, "")
	})

	t.Run("a known browser is locked by its own guesses", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		for range 3 {
			w.assertLoginFails("bob", "another phrase", "home")
		}
		w.assertLoginFails("bob", testPassword, "home")
		w.assertLoginSucceeds("bob", testPassword, "")
	})

	t.Run("guesses while it is locked prolong nothing, and its end is the end", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		for range 3 {
			w.assertLoginFails("bob", "another phrase", "")
		}

		w.AdvanceClock(4 * time.Minute)
		w.assertLoginFails("bob", "another phrase", "")
		w.AdvanceClock(59 * time.Second)
		w.assertLoginFails("bob", testPassword, "")
		w.AdvanceClock(2 * time.Second)
		w.assertLoginSucceeds("bob", testPassword, "")
	})

	t.Run("the right password clears the count", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		for range 3 {
			w.assertLoginFails("bob", "another phrase", "")
			w.assertLoginFails("bob", "another phrase", "")
			w.assertLoginSucceeds("bob", testPassword, "")
		}
	})

	t.Run("a known browser is not locked by another one", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		id := w.mustCreateUser("bob").GetId()
		for range 3 {
			w.assertLoginFails("bob", "another phrase", "cafe")
		}

		w.assertLoginFails("bob", testPassword, "cafe")
		w.assertLoginSucceeds("bob", testPassword, "home")
		w.assertLoginSucceeds("bob", testPassword, "")
		locked, err := w.users.IsLocked(w.view(), tenant, id)
		require.NoError(t, err, "the account as such is locked by one browser")
		assert.False(t, locked, "the account as such is locked by one browser")
	})

	t.Run("locked names that nobody has don't push a locked user out of the list", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		id := w.mustCreateUser("bob").GetId()
		for range 3 {
			w.assertLoginFails("nobody", testPassword, "")
			w.assertLoginFails("bob", "another phrase", "")
		}

		all, err := w.users.AllLocked(w.view(), tenant, 1)
		require.NoError(t, err)
		require.Len(t, all, 1)
		assert.Equal(t, id, all[0].GetId())
	})

	t.Run("unlocking ends every lock, of many browsers too", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		id := w.mustCreateUser("bob").GetId()
		for range 3 {
			w.assertLoginFails("bob", "another phrase", "")
			w.assertLoginFails("bob", "another phrase", "home")
		}
		for i := range 250 { // more than one batch, sorted before and after the other name
			for range 3 {
				w.MustPropose(t, &command.RecordAttempt{
					Tenant: tenant, User: id, Class: fmt.Sprintf("known:%c%d", "ax"[i%2], i), Limit: 3, Window: 60_000, Lock: 60_000,
				})
			}
		}

		locked, err := w.users.IsLocked(w.view(), tenant, id)
		require.NoError(t, err, "locked by strangers")
		assert.True(t, locked, "locked by strangers")
		w.assertLoginFails("bob", testPassword, "home")

		require.NoError(t, w.users.Unlock(context.Background(), tenant, id))
		w.assertLoginSucceeds("bob", testPassword, "")
		w.assertLoginSucceeds("bob", testPassword, "home")
		left, err := w.view().AttemptClasses(tenant, id, "", 1)
		require.NoError(t, err, "left of the counters")
		assert.Empty(t, left, "left of the counters")
	})

	t.Run("a wrong password that can't be counted is no answer", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		w.before = func(command.Command) error { return command.ErrUnavailable }
		_, err := w.check("bob", "another phrase", "")
		assert.ErrorIs(t, err, command.ErrUnavailable)
	})

	t.Run("without a leader even the right password waits", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		w.NoLeader.Store(true)
		_, err := w.check("bob", testPassword, "")
		assert.ErrorIs(t, err, command.ErrUnavailable)
	})
}

// TestCheckSeesTheNewestUser checks that a login verified on an old view is confirmed against the latest user
// record.
func TestCheckSeesTheNewestUser(t *testing.T) {
	t.Parallel()
	off := false
	for name, change := range map[string]func(w *testEnv, id string) error{
		"a new password": func(w *testEnv, id string) error {
			_, err := w.users.Update(context.Background(), w.view(), tenant, id,
				&identity.Profile{Username: "bob", Password: "a newer phrase of mine"}, 0)
			return err
		},
		"disabled": func(w *testEnv, id string) error {
			_, err := w.users.Update(context.Background(), w.view(), tenant, id, &identity.Profile{Username: "bob", Enabled: &off}, 0)
			return err
		},
		"deleted": func(w *testEnv, id string) error {
			return w.users.Delete(context.Background(), w.view(), tenant, id, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			id := w.mustCreateUser("bob").GetId()
			w.during = func() {
				assert.NoError(t, change(w, id))
			}
			w.assertLoginFails("bob", testPassword, "")
		})
	}
}
