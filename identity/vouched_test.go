package identity_test

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// mustProvision provisions a user from an external store, as a login does.
func (w *testEnv) mustProvision(p identity.ExternalUser) *state.User {
	w.t.Helper()
	p.Tenant = tenant
	user, err := w.users.ProvisionUser(w.t.Context(), w.view(), &p)
	require.NoError(w.t, err)
	return user
}

// TestExternalUserCannotTakeAnotherName checks that an external user cannot take another account's name in any case
// or script, and that a login never renames another user.
func TestExternalUserCannotTakeAnotherName(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	builtin := w.mustCreateUser("corp/root")
	for name, p := range map[string]identity.ExternalUser{
		"of a built-in user":       {Store: "p1", ID: "1", Username: "corp/ROOT"},
		"of the same provider":     {Store: "p1", ID: "3", Username: "corp/Ada"},
		"of another provider":      {Store: "p2", ID: "2", Username: "corp/ada"},
		"as long as a name may be": {Store: "p1", ID: "5", Username: "corp/" + strings.Repeat("é", 125)},
		"in another script":        {Store: "p1", ID: "7", Username: "corp/Ωμέγα"},
	} {
		if name != "of a built-in user" {
			w.mustProvision(identity.ExternalUser{Store: "p1", ID: "first " + strings.ToLower(p.Username), Username: strings.ToLower(p.Username)})
		}
		first := w.mustProvision(p)
		assert.NotEmpty(t, first.GetKey(), name)
		assert.False(t, strings.EqualFold(first.GetUsername(), p.Username), "%s: got the name %q, want another", name, first.GetUsername())
		again := w.mustProvision(p)
		assert.Equal(t, first.GetId(), again.GetId(), "a name %s at the next login", name)
		assert.Equal(t, first.GetUsername(), again.GetUsername(), "a name %s at the next login", name)
	}
	now, err := w.view().User(tenant, builtin.GetId())
	require.NoError(t, err, "the built-in user has changed")
	require.NotNil(t, now)
	assert.Equal(t, builtin.GetGeneration(), now.GetGeneration(), "the built-in user has changed")
}

func TestAnOldTicketGivesNoRoleAndNoAccountBack(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: tenant, Name: "payroll"}})
	ticket := func(roles ...string) identity.ExternalUser {
		w.AdvanceClock(time.Minute)
		return identity.ExternalUser{Tenant: tenant, Store: "realm", ID: "1", Username: "CORP/ada", Roles: roles, ProvedAt: w.Now().Unix()}
	}
	older := ticket("payroll")
	user := w.mustProvision(older)
	require.Equal(t, []string{"payroll"}, user.GetRoles())
	assert.Empty(t, w.mustProvision(ticket()).GetRoles())
	assert.Empty(t, w.mustProvision(older).GetRoles())

	for name, end := range map[string]func() error{
		"logins ended": func() error { return w.users.EndLogins(t.Context(), w.view(), tenant, user.GetId()) },
		"deleted":      func() error { return w.users.Delete(t.Context(), w.view(), tenant, user.GetId(), 0) },
	} {
		w.mustProvision(ticket())
		unseen := ticket("payroll")
		w.AdvanceClock(time.Minute)
		require.NoError(t, end(), name)
		index := w.view().Index()
		_, err := w.users.ProvisionUser(t.Context(), w.view(), &unseen)
		assert.ErrorIs(t, err, oauth.InvalidGrant, name)
		assert.Equal(t, index, w.view().Index(), "%s: the ticket has caused a write", name)
	}
	assert.Equal(t, []string{"payroll"}, w.mustProvision(ticket("payroll")).GetRoles())
}

// TestGrantedRolesAreToldFromExternalOnes checks which roles of an external user count as granted by an administrator.
func TestGrantedRolesAreToldFromExternalOnes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, role := range []string{"ops", "clerk"} {
		w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: tenant, Name: role}})
	}

	ada := identity.ExternalUser{Store: "p1", ID: "1", Username: "corp/ada", Roles: []string{"ops"}}
	want := func(what string, u *state.User, has, granted bool) {
		t.Helper()
		v := w.view()
		assert.Equal(t, has, v.HasRole(tenant, u, "ops"), what)
		assert.Equal(t, granted, v.HasGrantedRole(tenant, u, "ops"), what)
	}

	u := w.mustProvision(ada)
	want("said by the provider", u, true, false)

	edit := func(roles ...string) *state.User {
		t.Helper()
		p := identity.ProfileOf(u)
		p.Roles = roles
		changed, err := w.users.Update(t.Context(), w.view(), tenant, u.GetId(), p, 0)
		require.NoError(t, err)
		return changed
	}
	want("after another change", edit("ops", "clerk"), true, false)

	edit("clerk")
	want("given by an administrator", edit("clerk", "ops"), true, true)

	u = w.mustProvision(ada)
	assert.Contains(t, u.GetRoles(), "clerk", "what was given here is gone")
	want("both say so", u, true, true)

	ada.Roles = nil
	want("the provider says it no more", w.mustProvision(ada), true, true)

	edit()
	ada.Roles = []string{"ops"}
	ada.Mapped = true
	want("by a mapping", w.mustProvision(ada), true, true)
	ada.Mapped = false
	want("after the mapping", w.mustProvision(ada), true, false)
}

