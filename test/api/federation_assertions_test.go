package api

import (
	"crypto/rand"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

const wholeLogin = "openid offline_access read"

func nativeClient(id string) object {
	return object{
		"client_id": id, "token_endpoint_auth_method": "none", "grant_types": []string{"authorization_code", "refresh_token"},
		"redirect_uris": []string{callback}, "scope": "openid profile offline_access read write",
	}
}

// loginJWT returns corp's assertion that bob has signed in to the client phone a month ago.
func loginJWT(corp *testpeer.Provider, issuer string, changes object) string {
	now := time.Now().Unix()
	claims := object{
		"typ": "login-assertion+jwt", "aud": issuer, "client_id": "phone", "azp": nil, "scp": nil,
		"iat": now, "exp": now + 300, "auth_time": now - 30*86_400,
	}
	for name, value := range changes {
		claims[name] = value
	}
	return corp.Token("k1", claims)
}

// loginSAML is loginJWT in SAML.
func loginSAML(t *testing.T, idp *testsaml.Server, issuer string, change func(*saml.Grant)) string {
	g := idp.NewGrant(issuer, "")
	g.Recipient = issuer + "/oauth2/token"
	g.Attributes = []saml.Attribute{{Name: "keyraft_login_client", Values: []string{"phone"}}, {Name: "org", Values: []string{"a"}}}
	if change != nil {
		change(g)
	}
	return idp.EncodeResponse(t, g)
}

func assertedForm(client, assertion string, pairs ...string) url.Values {
	grant := oauth.GrantSAML2Bearer
	if strings.Count(assertion, ".") == 2 {
		grant = oauth.GrantJWTBearer
	}
	form := newForm("grant_type", string(grant), "client_id", client, "assertion", assertion, "scope", wholeLogin)
	for name, values := range newForm(pairs...) {
		form[name] = values
	}
	return form
}

// assertingFixture is a node with a gateway, and a provider whose assertions the public client phone may present.
type assertingFixture struct{ *signalFixture }

func newAssertingFixture(t *testing.T, members object) assertingFixture {
	f := assertingFixture{newSignalFixture(t, testproof.WithChanges(object{
		"assertion_clients": []string{"phone"}, "claim_mapping": []object{{"remote": "org", "local": "org"}},
	}, members))}
	phone := nativeClient("phone")
	phone["id_token_claims"] = []string{"org"}
	f.create("clients", phone)
	return f
}

func (f assertingFixture) assertion(changes object) string {
	return loginJWT(f.corp, f.issuer, changes)
}

func (f assertingFixture) present(status int, assertion string, pairs ...string) Response {
	f.t.Helper()
	return f.As("").Await(status, "POST", "/oauth2/token", assertedForm("phone", assertion, pairs...))
}

func (f assertingFixture) expectRefused(changes object, reason string) {
	f.t.Helper()
	got := f.present(400, f.assertion(changes))
	assert.Equal(f.t, "invalid_grant", got.Field("error"), got.Body)
	assert.Contains(f.t, got.Field("error_description"), reason)
}

func (f assertingFixture) refresh(status int, login Response, header ...string) Response {
	f.t.Helper()
	form := refreshForm(login)
	form.Set("client_id", "phone")
	return f.As("").Await(status, "POST", "/oauth2/token", form, header...)
}

func (f assertingFixture) changeCorp(members object) Response {
	f.t.Helper()
	return f.Await(200, "PATCH", "/admin/v1/"+corpProvider, members)
}

func TestLoginAssertionGivesTheAccountOfABrowserLogin(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	signedIn := time.Now().Unix() - 90*86_400
	first := f.present(200, f.assertion(object{"org": "a", "auth_time": signedIn}))
	second := f.present(200, f.assertion(object{"org": "b"}), "scope", "openid read")
	inBrowser, _ := f.loginAtCorp(object{"org": "c"})
	assert.Equal(t, subjectOf(t, inBrowser), subjectOf(t, first.JSON))
	assert.True(t, f.accepts(core.Request{Token: first.Field("access_token")}))
	f.As("Bearer "+first.Field("access_token")).Expect(200, "GET", "/oauth2/userinfo", nil)

	claims := idTokenClaims(t, f.refresh(200, first).JSON)
	assert.Equal(t, "a", claims["org"], "each login keeps its own claims")
	assert.EqualValues(t, signedIn, claims["auth_time"])
	assert.Equal(t, "b", idTokenClaims(t, f.refresh(200, second).JSON)["org"])
}

func TestLoginByAssertionIsNeverRechecked(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, object{"signals": nil, "recheck_after": 60, "max_unconfirmed": 60})
	login := f.present(200, f.assertion(nil))
	f.changeCorp(object{"assertion_clients": nil}) // as after a move
	f.expectRefusedAs("unauthorized_client", f.assertion(nil))
	f.changeCorp(object{"recheck_after": 1, "max_unconfirmed": 1})
	time.Sleep(2 * time.Second) // a slower machine only waits longer
	f.refresh(200, login)
	assert.Zero(t, f.corp.State().Refreshes)
}

