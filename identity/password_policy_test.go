package identity_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

// setPasswordPolicy sets the tenant's password policy.
func (w *testEnv) setPasswordPolicy(p *state.PasswordPolicy) {
	w.t.Helper()
	require.NoError(w.t, identity.FoldPolicy(p))
	old := w.view().Tenant(tenant)
	next := proto.CloneOf(old)
	if next.Settings == nil {
		next.Settings = &state.TenantSettings{}
	}
	next.Settings.Passwords = p
	result, err := w.Propose(w.t.Context(), &command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
	require.NoError(w.t, err)
	require.NoError(w.t, result.Err())
}

// TestTenantPolicyOfPasswords checks that each password rule is enforced and named in its error.
func TestTenantPolicyOfPasswords(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.setPasswordPolicy(&state.PasswordPolicy{MinLength: 14, MaxLength: 64, Refused: []string{"Correct Horse Battery", "ｋｅｙｒａｆｔ is ours"}})

	tests := []struct {
		name, password string
		rule           validation.Rule
	}{
		{name: "what the default would take", password: "thirteen char", rule: identity.RuleShort},
		{name: "none", password: "", rule: identity.RuleShort},
		{name: "too long", password: strings.Repeat("ä", 65), rule: identity.RuleLong},
		{name: "as long as may be, in characters", password: strings.Repeat("ä", 64)},
		{name: "more than any tenant allows", password: strings.Repeat("x", 1025), rule: identity.RuleLong},
		{name: "a refused one, in capitals", password: "CORRECT horse battery", rule: identity.RuleCommon},
		{name: "a refused one that was written in wide letters", password: "ｋｅｙｒａｆｔ IS ours", rule: identity.RuleCommon},
		{name: "the user name", password: "Alice.In.Wonderland", rule: identity.RuleName},
		{name: "what can't be typed", password: "fourteen \x00 characters", rule: identity.RuleTyped},
		{name: "a good one", password: "fourteen chars and more"},
	}

	for i, tt := range tests {
		user := "alice.in.wonderland"
		if tt.rule == "" {
			user = "user" + string(rune('a'+i))
		}
		_, err := w.users.Create(t.Context(), tenant, &identity.Profile{Username: user, Password: tt.password})
		if tt.password == "" { // unusable for login, and not a new password
			_, err = w.users.ChangePassword(t.Context(), w.view(), w.mustCreateUser("empty"), "")
		}

		var field *validation.FieldError
		errors.As(err, &field)
		assert.Equal(t, tt.rule == "", err == nil, "%s: got %v, want the rule %q", tt.name, err, tt.rule)
		if field != nil {
			assert.Equal(t, tt.rule, field.Rule, tt.name)
		}
	}
}

// TestTenantPolicyOfLockout checks the tenant's lockout threshold and duration. A browser known for the user
// is still counted separately.
func TestTenantPolicyOfLockout(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustCreateUser("bob")
	w.setPasswordPolicy(&state.PasswordPolicy{Failures: 5, Window: 120, Lock: 3600})
	for range 4 {
		w.assertLoginFails("bob", "wrong", "")
	}
	w.assertLoginSucceeds("bob", testPassword, "") // three would do by the default of these tests
	for range 5 {
		w.assertLoginFails("bob", "wrong", "")
	}
	w.assertLoginFails("bob", testPassword, "")
	w.assertLoginSucceeds("bob", testPassword, "home")
	w.AdvanceClock(50 * time.Minute) // longer than the default
	w.assertLoginFails("bob", testPassword, "")
	w.AdvanceClock(11 * time.Minute)
	w.assertLoginSucceeds("bob", testPassword, "")
	for range 4 {
		w.assertLoginFails("bob", "wrong", "")
	}
	w.AdvanceClock(121 * time.Second)
	w.assertLoginFails("bob", "wrong", "") // the window is over, so it is the first
	w.assertLoginSucceeds("bob", testPassword, "")
}

// TestUnsafePasswordPoliciesAreRefused checks that settings that would weaken passwords or lock users out are rejected with the
// field's name.
func TestUnsafePasswordPoliciesAreRefused(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, field string
		policy      *state.PasswordPolicy
	}{
		{name: "seven characters", field: "password_min_length", policy: &state.PasswordPolicy{MinLength: 7}},
		{name: "129 characters", field: "password_min_length", policy: &state.PasswordPolicy{MinLength: 129}},
		{name: "no room for a phrase", field: "password_max_length", policy: &state.PasswordPolicy{MaxLength: 63}},
		{name: "more than is hashed", field: "password_max_length", policy: &state.PasswordPolicy{MaxLength: 1025}},
		{name: "nothing between", field: "password_max_length", policy: &state.PasswordPolicy{MinLength: 100, MaxLength: 80}},
		{name: "a slip or two", field: "lockout_failures", policy: &state.PasswordPolicy{Failures: 2}},
		{name: "any number", field: "lockout_failures", policy: &state.PasswordPolicy{Failures: 1001}},
		{name: "a second", field: "lockout_window", policy: &state.PasswordPolicy{Window: 1}},
		{name: "a lock for ever", field: "lockout_time", policy: &state.PasswordPolicy{Lock: 86_401}},
		{name: "a negative lock", field: "lockout_time", policy: &state.PasswordPolicy{Lock: -60}},
		{name: "too many words", field: "password_refused", policy: &state.PasswordPolicy{Refused: make([]string, 1001)}},
		{name: "an empty word", field: "password_refused", policy: &state.PasswordPolicy{Refused: []string{""}}},
		{name: "a word of no bound", field: "password_refused", policy: &state.PasswordPolicy{Refused: []string{strings.Repeat("x", 129)}}},
		{name: "all at their edges", policy: &state.PasswordPolicy{MinLength: 8, MaxLength: 1024, Failures: 3, Window: 60, Lock: 86_400}},
		{name: "none"},
	}

	for _, tt := range tests {
		p := tt.policy
		if p == nil {
			p = &state.PasswordPolicy{}
		}
		err := identity.FoldPolicy(p)

		var field *validation.FieldError
		errors.As(err, &field)
		assert.Equal(t, tt.field == "", err == nil, "%s: got %v, want an error of %q", tt.name, err, tt.field)
		if field != nil {
			assert.Equal(t, tt.field, field.Field, tt.name)
		}
	}
}

