package api

import (
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

const twoFactors = "urn:keyraft:acr:2fa"

// newNamedFixture starts a node whose client "web" names the provider "corp", and needs no consent.
func newNamedFixture(t *testing.T, members object) *brokerFixture {
	t.Helper()
	all := object{"forward_parameters": []string{"org"}, "claim_mapping": []object{{"remote": "org", "local": "org"}}}
	maps.Copy(all, members)
	f := newBrokerFixture(t, newFixture(t), all)
	f.patch("clients/web", 200, `{"identity_provider":"corp","skip_consent":true,"id_token_claims":["org"]}`)
	return f
}

// requestAtCorp returns the request with which a page has sent the browser to the provider.
func (f *brokerFixture) requestAtCorp(away *testbrowser.Page) url.Values {
	f.t.Helper()
	requirePrefix(f.t, f.issuer+"/authorize", away.Redirect(f.t))
	return away.ExternalURL.Query()
}

// answer lets the provider sign in somebody with these claims, and returns the page that follows.
func (f *brokerFixture) answer(away *testbrowser.Page, claims object) *testbrowser.Page {
	f.t.Helper()
	request := f.requestAtCorp(away)
	all := object{"iss": f.issuer, "aud": "keyraft", "azp": nil, "sub": "ada", "nonce": request.Get("nonce")}
	maps.Copy(all, claims)
	f.locked(func() {
		f.idTokens[request.Get("nonce")] = f.corp.Token("k1", all)
	})
	return f.comeBack(url.Values{"state": {request.Get("state")}, "code": {request.Get("nonce")}})
}

func (f *brokerFixture) tokensAfter(page *testbrowser.Page) object {
	f.t.Helper()
	answer := callbackParams(f.t, page)
	require.Empty(f.t, answer.Get("error"), answer.Get("error_description"))
	return f.redeem(200, answer.Get("code"))
}

func (f *brokerFixture) expectError(code string, page *testbrowser.Page) (description string) {
	f.t.Helper()
	answer := callbackParams(f.t, page)
	assert.Equal(f.t, code, answer.Get("error"), answer.Get("error_description"))
	assert.Equal(f.t, "s&t", answer.Get("state"))
	assert.Equal(f.t, f.fixture.issuer, answer.Get("iss"))
	assert.Empty(f.t, answer.Get("code"))
	return answer.Get("error_description")
}

func (f *brokerFixture) refreshed(tokens object) object {
	f.t.Helper()
	return idTokenClaims(f.t, f.webToken(200, "grant_type", "refresh_token", "refresh_token", text(tokens, "refresh_token")))
}

func TestANamedProviderIsAskedAtEveryAuthorizationWithTheHints(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	hints := []string{"login_hint", "ada", "ui_locales", "de en", "acr_values", "gold", "max_age", "600", "org", "a&b", "prompt", "consent"}
	away := f.Open(t, authorizePath(append(hints, "other", "x", "keyraft_client_id", "forged")...))
	request := f.requestAtCorp(away)
	for name := range newForm(hints...) {
		assert.Equal(t, newForm(hints...)[name], request[name], name)
	}
	assert.Equal(t, "web", request.Get("keyraft_client_id"))
	assert.NotContains(t, request, "other")
	f.tokensAfter(f.answer(away, object{"auth_time": time.Now().Unix()}))

	f.requestAtCorp(f.Open(t, authorizePath()))
	silent := f.Open(t, authorizePath("prompt", "none"))
	assert.Equal(t, "none", f.requestAtCorp(silent).Get("prompt"))
	f.tokensAfter(f.answer(silent, nil))

	pushed := f.AsClient("web", f.secret).Expect(201, "POST", "/oauth2/par", authorizeForm("org", "pushed")).Field("request_uri")
	away = f.Open(t, "/oauth2/authorize?"+newForm("client_id", "web", "request_uri", pushed, "org", "beside it").Encode())
	assert.Equal(t, "pushed", f.requestAtCorp(away).Get("org"))
	f.tokensAfter(f.answer(away, nil))

	f.expectError("invalid_request", f.Open(t, authorizePath("org", strings.Repeat("x", 2000))))
}

func TestANamedProvidersRefusalReachesTheApplication(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, object{"bound_claims": object{"org": []string{"a"}}})
	refuse := func(code string) *testbrowser.Page {
		request := f.requestAtCorp(f.Open(t, authorizePath()))
		return f.comeBack(newForm("state", request.Get("state"), "error", code, "error_description", "too risky"))
	}
	for _, code := range []string{"access_denied", "login_required", "interaction_required", "consent_required"} {
		assert.Equal(t, "too risky", f.expectError(code, refuse(code)))
	}
	f.expectError("temporarily_unavailable", refuse("server_error"))
	f.expectError("access_denied", refuse("invalid_client"))

	f.expectError("access_denied", f.answer(f.Open(t, authorizePath()), object{"org": "b"}))
	f.expectError("access_denied", f.answer(f.Open(t, authorizePath()), object{"org": "a", "nonce": "of another login"}))
	f.expectError("login_required", f.answer(f.Open(t, authorizePath("prompt", "login")), object{"org": "a", "auth_time": 1000}))

	tokens := f.tokensAfter(f.answer(f.Open(t, authorizePath()), object{"org": "a"}))
	f.locked(func() { f.userinfo = 404 })
	hinted := f.Open(t, authorizePath("id_token_hint", text(tokens, "id_token")))
	f.expectError("login_required", f.answer(hinted, object{"org": "a", "sub": "somebody else"}))
}

