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

func TestARecheckEndsALoginThatNoLongerMeetsBoundClaims(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*testpeer.VendorUser){
		"another value": func(u *testpeer.VendorUser) { u.Userinfo = object{"unit": "alumni"} },
		"no value":      func(u *testpeer.VendorUser) { u.Userinfo = nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newVendorSite(t, testpeer.Okta, nodeOptions{})
			s.patch("identity-providers/corp", object{"bound_claims": object{"unit": []string{"staff"}, "acr": []string{"strong"}}})
			s.changeAda(func(u *testpeer.VendorUser) { u.Userinfo = object{"unit": "staff", "acr": "strong"} })
			g := s.signIn(offline)

			s.changeAda(func(u *testpeer.VendorUser) { u.Userinfo = object{"unit": "staff"} })
			s.clock.pass(recheckAfter)
			require.Equal(t, 200, g.refresh(), "how she has signed in need not be repeated")

			s.changeAda(leave)
			s.clock.pass(recheckAfter)
			assert.Equal(t, 400, g.refresh())
			assert.False(t, g.isActive())
			assert.True(t, s.isEnabled(g.user()))
		})
	}
}

func TestARecheckWithoutTheGroupsConfirmsNothingAndKeepsTheRoles(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Entra, nodeOptions{})
	g := s.signIn(offline)
	s.changeAda(func(u *testpeer.VendorUser) {
		u.Groups = nil
		u.Claims = object{"_claim_names": object{"groups": "src1"}}
	})

	s.clock.pass(recheckAfter)
	require.Equal(t, 200, g.refresh())
	assert.True(t, g.mayApprove())
	assert.Equal(t, 5*time.Minute, g.lifetime())

	s.clock.pass(maxUnconfirmed)
	form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {g.tokens.Field("refresh_token")}}
	assert.Equal(t, "temporarily_unavailable", s.clients["web"].Expect(503, "POST", "/oauth2/token", form).Field("error"))
}

func TestASessionCountsOnlyAtItsProvidersClients(t *testing.T) {
	t.Parallel()
	s, b := newVendorSite(t, testpeer.Okta, nodeOptions{}), newBrowser(t, "ada")
	s.newGrant(b, "wiki", online)
	s.newGrant(b, "web", online)

	s.patch("identity-providers/corp", object{"clients": []string{"web"}})
	assert.Equal(t, "login_required", s.authorize(b, "wiki", online, "prompt", "none").Get("error"))
	assert.NotNil(t, s.tryGrant(b, "web", online, "prompt", "none"))

	s.patch("identity-providers/corp", object{"clients": []string{"web", "wiki"}})
	assert.NotNil(t, s.tryGrant(b, "wiki", online, "prompt", "none"))
}

func TestKeyraftsOwnPagesOfferAProviderToItsDevices(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	s.create("clients", object{"client_id": "tv", "grant_types": []oauth.GrantType{oauth.GrantDeviceCode}})
	account, err := url.Parse(s.url + "/account")
	require.NoError(t, err)

	for client, isOffered := range map[string]bool{"tv": true, oauth.PortalClient: true, "web": false} {
		s.patch("identity-providers/corp", object{"clients": []string{client}})
		page := newBrowser(t, "ada").send(&navigation{to: account})
		assert.Equal(t, isOffered, providerButton.MatchString(page.Text), client)
	}
}

func TestLoginsShareAConnectionToTheirProviderAndOutliveIt(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	const logins = 4
	for range logins {
		s.signIn(online)
	}

	connections := 0
	for range s.front.redeemers.Range {
		connections++
	}
	assert.Positive(t, connections)
	assert.Less(t, connections, logins)

	s.front.CloseClientConnections()
	assert.True(t, s.signIn(online).isActive())
}
