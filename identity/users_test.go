package identity_test

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

func TestCreate(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	ctx := context.Background()
	full := &identity.Profile{
		Username: "Alice", Password: testPassword, Email: "alice@example.com", EmailVerified: true, Name: "Alice B", Locale: "de",
		Roles: []string{"staff"}, Groups: []string{"all"}, Entitlements: []string{"beta"}, SecondFactor: true,
		Claims: map[string]json.RawMessage{"department": []byte(`"sales"`), "age": []byte(`7`)},
	}

	u, err := w.users.Create(ctx, tenant, full)
	require.NoError(t, err)
	assert.Len(t, u.GetId(), 22)
	assert.Equal(t, "alice", u.GetKey())
	assert.Regexp(t, `^\$argon2id\$`, u.GetPassword())
	assert.NotContains(t, u.GetPassword(), testPassword)

	back, err := json.Marshal(identity.ProfileOf(u))
	require.NoError(t, err)
	assert.False(t, bytes.Contains(back, []byte("argon2")), "the profile shows the password: %s", back)
	assert.False(t, bytes.Contains(back, []byte("password")), "the profile shows the password: %s", back)
	again := new(identity.Profile)
	err = json.Unmarshal(back, again)
	require.NoError(t, err, "the profile is not what was given: %s", back)
	assert.Equal(t, `"sales"`, string(again.Claims["department"]), "the profile is not what was given")
	assert.True(t, again.SecondFactor, "the profile is not what was given")
	assert.True(t, again.EmailVerified, "the profile is not what was given")

	_, err = w.users.Create(ctx, tenant, &identity.Profile{Username: "ＡＬＩＣＥ"})
	assert.ErrorIs(t, err, command.Conflict, "a second account of one name")
	_, err = w.users.Create(ctx, tenant, &identity.Profile{Username: "alice2", Email: "alice@example.com"})
	assert.NoError(t, err, "two users may share a mail address")
}

// TestIdempotencyKeyCreatesOneUser checks that repeated calls with one idempotency key create one user.
func TestIdempotencyKeyCreatesOneUser(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	ctx := command.WithKey(context.Background(), command.Key{1, 2, 3}, [8]byte{4})
	first, err1 := w.users.Create(ctx, tenant, &identity.Profile{Username: "alice", Password: testPassword})
	second, err2 := w.users.Create(ctx, tenant, &identity.Profile{Username: "alice", Password: testPassword})
	require.NoError(t, err1)
	require.NoError(t, err2)
	assert.Equal(t, second.GetId(), first.GetId())
	assert.Equal(t, second.GetGeneration(), first.GetGeneration())
}

func TestProfileRules(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	many := make([]string, state.MaxGroups+1)
	for i := range many {
		many[i] = "x"
	}

	for _, tt := range []struct {
		name, field string
		p           identity.Profile
	}{
		{"no user name", "username", identity.Profile{}},
		{"an address without a domain", "email", identity.Profile{Email: "alice@"}},
		{"an address with two signs", "email", identity.Profile{Email: "a@b@c"}},
		{"a newline in a name", "name", identity.Profile{Name: "a\nb"}},
		{"a right-to-left override in a name", "given_name", identity.Profile{GivenName: "a\u202eb"}},
		{"a text that is too long", "family_name", identity.Profile{FamilyName: strings.Repeat("x", 257)}},
		{"an empty role", "roles", identity.Profile{Roles: []string{""}}},
		{"too many groups", "groups", identity.Profile{Groups: many}},
		{"a claim that the server sets", "claims", identity.Profile{Claims: map[string]json.RawMessage{"sub": []byte(`"admin"`)}}},
		{"a claim that has a member", "claims", identity.Profile{Claims: map[string]json.RawMessage{"roles": []byte(`["admin"]`)}}},
		{"claims that are too large", "claims",
			identity.Profile{Claims: map[string]json.RawMessage{"x": []byte(`"` + strings.Repeat("x", 17<<10) + `"`)}}},
	} {
		if tt.field != "username" {
			tt.p.Username = "alice"
		}
		_, err := w.users.Create(context.Background(), tenant, &tt.p)
		var field *validation.FieldError
		require.ErrorAs(t, err, &field, tt.name)
		assert.Equal(t, tt.field, field.Field, tt.name)
	}
}

