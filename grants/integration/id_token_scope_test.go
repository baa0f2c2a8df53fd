package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/teststate"
	"github.com/keyraft/keyraft/tokens"
)

// TestAnIDTokenGivesNoMoreThanItsLogin checks that exchanging an ID token gives no scope beyond its login's,
// even if the client skips consent or the token lists no scopes.
func TestAnIDTokenGivesNoMoreThanItsLogin(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "read"}})
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "write", Includes: []string{"read"}}})
	ask := func(token []byte, pairs ...string) (*grants.Response, error) {
		return w.requestToken("app", exchange, append([]string{"subject_token", string(token), "subject_token_type", idToken}, pairs...)...)
	}

	granted := w.login("app", "openid read offline_access")
	for name, id := range map[string][]byte{
		"the login's":   granted.ID,
		"the refresh's": must(w.requestToken("app", "refresh_token", "refresh_token", string(granted.Refresh)))(t).ID,
		"a narrowed refresh's": must(w.requestToken("app", "refresh_token", "refresh_token",
			string(w.login("app", "openid read write offline_access").Refresh), "scope", "openid read"))(t).ID,
	} {
		assert.Equal(t, "read", w.expectClaims(ask(id))["scope"], name)
		out, err := ask(id, "scope", "read write")
		w.expectError("more than "+name, out, err, oauth.InvalidScope)
	}

	c := w.expectClaims(ask(w.login("app", "openid write").ID, "scope", "read"))
	assert.Equal(t, "read", c["scope"], "what the granted scope includes")

	u := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	for name, extra := range map[string][]tokens.Claim{
		"that does not tell":          nil,
		"of a user who says it":       {{Name: "Login_Scope", JSON: []byte(`"read write"`)}},
		"with an access token's word": {{Name: "scope", JSON: []byte(`"read write"`)}},
	} {
		id := must(w.svc.Minter.AppendIDToken(t.Context(), nil, w.FSM.View(), &tokens.IDClaims{
			Tenant: "default", Subject: u.GetId(), ClientID: "app", IssuedAt: w.Now().Unix(),
			Expires: w.Now().Unix() + 60, Alg: "ES256", Extra: extra,
			ID: must(tokens.SealLogin(w.svc.Sealer, w.FSM.View(), "default", tokens.IDTokenGrant{Grant: tokens.NewGrantID(), Scope: "openid"}))(t),
		}))(t)
		assert.Nil(t, w.expectClaims(ask(id))["scope"], name)
		out, err := ask(id, "scope", "read")
		w.expectError("one "+name, out, err, oauth.InvalidScope)
	}

	assert.False(t, w.isActive(granted.ID), "an ID token is active as an access token")
}

// loginWith redeems a code for alice and the client "app", whose authorization change has adapted.
func (w *testEnv) loginWith(change func(*state.Authorization)) *grants.Response {
	w.t.Helper()
	a := w.newAuthorization("app", "openid read")
	change(a)
	v := w.FSM.View()
	c := v.Client("default", "app")
	code := must(grants.SealCode(w.svc.Sealer, v, &state.AuthorizationCode{
		Id: a.GetGrant(), ExpiresAt: w.Now().Unix() + 60, ClientCreatedAt: c.GetCreatedAt(), Epoch: v.Epoch(), Authorization: a,
	}))(w.t)
	return must(w.requestToken("app", "authorization_code", "code", code))(w.t)
}

func (w *testEnv) exchangeIDToken(login *grants.Response, pairs ...string) (*grants.Response, error) {
	return w.requestToken("app", exchange, append([]string{"subject_token", string(login.ID), "subject_token_type", idToken}, pairs...)...)
}

