package identity_test

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// mustProvision provisions a user from an external store, as a login does.
func (w *testEnv) mustProvision(p identity.ExternalUser) *state.User {
	w.t.Helper()
	p.Tenant = tenant
	user, err := w.users.ProvisionUser(w.t.Context(), w.view(), &p)
	if err != nil {
		w.t.Fatal(err)
	}
	return user
}

// TestNamesAreTheirOwners checks that an external user cannot take another account's name in any case
// or script, and that a login never renames another user.
func TestNamesAreTheirOwners(t *testing.T) {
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
		if first.GetKey() == "" || strings.EqualFold(first.GetUsername(), p.Username) {
			t.Errorf("a name %s: %q", name, first.GetUsername())
		}
		if again := w.mustProvision(p); again.GetId() != first.GetId() || again.GetUsername() != first.GetUsername() {
			t.Errorf("a name %s at the next login: %q, before %q", name, again.GetUsername(), first.GetUsername())
		}
	}
	if now, err := w.view().User(tenant, builtin.GetId()); err != nil || now.GetGeneration() != builtin.GetGeneration() {
		t.Errorf("the built-in user has changed: %v, %v", now, err)
	}
}

// TestRolesOfOthers checks which roles of an external user count as granted by an administrator.
func TestRolesOfOthers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, role := range []string{"ops", "clerk"} {
		w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: tenant, Name: role}})
	}
	ada := identity.ExternalUser{Store: "p1", ID: "1", Username: "corp/ada", Roles: []string{"ops"}}
	want := func(what string, u *state.User, has, granted bool) {
		t.Helper()
		v := w.view()
		if v.HasRole(tenant, u, "ops") != has || v.HasGrantedRole(tenant, u, "ops") != granted {
			t.Errorf("%s: has the role %v, granted %v; want %v, %v", what, v.HasRole(tenant, u, "ops"), v.HasGrantedRole(tenant, u, "ops"), has, granted)
		}
	}
	u := w.mustProvision(ada)
	want("said by the provider", u, true, false)
	edit := func(roles ...string) *state.User {
		t.Helper()
		p := identity.ProfileOf(u)
		p.Roles = roles
		changed, err := w.users.Update(t.Context(), w.view(), tenant, u.GetId(), p, 0)
		if err != nil {
			t.Fatal(err)
		}
		return changed
	}
	want("after another change", edit("ops", "clerk"), true, false)
	edit("clerk")
	want("given by an administrator", edit("clerk", "ops"), true, true)
	if u = w.mustProvision(ada); !slices.Contains(u.GetRoles(), "clerk") {
		t.Errorf("what was given here is gone: %v", u.GetRoles())
	}
	want("both say so", u, true, true)
	ada.Roles = nil
	want("the provider says it no more", w.mustProvision(ada), true, true)
	edit()
	ada.Roles, ada.Mapped = []string{"ops"}, true
	want("by a mapping", w.mustProvision(ada), true, true)
	ada.Mapped = false
	want("after the mapping", w.mustProvision(ada), true, false)
}

// TestClaimsThatNoRecordHolds checks that external claims that cannot be stored do not block a login.
func TestClaimsThatNoRecordHolds(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := identity.ExternalUser{Store: "p1", ID: "1", Username: "corp/ada", Claims: map[string]json.RawMessage{
		"roles": json.RawMessage(`["admin"]`), "dept": json.RawMessage(`"sales"`), "bad\nname": json.RawMessage(`1`),
	}}
	if u := w.mustProvision(p); len(u.GetAttributes()) != 1 || u.GetAttributes()[0].GetName() != "dept" || len(u.GetRoles()) > 0 {
		t.Errorf("the record holds %v and the roles %v", u.GetAttributes(), u.GetRoles())
	}
	for i := range 300 {
		p.Claims["claim"+strconv.Itoa(i)] = json.RawMessage(`"` + strings.Repeat("x", 200) + `"`)
	}
	if u := w.mustProvision(p); len(u.GetAttributes()) < 10 {
		t.Errorf("of many claims the record holds %d", len(u.GetAttributes()))
	}
	p.Claims = map[string]json.RawMessage{"dept": json.RawMessage("null")}
	if u := w.mustProvision(p); slices.ContainsFunc(u.GetAttributes(), func(a *state.Attribute) bool { return a.GetName() == "dept" }) {
		t.Error("a claim that is taken away is still there")
	}
	for i := range 200 {
		p.Roles = append(p.Roles, "of the provider "+strconv.Itoa(i))
	}
	u := w.mustProvision(p)
	own := identity.ProfileOf(u)
	own.Roles = nil
	for i := range 200 {
		own.Roles = append(own.Roles, "given here "+strconv.Itoa(i))
	}
	if _, err := w.users.Update(t.Context(), w.view(), tenant, u.GetId(), own, 0); err != nil {
		t.Fatal(err)
	}
	if u = w.mustProvision(p); !slices.Contains(u.GetRoles(), "given here 199") {
		t.Error("a role that was given here is gone")
	}
}

// TestUnverifiedAddresses checks that an unverified email address is released only together with
// email_verified.
func TestUnverifiedAddresses(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	u := &state.User{Tenant: tenant, Email: "ceo@corp.example"}
	asked := []identity.RequestedClaim{{Name: "email"}}
	for _, verified := range []bool{false, true} {
		u.EmailVerified = verified
		for what, claims := range map[string][]identity.Claim{
			"by scope": identity.UserClaims(w.view(), u, []string{"email"}), "by name": identity.PickClaims(w.view(), u, asked, func(string) bool { return true }),
		} {
			flag := slices.ContainsFunc(claims, func(c identity.Claim) bool { return c.Name == "email_verified" && string(c.JSON) == "false" })
			if len(claims) == 0 || claims[0].Name != "email" || flag == verified {
				t.Errorf("%s, verified %v: %v", what, verified, claims)
			}
		}
		if got := json.RawMessage(identity.FieldJSON(w.view(), u, "email")); (len(got) > 0) != verified {
			t.Errorf("verified %v: an application is told %s", verified, got)
		}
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
	if user.GetEmailVerified() || len(user.GetGroups()) > 0 || string(identity.AttributeJSON(user, "groups")) != "" || string(identity.AttributeJSON(user, "a")) != string(long) || string(identity.AttributeJSON(user, "f")) != "" {
		t.Errorf("the user is %.300v", user)
	}
	if again := w.mustProvision(identity.ExternalUser{Store: "p1", ID: "1", Username: "corp/ada", Claims: map[string]json.RawMessage{"a": []byte("null"), "dept": []byte(`"hr"`)}}); string(identity.AttributeJSON(again, "a")) != "" || string(identity.AttributeJSON(again, "dept")) != `"hr"` {
		t.Errorf("after the next login: %.300v", again)
	}
}

// TestPasskeyDoesNotReplaceTheProvider checks that a passkey is only a second factor for a user of an identity
// provider. A login with the passkey alone would still work after the provider has removed the user.
func TestPasskeyDoesNotReplaceTheProvider(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	user := f.mustProvision(identity.ExternalUser{Store: "p1", ID: "ada", Username: "corp/ada"})
	a := &testfactor.Authenticator{Origin: origin}
	f.mustRegisterPasskey(user, a, "my phone")
	if _, err := f.loginWithPasskey(a); err == nil {
		t.Error("the passkey alone signs the user in")
	}
	c, err := f.BeginFactor(f.view(), user, testBrowser)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.CheckPasskey(t.Context(), f.view(), user, testBrowser, c.Value, a.Get(t, c.Options)); err != nil {
		t.Errorf("the passkey as a second factor: %v", err)
	}
}