func (f assertingFixture) expectRefusedAs(code, assertion string) {
	f.t.Helper()
	got := f.present(400, assertion)
	assert.Equal(f.t, code, got.Field("error"), got.Body)
}

func TestListingAClientSaysThatLeaversMustBeReported(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	assert.Contains(t, f.changeCorp(object{"assertion_clients": []string{"phone", "web"}}).Body, "must report leavers")
	assert.NotContains(t, f.changeCorp(object{"display_name": "Corp"}).Body, "must report leavers")
}

func TestClientWithTheIDOfADeletedOneCannotPresentLogins(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	f.Await(204, "DELETE", "/admin/v1/clients/phone?purge=true", nil)
	f.create("clients", nativeClient("phone"))
	f.expectRefusedAs("unauthorized_client", f.assertion(nil))
}

func TestMalformedLoginAssertionsAreRefused(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	now := time.Now().Unix()
	for _, c := range []struct {
		changes object
		reason  string
	}{
		{object{"aud": "keyraft"}, "aud"}, {object{"iss": "https://other.example"}, "no enabled identity provider"},
		{object{"client_id": nil}, "does not name this client"}, {object{"jti": nil}, "jti"}, {object{"iat": nil}, "iat"},
		{object{"sub": nil}, "sub"}, {object{"iat": now, "exp": now + 301}, "300 seconds"},
		{object{"iat": now - 400, "exp": now - 100}, "expired"},
		{object{"auth_time": now * 1000}, "in seconds"}, {object{"auth_time": "today"}, "auth_time"},
		{object{"session_expiry": now - 1}, "session_expiry"}, {object{"session_expiry": 0}, "session_expiry"},
		{object{"act": object{"sub": "clerk"}}, "act"}, {object{"cnf": object{"kid": "k"}}, "bound"},
	} {
		f.expectRefused(c.changes, c.reason)
	}
	f.expectRefusedAs("invalid_grant", testproof.Tamper(f.assertion(nil)))
	assert.NotContains(t, f.Expect(200, "GET", "/admin/v1/users", nil).Body, "corp/", "a refused assertion has made an account")
}

func TestLoginAssertionFollowsTheRulesOfABrowserLogin(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, object{"bound_claims": object{"org": []string{"a"}}})
	f.create("roles", object{"name": "buyer"})
	f.changeCorp(object{"roles_claim": "groups", "role_mapping": []object{{"remote": "buyers", "local": "buyer"}}})
	f.Await(200, "PATCH", "/admin/v1/clients/phone", object{"only_roles": []string{"buyer"}})
	buyer := object{"org": "a", "groups": []string{"buyers"}}

	f.expectRefused(object{"org": "b", "groups": []string{"buyers"}}, "no account")
	f.expectRefused(object{"org": "a"}, "certain roles")
	user := "/admin/v1/users/" + subjectOf(t, f.present(200, f.assertion(buyer)).JSON)

	now := time.Now().Unix()
	heldBack := f.assertion(testproof.WithChanges(object{"iat": now - 30, "exp": now + 270}, buyer))
	f.expectRefused(object{"org": "a", "iat": now, "exp": now + 300, "auth_time": now}, "certain roles")
	assert.Contains(t, f.present(400, heldBack).Body, "fewer roles")

	f.changeCorp(object{"clients": []string{"web"}})
	f.expectRefused(buyer, "do not count at this client")
	f.changeCorp(object{"clients": nil, "provision": false})
	f.expectRefused(testproof.WithChanges(object{"sub": "eve"}, buyer), "no account")
	f.changeCorp(object{"provision": true})
	f.Await(200, "PATCH", user, object{"second_factor": true})
	later := time.Now().Unix() + 30
	f.expectRefused(testproof.WithChanges(buyer, object{"iat": later, "exp": later + 60, "auth_time": later}), "second factor")
}