func TestTwoTabsKeepTheirOwnOrganisations(t *testing.T) {
	t.Parallel()
	for _, needsConsent := range []bool{false, true} {
		f := newNamedFixture(t, nil)
		finish := f.tokensAfter
		if needsConsent {
			f.patch("clients/web", 200, `{"skip_consent":false}`)
			finish = func(page *testbrowser.Page) object { return f.tokensAfter(f.SubmitForm(t, page, "decision", "allow")) }
		}

		first, second := f.Open(t, authorizePath("org", "a")), f.Open(t, authorizePath("org", "b"))
		second = f.answer(second, object{"org": "b"})
		first = f.answer(first, object{"org": "a"})
		ofB, ofA := finish(second), finish(first)

		assert.Equal(t, "a", idTokenClaims(t, ofA)["org"])
		assert.Equal(t, "b", idTokenClaims(t, ofB)["org"])
		assert.Equal(t, "a", f.refreshed(ofA)["org"])
		assert.Equal(t, "b", f.refreshed(ofB)["org"])
	}
}

func TestAnOvertakenLoginAsksTheNamedProviderAgain(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	first := f.Open(t, authorizePath("org", "a"))
	f.tokensAfter(f.answer(f.Open(t, authorizePath()), object{"name": "Ada King"}))

	again := f.answer(first, object{"name": "Ada Byron"})
	assert.Equal(t, "a", f.requestAtCorp(again).Get("org"))
	f.tokensAfter(f.answer(again, object{"name": "Ada King"}))
}

func TestNoOtherDoorOpensAClientThatNamesItsProvider(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	f.create("identity-providers", object{"name": "other", "issuer": "https://other.example", "client_id": "x"})
	expectAccountPage(t, f.openAccount(f.Browser))
	f.requestAtCorp(f.Open(t, authorizePath("prompt", "none", "identity_provider", "other")))

	f.patch("clients/web", 200, `{"skip_consent":false}`)
	consent := f.answer(f.Open(t, authorizePath()), nil)
	expectConsentPage(t, consent)
	consent.Forms[0].Action = "/login"
	f.requestAtCorp(f.signIn(consent))

	f.patch("tenants/default", 200, `{"grant_types":["authorization_code","password"]}`)
	f.patch("clients/web", 200, `{"grant_types":["authorization_code","password"],"skip_consent":true}`)
	assert.Contains(t, f.passwordLogin(400, "alice", phrase, "openid")["error_description"], "identity_provider")
}

func TestAClientWhoseProviderIsGoneGetsAnError(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	const corp = "/admin/v1/identity-providers/corp"
	underWay := f.Open(t, authorizePath())
	f.Expect(200, "PATCH", corp+"?cut_off_accounts=true", object{"enabled": false})
	assert.Contains(t, f.expectError("temporarily_unavailable", f.answer(underWay, nil)), "corp is disabled")

	f.Expect(204, "DELETE", corp, nil)
	assert.Contains(t, f.expectError("temporarily_unavailable", f.Open(t, authorizePath())), "corp was deleted")
	f.patch("clients/web", 200, `{"client_name":"Shop"}`)
	f.undelete(corp)
	f.tokensAfter(f.answer(f.Open(t, authorizePath()), nil))

	f.create("identity-providers", object{"name": "down", "issuer": f.issuer + "/nothing", "client_id": "x"})
	f.patch("clients/web", 200, `{"identity_provider":"down"}`)
	f.expectError("temporarily_unavailable", f.Open(t, authorizePath()))
}

