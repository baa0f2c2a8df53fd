package api

import (
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const cutOffCorp = corpProvider + "?cut_off_accounts=true"

// addRoleRules lets corp give the roles engineer and approver, and admin, to the groups eng, approvers and ops.
func (p *fakeProvider) addRoleRules() {
	p.create("roles", object{"name": "engineer"})
	p.create("roles", object{"name": "approver"})
	p.patch(corpProvider, 200, `{"roles_claim":"groups","role_mapping":[{"remote":"eng","local":"engineer"},`+
		`{"remote":"approvers","local":"approver"},{"remote":"ops","local":"admin"}]}`)
}

// newFakeProviderAtLevel2 is newFakeProvider for a cluster in which nodes of format 2 could be members.
func newFakeProviderAtLevel2(t *testing.T) *fakeProvider {
	p := newFakeProvider(t, nil)
	p.fixture = newFixtureWith(t, apitest.DevAtLevel(2), http.DefaultClient)
	require.EqualValues(t, 2, p.node.LocalView().Counters().Level)
	p.create("identity-providers", object{"name": "corp", "issuer": p.URL, "client_id": "keyraft", "provision": true})
	return p
}

// heldRoles returns the roles that a user's tokens would name.
func (s *fixture) heldRoles(id string) []string {
	user, err := s.node.LocalView().User("default", id)
	require.NoError(s.t, err)
	return s.node.LocalView().RolesOf(user)
}

func (s *fixture) userByID(id string) object {
	return s.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON
}

func (s *fixture) link(status int, id, subject string) Response {
	s.t.Helper()
	return s.Expect(status, "POST", "/admin/v1/users/"+id+"/links", object{"provider": "corp", "subject": subject})
}

// connectAs links alice, by her own hand, to the account with these claims.
func (p *fakeProvider) connectAs(claims object) *testbrowser.Page {
	p.Browser = p.newBrowser()
	expectAccountPage(p.t, p.openAccount(p.Browser))
	leaves := p.Open(p.t, findLink(p.t, p.Open(p.t, "/account/connect?provider=corp"), "token="))
	claims = maps.Clone(claims)
	claims["auth_time"] = time.Now().Unix()
	page, _ := p.respond(leaves, claims)
	return page
}

func (p *fakeProvider) refusalOf(claims object) string {
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(p.t, authorizePath()), claims)
	require.True(p.t, asksPassword(page), "the login was to be refused")
	return page.Text
}

func inGroups(groups ...string) object { return object{"sub": "1", "groups": groups} }

func TestSavingWhatAProviderHasChangesNoAccount(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	token := p.tokenAs("1", "erin")
	for _, change := range []string{
		`{"subject_claim":"sub"}`, `{"subject_claim":null}`, `{"client_id":"another"}`, `{"client_id":"keyraft"}`,
	} {
		p.patch(corpProvider, 200, change)
	}
	assert.True(t, p.isActiveToken(token))
	assert.Equal(t, p.userID("corp/erin"), p.login(object{"sub": "1", "preferred_username": "erin"})["sub"])
}

func (s *fixture) isActiveToken(token string) bool {
	return s.AsClient("web", s.secret).Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"] == true
}

func TestANewIssuerNeedsAYesAndCanBeTakenBack(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *fakeProvider{
		"newest level": func(t *testing.T) *fakeProvider { return newFakeProvider(t, nil) }, "level 2": newFakeProviderAtLevel2,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t)
			erin, left := p.login(object{"sub": "1"})["sub"], text(p.login(object{"sub": "2"}), "sub")
			p.patch("users/"+left, 200, `{"enabled":false}`)

			question := p.Expect(409, "PATCH", "/admin/v1/"+corpProvider, object{"issuer": p.URL + "/"}).JSON
			assert.Equal(t, "cuts_off_accounts", question["code"])
			assert.EqualValues(t, 2, question["accounts"])
			assert.EqualValues(t, 1, question["disabled_accounts"])
			assert.Contains(t, p.runCLI("identity-provider", "update", "corp", "--issuer", p.URL+"/").err, "cuts off 2 accounts")

			p.expectCLI(0, "identity-provider", "update", "corp", "--issuer", p.URL+"/", "--yes")
			assert.Equal(t, true, p.userByID(left)["cut_off"])
			kept := p.Expect(409, "PATCH", "/admin/v1/"+corpProvider, object{"issuer": p.URL, "keep_accounts": true})
			assert.Contains(t, kept.Body, "Leave it out to bring them back")
			p.expectCLI(0, "identity-provider", "update", "corp", "--issuer", p.URL)
			assert.Equal(t, erin, p.login(object{"sub": "1"})["sub"])
			assert.Contains(t, p.refusalOf(object{"sub": "2"}), "your account here is disabled")
		})
	}
}

