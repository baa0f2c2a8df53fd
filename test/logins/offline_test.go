package logins

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

func TestKeycloakGivesItsOfflineTokenAtASecondSilentAuthorization(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Keycloak, nodeOptions{})
	expectSingleSignOn(t, s.site, s.vendor.issuer+testpeer.Keycloak.AuthorizePath, "keyraft")
	assert.Equal(t, []string{"", "none", "none"}, s.vendor.User("ada").Prompts, "the login, the offline token, and the test's own")
}

func TestAnAuthorizationIsRepeatedWithConsentOnceForASession(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.OIDCProvider, nodeOptions{}), newBrowser(t, "ada")
	s.patch("clients/web", object{"skip_consent": true})
	s.newGrant(b, "web", online)
	s.newGrant(b, "web", offline, "prompt", "none")
	assert.Equal(t, []string{""}, s.vendor.User("ada").Prompts)

	s.newGrant(b, "web", offline)
	s.newGrant(b, "phone", offline)
	assert.Equal(t, []string{"", "consent"}, s.vendor.User("ada").Prompts)
}

func TestADeletedAdministratorGetsNoFurtherToken(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.OIDCProvider, nodeOptions{}), newBrowser(t, "ada")
	s.addClient("tool", object{"scope": oauth.ScopeAdmin})
	s.patch("identity-providers/corp", object{"role_mapping": []object{{"remote": "approvers", "local": "admin"}}})
	g := s.newGrant(b, "tool", oauth.ScopeAdmin)
	assert.Equal(t, []string{"", "consent"}, s.vendor.User("ada").Prompts)

	s.vendor.change(t, "ada", deleted)
	s.clock.pass(recheckAfter)
	assert.Equal(t, 400, g.refresh())
	assert.Equal(t, "login_required", s.authorize(b, "tool", oauth.ScopeAdmin, "prompt", "none").Get("error"))
}

func TestADeviceRestsOnAnOfflineToken(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Keycloak, nodeOptions{}), newBrowser(t, "ada")
	s.addClient("tv", object{"grant_types": []string{string(oauth.GrantDeviceCode), "refresh_token"}, "redirect_uris": nil})
	asked := s.clients["tv"].Await(200, "POST", "/oauth2/device_authorization", url.Values{"scope": {online}})
	b.visit(asked.Field("verification_uri_complete"))
	assert.Equal(t, []string{"", "none"}, s.vendor.User("ada").Prompts)

	g := &grant{site: s.site, client: "tv"}
	g.keep(s.clients["tv"].Await(200, "POST", "/oauth2/token", url.Values{
		"grant_type": {string(oauth.GrantDeviceCode)}, "device_code": {asked.Field("device_code")},
	}))
	s.clock.pass(7 * day)
	assert.Equal(t, 200, g.refresh())
}

// The second case is also that of a grant from before offline tokens were fetched.
func TestAnOfflineGrantWithoutAnOfflineTokenLastsWhileItsUserIsConfirmed(t *testing.T) {
	t.Parallel()
	for name, prompt := range map[string]string{"the provider refuses it": "", "none may be asked for": "none"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, b := newVendorSite(t, testpeer.Keycloak, nodeOptions{}), newBrowser(t, "ada")
			s.changeAda(func(u *testpeer.VendorUser) { u.HasNoOfflineAccess = true })
			s.patch("clients/phone", object{"skip_consent": true})
			s.newGrant(b, "web", online)
			g := s.newGrant(b, "phone", offline, "prompt", prompt)

			for range 3 {
				s.clock.pass(23 * time.Hour)
				require.Equal(t, 200, g.refresh())
				s.signIn(online)
			}
			s.clock.pass(maxUnconfirmed)
			assert.Equal(t, 400, g.refresh())
		})
	}
}

func TestAnOfflineTokenOfSomebodyElseCountsForNothing(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.OIDCProvider, nodeOptions{}), newBrowser(t, "ada")
	ada := s.newGrant(b, "web", online)
	s.vendor.addUser(t, "bea")
	delete(b.cookies, s.front.Listener.Addr().String())
	b.user = "bea"

	g := s.newGrant(b, "phone", offline)
	assert.Equal(t, ada.user(), g.user())
	s.clock.pass(maxUnconfirmed)
	assert.Equal(t, 400, g.refresh())
}

func TestCheckSaysHowLongLoginsLastAndWhy(t *testing.T) {
	t.Parallel()
	check := func(s *site) string {
		return s.admin.Await(200, "POST", "/admin/v1/identity-providers/corp/check", nil).Body
	}

	s := newVendorSite(t, testpeer.Keycloak, nodeOptions{})
	assert.Contains(t, check(s.site), "last used more than 15 minutes ago; one that gets none ends 24 hours after")
	s.signIn(offline)
	assert.Contains(t, check(s.site), "after 30 minutes without a use, so access tokens that can be refreshed last at most 15 minutes")
	assert.Contains(t, check(s.site), "the browser fetches an offline token")
	s.changeAda(func(u *testpeer.VendorUser) { u.HasNoOfflineAccess = true })
	s.signIn(offline)
	assert.Contains(t, check(s.site), "has refused the last request for an offline token")
	s.patch("identity-providers/corp", object{"recheck_after": 0, "max_unconfirmed": 0})
	assert.Contains(t, check(s.site), "never asked again, and a login has no limit")

	s = newVendorSite(t, testpeer.OIDCProvider, nodeOptions{})
	s.signIn(online)
	assert.Contains(t, check(s.site), "got no refresh token, and such a login ends 24 hours after")

	c, f := newClock(), newFront(t)
	saml := newSite(t, c, f, newOtherKeyraft(t, true, c, f), nodeOptions{})
	assert.Contains(t, check(saml), "a SAML provider cannot be asked again, so a login ends 24 hours after")
	saml.create("scim-sources", object{"name": "hr", "identity_provider": "corp"})
	assert.Contains(t, check(saml), "unless a SCIM source manages her")
}
