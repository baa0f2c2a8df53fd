package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// signInAsPartner creates an account like one that has signed up, and returns a Client with its token.
func (s *fixture) signInAsPartner() *Client {
	s.t.Helper()
	const name, scope = "pat@partner.example", "keyraft:applications"
	s.create("users", object{"username": name, "password": phrase, "roles": []string{"partner"}, "signed_up": true})
	grants := []string{"password", "client_credentials", "authorization_code", "refresh_token", string(oauth.GrantCIBA)}
	s.Expect(200, "PATCH", "/admin/v1/tenants/default", object{"grant_types": grants})
	tool := s.createMachine("partner-tool", object{
		"grant_types": []string{"password"}, "scope": scope, "skip_consent": true, "only_roles": []string{"partner"},
	})
	return s.As("Bearer " + passwordGrant(tool, name, scope).Field("access_token"))
}

func TestAPartnerFindsOnlyTheAPIsThatAreOpenedToHer(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.signInAsPartner()
	s.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
	s.create("roles", object{"name": "reseller"})
	for name, members := range map[string]object{
		"staff":      {},
		"developers": {"visibility": "roles", "visible_roles": []string{"developer"}},
		"by-role":    {"visibility": "roles", "visible_roles": []string{"partner"}},
		"resellers":  {"visibility": "roles", "visible_roles": []string{"reseller"}, "partners": true},
		"opened":     {"partners": true},
		"open":       {"subscription": "open", "partners": true},
		"staff-open": {"subscription": "open"},
	} {
		members["name"] = name
		if members["subscription"] == nil {
			members["subscription"] = "self_service"
		}
		s.create("apis", members)
	}
	assert.Contains(t, s.Expect(200, "GET", "/admin/v1/apis/by-role", nil).Body, "turn on its setting partners")
	assert.ElementsMatch(t, []string{"open", "opened"}, pat.listAll(cataloguePath+"?limit=9", "name"))

	app := path.Base(pat.createApp("Shop"))
	for _, name := range []string{"staff", "developers", "by-role", "resellers", "staff-open"} {
		pat.Expect(404, "GET", cataloguePath+"/"+name, nil)
		pat.Expect(404, "GET", "/api/am/devportal/v3/apis/"+name, nil)
		pat.Expect(400, "POST", subscriptions, object{"api": name, "application": app})
		pat.Expect(400, "POST", "/api/am/devportal/v3/subscriptions", object{"apiId": name, "applicationId": app})
	}
	assert.Equal(t, "active", pat.Expect(201, "POST", subscriptions, object{"api": "opened", "application": app}).Field("state"))

	s.subscribe("staff", object{"application": app})
	pat.Expect(200, "GET", cataloguePath+"/staff", nil)
}

func TestOnlyAnAdministratorOpensAnAPIToPartners(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pia := s.createAPIDeveloper("pia")
	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "orders"})
	s.confirmAPIs("orders")
	pat := s.signInAsPartner()

	pia.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"partners": true, "visibility": "roles", "visible_roles": []string{"partner"}})
	pat.Expect(404, "GET", cataloguePath+"/orders", nil)
	s.confirmAPIs("orders")
	pat.Expect(200, "GET", cataloguePath+"/orders", nil)
}

func TestADeveloperGivesAPartnerOnlyAnAPIThatIsOpenedToPartners(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pia := s.createAPIDeveloper("pia")
	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "staff", "sandbox": true})
	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "opened", "partners": true})
	s.confirmAPIs("staff", "opened")
	app := path.Base(s.signInAsPartner().createApp("Shop"))

	const all = "/admin/v1/subscriptions"
	assert.Contains(t, pia.Expect(403, "POST", all, object{"api": "staff", "application": app}).Body, "not opened to partners")
	pia.Expect(201, "POST", all, object{"api": "opened", "application": app})

	sandbox := all + "/" + s.Expect(201, "POST", all, object{"api": "staff", "application": app, "key_type": "SANDBOX"}).Field("id")
	pia.Expect(403, "PATCH", sandbox, object{"key_type": "PRODUCTION"})
	pia.Expect(200, "PATCH", sandbox, object{"state": "blocked"})
}

