package apitest

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// reload requests the page again.
func reload(t *testing.T, b *testbrowser.Browser, p *testbrowser.Page) *testbrowser.Page {
	t.Helper()
	if p.URL.Path != "/continue" {
		t.Fatalf("the page is at %s: a reload sends the form once more", p.URL)
	}
	return b.Open(t, p.URL.RequestURI())
}

// TestAFormIsAnsweredByAnAddress checks that each successful form redirects to a page that can be
// reloaded, but only in the same browser.
func TestAFormIsAnsweredByAnAddress(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	p := s.signIn(s.Open(t, authorizePath("prompt", "consent", "response_mode", "form_post")))
	p.FormTo(t, "/consent")
	p = reload(t, s.Browser, p)
	if strings.Contains(p.Text, phrase) || strings.Contains(p.URL.String(), url.QueryEscape(phrase)) || strings.Contains(p.URL.RawQuery, "alice") {
		t.Errorf("%s tells what was typed", p.URL)
	}
	if stranger := s.newBrowser().Open(t, p.URL.RequestURI()); stranger.Status != 400 || stranger.ExternalURL != nil {
		t.Errorf("another browser goes on at the address: %d", stranger.Status)
	}
	if p.Header.Get("Referrer-Policy") != "same-origin" || p.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("the address is told on: %v", p.Header)
	}
	given := s.SubmitTo(t, p, "/consent", "decision", "allow")
	given.FormTo(t, callback)
	s.redeem(200, reload(t, s.Browser, given).FormTo(t, callback).Values.Get("code"))

	// Consent that was revoked meanwhile is requested again.
	s.Await(204, "DELETE", "/admin/v1/users/"+s.userID("alice")+"/consents/web", nil)
	reload(t, s.Browser, given).FormTo(t, "/consent")
	if p := s.Open(t, "/continue?flow=forged"); p.Status != 400 || p.ExternalURL != nil {
		t.Errorf("a forged flow: %d", p.Status)
	}
	for _, path := range []string{"/login", "/consent", "/factor", "/factor/setup", "/passkey"} {
		if p := s.Open(t, path); p.Status != 405 {
			t.Errorf("GET %s: %d", path, p.Status)
		}
	}
}

// TestTheSecondStepHasAnAddress checks that the second factor page can be reloaded. It keeps its user
// even if another user signs in at that browser.
func TestTheSecondStepHasAnAddress(t *testing.T) {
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
	if !strings.Contains(p.Text, "<bdi>alice</bdi>") {
		t.Errorf("somebody else goes on: %s", p.Text)
	}
}

// TestAFormOfAnOldLogin checks that a password form rejected for an old login is not resubmitted on
// reload.
func TestAFormOfAnOldLogin(t *testing.T) {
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
	if len(items) != 1 {
		s.t.Fatalf("no user %s", name)
	}
	return items[0].(map[string]any)["id"].(string)
}

// TestAHintFromABackEndEndsNothing checks that an ID token posted without a browser ends no session,
// because it does not authenticate the caller. The response gives a URL that ends the session when the user's
// browser opens it.
func TestAHintFromABackEndEndsNothing(t *testing.T) {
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
	if !strings.HasPrefix(to, s.issuer+"/oauth2/logout?") {
		t.Fatalf("the back end is sent to %s", to)
	}
	if s.webToken(200, "grant_type", "refresh_token", "refresh_token", got["refresh_token"].(string))["access_token"] == nil || s.Open(t, authorizePath("prompt", "none")).ExternalURL.Query().Get("code") == "" {
		t.Error("an ID token alone has ended the session")
	}
	post(url.Values{"id_token_hint": {hint}, "post_logout_redirect_uri": {"https://evil.example"}}, 400)
	post(url.Values{"id_token_hint": {hint[:len(hint)-4] + "AAAA"}}, 303) // the browser's user will be asked
	if stranger := s.newBrowser().Open(t, strings.TrimPrefix(to, s.issuer)); stranger.ExternalURL == nil || stranger.ExternalURL.String() != "https://app.example/bye?state=s1" {
		t.Errorf("at another browser: %d %v", stranger.Status, stranger.ExternalURL)
	}
	if s.Open(t, authorizePath("prompt", "none")).ExternalURL.Query().Get("code") == "" {
		t.Error("another browser has ended the session")
	}
	bye := s.Open(t, strings.TrimPrefix(to, s.issuer))
	if bye.ExternalURL == nil || bye.ExternalURL.String() != "https://app.example/bye?state=s1" || s.Cookies["keyraft-session"] != "" {
		t.Errorf("at the browser itself: %d %v", bye.Status, bye.ExternalURL)
	}
	if p := s.Open(t, authorizePath("prompt", "none")); p.ExternalURL.Query().Get("error") != "login_required" {
		t.Errorf("the session lives on: %v", p.ExternalURL)
	}
}
