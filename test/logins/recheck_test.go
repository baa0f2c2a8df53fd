package logins

import (
	"maps"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func (s *site) isEnabled(user string) bool {
	return s.admin.Expect(200, "GET", "/admin/v1/users/"+user, nil).JSON["enabled"] == true
}

func TestARefusalEndsTheLoginInWhateverWords(t *testing.T) {
	t.Parallel()
	for _, refusal := range []testpeer.Refusal{
		{Status: 400, Code: "invalid_grant", Description: "AADSTS50173: The provided grant has expired due to it being revoked."},
		{Status: 400, Code: "interaction_required"},
		{Status: 400, Code: "invalid_request"},
		{Status: 403, Code: "invalid_grant", Description: "Unknown or invalid refresh token."},
		{Status: 401, Code: "invalid_grant"},
	} {
		s := newVendorSite(t, testpeer.Entra, nodeOptions{})
		s.patch("identity-providers/corp", object{"signals": object{"delivery": "push", "audience": "stream"}}) // they would report leavers
		b := newBrowser(t, "ada")
		refused, beside, elsewhere := s.newGrant(b, "web", offline), s.newGrant(b, "wiki", online), s.signIn(offline)

		s.changeAda(func(u *testpeer.VendorUser) { u.Refusal = refusal })
		s.clock.pass(recheckAfter)
		assert.Equal(t, 400, refused.refresh(), refusal)
		assert.False(t, refused.isActive(), refusal)
		assert.False(t, beside.isActive(), refusal)

		s.changeAda(func(u *testpeer.VendorUser) { u.Refusal = testpeer.Refusal{} })
		assert.Equal(t, 400, beside.refresh(), refusal)
		assert.Equal(t, 200, elsewhere.refresh(), refusal)
		assert.True(t, s.isEnabled(refused.user()), refusal)
	}
}

func TestASessionWithALaterLoginOutlastsTheRefusalOfAnEarlierOne(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Dex, nodeOptions{}), newBrowser(t, "ada")
	earlier, later := s.newGrant(b, "web", online), s.newGrant(b, "wiki", online, "prompt", "select_account")
	s.clock.pass(recheckAfter)
	assert.Equal(t, 400, earlier.refresh())
	assert.Equal(t, 200, later.refresh())
	assert.NotNil(t, s.tryGrant(b, "wiki", online, "prompt", "none"))
}

func TestAnAnswerAboutOurClientOrItsHealthEndsNothing(t *testing.T) {
	t.Parallel()
	for _, answer := range []testpeer.Refusal{
		{Status: 401, Code: "invalid_client"},
		{Status: 400, Code: "unauthorized_client"},
		{Status: 401, Code: "access_denied", Description: "Unauthorized"},
		{Status: 429, Code: "invalid_grant"},
		{Status: 400, Code: "temporarily_unavailable"},
		{Status: 500, Code: "invalid_request"},
		{Status: 403},
		{Status: 403, Code: "Forbidden"},
	} {
		s := newVendorSite(t, testpeer.Okta, nodeOptions{})
		g := s.signIn(offline)
		s.changeAda(func(u *testpeer.VendorUser) { u.Refusal = answer })
		s.clock.pass(recheckAfter)
		for range 2 {
			require.Equal(t, 200, g.refresh(), answer)
			assert.Equal(t, 5*time.Minute, g.lifetime(), answer)
		}
		assert.Equal(t, 1, s.vendor.User("ada").Refreshes, "it is left alone for a minute")

		s.clock.pass(maxUnconfirmed)
		assert.Equal(t, 503, g.refresh(), answer)
		s.changeAda(func(u *testpeer.VendorUser) { u.Refusal = testpeer.Refusal{} })
		require.Equal(t, 200, g.refresh(), answer)
		assert.Equal(t, time.Hour, g.lifetime(), answer)
	}
}

func TestARefreshDoesNotWaitForAHangingProviderAndALateRefusalCounts(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{patience: time.Millisecond})
	s.patch("identity-providers/corp", object{"recheck_after": "5m"}) // its discovery document stays in the cache
	g := s.signIn(offline)
	s.vendor.change(t, "ada", deleted)
	s.front.set(hanging)
	s.clock.pass(5 * time.Minute)

	require.Equal(t, 200, g.refresh())
	assert.Equal(t, 5*time.Minute, g.lifetime())
	assert.True(t, g.isActive())

	s.front.set(up)
	testwait.Until(t, "its token is revoked", func() bool { return !g.isActive() })
	assert.Equal(t, 400, g.refresh())
}

func TestARefreshThatNeedsAnAnswerCanBeRepeatedAfterItsGracePeriod(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{patience: time.Millisecond})
	g := s.signIn(offline)
	s.front.set(hanging)
	s.clock.pass(maxUnconfirmed)
	require.Equal(t, 503, g.refresh())

	s.front.set(up)
	s.clock.pass(20 * time.Second)
	status := 503
	testwait.Until(t, "an answer", func() bool {
		status = g.refresh()
		return status != 503
	})
	assert.Equal(t, 200, status)
}