func TestSettingsOfANamedProviderAreChecked(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	f.expectSaying(400, "PATCH", "/admin/v1/clients/web", `{"identity_provider":"crop"}`, "create it first")
	f.create("identity-providers", object{"name": "few", "issuer": "https://few.example", "client_id": "x", "clients": []string{"tv"}})
	f.expectSaying(400, "PATCH", "/admin/v1/clients/web", `{"identity_provider":"few"}`, "only for other clients")
	for _, change := range []string{`{"forward_parameters":["redirect_uri"]}`, `{"forward_parameters":["a b"]}`, `{"second_factor_acr":[""]}`} {
		f.patch("identity-providers/corp", 400, change)
	}

	old := newBrokerFixture(t, newLevel2Fixture(t), nil)
	assert.Contains(t, old.Send("PATCH", "/admin/v1/clients/web", `{"identity_provider":"corp"}`).Body, "level")
}

func TestApplyCreatesAProviderBeforeTheClientThatNamesIt(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const files = "kind: Client\nname: shop\nspec: {identity_provider: corp}\n---\nkind: IdentityProvider\nname: corp\n" +
		"spec: {issuer: 'https://corp.example', client_id: x, keep_subjects: true, forward_parameters: [org], second_factor_amr: [mfa]}\n"
	result := s.applyFolder()(files)
	assert.Equal(t, "corp", s.Expect(200, "GET", "/admin/v1/clients/shop", nil).Field("identity_provider"), "%+v", result)
	exported := s.expectCLI(0, "export")
	for _, member := range []string{"identity_provider: corp", "keep_subjects: true", "forward_parameters:", "second_factor_amr:"} {
		assert.Contains(t, exported, member)
	}
}

func TestAHintChoosesAProvider(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, node *fixture) {
		f := newBrokerFixture(t, node, nil)
		assert.True(t, asksPassword(f.Open(t, authorizePath("kc_idp_hint", "nobody"))))
		expectAccountPage(t, f.openAccount(f.Browser))
		f.requestAtCorp(f.Open(t, authorizePath("kc_idp_hint", "corp")))

		consent := f.answer(f.Open(t, authorizePath("identity_provider", "corp")), nil)
		f.tokensAfter(f.SubmitForm(t, consent, "decision", "allow"))
		f.tokensAfter(f.Open(t, authorizePath("identity_provider", "corp")))
	})
}

func TestAProvidersSecondFactorCountsAsItsRecordSays(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	signIn := func(claims object, pairs ...string) *testbrowser.Page {
		return f.answer(f.Open(t, authorizePath(pairs...)), claims)
	}
	strong := object{"acr": twoFactors, "amr": []string{"mfa"}}
	assert.Equal(t, "urn:keyraft:acr:1fa", idTokenClaims(t, f.tokensAfter(signIn(strong)))["acr"], "nothing is mapped")
	f.expectError("unmet_authentication_requirements", signIn(strong, "acr_values", twoFactors))

	f.patch("identity-providers/corp", 200, `{"second_factor_acr":["gold"],"second_factor_amr":["hwk"]}`)
	away := f.Open(t, authorizePath("acr_values", twoFactors))
	assert.Equal(t, "gold", f.requestAtCorp(away).Get("acr_values"))
	at := time.Now().Unix() - 500
	byACR := f.tokensAfter(f.answer(away, object{"acr": "gold", "auth_time": at}))
	claims := idTokenClaims(t, byACR)
	assert.Equal(t, twoFactors, claims["acr"])
	assert.Equal(t, []any{"ext", "mfa"}, claims["amr"])
	assert.InDelta(t, at, claims["auth_time"], 60)
	f.expectError("unmet_authentication_requirements", signIn(object{"acr": "silver"}, "acr_values", twoFactors))

	byAMR := f.tokensAfter(signIn(object{"amr": []string{"pwd", "hwk"}}))
	f.patch("identity-providers/corp", 200, `{"second_factor_acr":null}`)
	assert.Equal(t, "urn:keyraft:acr:1fa", f.refreshed(byACR)["acr"], "its value no longer counts")
	assert.Equal(t, twoFactors, f.refreshed(byAMR)["acr"])
}

func TestAStepUpGoesToTheProviderThatMapsASecondFactor(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), object{"second_factor_acr": []string{"gold"}})
	f.tokensAfter(f.SubmitForm(t, f.signInAtCorp(nil), "decision", "allow"))

	f.expectError("unmet_authentication_requirements", f.answer(f.Open(t, authorizePath("acr_values", twoFactors)), nil))
	away := f.Open(t, authorizePath("acr_values", twoFactors))
	assert.Equal(t, "gold", f.requestAtCorp(away).Get("acr_values"))
	assert.Equal(t, twoFactors, idTokenClaims(t, f.tokensAfter(f.answer(away, object{"acr": "gold"})))["acr"])
}