func TestUpdate(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	off := false
	tests := []struct {
		name string
		p    identity.Profile
		ends bool
	}{
		{"another name ends no login", identity.Profile{Username: "alice.b"}, false},
		{"a new password ends all logins", identity.Profile{Username: "alice", Password: "a newer phrase of mine"}, true},
		{"disabling ends all logins", identity.Profile{Username: "alice", Enabled: &off}, true},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			old := w.mustCreateUser("alice")
			head := w.view().Head()

			u, err := w.users.Update(ctx, w.view(), tenant, old.GetId(), &tt.p, old.GetGeneration())
			require.NoError(t, err)
			assert.Equal(t, tt.ends, u.GetSessionsAfter() != 0, "whether the sessions end")
			assert.Equal(t, tt.ends, w.view().Head() > head, "whether the tokens are revoked")
			assert.Equal(t, tt.p.Password != "", u.GetPassword() != old.GetPassword(), "the password changed")

			_, err = w.users.Update(ctx, w.view(), tenant, old.GetId(), &tt.p, old.GetGeneration())
			assert.ErrorIs(t, err, command.Stale, "a change of what has changed")
		})
	}

	t.Run("a name that another has is refused, one's own in another case is not", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		w.mustCreateUser("bob")
		id := w.mustCreateUser("alice").GetId()
		_, err := w.users.Update(ctx, w.view(), tenant, id, &identity.Profile{Username: "BOB"}, 0)
		assert.ErrorIs(t, err, command.Conflict)
		_, err = w.users.Update(ctx, w.view(), tenant, id, &identity.Profile{Username: "Alice"}, 0)
		assert.NoError(t, err)
	})

	t.Run("logins end and the user goes", func(t *testing.T) {
		t.Parallel()
		w := newTestEnv(t)
		id := w.mustCreateUser("alice").GetId()
		for _, do := range []func() error{
			func() error { return w.users.EndLogins(ctx, w.view(), tenant, id) },
			func() error { return w.users.Delete(ctx, w.view(), tenant, id, 0) },
		} {
			head := w.view().Head()
			require.NoError(t, do())
			if w.view().Head() != head+1 {
				t.Errorf("head %d after %d: no revocation of the subject", w.view().Head(), head)
			}
		}

		err := w.users.EndLogins(ctx, w.view(), tenant, id)
		assert.ErrorIs(t, err, command.NotFound, "error %v for a user who is gone", err)
		w.mustCreateUser("alice") // the name is free again
	})
}

// TestIdempotencyKeyReturnsSameUserUntilItExpires checks that a retry with an Idempotency-Key returns the same user.
// After the result expires, the key creates a new user and never reuses a deleted user's ID.
func TestIdempotencyKeyReturnsSameUserUntilItExpires(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	ctx := command.WithKey(context.Background(), command.Key{1}, [8]byte{1})
	create := func(name string) *state.User {
		t.Helper()
		w.mustCreateUser("somebody" + name + w.Now().Format("150405")) // moves the cluster's clock
		u, err := w.users.Create(ctx, tenant, &identity.Profile{Username: name})
		require.NoError(t, err)
		return u
	}
	first := create("alice")
	w.AdvanceClock(time.Hour)
	if again := create("alice"); again.GetId() != first.GetId() {
		t.Errorf("a retry made %s beside %s", again.GetId(), first.GetId())
	}
	require.NoError(t, w.users.Delete(context.Background(), w.view(), tenant, first.GetId(), 0))
	w.AdvanceClock(command.ResultTTL)
	w.mustCreateUser("clock")
	w.MustPropose(t, &command.Expire{UpTo: w.Now().UnixMilli(), Limit: 1000})
	next := create("bob")
	assert.NotEqual(t, first.GetId(), next.GetId(), "bob has the id of a user who was deleted")
}