func TestAPartnerSignsInToHerOwnApplicationOnly(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.signInAsPartner()
	admits := func(owner *Client) bool {
		key := owner.expectJSON(201, "POST", owner.createApp("Shop")+"/keys", object{
			"key_type": "PRODUCTION", "grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback},
		})
		s.patch("clients/"+text(key, "consumer_key"), 200, `{"grant_types":["authorization_code","password"],"approved":true}`)
		return s.As(keyAuth(key)).Send("POST", "/oauth2/token",
			newForm("grant_type", "password", "username", "pat@partner.example", "password", phrase)).Status == 200
	}

	assert.True(t, admits(pat))
	assert.False(t, admits(s.createDeveloper()))
}

func TestAPartnerGetsKeysElsewhereOnlyByName(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.addOkta("corp", testokta.Start(t).URL)
	pat := b.signInAsPartner()
	app := pat.createApp("Shop")

	for _, permission := range []string{`{"kind":"public"}`, `{"kind":"deny","roles":["admin"]}`, `{"kind":"allow","roles":["developer"]}`} {
		b.patch("key-managers/corp?confirm_lockout=true", 200, `{"permissions":`+permission+`}`)
		assert.Equal(t, []string{"resident"}, pat.listAll(app+"/key-managers?limit=9", "name"), permission)
		pat.Expect(403, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
		pat.Expect(403, "POST", app+"/map-keys", object{
			"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": "a", "consumer_secret": "b",
		})
	}
	pat.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))

	b.patch("key-managers/corp", 200, `{"permissions":{"kind":"allow","roles":["developer","partner"]}}`)
	pat.Expect(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
}

func TestAPartnersKeyHasOnlyThreeGrants(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.signInAsPartner()
	app := pat.createApp("Shop")
	grants := []string{"client_credentials", "authorization_code", "refresh_token"}
	offered := pat.Expect(200, "GET", app+"/key-managers", nil).JSON["items"].([]any)[0].(object)
	assert.ElementsMatch(t, grants, offered["grant_types"])

	key := app + "/keys/" + pat.Expect(201, "POST", app+"/keys", object{
		"key_type": "PRODUCTION", "grant_types": grants, "redirect_uris": []string{callback},
	}).Field("id")
	for _, grant := range []string{string(oauth.GrantCIBA), "password"} {
		assert.Contains(t, pat.Expect(400, "POST", app+"/keys", object{"key_type": "SANDBOX", "grant_types": []string{grant}}).Body, "a partner")
		assert.Contains(t, pat.Expect(400, "PUT", key, object{"grant_types": []string{grant}}).Body, "a partner")
	}
}

func TestOnlyAnApprovedKeyPromptsUsersAndCrowdsNoOtherOut(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	developer, ciba := s.createDeveloper(), []string{string(oauth.GrantCIBA)}
	s.patch("tenants/default", 200, `{"grant_types":null}`)
	key := developer.expectJSON(201, "POST", developer.createApp("Shop")+"/keys", object{
		"key_type": "PRODUCTION", "grant_types": ciba, "scopes": []string{"openid"},
	})
	prompt := func(by *Client, user string) Response {
		return by.Send("POST", "/oauth2/bc-authorize", newForm("scope", "openid", "login_hint", user))
	}
	hers := s.As(keyAuth(key))
	for _, user := range []string{"alice", "nobody"} {
		assert.Equal(t, "unauthorized_client", prompt(hers, user).Field("error"), user)
	}

	s.patch("clients/"+text(key, "consumer_key"), 200, `{"approved":true}`)
	for range 16 {
		require.Equal(t, 200, prompt(hers, "alice").Status)
	}
	assert.Equal(t, 403, prompt(hers, "alice").Status)
	bank := s.createMachine("bank", object{"grant_types": ciba, "scope": "openid", "backchannel_token_delivery_mode": "poll"})
	assert.Equal(t, 200, prompt(bank, "alice").Status)
}