func TestApplyAsksBeforeItCutsAccountsOff(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	id := text(p.login(nil), "sub")
	file := filepath.Join(t.TempDir(), "corp.yaml")
	spec := "kind: IdentityProvider\nname: corp\nspec: {issuer: 'https://elsewhere.example', client_id: keyraft, provision: true}\n"
	require.NoError(t, os.WriteFile(file, []byte(spec), 0o600))

	assert.Contains(t, p.expectCLI(3, "apply", "-f", file, "--dry-run"), "cuts off 1 account")
	assert.Contains(t, p.runCLI("apply", "-f", file).err, "--yes")
	assert.Nil(t, p.userByID(id)["cut_off"])
	p.expectCLI(0, "apply", "-f", file, "--yes")
	assert.Equal(t, true, p.userByID(id)["cut_off"])
}

func TestANewClientNeedsAYesWhereSubjectsArePairwise(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "oidc", nil) // another Keyraft, which offers pairwise subjects
	require.Contains(t, p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath()))).Text, "corp/alice")
	assert.Equal(t, "client_id", p.Expect(409, "PATCH", "/admin/v1/"+corpProvider, `{"client_id":"another"}`).Field("field"))
}

func TestAnAccountMovesOnceToANewSubjectClaim(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.addRoleRules()
	created, linked := object{"sub": "c", "oid": "oc"}, object{"sub": "1", "oid": "o1", "groups": []string{"eng"}}
	erin, left := text(p.login(created), "sub"), text(p.login(object{"sub": "l"}), "sub")
	p.patch("users/"+erin, 200, `{"roles":["approver"]}`)
	p.patch("users/"+left, 200, `{"enabled":false}`)
	p.connectAs(linked)

	p.patch(corpProvider, 409, `{"subject_claim":"oid"}`)
	p.patch(corpProvider, 409, `{"subject_claim":"oid","keep_accounts":true}`)
	for _, claim := range []string{"oid", "sub", "oid"} {
		p.patch(cutOffCorp, 200, `{"subject_claim":"`+claim+`"}`)
		assert.Equal(t, erin, p.login(created)["sub"], claim)
		assert.Equal(t, []string{"approver"}, p.heldRoles(erin), claim)
		assert.Equal(t, p.userID("alice"), p.login(linked)["sub"], claim)
		assert.Equal(t, []string{"engineer"}, p.heldRoles(p.userID("alice")), claim)
		assert.Contains(t, p.refusalOf(object{"sub": "l", "oid": "ol"}), "disabled", claim)
	}
	assert.NotEqual(t, erin, p.login(object{"sub": "c", "oid": "somebody else"})["sub"])
	assert.NotEqual(t, erin, p.login(object{"sub": "x", "oid": "c"})["sub"], "her former subject, in another claim")
}

func TestOnlyAnAdministratorMovesAnAccountFromAnAddress(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"subject_claim": "email"})
	claims := object{"sub": "1", "email": "erin@corp.example", "email_verified": true}
	erin := text(p.login(claims), "sub")
	p.patch(cutOffCorp, 200, `{"subject_claim":"sub"}`)
	assert.True(t, p.refuses(claims))

	p.expectCLI(0, "user", "link", erin, "corp", "1")
	assert.Equal(t, erin, p.login(claims)["sub"])
	claims["sub"] = "newcomer"
	assert.NotEqual(t, erin, p.login(claims)["sub"])
}

func TestAnAdministratorRepairsASplitAccount(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	token := p.tokenAs("old", "erin")
	erin, double := p.userID("corp/erin"), text(p.login(object{"sub": "new"}), "sub")
	assert.Contains(t, p.link(400, erin, "new").Body, "corp/new")
	assert.Equal(t, "new", p.userByID(double)["provider_subject"])

	p.Expect(204, "DELETE", "/admin/v1/users/"+double, nil)
	p.link(204, erin, "new")
	assert.False(t, p.isActiveToken(token), "of her former subject")
	assert.Equal(t, erin, p.login(object{"sub": "new"})["sub"])

	other := p.login(object{"sub": "old"})["sub"]
	assert.NotEqual(t, erin, other)
	assert.Equal(t, other, p.login(object{"sub": "old"})["sub"])
}