// forEachIDTokenExchange runs test for both kinds of tokens that an ID token yields. ask has the parameters that choose the kind.
func forEachIDTokenExchange(t *testing.T, test func(t *testing.T, w *testEnv, ask []string)) {
	const server = "https://auth.chat.example"
	for name, ask := range map[string][]string{
		"for an access token": nil, "for an ID-JAG": {"requested_token_type", string(oauth.TypeIDJAG), "audience", server},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newExchangeEnv(t)
			w.allowIDJAGs(server)
			test(t, w, ask)
		})
	}
}

func TestALoginWithLimitsIsExchangedOnlyByItsAccessToken(t *testing.T) {
	t.Parallel()
	forEachIDTokenExchange(t, func(t *testing.T, w *testEnv, ask []string) {
		w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{DetailsTypes: []string{"pay"}, IdJag: true} })
		w.updateClient("app", func(c *state.Client) { c.DetailsTypes = []string{"pay"} })
		detailed := w.loginWith(func(a *state.Authorization) { a.Details = []byte(`[{"type":"pay","max":5}]`) })
		w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Scopes = []string{"openid"} })
		asserted := must(w.requestJWTBearer(w.signAssertion(), "scope", "openid"))(t)
		byRefresh := []string{"subject_token", string(detailed.Refresh), "subject_token_type", string(oauth.TypeRefreshToken)}
		for name, login := range map[string]*grants.Response{"details": detailed, "an issuer's scopes": asserted} {
			_, err := w.exchangeIDToken(login, ask...)
			assert.ErrorContains(t, err, "only its access token", name)
		}
		if ask != nil {
			_, err := w.requestToken("app", exchange, append(byRefresh, ask...)...)
			assert.ErrorContains(t, err, "only its access token", "a refresh token")
		}
	})
}

func TestAnIDTokenKeepsTheKeyOfItsGrant(t *testing.T) {
	t.Parallel()
	forEachIDTokenExchange(t, func(t *testing.T, w *testEnv, ask []string) {
		key := testproof.New(t)
		w.useDPoPKey(key)
		asserted := must(w.requestJWTBearer(w.signAssertion(), "scope", "openid write"))(t)
		w.useDPoPKey(key)
		for _, login := range []*grants.Response{w.login("app", "openid read"), asserted} {
			for name, other := range map[string]*testproof.Key{"without a proof": nil, "with another key": testproof.New(t)} {
				w.useDPoPKey(other)
				out, err := w.exchangeIDToken(login, ask...)
				w.expectError(name, out, err, oauth.InvalidRequest)
			}
			w.useDPoPKey(key)
			assert.Equal(t, decodePayload(t, string(login.Token))["cnf"], w.expectClaims(w.exchangeIDToken(login, ask...))["cnf"])
		}
	})
}

func TestAnIDTokenKeepsTheResourcesOfItsGrant(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.updateClient("app", func(c *state.Client) { c.DefaultAudience = orders })
	login := w.loginWith(func(a *state.Authorization) { a.Resources = []string{api} })
	assert.Equal(t, api, w.expectClaims(w.exchangeIDToken(login))["aud"])
	assert.Equal(t, "read", w.expectClaims(w.exchangeIDToken(login, "resource", api))["scope"])
	out, err := w.exchangeIDToken(login, "resource", orders)
	w.expectError("the default audience", out, err, oauth.InvalidTarget)
	w.updateClient("app", func(c *state.Client) { c.Resources, c.ExchangeAudiences = nil, nil })
	out, err = w.exchangeIDToken(login)
	w.expectError("an audience that the client has lost", out, err, oauth.InvalidTarget)
}

func TestAnIDTokenGivesAnUnapprovedClientOnlyWhatTheUserSaw(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	seen := w.loginWith(func(a *state.Authorization) { a.Resources = []string{api} })
	unseen := w.loginWith(func(a *state.Authorization) { a.Resources, a.Session = []string{api}, "" })
	w.updateClient("app", func(c *state.Client) { c.Approval = &state.Approval{} })
	w.putConsent("app", "openid", "read")
	assert.Equal(t, api, w.expectClaims(w.exchangeIDToken(seen))["aud"])
	out, err := w.exchangeIDToken(unseen)
	w.expectError("a login without a browser", out, err, oauth.InvalidTarget)
}

