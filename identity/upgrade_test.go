package identity_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

// TestUserChangesBeforeMailLevel checks that ordinary changes set no field that an older node lacks (ADR 100).
func TestUserChangesBeforeMailLevel(t *testing.T) {
	t.Parallel()
	w := newTestEnvAtLevel(t, identity.MailLevel-1)
	r := w.newResets()
	kim := w.mustCreateWithHash("kim", importedHash)
	w.changeProfile(kim, func(p *identity.Profile) { p.Email, p.EmailVerified = "kim@example.com", true })
	require.NoError(t, r.RevokeLink(t.Context(), w.view(), tenant, kim.GetId()))
	token := w.mustCreateResetToken(r, kim.GetId())
	_, err := r.ResetPassword(t.Context(), w.view(), tenant, token, testPassword)
	require.NoError(t, err)
	for _, c := range w.proposed {
		if put, ok := c.(*command.PutUser); ok {
			assert.Empty(t, put.GetUser().GetEmailKey(), "a field of the next level")
			assert.Zero(t, put.GetUser().GetLinkVersion(), "a field of the next level")
		}
	}
}

// TestOldAddressesAreIndexed checks that an address from before an upgrade signs in, also after the restore of
// an old backup.
func TestOldAddressesAreIndexed(t *testing.T) {
	t.Parallel()
	w := newTestEnvAtLevel(t, identity.MailLevel-1)
	kim, bob := w.mustCreateWithHash("kim", importedHash), w.mustCreateWithHash("bob", importedHash)
	w.changeProfile(kim, func(p *identity.Profile) { p.Email, p.EmailVerified = "Kim@example.com", true })
	backup := w.Backup(t)
	var indexer identity.AddressIndexer
	expectIndexed := func(when string, want bool) {
		t.Helper()
		for range 2 {
			require.NoError(t, indexer.Run(t.Context(), w.users))
		}
		if got, _ := w.users.FindByName(w.view(), tenant, "kim@example.com"); (got.GetId() == kim.GetId()) != want {
			t.Errorf("%s: the address belongs to %q", when, got.GetUsername())
		}
	}
	expectIndexed("during the upgrade", false)
	w.MustPropose(t, &command.SetFeatureLevel{Level: identity.MailLevel})
	expectIndexed("after the upgrade", true)
	assert.Equal(t, bob.GetGeneration(), w.mustGetUser(bob.GetId()).GetGeneration(), "a user without an address was changed")
	assert.Zero(t, w.mustGetUser(kim.GetId()).GetSessionsAfter(), "the user was signed out")
	w.Restore(t, backup)
	expectIndexed("after a restore", true)
}

// TestPBKDF2WithSHA1NeedsItsLevel checks that no user gets a hash that an older node cannot verify.
func TestPBKDF2WithSHA1NeedsItsLevel(t *testing.T) {
	t.Parallel()
	const hash = "$pbkdf2-sha1$i=1000$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"
	w := newTestEnvAtLevel(t, 2)
	_, err := w.users.Create(t.Context(), tenant, &identity.Profile{Username: "kim", PasswordHash: hash})
	var field *validation.FieldError
	require.ErrorAs(t, err, &field, "during the upgrade")
	assert.Equal(t, "password_hash", field.Field, "during the upgrade")
	w.mustCreateWithHash("bob", oldSlow)
	w.MustPropose(t, &command.SetFeatureLevel{Level: 3})
	w.mustCreateWithHash("kim", hash)
}