func TestLoginAssertionKeepsItsSubjectAndSecondFactor(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, object{"keep_subjects": true, "second_factor_amr": []string{"otp"}})
	claims := idTokenClaims(t, f.refresh(200, f.present(200, f.assertion(object{"sub": "84211", "amr": []string{"otp"}}))).JSON)
	assert.Equal(t, "84211", claims["sub"])
	assert.Contains(t, claims["amr"], "mfa")
	assert.NotContains(t, idTokenClaims(t, f.present(200, f.assertion(object{"amr": []string{"mfa"}})).JSON)["amr"], "mfa")
}

func TestLoginAssertionLimitsItsGrant(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	limited := f.assertion(object{"scope": "openid read gone"})
	assert.Equal(t, "invalid_scope", f.present(400, limited, "scope", "read write").Field("error"))
	assert.Equal(t, "openid read", f.present(200, limited, "scope", "").Field("scope"), "the refusal has not used it up")

	ends := time.Now().Unix() + 200
	login := f.refresh(200, f.present(200, f.assertion(object{"session_expiry": ends})))
	assert.EqualValues(t, ends, jwtClaims(t, login.JSON["access_token"])["exp"])
	api := f.createMachine("api", object{"introspection": "any"})
	explained := f.Expect(200, "POST", "/admin/v1/explain", object{"token": login.Field("refresh_token")})
	assert.Contains(t, explained.Field("detail"), time.Unix(ends, 0).UTC().Format(time.RFC3339))
	assert.Equal(t, true, api.Expect(200, "POST", "/oauth2/introspect", "token="+login.Field("access_token")).JSON["active"])
}

func TestBoundLoginAssertionNeedsItsKeyAndSurvivesTheNonce(t *testing.T) {
	t.Parallel()
	f, key := newAssertingFixture(t, nil), testproof.New(t)
	bound := f.assertion(object{"cnf": object{"jkt": key.Thumbprint}})
	assert.Contains(t, f.present(400, bound).Body, "DPoP")

	proof := func(key *testproof.Key, nonce string) string {
		claims := testproof.NewClaims("POST", f.issuer+"/oauth2/token", time.Now().Unix())
		if nonce != "" {
			claims["nonce"] = nonce
		}
		return key.SignProof(t, claims)
	}
	asked := f.As("").Expect(400, "POST", "/oauth2/token", assertedForm("phone", bound), "DPoP", proof(key, "outdated"))
	require.Equal(t, "use_dpop_nonce", asked.Field("error"))
	nonce := asked.Header.Get("DPoP-Nonce")

	login := f.As("").Expect(200, "POST", "/oauth2/token", assertedForm("phone", bound), "DPoP", proof(key, nonce))
	assert.Equal(t, "DPoP", login.Field("token_type"))
	f.refresh(400, login, "DPoP", proof(testproof.New(t), nonce))
	f.refresh(200, login, "DPoP", proof(key, nonce))
}

func TestLoginAssertionGets503WhileItsProviderIsDown(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	f.setDown("/jwks")
	got := f.As("").Expect(503, "POST", "/oauth2/token", assertedForm("phone", f.assertion(nil)))
	assert.Equal(t, "temporarily_unavailable", got.Field("error"))
}

