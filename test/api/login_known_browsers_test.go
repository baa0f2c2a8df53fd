package api

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// guessUntilLocked submits wrong passwords for alice in a signed-out browser until the lockout starts.
func guessUntilLocked(t *testing.T, b *testbrowser.Browser) {
	t.Helper()
	delete(b.Cookies, "keyraft-session")
	p := b.Open(t, authorizePath())
	for range 11 {
		p = b.SubmitForm(t, p, "username", "alice", "password", "wrong")
	}
}

// canSignIn reports whether a password of alice leads to the consent page.
func canSignIn(t *testing.T, b *testbrowser.Browser, password string) bool {
	t.Helper()
	delete(b.Cookies, "keyraft-session")
	p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", password)
	return len(p.Forms) > 0 && p.Forms[0].Action == "/consent"
}

// TestAKnownBrowserLocksItselfAlone checks that wrong passwords from a known browser do not lock the
// user's other browsers or their grants.
func TestAKnownBrowserLocksItselfAlone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	cafe := s.newBrowser()
	p := s.signIn(s.Open(t, authorizePath("scope", "openid offline_access", "prompt", "consent")))
	code := callbackParams(t, s.SubmitForm(t, p, "decision", "allow")).Get("code")
	require.True(t, canSignIn(t, cafe, phrase), "alice can't sign in at the cafe")
	guessUntilLocked(t, cafe) // alice has signed out, and an attacker uses the browser
	assert.False(t, canSignIn(t, cafe, phrase), "eleven wrong passwords lock nothing")
	refresh, _ := s.redeem(200, code)["refresh_token"].(string)
	guessUntilLocked(t, s.newBrowser()) // unknown browsers guess too
	s.webToken(200, "grant_type", "refresh_token", "refresh_token", refresh)
	assert.NotNil(t, s.Open(t, authorizePath("prompt", "none")).ExternalURL, "the login of before is over")
	delete(s.Cookies, "keyraft-session")
	p = s.signIn(s.Open(t, authorizePath("prompt", "consent")))
	require.NotEmpty(t, p.Forms, "alice is locked out of her own browser by a stranger at another: %s", p.Text)
	assert.Equal(t, "/consent", p.Forms[0].Action, "alice is locked out of her own browser by a stranger at another")
	s.Await(204, "DELETE", "/admin/v1/users/"+s.userID("alice")+"/lockout", nil)
	for name, b := range map[string]*testbrowser.Browser{"the cafe": cafe, "a stranger": s.newBrowser()} {
		delete(b.Cookies, "keyraft-session")
		if p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase); p.ExternalURL == nil {
			require.NotEmpty(t, p.Forms, "%s is still locked: %s", name, p.Text)
			assert.Equal(t, "/consent", p.Forms[0].Action, "%s is still locked: %s", name, p.Text)
		}
	}
}

// TestNewPasswordInvalidatesKnownBrowsers checks that a new password invalidates known-browser cookies.
func TestNewPasswordInvalidatesKnownBrowsers(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	cafe := s.newBrowser()
	expectAccountPage(t, s.openAccount(cafe))
	expectAccountPage(t, s.openAccount(s.Browser))
	p := s.Open(t, "/account/password")
	expectAccountPage(t, s.SubmitTo(t, p, "/account/password", "current", phrase, "new", otherPhrase, "again", otherPhrase))
	guessUntilLocked(t, cafe)
	assert.False(t, canSignIn(t, s.newBrowser(), otherPhrase), "the cafe's guesses are counted apart from those of strangers")
	assert.True(t, canSignIn(t, s.Browser, otherPhrase), "the browser at which the password was changed is not known")
}

// TestGuessesAtTheAccountPage checks that wrong passwords count against the browser, or against all unknown
// browsers if its cookie is missing.
func TestGuessesAtTheAccountPage(t *testing.T) {
	t.Parallel()
	for name, forget := range map[string]bool{"a known browser": false, "without its cookie": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			cafe := s.newBrowser()
			expectAccountPage(t, s.openAccount(cafe))
			expectAccountPage(t, s.openAccount(s.Browser))
			if forget {
				delete(cafe.Cookies, "keyraft-known")
			}
			p := cafe.Open(t, "/account/password")
			submit := func(current string) *testbrowser.Page {
				return cafe.SubmitTo(t, p, "/account/password", "current", current, "new", otherPhrase, "again", otherPhrase)
			}
			for i := range 11 {
				submit(fmt.Sprint("wrong ", i))
			}
			assert.Contains(t, submit(phrase).Text, `role="alert"`, "the right one after eleven wrong ones")
			assert.False(t, canSignIn(t, cafe, phrase), "the login page of that browser is open")
			assert.True(t, canSignIn(t, s.Browser, phrase), "another browser is locked")
			assert.Equal(t, !forget, canSignIn(t, s.newBrowser(), phrase), "an unknown browser")
		})
	}
}

func TestASessionAloneMakesNoBrowserKnown(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	expectAccountPage(t, s.openAccount(s.Browser))
	require.Contains(t, s.Cookies, "keyraft-known")
	delete(s.Cookies, "keyraft-known")
	p := s.Open(t, "/account/authenticator")
	expectAccountPage(t, s.SubmitTo(t, p, "/account/authenticator", "code", testfactor.CodeAt(t, totpSecret(t, p), time.Now())))
	assert.NotContains(t, s.Cookies, "keyraft-known")
}