func TestANewcomerWithALeaversNameIDGetsHerOwnAccount(t *testing.T) {
	t.Parallel()
	s, x := newFixture(t), testsaml.New(t, "https://idp.example")
	s.create("identity-providers", object{"name": "corp", "kind": "saml", "metadata": x.MetadataAsIDP(t), "provision": true})
	login := func(address string, objectID ...string) any {
		s.Browser = s.newBrowser()
		leaves := s.Open(t, findLink(t, s.Open(t, authorizePath("prompt", "consent")), "provider=corp"))
		request := leaves.ExternalURL.Query().Get("RelayState")
		g := x.NewGrant(s.issuer, request)
		g.Subject = saml.Name{Value: address, Format: saml.NameEmail}
		if objectID != nil {
			g.Attributes = []saml.Attribute{{Name: "http://schemas.microsoft.com/identity/claims/objectidentifier", Values: objectID}}
		}
		answer := url.Values{"SAMLResponse": {x.EncodeResponse(t, g)}, "RelayState": {request}}
		page := s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", answer))
		return idTokenClaims(t, s.redeem(200, callbackParams(t, s.SubmitForm(t, page, "decision", "allow")).Get("code")))["sub"]
	}

	ann := login("ann@corp.example")
	assert.Equal(t, ann, login("ann@corp.example", "1"), "an account from before the attribute")
	newcomer := login("ann@corp.example", "2")
	assert.NotEqual(t, ann, newcomer)
	assert.Equal(t, ann, login("ann.lee@corp.example", "1"), "with another address")
	assert.Equal(t, newcomer, login("ann@corp.example", "2"))
}

func TestAProvidersRulesApplyToALinkedAccount(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"claim_mapping": []object{{"remote": "dept ", "local": " dept"}, {"remote": "tier", "local": "tier"}}})
	p.addRoleRules()
	alice := p.userID("alice")
	p.patchUser("alice", object{"roles": []string{"engineer"}, "claims": object{"tier": "gold"}})
	p.connectAs(object{"sub": "1"})

	p.login(object{"sub": "1", "groups": []string{"eng", "approvers"}, "dept": "sales", "name": "Somebody"})
	assert.ElementsMatch(t, []string{"engineer", "approver"}, p.heldRoles(alice))
	assert.Equal(t, []any{object{"role": "approver", "provider": "corp"}}, p.userByID(alice)["given_roles"])
	assert.Equal(t, object{"dept": "sales", "tier": "gold"}, p.userByID(alice)["claims"])
	assert.Equal(t, "Alice", p.userByID(alice)["name"])
	assert.Contains(t, p.Expect(400, "PATCH", "/admin/v1/users/"+alice, `{"roles":["engineer"]}`).Body, "corp gives the role")

	p.login(inGroups())
	assert.Equal(t, []string{"engineer"}, p.heldRoles(alice), "the provider takes only what it gave")
	assert.Equal(t, object{"tier": "gold"}, p.userByID(alice)["claims"])

	p.login(inGroups("approvers"))
	p.Expect(204, "DELETE", "/admin/v1/users/"+alice+"/credentials/"+text(p.onlyOneOfAlice("credentials"), "id"), nil)
	assert.Equal(t, []any{"engineer"}, p.userByID(alice)["roles"], "without the link")

	p.connectAs(inGroups("approvers"))
	require.Contains(t, p.heldRoles(alice), "approver")
	p.patch(corpProvider, 200, `{"role_mapping":null}`)
	assert.Equal(t, []string{"engineer"}, p.heldRoles(alice), "without the rule")
}

func TestOnlyAConfirmedLinkMakesAnAdministrator(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.addRoleRules()
	p.patch(corpProvider, 200, `{"role_mapping":[{"remote":"ops","local":"admin"},{"remote":"ops","local":"api-developer"}]}`)
	alice := p.userID("alice")
	mayHave := func(scope string) bool {
		user, err := p.node.LocalView().User("default", alice)
		require.NoError(t, err)
		return p.node.LocalView().HasRoleForScope("default", user, scope)
	}

	p.connectAs(inGroups("ops"))
	p.login(inGroups("ops"))
	assert.NotContains(t, p.heldRoles(alice), "admin")
	assert.False(t, mayHave("keyraft:admin") || mayHave("keyraft:apis"))
	assert.Contains(t, p.Expect(200, "GET", "/admin/v1/users/"+alice, nil).Body, "no administrator has confirmed her link")

	p.link(204, alice, "1")
	assert.True(t, mayHave("keyraft:admin") && mayHave("keyraft:apis"))
	assert.Equal(t, true, p.onlyOneOfAlice("credentials")["confirmed"])

	p.link(400, alice, " intern ")
	p.link(204, alice, "intern")
	assert.NotContains(t, p.heldRoles(alice), "admin", "her former subject's role")
}