func TestEndingAPersonsLoginsRefusesTheirAssertions(t *testing.T) {
	t.Parallel()
	revoke := func(f assertingFixture, subject string) {
		f.Expect(200, "POST", "/admin/v1/revocations", object{"subject": subject})
	}
	ways := map[string]func(f assertingFixture, user string){
		"revocation":           func(f assertingFixture, _ string) { revoke(f, "bob") },
		"qualified revocation": func(f assertingFixture, _ string) { revoke(f, f.corp.URL+"#bob") },
		"revocation of all": func(f assertingFixture, _ string) {
			f.Expect(200, "POST", "/admin/v1/revocations", object{"all": true})
		},
		"event": func(f assertingFixture, _ string) { f.pushEvent(202, f.event("k1", sessionRevoked, nil)) },
		"logout token": func(f assertingFixture, _ string) {
			events := object{logoutEvent: object{}, "revoke_offline_access": true}
			f.sendLogout(200, f.logoutToken("k1", object{"sub": "bob", "events": events}))
		},
		"account's deletion": func(f assertingFixture, user string) {
			f.Await(204, "DELETE", "/admin/v1/users/"+user+"?purge=true", nil)
		},
		"account's disabling": func(f assertingFixture, user string) {
			f.Await(200, "PATCH", "/admin/v1/users/"+user, object{"enabled": false})
			f.Await(200, "PATCH", "/admin/v1/users/"+user, object{"enabled": true})
		},
	}
	for name, end := range ways {
		for _, hasAccount := range []bool{true, false} {
			if !hasAccount && strings.HasPrefix(name, "account") {
				continue
			}
			t.Run(name+", with account "+strconv.FormatBool(hasAccount), func(t *testing.T) {
				t.Parallel()
				f := newAssertingFixture(t, nil)
				if hasAccount {
					login := f.present(200, f.assertion(object{"auth_time": nil}))
					end(f, subjectOf(t, login.JSON))
					f.refresh(400, login)
					assert.False(t, f.accepts(core.Request{Token: login.Field("access_token")}))
				} else {
					end(f, "")
				}

				f.expectRefused(nil, "logins were ended")
				f.expectRefused(object{"auth_time": nil}, "logins were ended")
				later := time.Now().Unix() + 30
				f.present(200, f.assertion(object{"iat": later, "exp": later + 60, "auth_time": later}))
				f.expectRefused(nil, "logins were ended")
				if name != "revocation of all" {
					f.present(200, f.assertion(object{"sub": "eve"}))
				}
			})
		}
	}
}

func TestLogoutOfOneBrowserSparesTheAssertionsOfOtherLogins(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	online := f.present(200, f.assertion(object{"sid": "s1"}), "scope", "read")
	offline := f.present(200, f.assertion(object{"sid": "s1"}))
	f.sendLogout(200, f.logoutToken("k1", object{"sid": "s1", "sub": "bob"}))
	f.refresh(400, online)
	f.refresh(200, offline)
	f.expectRefused(object{"sid": "s1"}, "logins were ended")
	f.present(200, f.assertion(object{"sid": "s2"}))
	f.present(200, f.assertion(nil))
}

func TestTrustedIssuerWorksBesideLoginAssertions(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	f.create("trusted-issuers", object{"issuer": f.corp.URL, "jwks_uri": f.corp.URL + "/jwks", "token_exchange": true})
	job := f.createMachine("job", object{"grant_types": []oauth.GrantType{oauth.GrantJWTBearer, oauth.GrantTokenExchange}, "scope": "read"})
	plain := f.assertion(object{"typ": "JWT", "client_id": nil, "auth_time": nil, "sub": "batch"})
	assert.Empty(t, job.Await(200, "POST", "/oauth2/token", assertedForm("job", plain, "scope", "read")).Field("refresh_token"))
	f.present(400, plain, "scope", "read") // the listing gives no grant type for those

	login := f.assertion(object{"client_id": "job"})
	assert.Contains(t, job.Expect(400, "POST", "/oauth2/token", assertedForm("job", login, "scope", "read")).Body, "assertion_clients")
	exchange := agentExchangeForm(login, "subject_token_type", string(oauth.TypeJWT))
	assert.Contains(t, job.Expect(400, "POST", "/oauth2/token", exchange).Body, "login assertion")
	f.present(200, f.assertion(nil))
}

func TestLoginAssertionIsNoIDToken(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	request := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
	assert.Contains(t, f.Open(t, f.corp.Authorize(request, object{"typ": "login-assertion+jwt"})).Text, "not accepted")
	assert.NotContains(t, f.Expect(200, "GET", "/admin/v1/users", nil).Body, "corp/")
}

