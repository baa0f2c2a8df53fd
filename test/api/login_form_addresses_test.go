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

// addressesOfForms are those that have a form, and no page of their own.
var addressesOfForms = []string{
	"/login", "/login/password", "/consent", "/passkey", "/factor", "/factor/setup", "/saml/acs",
	"/account/sessions", "/account/consents", "/account/agents",
}

// reopen opens the address of a refused form with GET, as a phone does that restores the tab.
func (s *fixture) reopen(refused *testbrowser.Page, address string) *testbrowser.Page {
	s.t.Helper()
	require.Equal(s.t, address, refused.URL.RequestURI())
	return s.Open(s.t, address)
}

func TestTheAddressOfEachRefusedStepLeadsBackToItsLogin(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(200, "PATCH", s.alice(), object{"second_factor": true})
	s.Expect(200, "POST", s.alice()+"/password", object{"password": phrase, "must_change_password": true})

	p := s.reopen(s.SubmitForm(t, s.Open(t, authorizePath()), "username", "alice", "password", "wrong"), "/login")
	assert.Equal(t, "alice", p.FormTo(t, "/login").Values.Get("username"))
	p = s.signIn(p)
	secret := totpSecret(t, p)
	p = s.reopen(s.SubmitTo(t, p, "/factor/setup", "code", "1"), "/factor/setup")
	require.Equal(t, secret, totpSecret(t, p))
	p = passRecoveryCodes(t, s.Browser, s.SubmitTo(t, p, "/factor/setup", "code", testfactor.CodeAt(t, secret, s.clock.now())))
	p = s.reopen(s.SubmitForm(t, p, "new", "short", "again", "short"), "/login/password")
	answer := s.giveConsent(s.Browser, s.SubmitForm(t, p, "new", otherPhrase, "again", otherPhrase))
	assert.Equal(t, "s&t", answer.Get("state"))

	s.Browser = s.newBrowser()
	p = s.SubmitForm(t, s.Open(t, authorizePath()), "username", "alice", "password", otherPhrase)
	p = s.reopen(s.SubmitTo(t, p, "/factor", "code", "1"), "/factor")
	s.giveConsent(s.Browser, s.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, s.clock.now().Add(30*time.Second))))
	s.redeem(200, callbackParams(t, s.Open(t, "/factor")).Get("code")) // she has passed it since
}

func TestTheAddressOfARefusedLoginLeadsToTheApplicationIfThatCannotGoOn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	refuse := func(pairs ...string) *testbrowser.Page {
		return s.SubmitForm(t, s.Open(t, authorizePath(pairs...)), "username", "alice", "password", "wrong")
	}
	assert.Equal(t, "https://app.example/bye", s.reopen(refuse("state", strings.Repeat("s", 2000)), "/login").Redirect(t), "a long request")

	refused := refuse()
	s.clock.putForward(2 * time.Hour)
	s.Await(201, "POST", "/admin/v1/roles", object{"name": "later"}) // the cluster's time has followed
	assert.Equal(t, "https://app.example/bye", linkNamed(t, s.reopen(refused, "/login"), "Back to the application"))
}

func TestTheAddressOfAFormLeadsOthersToTheAccountPage(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.SubmitForm(t, s.Open(t, authorizePath()), "username", "alice", "password", "wrong")
	stranger := s.newBrowser()
	stranger.Open(t, "/account")
	require.NotEmpty(t, s.Cookies["keyraft-address"])
	stranger.Cookies["keyraft-address"] = s.Cookies["keyraft-address"]

	for _, path := range addressesOfForms {
		assert.Equal(t, "/account", stranger.Open(t, path).URL.RequestURI(), path)
	}
	assert.Contains(t, s.Open(t, "/saml/acs?SAMLResponse=x").Text, "HTTP-POST")
}

func TestTheAddressOfARefusedResetLeadsBackToItsLink(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	link, err := url.Parse(s.Expect(201, "POST", s.alice()+"/reset-link", nil).Field("url"))
	require.NoError(t, err)
	form := s.reopen(s.SubmitForm(t, s.Open(t, link.RequestURI()), "new", "short", "again", "short"), "/reset")
	assert.Contains(t, s.SubmitForm(t, form, "new", otherPhrase, "again", otherPhrase).Text, "The password is set")
}

func TestTheAddressOfAProvidersRefusalLeadsBackToItsLogin(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	state := f.leave(f.Open(t, authorizePath()), nil).Get("state")
	refused := f.comeBack(newForm("state", state, "error", "access_denied"))
	require.Equal(t, "/login/callback/corp", refused.URL.Path)
	assert.Equal(t, "s&t", f.giveConsent(f.Browser, f.signIn(f.Open(t, refused.URL.RequestURI()))).Get("state"))
}

func TestTheAddressOfADevicesLoginKeepsItsCode(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	_, _, link := p.beginDeviceFlow()
	login := p.SubmitForm(t, p.Open(t, link))
	expectTexts(t, p.SubmitForm(t, p.signIn(p.Open(t, login.URL.RequestURI())), "decision", "allow"), "Access allowed")
}
