package logins

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// vendorSite is a site whose provider is a stand-in with the user ada.
type vendorSite struct {
	*site
	vendor standIn
}

func newVendorSite(t *testing.T, habits testpeer.Habits, opts nodeOptions) *vendorSite {
	t.Helper()
	c, f := newClock(), newFront(t)
	vendor := newStandIn(t, habits, c, f)
	vendor.addUser(t, "ada")
	return &vendorSite{newSite(t, c, f, vendor, opts), vendor}
}

func (s *vendorSite) changeAda(change func(*testpeer.VendorUser)) { s.vendor.ChangeUser("ada", change) }

// signIn returns a grant of ada from a new browser.
func (s *vendorSite) signIn(scope string) *grant {
	s.t.Helper()
	return s.newGrant(newBrowser(s.t, "ada"), "web", scope)
}

// mapClaims copies the provider's claims org and tier into all tokens and to userinfo, and org as shown to introspection.
func (s *site) mapClaims() {
	mapping := []object{{"remote": "org", "local": "org"}, {"remote": "tier", "local": "tier"}}
	s.patch("identity-providers/corp", object{"claim_mapping": mapping})
	everywhere := []string{"access_token", "id_token", "userinfo"}
	s.patch("tenants/default", object{"claim_rules": []object{
		{"claim": "org", "source": "attribute:org", "targets": everywhere},
		{"claim": "tier", "source": "attribute:tier", "targets": everywhere},
		{"claim": "shown", "source": "attribute:org", "targets": []string{"introspection"}},
	}})
}

func (s *vendorSite) signInTo(org any) *grant {
	s.changeAda(func(u *testpeer.VendorUser) { u.LoginClaims = object{"org": org} })
	return s.signIn(offline)
}

// orgsOf returns the claim org as each way to read it gives it.
func (s *site) orgsOf(g *grant) []any {
	exchange := func(token string, kind oauth.TokenType) any {
		exchanged := &grant{site: s, tokens: s.clients["web"].Await(200, "POST", "/oauth2/token", url.Values{
			"grant_type": {string(oauth.GrantTokenExchange)}, "subject_token": {g.tokens.Field(token)}, "subject_token_type": {string(kind)},
		})}
		return exchanged.claims("access_token")["org"]
	}
	userinfo := s.admin.As("Bearer "+g.tokens.Field("access_token")).Expect(200, "GET", "/oauth2/userinfo", nil).JSON
	return []any{
		g.claims("access_token")["org"], g.claims("id_token")["org"], userinfo["org"], g.introspect()["shown"],
		exchange("access_token", oauth.TypeAccessToken), exchange("id_token", oauth.TypeIDToken),
	}
}

func (s *site) allowExchange() {
	s.patch("clients/web", object{"grant_types": []string{"authorization_code", "refresh_token", string(oauth.GrantTokenExchange)}})
}

func TestEachLoginKeepsItsOwnClaims(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Entra, nodeOptions{})
	s.mapClaims()
	s.allowExchange()
	grants := map[any]*grant{"a": s.signInTo("a"), nil: s.signInTo(nil), "b": s.signInTo("b")}

	for _, wait := range []time.Duration{0, recheckAfter} {
		s.clock.pass(wait)
		for org, g := range grants {
			require.Equal(t, 200, g.refresh())
			assert.Equal(t, []any{org, org, org, org, org, org}, s.orgsOf(g))
		}
	}
	account := s.admin.Expect(200, "GET", "/admin/v1/users/"+grants["a"].user(), nil).JSON
	assert.Equal(t, object{"org": "b"}, account["claims"], "the account shows the latest login")
	assert.NotContains(t, grants["a"].introspect(), "derived_from")
}