func TestSAMLLoginAssertionCountsNowhereElse(t *testing.T) {
	t.Parallel()
	f, idp := newAssertingFixture(t, nil), testsaml.New(t, "https://idp.example")
	f.create("identity-providers", object{
		"name": "idp", "kind": "saml", "metadata": idp.MetadataAsIDP(t), "provision": true, "assertion_clients": []string{"phone", "job"},
		"claim_mapping": []object{{"remote": "org", "local": "org"}},
	})
	f.create("trusted-issuers", object{"issuer": idp.ID, "kind": "saml", "metadata": idp.MetadataAsIDP(t)})
	assert.Equal(t, "a", idTokenClaims(t, f.refresh(200, f.present(200, loginSAML(t, idp, f.issuer, nil))).JSON)["org"])

	plain := func(g *saml.Grant) { g.Attributes, g.Subject.Value = nil, "batch" }
	for _, id := range []string{"job", "unlisted"} {
		client := f.createMachine(id, object{"grant_types": []oauth.GrantType{oauth.GrantSAML2Bearer}, "scope": "read"})
		got := client.Await(200, "POST", "/oauth2/token", assertedForm(id, loginSAML(t, idp, f.issuer, plain), "scope", "read"))
		assert.Empty(t, got.Field("refresh_token"))
		client.Expect(400, "POST", "/oauth2/token", assertedForm(id, loginSAML(t, idp, f.issuer, nil), "scope", "read"))
	}
	f.present(400, loginSAML(t, idp, f.issuer, plain), "scope", "read")

	request := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=idp")).ExternalURL.Query().Get("RelayState")
	forBrowser := loginSAML(t, idp, f.issuer, func(g *saml.Grant) { g.Recipient, g.InResponseTo = f.issuer+"/saml/acs", request })
	page := f.SubmitForm(t, f.PostCrossSite(t, "/saml/acs", newForm("SAMLResponse", forBrowser, "RelayState", request)))
	assert.GreaterOrEqual(t, page.Status, 400, page.Text)
	assert.Contains(t, f.present(400, forBrowser).Body, "Recipient")
}

func TestLoginAssertionWorksOnceInACluster(t *testing.T) {
	t.Parallel()
	nodes, corp, idp := apitest.StartCluster(t), testpeer.NewProvider(t), testsaml.New(t, "https://idp.example")
	issuer := nodes[0].Await(200, "GET", "/.well-known/openid-configuration", nil).Field("issuer")
	listed := []string{"phone", "tablet"}
	for _, id := range listed {
		nodes[0].Await(201, "POST", "/admin/v1/clients", nativeClient(id))
	}
	for _, provider := range []object{
		{"name": "corp", "issuer": corp.URL, "client_id": "keyraft"}, {"name": "idp", "kind": "saml", "metadata": idp.MetadataAsIDP(t)},
	} {
		provider["provision"], provider["assertion_clients"] = true, listed
		nodes[0].Await(201, "POST", "/admin/v1/identity-providers", provider)
	}
	send := func(node int, client, assertion string) Response {
		return apitest.RetryUnavailable(200, func() Response {
			return nodes[node].As("").Send("POST", "/oauth2/token", assertedForm(client, assertion))
		})
	}
	expectRefused := func(got Response) {
		t.Helper()
		assert.Equal(t, "invalid_grant", got.Field("error"), got.Body)
	}

	forms := map[string]func(subject string) string{
		"JWT": func(subject string) string { return loginJWT(corp, issuer, object{"sub": subject}) },
		"SAML": func(subject string) string {
			return loginSAML(t, idp, issuer, func(g *saml.Grant) { g.Subject.Value = subject })
		},
	}
	for name, sign := range forms {
		assertion := sign("bob")
		expectRefused(send(0, "tablet", assertion))
		require.Equal(t, 200, send(1, "phone", assertion).Status, name)
		expectRefused(send(2, "phone", assertion))

		for range 5 {
			var answers [3]Response
			assertion = sign(rand.Text())
			var racers sync.WaitGroup
			for node := range answers {
				racers.Go(func() { answers[node] = send(node, "phone", assertion) })
			}
			racers.Wait()
			statuses := []int{answers[0].Status, answers[1].Status, answers[2].Status}
			assert.ElementsMatch(t, []int{200, 400, 400}, statuses, "%s: %v", name, answers)
			for _, got := range answers {
				if got.Status == 200 {
					nodes[0].As("").Await(200, "POST", "/oauth2/token", refreshForm(got).Encode()+"&client_id=phone")
				}
			}
		}
	}

	for _, typ := range []string{"JWT", "at+jwt", "logout+jwt"} { // all else is as in a login assertion
		expectRefused(send(1, "phone", loginJWT(corp, issuer, object{"typ": typ})))
	}
	expectRefused(send(2, "phone", idp.EncodeResponse(t, idp.NewGrant(issuer, "_request"))))

	// The devices of one new user arrive at once, each with claims of its own.
	subjects := make([]string, 12)
	var devices sync.WaitGroup
	for i := range subjects {
		assertion := loginJWT(corp, issuer, object{"sub": "eve", "name": "Eve " + strconv.Itoa(i%2)})
		devices.Go(func() {
			if got := send(i%3, "phone", assertion); assert.Equal(t, 200, got.Status, got.Body) {
				subjects[i] = subjectOf(t, got.JSON)
			}
		})
	}
	devices.Wait()
	for _, subject := range subjects {
		assert.Equal(t, subjects[0], subject)
	}
}

