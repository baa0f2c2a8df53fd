package identity_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/identity"
)

func TestPolicy(t *testing.T) {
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
			var field *identity.FieldError
			switch {
			case tt.rule == "" && err != nil:
				t.Errorf("refused: %v", err)
			case tt.rule != "" && (!errors.As(err, &field) || field.Field != "password" || !strings.Contains(field.Detail.String(), tt.rule)):
				t.Errorf("error %v, want one of the password that names %q", err, tt.rule)
			}
			if err != nil && strings.Contains(err.Error(), tt.password) {
				t.Error("the error holds the password")
			}
		})
	}
}

// TestCheckAccounts checks that all spellings of a name identify one account, and that every failure gives
// the same error and one write.
func TestCheckAccounts(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustCreateUser("Bob")
	for _, name := range []string{"bob", "BOB", "ｂｏｂ"} {
		w.assertLoginSucceeds(name, testPassword, "")
	}
	w.assertLoginSucceeds("bob", "a long\u00a0phrase of mine", "") // OpaqueString: a space is a space
	if n := w.countAttempts(); n != 0 {
		t.Errorf("good logins without failures before made %d writes", n)
	}
	disabled := w.mustCreateUser("disabled")
	off := identity.ProfileOf(disabled)
	enabled := false
	off.Enabled = &enabled
	if _, err := w.users.Update(context.Background(), w.view(), tenant, disabled.GetId(), off, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := w.users.Create(context.Background(), tenant, &identity.Profile{Username: "without"}); err != nil {
		t.Fatal(err)
	}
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
		{"a name that can't be", "bob\u200b", testPassword}, {"a space behind", "bob ", testPassword}, {"another domain", `DOM\bob`, testPassword}, {"a mail address", "bob@dom", testPassword},
		{"no password", "bob", ""}, {"a NUL", "bob", testPassword + "\x00"}, {"64 KiB", "bob", strings.Repeat("x", 64<<10)},
	} {
		if got := w.assertLoginFails(tt.name, tt.password, ""); got != want {
			t.Errorf("%s: %q, where a wrong password gets %q", tt.cause, got, want)
		}
		if n := w.countAttempts(); n != 1 {
			t.Errorf("%s: %d writes, where a wrong password makes 1", tt.cause, n)
		}
		if err := w.users.Unlock(context.Background(), tenant, mustID(w, "bob")); err != nil {
			t.Fatal(err)
		}
		w.countAttempts()
	}
}

func mustID(w *testEnv, key string) string {
	w.t.Helper()
	u, err := w.view().UserByName(tenant, key)
	if err != nil {
		w.t.Fatal(err)
	}
	return u.GetId()
}

func TestLockout(t *testing.T) {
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
		if locked, err := w.users.IsLocked(w.view(), tenant, id); err != nil || locked {
			t.Errorf("the account as such is locked by one browser: %v, %v", locked, err)
		}
	})
	t.Run("locked names that nobody has don't push a locked user out of the list", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		id := w.mustCreateUser("bob").GetId()
		for range 3 {
			w.assertLoginFails("nobody", testPassword, "")
			w.assertLoginFails("bob", "another phrase", "")
		}
		if all, err := w.users.AllLocked(w.view(), tenant, 1); err != nil || len(all) != 1 || all[0].GetId() != id {
			t.Errorf("%v, %v", all, err)
		}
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
				w.MustPropose(t, &command.RecordAttempt{Tenant: tenant, User: id, Class: fmt.Sprintf("known:%c%d", "ax"[i%2], i), Limit: 3, Window: 60_000, Lock: 60_000})
			}
		}
		if locked, err := w.users.IsLocked(w.view(), tenant, id); err != nil || !locked {
			t.Errorf("locked by strangers: %v, %v", locked, err)
		}
		w.assertLoginFails("bob", testPassword, "home")
		if err := w.users.Unlock(context.Background(), tenant, id); err != nil {
			t.Fatal(err)
		}
		w.assertLoginSucceeds("bob", testPassword, "")
		w.assertLoginSucceeds("bob", testPassword, "home")
		if left, err := w.view().AttemptClasses(tenant, id, "", 1); err != nil || len(left) != 0 {
			t.Errorf("left of the counters: %v, %v", left, err)
		}
	})
	t.Run("a wrong password that can't be counted is no answer", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		w.before = func(command.Command) error { return command.ErrUnavailable }
		if _, err := w.check("bob", "another phrase", ""); !errors.Is(err, command.ErrUnavailable) {
			t.Errorf("error %v, want that no write is possible", err)
		}
	})
	t.Run("without a leader even the right password waits", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		w.NoLeader.Store(true)
		if _, err := w.check("bob", testPassword, ""); !errors.Is(err, command.ErrUnavailable) {
			t.Errorf("error %v, want that the count can't be proved", err)
		}
	})
}

// TestCheckSeesTheNewestUser checks that a login verified on an old view is confirmed against the latest user
// record.
func TestCheckSeesTheNewestUser(t *testing.T) {
	t.Parallel()
	off := false
	for name, change := range map[string]func(w *testEnv, id string) error{
		"a new password": func(w *testEnv, id string) error {
			_, err := w.users.Update(context.Background(), w.view(), tenant, id, &identity.Profile{Username: "bob", Password: "a newer phrase of mine"}, 0)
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
				if err := change(w, id); err != nil {
					t.Error(err)
				}
			}
			w.assertLoginFails("bob", testPassword, "")
		})
	}
}