func TestAnIDTokenThatSkippedConsentEndsWhenItsClientHasToAsk(t *testing.T) {
	t.Parallel()
	forEachIDTokenExchange(t, func(t *testing.T, w *testEnv, ask []string) {
		login := w.loginWith(func(a *state.Authorization) { a.SkippedConsent = true })
		w.putConsent("app", "openid", "read")
		must(w.exchangeIDToken(login, ask...))(t)
		w.updateClient("app", func(c *state.Client) { c.SkipConsent = false })
		out, err := w.exchangeIDToken(login, ask...)
		w.expectError("the client has to ask", out, err, oauth.InvalidGrant)
	})
}

func TestAnIDTokenEndsWithAllThatWasExchangedFromIt(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	byClient := func(id string, token []byte) error {
		client := w.FSM.View().Client("default", id)
		return w.svc.Revoker.RevokeToken(t.Context(), w.FSM.View(), client, string(token))
	}
	byTarget := func(target tokens.Target) {
		must(w.svc.Revoker.RevokeTarget(t.Context(), w.FSM.View(), "default", &target))(t)
	}

	other := w.login("app", "openid read")
	assert.ErrorIs(t, byClient("front", other.ID), oauth.UnauthorizedClient)

	for name, end := range map[string]func(token []byte, jti string){
		"by its client": func(token []byte, _ string) { assert.NoError(t, byClient("app", token)) },
		"as a token":    func(token []byte, _ string) { byTarget(tokens.Target{Token: string(token)}) },
		"as a root":     func(_ []byte, jti string) { byTarget(tokens.Target{Root: jti}) },
		"as a tree": func(_ []byte, jti string) {
			must(w.svc.Revoker.RevokeTree(t.Context(), w.FSM.View(), "default", jti))(t)
		},
	} {
		login := w.login("app", "openid read")
		first := must(w.exchangeIDToken(login))(t)
		second := must(w.requestExchange("app", string(first.Token)))(t)
		claims := decodePayload(t, string(login.ID))

		end(login.ID, claims["jti"].(string))
		assert.False(t, w.isActive(first.Token), name)
		assert.False(t, w.isActive(second.Token), name)
		assert.True(t, w.isActive(login.Token), "%s: the access token of the login", name)

		out, err := w.exchangeIDToken(login)
		w.expectError(name, out, err, oauth.InvalidRequest)
	}

	w.expectClaims(w.exchangeIDToken(other))
}

// TestIDTokenNeedsItsOwnSealedLogin checks that an ID token is not exchanged if its jti was not sealed for
// the tenant.
func TestIDTokenNeedsItsOwnSealedLogin(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	v, grant := w.FSM.View(), tokens.IDTokenGrant{Grant: tokens.NewGrantID(), Scope: "read"}
	exchangeWith := func(jti string) (*grants.Response, error) {
		id := must(w.svc.Minter.AppendIDToken(t.Context(), nil, v, &tokens.IDClaims{
			Tenant: "default", Subject: "u1", ClientID: "app", IssuedAt: w.Now().Unix(), Expires: w.Now().Unix() + 60, Alg: "ES256", ID: jti,
		}))(t)
		return w.requestToken("app", exchange, "subject_token", string(id), "subject_token_type", idToken)
	}
	c := w.expectClaims(exchangeWith(must(tokens.SealLogin(w.svc.Sealer, v, "default", grant))(t)))
	assert.Equal(t, "read", c["scope"])
	for _, jti := range []string{"", "plain", must(tokens.SealLogin(w.svc.Sealer, v, "other", grant))(t)} {
		_, err := exchangeWith(jti)
		assert.Error(t, err, "an ID token with the jti %q was exchanged", jti)
	}
}
