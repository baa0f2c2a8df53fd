package api

import (
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// signInBob signs bob in at b while another tab still shows a page for alice.
func (s *fixture) signInBob(b *testbrowser.Browser) {
	s.t.Helper()
	p := b.Open(s.t, authorizePath("prompt", "login", "scope", "openid"))
	b.SubmitForm(s.t, p, "username", "bob", "password", phrase)
}

// TestConsentFormIsBoundToItsUser checks that a consent form shown to alice does not apply to bob, who
// has since signed in from another tab.
func TestConsentFormIsBoundToItsUser(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", map[string]any{"username": "bob", "password": phrase, "name": "Bob"})
	s.signIn(s.Open(t, authorizePath())) // alice is signed in
	alice := s.Open(t, authorizePath())
	alice.FormTo(t, "/consent")
	s.signInBob(s.Browser)
	p := s.SubmitForm(t, alice, "decision", "allow")
	if p.ExternalURL != nil {
		t.Fatalf("the consent that alice was shown is one of bob: %s", idTokenClaims(t, s.redeem(200, p.ExternalURL.Query().Get("code")))["sub"])
	}
}

// TestConsentCoversOnlyTheScopesShown checks that consent excludes a scope added to the client after the page was
// shown.
func TestConsentCoversOnlyTheScopesShown(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("clients/web", 200, `{"scope":"read"}`)
	p := s.signIn(s.Open(t, authorizePath("scope", "", "nonce", "")))
	p.FormTo(t, "/consent")
	s.patch("clients/web", 200, `{"scope":"read write"}`)
	p = s.SubmitForm(t, p, "decision", "allow")
	if p.ExternalURL == nil {
		return
	}
	if got := s.redeem(200, callbackParams(t, p).Get("code")); got["scope"] != "read" {
		t.Errorf("the user was shown read and has allowed %q", got["scope"])
	}
}

func TestASecondConsentMarksWhatIsNew(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("clients/web", 200, `{"scope":"read write"}`)
	first := s.signIn(s.Open(t, authorizePath("scope", "read", "nonce", "")))
	const mark = `<span class="badge">new</span>`
	assert.NotContains(t, first.Text, mark)
	callbackParams(t, s.SubmitForm(t, first, "decision", "allow"))
	second := s.Open(t, authorizePath("scope", "read write", "nonce", ""))
	assert.Contains(t, second.Text, "write</bdi> "+mark)
	assert.Equal(t, 1, strings.Count(second.Text, mark))
}

// TestADeviceGetsNoMoreThanWasShown checks that device approval excludes a scope added after the page
// was shown.
func TestADeviceGetsNoMoreThanWasShown(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	patch := func(scope string) {
		p.patch("clients/tv", 200, `{"scope":"`+scope+`"}`)
	}
	patch("read")
	a := p.As("").Await(200, "POST", "/oauth2/device_authorization", "client_id=tv").JSON
	ask := p.signIn(p.SubmitForm(t, p.Open(t, "/device"), "user_code", a["user_code"].(string)))
	expectTexts(t, ask, "read")
	patch("read write")
	again := p.SubmitForm(t, ask, "decision", "allow")
	assert.NotContains(t, again.Text, "Access allowed", "more is allowed than was shown")
	assert.Equal(t, "authorization_pending", p.poll(a["device_code"].(string), 400)["error"])
}

// TestConsentPageRejectsTheAccountFlow checks that the consent page rejects the account page's flow.
func TestConsentPageRejectsTheAccountFlow(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	p := s.Open(t, "/account")
	flow := p.FormTo(t, "/login").Values.Get("flow")
	p.Forms[0].Action = "/consent"
	p = s.SubmitForm(t, p, "flow", flow, "decision", "deny")
	if p.Status != 403 && p.Status != 400 {
		t.Errorf("%d %s %s", p.Status, p.URL, p.Header.Get("Location"))
	}
}

// TestTwoTenantsInOneBrowser checks that a login at one tenant keeps the session at another tenant.
func TestTwoTenantsInOneBrowser(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createAcme()
	first := s.redeem(200, callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow")).Get("code"))
	p := s.openAcmeAccount()
	p = s.SubmitForm(t, p, "username", "alice", "password", phrase)
	require.Contains(t, p.Text, "Where you are signed in", "%d", p.Status)
	if p := s.Open(t, authorizePath("prompt", "none")); callbackParams(t, p).Get("error") != "" {
		t.Errorf("signed out of the first tenant by a login at the second: %v", p.ExternalURL)
	}
	s.Open(t, "/oauth2/logout?"+url.Values{"id_token_hint": {first["id_token"].(string)}}.Encode())
	refreshForm := "grant_type=refresh_token&refresh_token=" + first["refresh_token"].(string)
	code, text := statusAndBody(s.AsClient("web", s.secret).Send("POST", "/oauth2/token", refreshForm))

	assert.NotEqual(t, 200, code, "told that they are signed out, but the login lives on: %.60s", text)
}

// TestConsentSizeLimitNeverBlocksALogin checks that accumulated consent has a size limit, which never blocks a login.
func TestConsentSizeLimitNeverBlocksALogin(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	var names []string
	for i := range 300 {
		names = append(names, "item"+strconv.Itoa(i))
	}
	s.signIn(s.Open(t, authorizePath()))
	for _, part := range [][]string{names[:200], names[200:]} {
		s.patch("clients/web", 200, `{"scope":"`+strings.Join(part, " ")+`"}`)
		p := s.SubmitForm(t, s.Open(t, authorizePath("scope", strings.Join(part, " "), "nonce", "")), "decision", "allow")
		s.redeem(200, callbackParams(t, p).Get("code"))
	}
}

// TestTheConsentShowsWhatAScopeMeans checks that the page shows a scope's registered texts.
func TestTheConsentShowsWhatAScopeMeans(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", map[string]any{"name": "read", "display_name": "Read your orders", "description": "All of them"})
	p := s.signIn(s.Open(t, authorizePath("scope", "read", "nonce", "")))
	assert.Contains(t, p.Text, "Read your orders")
}
