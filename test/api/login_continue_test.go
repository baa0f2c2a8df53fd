package api

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// reload requests the page again.
func reload(t *testing.T, b *testbrowser.Browser, p *testbrowser.Page) *testbrowser.Page {
	t.Helper()
	require.Equal(t, "/continue", p.URL.Path, "the page is at %s: a reload sends the form once more", p.URL)
	return b.Open(t, p.URL.RequestURI())
}

// TestFormRedirectsToAReloadablePage checks that each successful form redirects to a page that can be
// reloaded, but only in the same browser.
func TestFormRedirectsToAReloadablePage(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	p := s.signIn(s.Open(t, authorizePath("prompt", "consent", "response_mode", "form_post")))
	p.FormTo(t, "/consent")
	p = reload(t, s.Browser, p)
	assert.NotContains(t, p.Text, phrase)
	assert.NotContains(t, p.URL.String(), url.QueryEscape(phrase))
	assert.NotContains(t, p.URL.RawQuery, "alice")
	stranger := s.newBrowser().Open(t, p.URL.RequestURI())
	assert.Equal(t, 400, stranger.Status, "another browser goes on at the address")
	assert.Nil(t, stranger.ExternalURL, "another browser goes on at the address")
	assert.Equal(t, "same-origin", p.Header.Get("Referrer-Policy"), "the address is told on")
	assert.Equal(t, "no-store", p.Header.Get("Cache-Control"), "the address is told on")
	given := s.SubmitTo(t, p, "/consent", "decision", "allow")
	given.FormTo(t, callback)
	s.redeem(200, reload(t, s.Browser, given).FormTo(t, callback).Values.Get("code"))

	// Consent that was revoked meanwhile is requested again.
	s.Await(204, "DELETE", "/admin/v1/users/"+s.userID("alice")+"/consents/web", nil)
	reload(t, s.Browser, given).FormTo(t, "/consent")
	p = s.Open(t, "/continue?flow=forged")
	assert.Equal(t, 400, p.Status, "a forged flow")
	assert.Nil(t, p.ExternalURL, "a forged flow")
}

// TestSecondFactorPageCanBeReloaded checks that the second factor page can be reloaded. It keeps its user
// even if another user signs in at that browser.
func TestSecondFactorPageCanBeReloaded(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret, _, _ := s.enrollFactors()
	s.create("users", map[string]any{"username": "bob", "password": phrase})
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	reload(t, b, p).FormTo(t, "/factor")
	expectAccountPage(t, b.SubmitForm(t, b.Open(t, "/account"), "username", "bob", "password", phrase))
	p = reload(t, b, p)
	p.FormTo(t, "/factor")
	p = b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second)))
	reload(t, b, p).FormTo(t, "/consent")
	assert.Contains(t, p.Text, "<bdi>alice</bdi>", "somebody else goes on")
}

// TestRejectedPasswordFormIsNotResubmitted checks that a password form rejected for an old login is not resubmitted on
// reload.
func TestRejectedPasswordFormIsNotResubmitted(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	expectAccountPage(t, s.openAccount(s.Browser))
	form := s.Open(t, "/account/password")
	form.FormTo(t, "/account/password")
	s.setOldSession(s.Browser, time.Hour, "pwd")
	p := s.SubmitTo(t, form, "/account/password", "current", phrase, "new", "another phrase of mine", "again", "another phrase of mine")
	reload(t, s.Browser, p).FormTo(t, "/login")
}

// userID is the id of a user.
func (s *fixture) userID(name string) string {
	s.t.Helper()
	items, _ := s.Await(200, "GET", "/admin/v1/users?username="+name, nil).JSON["items"].([]any)
	require.Len(s.t, items, 1, "no user %s", name)
	return items[0].(map[string]any)["id"].(string)
}

// TestIDTokenWithoutABrowserEndsNoSession checks that an ID token posted without a browser ends no session,
// because it does not authenticate the caller. The response gives a URL that ends the session when the user's
// browser opens it.
func TestIDTokenWithoutABrowserEndsNoSession(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	got := s.redeem(200, callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow")).Get("code"))
	hint := got["id_token"].(string)
	post := func(form url.Values, status int) string {
		t.Helper()
		return s.As("").Expect(status, "POST", "/oauth2/logout", form).Header.Get("Location")
	}
	form := url.Values{"id_token_hint": {hint}, "post_logout_redirect_uri": {"https://app.example/bye"}, "state": {"s1"}}
	to := post(form, 303)
	require.True(t, strings.HasPrefix(to, s.issuer+"/oauth2/logout?"), "the back end is sent to %s", to)
	require.NotNil(t, s.webToken(200, "grant_type", "refresh_token", "refresh_token", got["refresh_token"].(string))["access_token"],
		"an ID token alone has ended the session")
	assert.NotEmpty(t, s.Open(t, authorizePath("prompt", "none")).ExternalURL.Query().Get("code"), "an ID token alone has ended the session")
	post(url.Values{"id_token_hint": {hint}, "post_logout_redirect_uri": {"https://evil.example"}}, 400)
	post(url.Values{"id_token_hint": {hint[:len(hint)-4] + "AAAA"}}, 303) // the browser's user will be asked
	strangersPage := s.newBrowser().Open(t, strings.TrimPrefix(to, s.issuer))
	assert.Equal(t, "https://app.example/bye?state=s1", strangersPage.Redirect(t))
	assert.NotEmpty(t, s.Open(t, authorizePath("prompt", "none")).ExternalURL.Query().Get("code"), "another browser has ended the session")
	bye := s.Open(t, strings.TrimPrefix(to, s.issuer))
	assert.Equal(t, "https://app.example/bye?state=s1", bye.Redirect(t))
	assert.Empty(t, s.Cookies["keyraft-session"])
	p := s.Open(t, authorizePath("prompt", "none"))
	assert.Equal(t, "login_required", p.ExternalURL.Query().Get("error"), "the session lives on")
}