// TestUnstorableClaimsDoNotBlockLogin checks that external claims that cannot be stored do not block a login.
func TestUnstorableClaimsDoNotBlockLogin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := identity.ExternalUser{Store: "p1", ID: "1", Username: "corp/ada", Claims: map[string]json.RawMessage{
		"roles": json.RawMessage(`["admin"]`), "dept": json.RawMessage(`"sales"`), "bad\nname": json.RawMessage(`1`),
	}}
	u := w.mustProvision(p)
	require.Len(t, u.GetAttributes(), 1)
	assert.Equal(t, "dept", u.GetAttributes()[0].GetName())
	assert.Empty(t, u.GetRoles())

	for i := range 300 {
		p.Claims["claim"+strconv.Itoa(i)] = json.RawMessage(`"` + strings.Repeat("x", 200) + `"`)
	}
	if u := w.mustProvision(p); len(u.GetAttributes()) < 10 {
		t.Errorf("of many claims the record holds %d", len(u.GetAttributes()))
	}

	p.Claims = map[string]json.RawMessage{"dept": json.RawMessage("null")}
	u = w.mustProvision(p)
	assert.False(t, slices.ContainsFunc(u.GetAttributes(), func(a *state.Attribute) bool { return a.GetName() == "dept" }),
		"a claim that is taken away is still there")

	for i := range 200 {
		p.Roles = append(p.Roles, "of the provider "+strconv.Itoa(i))
	}
	u = w.mustProvision(p)
	own := identity.ProfileOf(u)
	own.Roles = nil
	for i := range 200 {
		own.Roles = append(own.Roles, "given here "+strconv.Itoa(i))
	}
	_, err := w.users.Update(t.Context(), w.view(), tenant, u.GetId(), own, 0)
	require.NoError(t, err)

	u = w.mustProvision(p)
	assert.Contains(t, u.GetRoles(), "given here 199", "a role that was given here is gone")
}

// TestUnverifiedEmailIsReleasedOnlyWithItsFlag checks that an unverified email address is released only together with
// email_verified.
func TestUnverifiedEmailIsReleasedOnlyWithItsFlag(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	u := &state.User{Tenant: tenant, Email: "ceo@corp.example"}
	asked := []identity.RequestedClaim{{Name: "email"}}
	for _, verified := range []bool{false, true} {
		u.EmailVerified = verified
		for what, claims := range map[string][]identity.Claim{
			"by scope": identity.UserClaims(w.view(), u, []string{"email"}), "by name": identity.PickClaims(w.view(),
				u, asked, func(string) bool { return true }),
		} {
			flag := slices.ContainsFunc(claims, func(c identity.Claim) bool { return c.Name == "email_verified" && string(c.JSON) == "false" })
			require.NotEmpty(t, claims, "%s, verified %v", what, verified)
			assert.Equal(t, "email", claims[0].Name, "%s, verified %v", what, verified)
			assert.NotEqual(t, verified, flag, "%s, verified %v", what, verified)
		}
		got := json.RawMessage(identity.FieldJSON(w.view(), u, "email"))
		assert.Equal(t, verified, len(got) > 0, "verified %v: an application is told %s", verified, got)
	}
}

// TestClaimsThatDontFitKeepNobodyOut checks that external claims that do not fit in a user record are
// dropped.
func TestClaimsThatDontFitKeepNobodyOut(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	long := json.RawMessage(`"` + strings.Repeat("x", 4000) + `"`)
	said := map[string]json.RawMessage{"groups": []byte(`["ops"]`), "email_verified": []byte(`true`), "dept": []byte(`"it"`)}
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		said[name] = long
	}
	user := w.mustProvision(identity.ExternalUser{Store: "p1", ID: "1", Username: "corp/ada", Claims: said})
	assert.False(t, user.GetEmailVerified())
	assert.Empty(t, user.GetGroups())
	assert.Empty(t, string(identity.AttributeJSON(user, "groups")))
	assert.Equal(t, string(long), string(identity.AttributeJSON(user, "a")))
	assert.Empty(t, string(identity.AttributeJSON(user, "f")))
	again := w.mustProvision(identity.ExternalUser{
		Store: "p1", ID: "1", Username: "corp/ada", Claims: map[string]json.RawMessage{"a": []byte("null"), "dept": []byte(`"hr"`)},
	})
	assert.Empty(t, string(identity.AttributeJSON(again, "a")), "after the next login: %.300v", again)
	assert.Equal(t, `"hr"`, string(identity.AttributeJSON(again, "dept")), "after the next login")
}

// TestPasskeyDoesNotReplaceTheProvider checks that a passkey is only a second factor for a user of an identity
// provider. A login with the passkey alone would still work after the provider has removed the user.
func TestPasskeyDoesNotReplaceTheProvider(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	user := f.mustProvision(identity.ExternalUser{Store: "p1", ID: "ada", Username: "corp/ada"})
	a := &testfactor.Authenticator{Origin: origin}
	f.mustRegisterPasskey(user, a, "my phone")
	_, err := f.loginWithPasskey(a)
	assert.Error(t, err, "the passkey alone signs the user in")
	c, err := f.BeginFactor(f.view(), user, testBrowser)
	require.NoError(t, err)
	_, err = f.CheckPasskey(t.Context(), f.view(), user, testBrowser, c.Value, a.Get(t, c.Options))
	assert.NoError(t, err, "the passkey as a second factor")
}