func TestAProvidersRolesLapseBesideAPassword(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.addRoleRules()
	p.connectAs(inGroups("eng"))
	onlyLinked := text(p.create("users", object{
		"username": "bo", "imported": object{"links": []object{{"provider": "corp", "subject": "2"}}},
	}), "id")
	p.login(object{"sub": "2", "groups": []string{"eng"}})
	require.Equal(t, []string{"engineer"}, p.heldRoles(p.userID("alice")))

	p.patch(corpProvider, 200, `{"max_unconfirmed":1}`)
	testwait.Until(t, "the role to lapse", func() bool {
		p.patch(corpProvider, 200, `{"max_unconfirmed":1}`) // a write moves the cluster's clock
		return len(p.heldRoles(p.userID("alice"))) == 0
	})
	assert.Equal(t, []any{"engineer"}, p.getUser("alice")["lapsed_roles"])
	assert.Equal(t, []string{"engineer"}, p.heldRoles(onlyLinked))
}

func TestAnImportedRoleIsItsProviders(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	for _, role := range []string{"approver", "auditor", "clerk"} {
		p.create("roles", object{"name": role})
	}
	id := text(p.create("users", object{"username": "ada", "roles": []string{"approver", "auditor", "clerk"}, "imported": object{
		"links": []object{{"provider": "corp", "subject": "1", "roles": []string{"approver", "auditor"}}},
	}}), "id")

	p.login(inGroups())
	assert.ElementsMatch(t, []string{"approver", "auditor", "clerk"}, p.heldRoles(id), "the provider has no rules yet")
	p.patch(corpProvider, 200,
		`{"roles_claim":"groups","role_mapping":[{"remote":"approvers","local":"approver"},{"remote":"c","local":"clerk"}]}`)
	p.login(inGroups())
	assert.ElementsMatch(t, []string{"auditor", "clerk"}, p.heldRoles(id))
	p.login(inGroups("approvers"))
	assert.ElementsMatch(t, []string{"approver", "auditor", "clerk"}, p.heldRoles(id))
}

func TestAccountsWorkAsBeforeAtLevel2(t *testing.T) {
	t.Parallel()
	p := newFakeProviderAtLevel2(t)
	p.addRoleRules()
	s := newSCIMClient(&p.fixture.Client, "hr", `"identity_provider":"corp"`)
	p.connectAs(inGroups("eng"))
	imported := text(p.create("users", object{"username": "ada", "roles": []string{"approver"}, "imported": object{
		"links": []object{{"provider": "corp", "subject": "ada", "roles": []string{"approver"}}},
	}}), "id")

	for subject, id := range map[string]string{"1": p.userID("alice"), "ada": imported, "sbo": s.addPerson("bo")} {
		before := p.heldRoles(id)
		assert.Equal(t, id, p.login(object{"sub": subject, "groups": []string{"eng"}})["sub"])
		assert.Equal(t, before, p.heldRoles(id), subject)
	}
	assert.Equal(t, []string{"engineer"}, p.heldRoles(text(p.login(object{"sub": "new", "groups": []string{"eng"}}), "sub")))

	for _, path := range []string{corpProvider, cutOffCorp} {
		assert.Contains(t, p.Send("PATCH", "/admin/v1/"+path, `{"subject_claim":"oid"}`).Body, "needs feature level")
	}
	assert.Contains(t, p.Send("POST", "/admin/v1/users/"+imported+"/links", `{"provider":"corp","subject":"x"}`).Body, "feature level")
}