func TestARevocationCountsWhileTheProviderTakesNoAssertions(t *testing.T) {
	t.Parallel()
	for name, around := range map[string]func(f assertingFixture, revoke func(query string)){
		"in the bin": func(f assertingFixture, revoke func(string)) {
			f.Await(204, "DELETE", "/admin/v1/"+corpProvider, nil)
			revoke("")
			f.Await(200, "POST", "/admin/v1/"+corpProvider+"/undelete", nil)
			f.changeCorp(object{"enabled": true})
		},
		"without clients": func(f assertingFixture, revoke func(string)) {
			f.changeCorp(object{"assertion_clients": nil})
			revoke("?force=true")
			f.changeCorp(object{"assertion_clients": []string{"phone"}})
		},
		"beside a user of that name": func(f assertingFixture, revoke func(string)) {
			f.create("users", object{"username": "84211", "password": phrase})
			revoke("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newAssertingFixture(t, nil)
			around(f, func(query string) { f.Await(200, "POST", "/admin/v1/revocations"+query, object{"subject": "84211"}) })
			f.expectRefused(object{"sub": "84211"}, "logins were ended")
			f.present(200, f.assertion(object{"sub": "eve"}))
		})
	}
}

func TestAnUndeletedClientPresentsLoginsAgain(t *testing.T) {
	t.Parallel()
	for _, withProvider := range []bool{false, true} {
		f := newAssertingFixture(t, nil)
		f.Await(204, "DELETE", "/admin/v1/clients/phone", nil)
		if withProvider {
			f.Await(204, "DELETE", "/admin/v1/"+corpProvider, nil)
		}
		f.Await(200, "POST", "/admin/v1/clients/phone/undelete", nil)
		f.Await(200, "PATCH", "/admin/v1/clients/phone", object{"enabled": true})
		if withProvider {
			assert.Contains(t, f.present(400, f.assertion(nil)).Body, "no identity provider lists this client in assertion_clients")
			f.Await(200, "POST", "/admin/v1/"+corpProvider+"/undelete", nil)
			f.changeCorp(object{"enabled": true})
		}
		f.present(200, f.assertion(nil))
	}
}

func TestPruningSparesAClientThatAProvidersFileLists(t *testing.T) {
	t.Parallel()
	apply := newFixture(t).applyFolder()
	const provider = "kind: IdentityProvider\nname: corp\nspec: {issuer: 'https://corp.invalid', client_id: k, assertion_clients: [job]}\n"
	first := apply(provider+"---\nkind: Client\nname: job\nspec: {grant_types: [client_credentials]}\n", "--yes")
	require.Zero(t, first.code, first.err)
	assert.Contains(t, apply(provider, "--prune", "--yes").err, `--prune would delete "job"`)
}

func TestAListedClientIsNotToldThatItsRefreshGrantIsUseless(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, object{"assertion_clients": []string{"tablet"}})
	create := func(id string) string {
		client := object{"client_id": id, "token_endpoint_auth_method": "none", "grant_types": []string{"refresh_token"}}
		return f.Await(201, "POST", "/admin/v1/clients", client).Body
	}
	assert.NotContains(t, create("tablet"), "has no effect")
	assert.Contains(t, create("watch"), "has no effect")
}

func TestABearerGrantRefusesAnActorToken(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	for _, grant := range []oauth.GrantType{oauth.GrantJWTBearer, oauth.GrantSAML2Bearer} {
		got := f.present(400, f.assertion(nil), "grant_type", string(grant), "actor_token", "clerk")
		assert.Contains(t, got.Body, "takes no actor_token", grant)
	}
}
