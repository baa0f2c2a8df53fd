package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

func (s *fixture) credentialsOfAlice() []any {
	items, _ := s.Expect(200, "GET", s.alice()+"/credentials", nil).JSON["items"].([]any)
	return items
}

func TestOldPageBringsNoRemovedAuthenticatorBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.openAccount(s.Browser)
	setUp := s.Open(t, "/account/authenticator")
	secret := totpSecret(t, setUp)
	code := testfactor.CodeAt(t, secret, s.clock.now())
	require.Contains(t, s.SubmitForm(t, setUp, "code", code).Text, "Authenticator added.")
	s.SubmitForm(t, s.Open(t, "/account/remove?id="+s.credentialsOfAlice()[0].(object)["id"].(string)))

	for _, code := range []string{code, testfactor.CodeAt(t, secret, s.clock.now().Add(30*time.Second))} {
		p := s.SubmitForm(t, setUp, "code", code)
		assert.NotContains(t, p.Text, "Authenticator added.")
		assert.Contains(t, p.Text, "nothing was changed")
		assert.NotContains(t, p.Text, secret)
		assert.Empty(t, s.credentialsOfAlice())
	}
}

func TestOldPageAfterALogoutBlamesNoCookies(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	login := s.Open(t, authorizePath())
	s.openAccount(s.Browser)
	s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes")
	assert.Contains(t, s.signIn(login).Text, "Your login has ended meanwhile")

	clear(s.Cookies)
	assert.Contains(t, s.signIn(login).Text, "blocks cookies")
}

func TestOldPageOfAConsentSaysWhatHoldsNow(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	consent := s.signIn(s.Open(t, authorizePath()))
	s.giveConsent(s.Browser, consent)
	assert.Contains(t, s.SubmitTo(t, consent, "/consent", "decision", "deny").Text, "You have already allowed this")

	s.Expect(204, "DELETE", s.alice()+"/consents/web", nil)
	again := s.SubmitTo(t, consent, "/consent", "decision", "allow")
	again.FormTo(t, "/consent")
	assert.Equal(t, "access_denied", callbackParams(t, s.SubmitTo(t, consent, "/consent", "decision", "deny")).Get("error"))
}