func TestABrowserGetsNoCodeWhileAnOverdueLoginCannotBeConfirmed(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Okta, nodeOptions{}), newBrowser(t, "ada")
	s.patch("identity-providers/corp", object{"max_unconfirmed": "1h"})
	s.newGrant(b, "web", online)
	s.front.set(failing)
	s.clock.pass(time.Hour - time.Second)
	assert.Equal(t, 5*time.Minute, s.newGrant(b, "web", online).lifetime())

	s.clock.pass(time.Second)
	assert.Equal(t, "temporarily_unavailable", s.authorize(b, "web", online, "prompt", "none").Get("error"))
	assert.Nil(t, s.tryGrant(b, "web", online))
	s.front.set(up)
	assert.NotNil(t, s.tryGrant(b, "web", online, "prompt", "none"))
}

func TestAClientIsMadeToRefreshBeforeTheProvidersTokenEnds(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Keycloak, nodeOptions{}), newBrowser(t, "ada")
	s.addClient("plain", object{"grant_types": []string{"authorization_code"}, "scope": online})
	g := s.newGrant(b, "web", online)
	assert.Equal(t, 15*time.Minute, g.lifetime())
	assert.EqualValues(t, g.expires.Unix(), g.claims("id_token")["exp"])
	assert.Equal(t, time.Hour, s.newGrant(b, "plain", online).lifetime(), "it could not refresh")

	for _, step := range []struct {
		wait  time.Duration
		asked int
	}{{59 * time.Second, 0}, {time.Second, 1}, {59 * time.Second, 1}} {
		s.clock.pass(step.wait)
		require.Equal(t, 200, g.refresh())
		assert.Equal(t, step.asked, s.vendor.User("ada").Refreshes)
	}
}

func TestAnExpiredTokenEndsTheLoginButRevokesNothing(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Keycloak, nodeOptions{}), newBrowser(t, "ada")
	s.addClient("plain", object{"grant_types": []string{"authorization_code"}, "scope": online})
	web, plain := s.newGrant(b, "web", online), s.newGrant(b, "plain", online)

	s.clock.pass(31 * time.Minute)
	assert.Equal(t, 400, web.refresh())
	assert.True(t, plain.isActive())
	assert.Equal(t, "login_required", s.authorize(b, "web", online, "prompt", "none").Get("error"))

	s.newGrant(b, "web", online)
	assert.Equal(t, 1, b.buttons, "the browser goes to the provider by itself")
	assert.Equal(t, 2, b.passwords)
	assert.Equal(t, 400, web.refresh(), "the new login brings nothing back")
}

func TestAPasswordStartsANewSessionAfterTheProvidersLoginHasEnded(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Keycloak, nodeOptions{}), newBrowser(t, "ada")
	s.patch("identity-providers/corp", object{"link_email": true})
	s.create("users", object{"username": "ada@corp.example", "email": "ada@corp.example", "email_verified": true, "password": password})
	s.changeAda(func(u *testpeer.VendorUser) { u.Claims = object{"email": "ada@corp.example", "email_verified": true} })
	linked := s.newGrant(b, "web", online)

	s.clock.pass(31 * time.Minute)
	b.user = "ada@corp.example"
	b.isLocal = true
	g := s.newGrant(b, "web", online)
	assert.Equal(t, linked.user(), g.user())
	assert.Equal(t, 200, g.refresh())
}

func TestALeaverGetsNoSAMLAssertionAndNoAccountPage(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	toApp := newFront(t)
	middle := otherKeyraft{node: s.node, issuer: s.url, isSAML: true}
	app := newSite(t, s.clock, toApp, middle, nodeOptions{})
	atApp, atAccount := newBrowser(t, "ada"), newBrowser(t, "ada")
	app.newGrant(atApp, "web", online)
	s.newGrant(atAccount, "web", online)

	s.vendor.change(t, "ada", deleted)
	s.clock.pass(recheckAfter)
	at, err := url.Parse(app.url)
	require.NoError(t, err)
	delete(atApp.cookies, at.Host)
	assert.Nil(t, app.tryGrant(atApp, "web", online))

	page, err := url.Parse(s.url + "/account")
	require.NoError(t, err)
	got := atAccount.send(&navigation{to: page})
	assert.Equal(t, http.StatusSeeOther, got.Status)
	assert.Contains(t, got.Header.Get("Location"), s.vendor.issuer)
}

