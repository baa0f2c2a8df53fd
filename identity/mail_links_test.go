package identity_test

import (
	"net/mail"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// importedHash saves a test from hashing a password.
const importedHash = "$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"

// changeProfile updates the stored profile of a user.
func (w *testEnv) changeProfile(user *state.User, change func(*identity.Profile)) {
	w.t.Helper()
	now, err := w.view().User(tenant, user.GetId())
	require.NoError(w.t, err)
	require.NotNil(w.t, now)
	p := identity.ProfileOf(now)
	change(p)
	_, err = w.users.Update(w.t.Context(), w.view(), tenant, user.GetId(), p, 0)
	require.NoError(w.t, err)
}

// TestMailLinksEnd checks every event that must end a link, and that other changes do not.
func TestMailLinksEnd(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()

	for name, end := range map[string]func(*state.User){
		"time":     func(*state.User) { w.AdvanceClock(time.Hour) },
		"password": func(u *state.User) { w.changeProfile(u, func(p *identity.Profile) { p.PasswordHash = importedHash }) },
		"address-and-back": func(u *state.User) {
			w.changeProfile(u, func(p *identity.Profile) { p.Email = "b@example.com" })
			w.changeProfile(u, func(p *identity.Profile) { p.Email = "a@example.com" })
		},
		"disabled-and-enabled": func(u *state.User) {
			w.changeProfile(u, func(p *identity.Profile) { *p.Enabled = false })
			w.changeProfile(u, func(p *identity.Profile) { *p.Enabled = true })
		},
		"replaced":  func(u *state.User) { w.mustCreateResetToken(r, u.GetId()) },
		"withdrawn": func(u *state.User) { require.NoError(t, r.RevokeLink(t.Context(), w.view(), tenant, u.GetId())) },
		"deleted":   func(u *state.User) { require.NoError(t, w.users.Delete(t.Context(), w.view(), tenant, u.GetId(), 0)) },
		"deleted-and-imported": func(u *state.User) {
			require.NoError(t, w.users.Delete(t.Context(), w.view(), tenant, u.GetId(), 0))
			w.AdvanceClock(time.Second)
			u.ResetHash, u.ResetUntil = nil, 0 // which no import has
			w.MustPropose(t, &command.PutUser{User: u})
		},
	} {
		user, err := w.users.Create(t.Context(), tenant,
			&identity.Profile{Username: name, PasswordHash: importedHash, Email: "a@example.com", EmailVerified: true})
		require.NoError(t, err)
		admins := w.mustCreateResetToken(r, user.GetId())
		user, err = w.view().User(tenant, user.GetId())
		require.NoError(t, err)
		require.NotNil(t, user)

		link, err := r.NewMailLink(w.view(), user, identity.LinkPasswordReset, user.GetEmail())
		require.NoError(t, err)
		w.changeProfile(user, func(p *identity.Profile) { p.Name = "Another Name" })

		_, err = r.UserForToken(w.view(), tenant, link.Token)
		assert.NoError(t, err, name)
		_, err = r.UserForToken(w.view(), "acme", link.Token)
		assert.ErrorIs(t, err, oauth.InvalidGrant, name)
		_, err = r.AddressForLink(w.view(), user, link.Token)
		assert.ErrorIs(t, err, oauth.InvalidGrant, name)
		_, err = r.UserForToken(w.view(), tenant, admins)
		assert.NoError(t, err, name)

		end(user)
		_, err = r.UserForToken(w.view(), tenant, link.Token)
		assert.ErrorIs(t, err, oauth.InvalidGrant, name)
		_, err = r.UserForToken(w.view(), tenant, admins)
		assert.ErrorIs(t, err, oauth.InvalidGrant, name)
	}
}

func TestTurningResetsOffEndsTheirLinks(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	user := w.mustCreateUser("alice")
	mail := func(kind identity.LinkKind) string {
		link, err := r.NewMailLink(w.view(), user, kind, "")
		require.NoError(t, err)
		return link.Token
	}
	open := func(link string) error {
		_, err := r.UserForToken(w.view(), tenant, link)
		return err
	}
	reset, invitation := mail(identity.LinkPasswordReset), mail(identity.LinkInvitation)
	require.NoError(t, open(reset))

	for _, isOff := range []bool{true, false} {
		old := w.view().Tenant(tenant)
		next := &state.Tenant{Id: tenant, Settings: &state.TenantSettings{DisableForgotPassword: isOff}}
		w.MustPropose(t, &command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
		assert.ErrorIs(t, open(reset), oauth.InvalidGrant)
		assert.NoError(t, open(invitation))
		assert.NoError(t, open(mail(identity.LinkPasswordReset)), "a later link")
	}
}

// TestSignInByAddress checks whom an address identifies, and that it shares the name's lockout.
func TestSignInByAddress(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	kim, bob := w.mustCreateUser("kim"), w.mustCreateUser("bob")
	setAddress := func(u *state.User, address string, verified bool) {
		w.changeProfile(u, func(p *identity.Profile) { p.Email, p.EmailVerified = address, verified })
	}
	expectOwner := func(why, login string, want *state.User) {
		t.Helper()
		if got, _ := w.users.FindByName(w.view(), tenant, login); got.GetId() != want.GetId() {
			t.Errorf("%s: %s is %q, want %q", why, login, got.GetUsername(), want.GetUsername())
		}
	}
	setAddress(kim, "Kim@example.com", false)
	expectOwner("unverified", "kim@example.com", nil)
	setAddress(kim, "Kim@example.com", true)
	w.assertLoginSucceeds("kim@EXAMPLE.com", testPassword, "")
	expectOwner("the Kelvin sign", "\u212aim@example.com", nil)

	setAddress(bob, "kim@example.com", true)
	expectOwner("shared", "kim@example.com", nil)
	w.changeProfile(bob, func(p *identity.Profile) { *p.Enabled = false })
	expectOwner("shared with a disabled user", "kim@example.com", kim)
	_, err := w.users.ProvisionUser(t.Context(), w.view(),
		&identity.ExternalUser{Tenant: tenant, Store: "s1", ID: "1", Username: "idp/kim", Email: "kim@example.com", EmailVerified: true})
	require.NoError(t, err)
	expectOwner("claimed by a provider", "kim@example.com", kim)

	named, err := w.users.Create(t.Context(), tenant, &identity.Profile{Username: "kim@example.com"})
	require.NoError(t, err)
	expectOwner("also a name", "kim@example.com", named)
	w.assertLoginFails("kim@example.com", testPassword, "")
	require.NoError(t, w.users.Delete(t.Context(), w.view(), tenant, named.GetId(), 0))

	for _, login := range []string{"kim", "kim@example.com", "kim"} {
		w.assertLoginFails(login, "a wrong password", "")
	}
	w.assertLoginFails("kim@example.com", testPassword, "")

	require.NoError(t, w.users.Delete(t.Context(), w.view(), tenant, kim.GetId(), 0))
	ids, err := w.view().UsersByAddress(tenant, "kim@example.com", 9)
	require.NoError(t, err)
	assert.Empty(t, ids)
}

// TestAddressIsAnOldDirectoryName checks an address that is also the name of a user in a disabled directory.
// Failures count for that user, so the address would give more guesses at its owner's password.
func TestAddressIsAnOldDirectoryName(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.changeProfile(w.mustCreateUser("kim"), func(p *identity.Profile) { p.Email, p.EmailVerified = "kim@example.com", true })
	w.MustPropose(t, &command.PutUserStore{Store: &state.UserStore{Tenant: tenant, Name: "corp", Id: "s1", Type: "ldap", Disabled: true}})
	w.assertLoginSucceeds("kim@example.com", testPassword, "")
	w.MustPropose(t, &command.PutUser{
		User: &state.User{Tenant: tenant, Id: "u1", Username: "corp/kim@example.com", Key: "corp/kim@example.com", Store: "s1"},
	})
	w.assertLoginFails("kim@example.com", testPassword, "")
}

func TestLogoutTicketsExpire(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.newResets()
	tickets := &identity.LogoutTickets{Seal: r.Seal, Open: r.Open, Now: w.Now}
	ticket, err := tickets.New(w.view(), tenant, "u1")
	require.NoError(t, err)
	allows := func(user string) bool {
		ok, err := tickets.Allows(w.view(), &state.Session{Tenant: tenant, User: user}, ticket)
		require.NoError(t, err)
		return ok
	}
	assert.True(t, allows("u1"), "a ticket must work for its own user only")
	assert.False(t, allows("u2"), "a ticket must work for its own user only")
	w.AdvanceClock(time.Minute)
	assert.False(t, allows("u1"), "a ticket works after a minute")
}

func TestAnAddressHasNoEncodedWord(t *testing.T) {
	t.Parallel()
	assert.Empty(t, identity.FoldAddress("=?utf-8?q?ann?=@corp.example"))
	assert.Equal(t, "a=b?@corp.example", identity.FoldAddress("a=b?@corp.example"))
}

// FuzzFoldAddress checks that an accepted address is exactly one plain mailbox.
func FuzzFoldAddress(f *testing.F) {
	for _, seed := range []string{
		"O'Neil+x@Example.com", "a@b\r\nBcc: c@d", "a@b@c", `"a b"@c`, "a%evil.example@b", "evil!a@b", "a@b,c@d",
		"<a@b>", "a..b@c", "ı@b", "@", "a", "a@[127.0.0.1]",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, address string) {
		key := identity.FoldAddress(address)
		if key == "" {
			return
		}
		parsed, err := mail.ParseAddress(address)
		require.NoError(t, err)
		assert.Equal(t, address, parsed.Address)
		assert.False(t, strings.ContainsAny(address, "%!\r\n "), "%q", address)
		require.Len(t, key, len(address))
		assert.Equal(t, key, identity.FoldAddress(key))
	})
}

func TestALinkVerifiesNoAddressThatAnotherUserHas(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resets := w.newResets()
	const address = "home@example.com"
	w.changeProfile(w.mustCreateUser("alice"), func(p *identity.Profile) { p.Email, p.EmailVerified = address, true })
	bob, err := w.users.Create(t.Context(), tenant, &identity.Profile{Username: "bob", Email: "Home@example.com"})
	require.NoError(t, err)

	link, err := resets.NewMailLink(w.view(), bob, identity.LinkVerification, bob.GetEmail())
	require.NoError(t, err)
	assert.ErrorIs(t, resets.VerifyAddress(t.Context(), w.view(), bob, link.Token), oauth.AccessDenied)

	link, err = resets.NewMailLink(w.view(), bob, identity.LinkInvitation, bob.GetEmail())
	require.NoError(t, err)
	bob, err = resets.ResetPassword(t.Context(), w.view(), tenant, link.Token, "the first phrase of bob")
	require.NoError(t, err)
	assert.False(t, bob.GetEmailVerified())

	owners, err := identity.UsersByAddress(w.view(), tenant, address, 2)
	require.NoError(t, err)
	require.Len(t, owners, 1)
	assert.Equal(t, "alice", owners[0].GetUsername())
}