func TestOldPageOfAConsentThatIsAskedEveryTimeDeniesNothingThatWasAllowed(t *testing.T) {
	t.Parallel()
	payment := func(amount string) []string {
		return []string{"authorization_details", `[{"type":"payment","amount":"` + amount + `"}]`}
	}
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"settings":{"authorization_details_types":["payment"]}}`)
	s.patch("clients/web", 200, `{"authorization_details_types":["payment"]}`)
	s.openAccount(s.Browser)
	deny := func(p *testbrowser.Page) *testbrowser.Page { return s.SubmitTo(t, p, "/consent", "decision", "deny") }
	expectDenied := func(p *testbrowser.Page, why string) {
		assert.Equal(t, "access_denied", callbackParams(t, deny(p)).Get("error"), why)
	}

	for _, pairs := range [][]string{{"prompt", "consent"}, {"prompt", "consent"}, payment("5")} { // the second stores nothing new
		first, second := s.Open(t, authorizePath(pairs...)), s.Open(t, authorizePath(pairs...))
		other := s.Open(t, authorizePath(payment("6")...))
		s.giveConsent(s.Browser, first)

		afterBack := s.Open(t, "/continue?flow="+first.FormTo(t, "/consent").Values.Get("flow"))
		for _, p := range []*testbrowser.Page{first, second, afterBack} {
			refusal := deny(p)
			assert.Contains(t, refusal.Text, "You have already allowed this", pairs)
			assert.Equal(t, "/account#applications", linkNamed(t, refusal, "Your account"))
			assert.Equal(t, "https://app.example/bye", linkNamed(t, refusal, "Back to the application"))
		}
		expectDenied(other, "another request")
		expectDenied(s.Open(t, authorizePath(pairs...)), "a later request")
	}

	revoked := s.Open(t, authorizePath("prompt", "consent"))
	s.giveConsent(s.Browser, revoked)
	s.Expect(204, "DELETE", s.alice()+"/consents/web", nil)
	expectDenied(revoked, "a revoked consent")
}

func TestOldPageOfADeviceConfirmsTheDecision(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	p.openAccount(p.Browser)
	for decision, want := range map[string]string{"allow": "Access allowed", "deny": "Access denied"} {
		_, _, link := p.beginDeviceFlow()
		form := p.Open(t, link)
		ask := p.SubmitForm(t, form)
		p.SubmitForm(t, ask, "decision", decision)
		expectTexts(t, p.Open(t, ask.URL.RequestURI()), want)
		expectTexts(t, p.SubmitForm(t, form), want)
	}
}

func TestOldPageOfADeviceSaysThatItIsAllowed(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	p.openAccount(p.Browser)
	_, _, link := p.beginDeviceFlow()
	ask := p.SubmitForm(t, p.Open(t, link))
	otherTab := p.Open(t, ask.URL.RequestURI())
	p.SubmitForm(t, ask, "decision", "allow")

	refusal := p.SubmitForm(t, otherTab, "decision", "deny")
	assert.Contains(t, refusal.Text, "You have already allowed this")
	assert.Equal(t, "/account#applications", linkNamed(t, refusal, "Your account"))
}

func TestOldPageOfTheSecondFactorGoesOnWithTheSession(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(200, "PATCH", s.alice(), object{"second_factor": true})
	setUp := s.openAccount(s.Browser)
	secret := totpSecret(t, setUp)
	s.SubmitTo(t, setUp, "/factor/setup", "code", testfactor.CodeAt(t, secret, s.clock.now()))
	expectAccountPage(t, s.Open(t, setUp.URL.RequestURI()))

	b := s.newBrowser()
	factor := s.openAccount(b)
	expectAccountPage(t, b.SubmitTo(t, factor, "/factor", "code", testfactor.CodeAt(t, secret, s.clock.now().Add(30*time.Second))))
	expectAccountPage(t, b.Open(t, factor.URL.RequestURI()))

	again := b.SubmitForm(t, b.Open(t, authorizePath("prompt", "login")), "username", "alice", "password", phrase)
	b.Open(t, again.URL.RequestURI()).FormTo(t, "/factor") // an earlier session does not stand in for the factor
}

func TestOldPageOfTheSecondFactorAfterAProviderGoesOnWithTheSession(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	_, _, codes := f.enrollFactors()
	f.link(204, f.userID("alice"), "ada")
	begin := func(org string) *testbrowser.Page {
		return f.answer(f.Open(t, authorizePath("identity_provider", "corp", "org", org)), object{"org": org})
	}

	for i, named := range []string{`"corp"`, "null"} {
		f.patch("clients/web", 200, `{"identity_provider":`+named+`}`)
		f.Browser = f.newBrowser()
		factor, otherTab := begin("a"), begin("b")
		f.tokensAfter(f.SubmitForm(t, factor, "code", codes[i]))

		claims := idTokenClaims(t, f.tokensAfter(f.Open(t, factor.URL.RequestURI())))
		assert.Equal(t, twoFactors, claims["acr"], named)
		assert.Equal(t, "a", claims["org"], named)
		if otherTab = f.Open(t, otherTab.URL.RequestURI()); named == "null" {
			f.tokensAfter(otherTab)
		} else {
			otherTab.FormTo(t, "/factor") // it may not get the first tab's organisation
		}
	}
}

func TestOldPageIsRefusedOnlyWhileTheCauseHolds(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(200, "PATCH", s.alice(), object{"enabled": false})
	login := s.Open(t, "/account")
	stampOf := func(p *testbrowser.Page) string { return p.FormTo(t, "/login").Values.Get("once") }
	first, repeated := s.signIn(login), s.signIn(login)
	assert.NotEqual(t, stampOf(first), stampOf(repeated), "what she types into the repeated page is no repeat")
	assert.Equal(t, s.Cookies["keyraft-form"], stampOf(repeated))
	s.Expect(200, "PATCH", s.alice(), object{"enabled": true})
	expectAccountPage(t, s.signIn(login))

	s.Browser = s.newBrowser()
	login = s.Open(t, "/account")
	for range 12 {
		s.SubmitForm(t, s.Open(t, "/account"), "username", "alice", "password", "wrong")
	}
	s.signIn(login).FormTo(t, "/login")
	s.Expect(204, "DELETE", s.alice()+"/lockout", nil)
	expectAccountPage(t, s.signIn(login))
}

func TestOldPageOfAPasswordChangeLeavesHerSignedIn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.openAccount(s.Browser)
	change := func(form *testbrowser.Page, current, next string) *testbrowser.Page {
		return expectAccountPage(t, s.SubmitForm(t, form, "current", current, "new", next, "again", next))
	}
	first := s.Open(t, "/account/password")
	change(first, phrase, otherPhrase)
	change(s.Open(t, "/account/password"), otherPhrase, "yet another phrase")
	assert.Contains(t, change(first, phrase, otherPhrase).Text, "nothing was changed")

	assert.Contains(t, change(first, "yet another phrase", "a fourth phrase of mine").Text, "nothing was changed", "other input")
	b := s.newBrowser()
	expectAccountPage(t, b.SubmitForm(t, b.Open(t, "/account"), "username", "alice", "password", "yet another phrase"))
}

func TestOldPageOfAnotherUsersAccountChangesNothing(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", object{"username": "bob", "password": phrase})
	bobs := s.SubmitForm(t, s.Open(t, "/account"), "username", "bob", "password", phrase)
	s.signIn(s.Open(t, authorizePath("prompt", "login")))
	s.openAccount(s.newBrowser())

	p := expectAccountPage(t, s.SubmitTo(t, bobs, "/account/sessions", "others", "yes"))
	assert.Contains(t, p.Text, "nothing was changed")
	assert.Equal(t, 2, s.countSessions())
}