func TestALoginWithoutATokenLastsWhileAnotherOneIsConfirmed(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Google, nodeOptions{})
	first, b := s.signIn(offline), newBrowser(t, "ada")
	s.newGrant(b, "phone", online)
	s.newGrant(newBrowser(t, "ada"), "phone", offline) // she consents
	second := s.newGrant(b, "phone", offline, "prompt", "none")

	for range 3 {
		s.clock.pass(23 * time.Hour)
		require.Equal(t, 200, first.refresh())
		require.Equal(t, 200, second.refresh())
	}
	s.clock.pass(maxUnconfirmed)
	assert.Equal(t, 400, second.refresh())
}

func TestALoginWithoutATokenHasNoLimitIfSomebodyWouldReportThatItsUserHasLeft(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	s.patch("identity-providers/corp", object{"recheck_after": 0})
	s.patch("tenants/default", object{"session_lifetime": "240h", "session_idle_lifetime": "240h"})
	lasts := func(user string, wait time.Duration) bool {
		b := newBrowser(t, user)
		g := s.newGrant(b, "web", offline)
		s.clock.pass(wait)
		hasSession := s.tryGrant(b, "web", online, "prompt", "none") != nil
		assert.Equal(t, hasSession, g.refresh() == 200, "her session and her grant end together")
		return hasSession
	}
	assert.False(t, lasts("ada", day))

	s.create("scim-sources", object{"name": "hr", "identity_provider": "corp"})
	source := s.admin.As("Bearer " + s.admin.Await(201, "POST", "/admin/v1/scim-sources/hr/token", nil).Field("token"))
	source.Expect(201, "POST", "/scim/v2/Users", object{
		"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:User"}, "userName": "bea", "externalId": "bea",
	})
	s.vendor.addUser(t, "bea")
	assert.True(t, lasts("bea", 9*day))
	assert.False(t, lasts("ada", day), "the source does not know her")

	s.patch("identity-providers/corp", object{"max_unconfirmed": "72h"})
	assert.True(t, lasts("ada", 2*day))
	assert.False(t, lasts("ada", 3*day))
	s.patch("identity-providers/corp", object{"signals": object{"delivery": "push", "audience": "stream"}})
	assert.True(t, lasts("ada", 9*day))
}

func TestWordsOnlyPause(t *testing.T) {
	t.Parallel()
	for name, comeBack := range map[string]func(*vendorSite){
		"a login":   func(s *vendorSite) { s.signIn(online) },
		"a recheck": func(s *vendorSite) { require.NoError(s.t, s.RecheckOwners(s.t.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newVendorSite(t, testpeer.Keycloak, nodeOptions{})
			g := s.signIn(offline)
			agentRuns := s.addAgent("helper", g)

			s.vendor.change(t, "ada", disabled) // as while its directory is down
			s.clock.pass(recheckAfter)
			assert.Equal(t, 400, g.refresh())
			s.clock.pass(recheckAfter)
			require.NoError(t, s.RecheckOwners(t.Context()))
			assert.False(t, s.isEnabled(g.user()))
			assert.False(t, agentRuns())

			s.vendor.change(t, "ada", stays)
			s.clock.pass(recheckAfter)
			comeBack(s)
			assert.True(t, s.isEnabled(g.user()))
			assert.True(t, agentRuns())
			assert.Equal(t, 400, g.refresh(), "her grants stay ended")
		})
	}
}

func TestTokensGoBackToTheProviderOnlyWithHerLastLogin(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(s *vendorSite, user string){
		"deleted":  func(s *vendorSite, user string) { s.admin.Await(204, "DELETE", "/admin/v1/users/"+user, nil) },
		"disabled": func(s *vendorSite, user string) { s.patch("users/"+user, object{"enabled": false}) },
		"signed out everywhere": func(s *vendorSite, _ string) {
			s.sendLogout(object{"sub": "ada"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newVendorSite(t, testpeer.Google, nodeOptions{})
			first := s.signIn(offline)
			s.clock.pass(time.Minute)
			second := s.signIn(offline)
			s.sendLogout(object{"iat": s.clock.now().Unix() - 30, "sub": "ada"})
			assert.Equal(t, 400, first.refresh())

			s.clock.pass(recheckAfter)
			require.Equal(t, 200, second.refresh())
			assert.Zero(t, s.vendor.User("ada").Revoked)

			end(s, second.user())
			testwait.Until(t, "the revocation", func() bool { return s.vendor.User("ada").Revoked == 1 })
		})
	}
}

// sendLogout sends a logout token that ends offline grants too.
func (s *vendorSite) sendLogout(claims object) {
	now := s.clock.now().Unix()
	token := object{
		"typ": "logout+jwt", "iss": s.vendor.issuer, "aud": "keyraft", "azp": nil, "iat": now, "exp": now + 60,
		"events": object{"http://schemas.openid.net/event/backchannel-logout": object{}, "revoke_offline_access": true},
	}
	maps.Copy(token, claims)
	s.admin.As("").Expect(200, "POST", "/login/ended/corp", url.Values{"logout_token": {s.vendor.Token("k1", token)}})
}
