package api

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func (f *signalFixture) refuseRefreshes(code, description string) {
	f.corp.Change(func(s *testpeer.ProviderState) {
		s.Refusal = map[string]string{"error": code, "error_description": description}
	})
}

// refreshUntilAsked refreshes a grant, which must succeed, until that has made the node ask the provider.
func (f *signalFixture) refreshUntilAsked(grant object) {
	f.t.Helper()
	before := f.corp.State().Refreshes
	testwait.Until(f.t, "a recheck", func() bool {
		require.Equal(f.t, 200, f.refreshStatus(grant))
		return f.corp.State().Refreshes > before
	})
}

func TestANewProviderConfirmsItsLoginsAndAnEarlierOneStaysAsItWas(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	expect := func(recheck, unconfirmed int) {
		t.Helper()
		got := p.Expect(200, "GET", "/admin/v1/"+corpProvider, nil).JSON
		assert.EqualValues(t, recheck, got["recheck_after"])
		assert.EqualValues(t, unconfirmed, got["max_unconfirmed"])
	}
	expect(15*60, 24*3600)

	p.storeProvider("corp", func(p *state.IdentityProvider) { p.RecheckAfter, p.MaxUnconfirmed = 0, 0 })
	p.patch(corpProvider, 200, `{"display_name":"Corp"}`)
	expect(0, 0)

	p.patch(corpProvider, 200, `{"recheck_after":null,"max_unconfirmed":null}`) // as the portal clears them
	expect(15*60, 24*3600)
}

func TestAUserWhomHerProviderRefusesStopsRefreshing(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "signals": nil})
	online, offline := f.loginAtCorp(nil)
	f.refreshUntilAsked(offline)

	f.refuseRefreshes("invalid_grant", "User disabled")
	testwait.Until(t, "a refusal", func() bool { return f.refreshStatus(offline) == 400 })
	f.expectLive(false, online)
}

func TestRefreshesSucceedWhileTheProviderCannotTell(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "signals": nil})
	_, offline := f.loginAtCorp(nil)

	f.refuseRefreshes("invalid_client", "")
	f.refreshUntilAsked(offline)
	f.refreshUntilAsked(offline)

	f.setDown("/token")
	testwait.Until(t, "a failed recheck", func() bool {
		require.Equal(t, 200, f.refreshStatus(offline))
		return strings.Contains(f.Send("POST", "/admin/v1/"+corpProvider+"/check", nil).Body, "answers 503")
	})

	f.setDown("")
	f.refuseRefreshes("invalid_grant", "User disabled")
	testwait.Until(t, "a refusal", func() bool { return f.refreshStatus(offline) == 400 })
}

func TestALoginWithoutARefreshTokenLastsUntilItIsOverdue(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"oidc", "saml"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			p := newFederationFixture(t, kind, nil)
			consent := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath("scope", "openid offline_access", "prompt", "consent"))))
			grant := p.redeem(200, callbackParams(t, p.SubmitForm(t, consent, "decision", "allow")).Get("code"))
			f := &signalFixture{gatewayFixture: &gatewayFixture{fixture: p.fixture}}
			require.Equal(t, 200, f.refreshStatus(grant))

			p.patch(corpProvider, 200, `{"max_unconfirmed":1}`)
			testwait.Until(t, "its end", func() bool { return f.refreshStatus(grant) == 400 })
		})
	}
}

func TestAskingForARefreshTokenFailsNoLogin(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	f.corp.Change(func(s *testpeer.ProviderState) { s.Scopes = []string{"openid", "offline_access"} })
	f.patch(corpProvider, 200, `{"display_name":"Corp"}`)
	refuseAtOnce := func(code, description string) func(url.Values) string {
		return func(asked url.Values) string {
			return "/login/callback/corp?" + url.Values{"state": asked["state"], "error": {code}, "error_description": {description}}.Encode()
		}
	}

	for name, refuse := range map[string]func(url.Values) string{
		"an unknown scope": refuseAtOnce("invalid_scope", ""),
		"a policy":         refuseAtOnce("access_denied", "Policy evaluation failed for this request"),
		"the code": func(asked url.Values) string {
			f.corp.Change(func(s *testpeer.ProviderState) { s.CodeRefusal = map[string]string{"error": "not_allowed"} })
			return f.corp.Authorize(asked, nil)
		},
	} {
		f.Browser = f.newBrowser()
		asked := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
		require.Equal(t, "openid profile email offline_access", asked.Get("scope"))

		asked = f.Open(t, refuse(asked)).RedirectQuery(t)
		require.Equal(t, "openid profile email", asked.Get("scope"), name)
		f.Open(t, f.corp.Authorize(asked, nil))
		assert.NotEmpty(t, f.Cookies["keyraft-session"], name)
	}

	f.Browser = f.newBrowser()
	asked := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
	assert.True(t, asksPassword(f.Open(t, refuseAtOnce("access_denied", "")(asked))), "she has cancelled")

	f.corp.Change(func(s *testpeer.ProviderState) { s.ErrorPageFor = "offline_access" })
	f.patch(corpProvider, 200, `{"display_name":"Corp Inc."}`)
	asked = f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
	assert.Equal(t, "openid profile email", asked.Get("scope"), "nobody would return from its error page")
}