func TestAnAddressThatAnyAccountHasCannotSignUp(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"sign_up":"open"}`)
	s.addUser("unverified", object{"email_verified": false})
	s.addUser("disabled", object{"email_verified": true, "enabled": false})
	for _, address := range []string{"unverified@example.com", "disabled@example.com"} {
		s.askForAccount(address)
		assert.Equal(t, "/portal", s.nextLink(address, "already have an account"))
	}

	s.askForAccount("late@example.com")
	link := s.nextLink("late@example.com", "Create your account")
	s.create("users", object{"username": "lee", "email": "Late@Example.com"})
	expectDeadLink(t, s.newBrowser(), "after an account has got the address", link)
}

// signInThroughProvider signs the provider's user in to the client web, and returns the parameters with which she comes back.
func (p *federationFixture) signInThroughProvider() (code, refusal string) {
	p.Browser = p.newBrowser()
	page := p.returnFromProvider(p.signInAtProvider(p.Open(p.t, authorizePath("prompt", "consent"))))
	if len(page.Forms) > 0 {
		page = p.SubmitForm(p.t, page, "decision", "allow")
	}
	params := callbackParams(p.t, page)
	return params.Get("code"), params.Get("error")
}

func TestNoLoginIsLinkedToAnAccountThatHasSignedUp(t *testing.T) {
	t.Parallel()
	const address = "alice@corp.example"
	p := newFederationFixture(t, "oidc", object{"link_email": true})
	p.idp.patchUser("alice", object{"email": address, "email_verified": true})
	partner := text(p.create("users", object{
		"username": address, "password": phrase, "email": address, "email_verified": true, "signed_up": true, "roles": []string{"partner"},
	}), "id")

	code, refusal := p.signInThroughProvider()
	require.Empty(t, refusal, "an ordinary client admits the employee")
	assert.NotEqual(t, partner, subjectOf(t, p.redeem(200, code)))

	p.Expect(204, "DELETE", "/admin/v1/users/"+partner, nil)
	isInUse, err := p.node.LocalView().IsAddressInUse("default", address)
	require.NoError(t, err)
	assert.True(t, isInUse, "the address of a provider's user")
}

func TestASourceProvisionsAnEmployeeWhoHasSignedUp(t *testing.T) {
	t.Parallel()
	const address = "ann@corp.example"
	for _, adopts := range []string{"true", "false"} {
		p := newFakeProvider(t, nil)
		s := newSCIMClient(&p.fixture.Client, "hr", `"identity_provider":"corp"`, `"adopt_existing":`+adopts)
		partner := text(p.create("users", object{"username": address, "password": phrase, "signed_up": true}), "id")

		employee := s.addUser(address, `"externalId":"2"`)
		assert.NotEqual(t, partner, employee, adopts)
		assert.Equal(t, employee, p.login(object{"sub": "2"})["sub"], adopts)
	}
}

func TestAProvidersUserBecomesAPartnerAtHerFirstLogin(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "oidc", object{"make_partners": true})
	p.patch("clients/web", 200, `{"only_roles":["partner"]}`)
	code, refusal := p.signInThroughProvider()
	require.Empty(t, refusal)
	user := "users/" + subjectOf(t, p.redeem(200, code))

	p.patch("clients/web", 200, `{"only_roles":[]}`)
	p.patch(user, 200, `{"roles":[]}`)
	p.Browser = p.newBrowser()
	p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath("prompt", "consent"))))
	assert.Equal(t, "access_denied", callbackParams(t, p.Open(t, authorizePath("prompt", "none"))).Get("error"), "at a client for all users")
}