func TestAnAccountsOwnSecondFactorFollowsTheNamedProvider(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	_, _, codes := f.enrollFactors()
	f.link(204, f.userID("alice"), "ada")
	f.Browser = f.newBrowser()

	f.expectError("interaction_required", f.answer(f.Open(t, authorizePath("prompt", "none")), nil))
	factor := f.answer(f.Open(t, authorizePath()), nil)
	assert.Equal(t, twoFactors, idTokenClaims(t, f.tokensAfter(f.SubmitForm(t, factor, "code", codes[0])))["acr"])
}

func TestALogoutGoesStraightToTheNamedProvider(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, nil)
	tokens := f.tokensAfter(f.answer(f.Open(t, authorizePath()), nil))
	params := newForm("id_token_hint", text(tokens, "id_token"), "post_logout_redirect_uri", "https://app.example/bye")
	logout := "/oauth2/logout?" + params.Encode()

	for range 2 { // the second finds no session here, but the provider may have one
		away := f.Open(t, logout)
		requirePrefix(t, f.issuer+"/logout", away.Redirect(t))
		assert.False(t, f.isActiveToken(text(tokens, "access_token")))
		assert.Equal(t, "https://app.example/bye", f.Open(t, "/login/left?state="+away.ExternalURL.Query().Get("state")).Redirect(t))
	}
}

func TestDevicesAndCIBAAskTheNamedProvider(t *testing.T) {
	t.Parallel()
	p := newDeviceFixture(t)
	f := newBrokerFixture(t, p.fixture, nil)
	f.patch("clients/tv", 200, `{"identity_provider":"corp"}`)
	f.patch("clients/bank", 200, `{"identity_provider":"corp"}`)

	device, _, complete := p.beginDeviceFlow()
	away := f.answer(f.SubmitForm(t, f.Open(t, complete)), nil) // the first login only allows her to look the code up
	assert.Equal(t, "tv", f.requestAtCorp(away).Get("keyraft_client_id"))
	assert.Empty(t, f.requestAtCorp(away).Get("prompt"))
	f.SubmitForm(t, f.answer(away, nil), "decision", "allow")
	assert.Equal(t, f.userID("corp/ada"), subjectOf(t, p.poll(device, 200)))

	bank := f.AsClient("bank", p.bank)
	id := bank.Await(200, "POST", "/oauth2/bc-authorize", newForm("scope", "openid", "login_hint", "corp/ada")).Field("auth_req_id")
	onward := f.SubmitForm(t, f.Open(t, "/requests"), "decision", "allow")
	to, err := url.Parse(strings.TrimPrefix(onward.Header.Get("Refresh"), "0; url="))
	require.NoError(t, err)
	assert.Equal(t, "bank", to.Query().Get("keyraft_client_id"))
	f.SubmitForm(t, f.answer(&testbrowser.Page{Status: 303, ExternalURL: to}, nil), "decision", "allow")
	bank.Await(200, "POST", "/oauth2/token", newForm("grant_type", "urn:openid:params:grant-type:ciba", "auth_req_id", id))
}

func TestAClientCanNameASAMLProvider(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "saml", object{"second_factor_acr": []string{"https://refeds.org/profile/mfa"}})
	p.patch("clients/web", 200, `{"identity_provider":"corp","skip_consent":true}`)
	visit := func(pairs ...string) *testbrowser.Page {
		away := p.Open(t, authorizePath(pairs...))
		requirePrefix(t, p.idp.issuer, away.Redirect(t))
		return p.idp.Open(t, away.ExternalURL.RequestURI())
	}

	assert.Equal(t, "login_required", callbackParams(t, p.returnFromProvider(visit("prompt", "none"))).Get("error"))
	p.redeem(200, callbackParams(t, p.returnFromProvider(p.idp.signIn(visit()))).Get("code"))
	p.redeem(200, callbackParams(t, p.returnFromProvider(visit("prompt", "none"))).Get("code"))

	refused := callbackParams(t, p.returnFromProvider(visit("prompt", "none", "acr_values", twoFactors)))
	assert.NotEmpty(t, refused.Get("error"), "the provider was not asked for a second factor")
	p.idp.Browser = p.idp.newBrowser()
	p.idp.enrollFactors()
	tokens := p.redeem(200, callbackParams(t, p.returnFromProvider(visit("acr_values", twoFactors))).Get("code"))
	assert.Equal(t, twoFactors, idTokenClaims(t, tokens)["acr"])
}