// TestChangePasswordIsOneWrite checks that one command changes the password, clears the must-change
// flag, and revokes the reset link and earlier logins. The old password is rejected.
func TestChangePasswordIsOneWrite(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	made, err := w.users.Create(t.Context(), tenant, &identity.Profile{Username: "alice", Password: testPassword, MustChange: true})
	require.NoError(t, err, "%v", made)
	require.True(t, identity.MustChange(made, []string{identity.AMRPassword}), "%v", made)
	require.False(t, identity.MustChange(made, []string{"pop", identity.AMRFactors}), "%v", made)

	_, err = r.New(t.Context(), w.view(), tenant, made.GetId())
	require.NoError(t, err)
	user, err := w.view().User(tenant, made.GetId())
	require.NoError(t, err)
	require.NotNil(t, user)

	var field *validation.FieldError
	_, err = w.users.ChangePassword(t.Context(), w.view(), user, testPassword)
	require.ErrorAs(t, err, &field, "the password of before")
	assert.Equal(t, identity.RuleSame, field.Rule, "the password of before")

	w.proposed = nil
	changed, err := w.users.ChangePassword(t.Context(), w.view(), user, "a newer phrase of mine")
	require.NoError(t, err)
	require.Len(t, w.proposed, 1)
	assert.False(t, changed.GetMustChangePassword())
	assert.Empty(t, changed.GetResetHash())
	assert.NotZero(t, changed.GetSessionsAfter())

	_, err = w.users.ChangePassword(t.Context(), w.view(), user, "another phrase of mine")
	assert.ErrorIs(t, err, command.Stale, "a change of a user of before")
	w.assertLoginFails("alice", testPassword, "")
	w.assertLoginSucceeds("alice", "a newer phrase of mine", "")
}