func TestEachSAMLLoginKeepsItsOwnClaims(t *testing.T) {
	t.Parallel()
	c, f := newClock(), newFront(t)
	other := newOtherKeyraft(t, true, c, f)
	s := newSite(t, c, f, other, nodeOptions{})
	s.mapClaims()
	s.patch("identity-providers/corp", object{"claim_mapping": []object{{"remote": "given_name", "local": "org"}}})
	other.addUser(t, "ada")

	grants := map[string]*grant{}
	for _, org := range []string{"a", "b"} {
		other.patch("users/"+other.ids["ada"], object{"given_name": org})
		grants[org] = s.newGrant(newBrowser(t, "ada"), "web", offline)
	}
	for org, g := range grants {
		require.Equal(t, 200, g.refresh())
		assert.Equal(t, org, g.claims("access_token")["org"])
	}
}

func TestARecheckReplacesClaimsInFourWrites(t *testing.T) {
	t.Parallel()
	for name, set := range map[string]func(*testpeer.VendorUser, object){
		"ID token": func(u *testpeer.VendorUser, claims object) { u.Claims = claims },
		"userinfo": func(u *testpeer.VendorUser, claims object) { u.Userinfo = claims },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newVendorSite(t, testpeer.Okta, nodeOptions{})
			s.mapClaims()
			s.changeAda(func(u *testpeer.VendorUser) { set(u, object{"tier": "gold"}) })
			g := s.signIn(offline)
			before := g.claims("id_token")

			s.changeAda(func(u *testpeer.VendorUser) { set(u, object{"tier": "free"}) })
			s.takeWrites(t.Context())
			require.Equal(t, 200, g.refresh())
			assert.Equal(t, "gold", g.claims("access_token")["tier"])
			assert.Equal(t, []command.Kind{command.KindRotateRefresh, command.KindConfirmRefresh}, s.takeWrites(t.Context()))

			s.clock.pass(recheckAfter)
			require.Equal(t, 200, g.refresh())
			assert.Equal(t, "free", g.claims("access_token")["tier"])
			assert.Equal(t, []command.Kind{
				command.KindRotateRefresh, command.KindRecheckProviderLogin, command.KindRecheckProviderLogin, command.KindConfirmRefresh,
			}, s.takeWrites(t.Context()))
			for _, claim := range []string{"auth_time", "acr", "amr"} {
				assert.Equal(t, before[claim], g.claims("id_token")[claim], claim)
			}

			s.changeAda(func(u *testpeer.VendorUser) { set(u, nil) })
			s.clock.pass(recheckAfter)
			require.Equal(t, 200, g.refresh())
			assert.NotContains(t, g.claims("access_token"), "tier")
		})
	}
}

func TestARecheckGivesNoRole(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	g := s.signIn(offline)
	for _, groups := range [][]string{nil, {"approvers"}} {
		s.changeAda(func(u *testpeer.VendorUser) { u.Groups = groups })
		s.clock.pass(recheckAfter)
		require.Equal(t, 200, g.refresh())
		assert.False(t, g.mayApprove())
	}
}

func TestALoginFromFeatureLevel2GetsItsClaimsAtItsNextRecheck(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Entra, nodeOptions{level: 2})
	s.mapClaims()
	first := s.signInTo("a")
	s.signInTo("b")
	s.clock.pass(recheckAfter)
	require.Equal(t, 200, first.refresh())
	assert.Equal(t, "b", first.claims("access_token")["org"], "that of the account")

	s.raw.MustPropose(t, &command.SetFeatureLevel{Level: 3})
	s.clock.pass(recheckAfter)
	require.Equal(t, 200, first.refresh())
	assert.Equal(t, "a", first.claims("access_token")["org"])
}

func TestARecheckKeepsAMappedAddressWhoseProofIsInUserinfo(t *testing.T) {
	t.Parallel()
	s := newVendorSite(t, testpeer.Okta, nodeOptions{})
	s.mapClaims()
	s.patch("identity-providers/corp", object{"claim_mapping": []object{{"remote": "email", "local": "org"}}})
	s.changeAda(func(u *testpeer.VendorUser) {
		u.Claims = object{"email": "ada@corp.example"}
		u.Userinfo = object{"email": "ada@corp.example", "email_verified": true}
	})
	g := s.signIn(offline)
	s.clock.pass(recheckAfter)
	require.Equal(t, 200, g.refresh())
	assert.Equal(t, "ada@corp.example", g.claims("access_token")["org"])
}