func TestEndingAPersonEndsEveryDoorOfHerIssuer(t *testing.T) {
	t.Parallel()
	const bearer = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	revoke := func(p *fakeProvider, subject string) {
		p.Expect(200, "POST", "/admin/v1/revocations", object{"subject": subject})
	}
	for name, end := range map[string]func(p *fakeProvider){
		"revoking her subject":           func(p *fakeProvider) { revoke(p, "93") },
		"revoking her qualified subject": func(p *fakeProvider) { revoke(p, p.URL+"#93") },
		"revoking her account":           func(p *fakeProvider) { revoke(p, "corp/erin") },
		"stopping her subject":           func(p *fakeProvider) { p.Expect(200, "POST", "/admin/v1/stops", object{"user": "93"}) },
		"ending her logins":              func(p *fakeProvider) { p.expectCLI(0, "user", "end-logins", "corp/erin") },
		"disabling her":                  func(p *fakeProvider) { p.patchUser("corp/erin", object{"enabled": false}) },
		"deleting her":                   func(p *fakeProvider) { p.expectCLI(0, "user", "delete", "corp/erin") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newFakeProvider(t, nil)
			p.create("trusted-issuers", object{"issuer": p.URL, "jwks_uri": p.URL + "/jwks"})
			client := p.create("clients", object{"client_id": "app", "grant_types": []string{bearer}})
			app := p.AsClient("app", text(client, "client_secret"))
			issuedAt := time.Now().Unix() - 5
			present := func(status int, subject, id string) string {
				claims := object{"iss": p.URL, "aud": p.issuer, "sub": subject, "jti": id, "iat": issuedAt, "exp": issuedAt + 300}
				form := newForm("grant_type", bearer, "assertion", p.sign(claims))
				return app.Expect(status, "POST", "/oauth2/token", form).Field("access_token")
			}
			isActive := func(token string) bool {
				return app.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"] == true
			}
			web, asserted, colleague := p.tokenAs("93", "erin"), present(200, "93", "a"), present(200, "94", "b")
			require.True(t, p.isActiveToken(web) && isActive(asserted))

			end(p)
			assert.False(t, p.isActiveToken(web), "of her browser login")
			assert.False(t, isActive(asserted), "for her assertion")
			present(400, "93", "c")
			assert.True(t, isActive(colleague))
			present(200, "94", "d")
		})
	}
}

func TestAProvidersSubjectFindsOnlyItsOwnPerson(t *testing.T) {
	t.Parallel()
	p := newFakeProviderAtLevel2(t)
	token := p.tokenAs("93", "erin")
	p.create("identity-providers", object{"name": "other", "issuer": "https://other.example", "client_id": "keyraft"})
	p.create("users", object{"username": "bo", "imported": object{"links": []object{{"provider": "other", "subject": "93"}}}})

	assert.Contains(t, p.Expect(400, "POST", "/admin/v1/revocations", `{"subject":"93"}`).Body, "corp/erin")
	p.Expect(200, "POST", "/admin/v1/revocations", `{"subject":"https://other.example#93"}`)
	assert.True(t, p.isActiveToken(token))
	p.Expect(204, "DELETE", "/admin/v1/users/"+p.userID("bo"), nil)
	p.Expect(200, "POST", "/admin/v1/revocations", `{"subject":"93"}`)
	assert.False(t, p.isActiveToken(token))
}

func TestRevokingAKeyManagersSubjectEndsHerLoginsHere(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.create("key-managers", object{
		"name": "corp", "type": "oidc", "issuer": p.URL, "endpoints": object{"jwks": p.URL + "/jwks"}, "registration": false,
	})
	erin, colleague := p.tokenAs("93", "erin"), p.tokenAs("94", "bo")
	p.Expect(200, "POST", "/admin/v1/revocations", `{"subject":"93","key_manager":"corp"}`)
	assert.False(t, p.isActiveToken(erin))
	assert.True(t, p.isActiveToken(colleague))
}

func TestLapsedRolesDoNotEndTheGrantWhoseRecheckReturnsThem(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"link_email": true, "roles_claim": "groups", "roles_by_name": true, "recheck_after": 1})
	const address = "bob@corp.example"
	bob := text(f.create("users", object{"username": address, "email": address, "email_verified": true, "password": phrase}), "id")
	f.patch("clients/web", 200, `{"only_roles":["developer"]}`)
	_, offline := f.loginAtCorp(object{"email": address, "email_verified": true, "groups": []string{"developer"}})

	testwait.Until(t, "the role to lapse", func() bool {
		f.patch(corpProvider, 200, `{"max_unconfirmed":2}`)
		return len(f.heldRoles(bob)) == 0
	})
	assert.Equal(t, 200, f.refreshStatus(offline))
}
