package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// signIn signs in at the provider with a new browser, and returns a client with the access token.
func (p *fakeProvider) signIn(subject string) *Client {
	p.t.Helper()
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(p.t, authorizePath()), map[string]any{"sub": subject, "auth_time": time.Now().Unix()})
	return p.fixture.As("Bearer " + p.redeem(200, p.obtainCode(page))["access_token"].(string))
}

func (s scimClient) credentialsOf(id string) []any {
	return s.admin.Expect(200, "GET", "/admin/v1/users/"+id+"/credentials", nil).JSON["items"].([]any)
}

func TestUserOfAProviderGetsNoPasswordAndKeepsHerLink(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	ann := s.addUser("ann", `"externalId":"1"`, scimPassword)
	p.signIn("1")
	path := "/admin/v1/users/" + ann
	s.admin.Expect(400, "POST", path+"/password", "{"+scimPassword+"}")
	s.admin.Expect(400, "PATCH", path, "{"+scimPassword+"}")
	s.admin.Expect(400, "POST", path+"/reset-link", nil)
	assert.Equal(t, 400, p.Open(t, "/account/password").Status)

	link := s.credentialsOf(ann)[0].(map[string]any)["id"].(string)
	page := p.Open(t, "/account")
	form := page.FormTo(t, "/account/sessions")
	for _, action := range []string{"/account/password", "/account/connect", "/account/remove"} {
		forged := &testbrowser.Page{URL: page.URL, Forms: []testbrowser.Form{{Action: action, Method: form.Method, Values: form.Values}}}
		p.SubmitTo(t, forged, action, "new", phrase, "again", phrase, "remove", link, "id", link)
	}
	assert.Equal(t, false, s.account(ann)["has_password"])
	assert.Len(t, s.credentialsOf(ann), 1)
}

func TestASourceCannotPointAJoinedAccountAtSomebodyElse(t *testing.T) {
	forEachKey(t, func(t *testing.T, s scimClient, p *fakeProvider) {
		ann := s.addPerson("ann")
		p.login(loginOf("ann"))
		s.Expect(200, "PUT", "/Users/"+ann, scimUser("thief", `"externalId":"sthief"`))
		assert.NotEqual(t, ann, p.login(loginOf("thief"))["sub"])
		assert.Equal(t, ann, p.login(loginOf("ann"))["sub"])
	})
}

func TestPromotingAUserWhoseExternalIDHasChangedWarns(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	ann, bob := s.addPerson("thief"), s.addPerson("bob")
	p.login(loginOf("thief"))
	p.login(loginOf("bob"))
	s.Expect(200, "PUT", "/Users/"+ann, scimUser("ann", `"externalId":"sann"`))
	assert.Contains(t, fmt.Sprint(p.patch("users/"+ann, 200, `{"roles":["admin"]}`)["warnings"]), `subject "sthief"`)
	assert.NotContains(t, fmt.Sprint(p.patch("users/"+bob, 200, `{"roles":["admin"]}`)["warnings"]), "subject")
}

func TestASourceChoosesAnAdoptedAccountsKeyOnlyWithAdoptExisting(t *testing.T) {
	forEachKey(t, func(t *testing.T, s scimClient, p *fakeProvider) {
		p.patch("scim-sources/hr", 200, `{"adopt_existing":true}`)
		alice := s.addPerson("alice")
		p.patch("scim-sources/hr", 200, `{"adopt_existing":false}`)
		s.Expect(400, "PUT", "/Users/"+alice, scimUser("thief", `"externalId":"sthief"`))
		assert.Equal(t, alice, p.login(loginOf("alice"))["sub"])
	})
}

func TestAdoptionAndANewProviderChangeTheIdentitySource(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	s := newSCIMClient(&p.fixture.Client, "hr", `"adopt_existing":true`)
	_, login := s.newPasswordLogin()
	p.patch("tenants/default", 200, `{"grant_types":["password","authorization_code"]}`)
	created := s.addUser("created", scimPassword)
	token := login("created", phrase, "profile").Field("access_token")
	p.patch("scim-sources/hr", 200, `{"identity_provider":"corp"}`)
	assert.Equal(t, false, s.account(created)["has_password"])
	assert.True(t, s.admin.isRevoked(token))

	p.create("users", map[string]any{"username": "bob", "password": phrase})
	p.create("users", map[string]any{"username": "boss", "password": phrase, "roles": []string{"admin"}})
	bob := s.addUser("bob", `"externalId":"2"`)
	s.addUser("boss", `"externalId":"3"`)
	assert.Equal(t, 400, login("bob", phrase, "profile").Status)
	assert.Equal(t, bob, p.login(map[string]any{"sub": "2"})["sub"])
	assert.Equal(t, 200, login("boss", phrase, "keyraft:admin").Status, "a source takes no administrator's account")

	app := s.admin.createApp("Orders", map[string]any{"owner": bob})
	p.patch("identity-providers/corp", 200, `{"enabled":false}`)
	assert.Equal(t, true, s.admin.Expect(200, "GET", app, nil).JSON["suspended"], "it ends with her provider")
}

func TestOnlyItsAuthorOrAnAdministratorLiftsADisabling(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	for change, isEnabled := range map[string]bool{`{"enabled":false,"name":"A"}`: false, `{"name":"B"}`: true} {
		id := s.addUser(map[bool]string{false: "held", true: "edited"}[isEnabled], `"active":false`)
		s.admin.Expect(200, "PATCH", "/admin/v1/users/"+id, change)
		s.change(200, "/Users/"+id, scimActivate)
		assert.Equal(t, isEnabled, s.account(id)["enabled"], change)
	}
}

func TestNamesOfASourceStandForNoOtherRecord(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	s.admin.register("groups", "finance")
	s.admin.register("roles", "auditor")
	s.admin.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	s.admin.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"c","grant_types":["client_credentials"],"claim_rules":[
		{"claim":"short","source":"groups","last_segment":true},{"claim":"bare","source":"groups","strip_prefix":"x/"},
		{"claim":"all","source":"groups"},{"claim":"all","source":"roles"},{"claim":"who","source":"username","last_segment":true}]}`)
	eve := s.addUser("x/alice")
	for _, name := range []string{"x/finance", "x/sales", "auditor"} {
		s.addGroup(name, eve)
	}
	s.Expect(409, "POST", "/Groups", scimGroup("Finance"))
	claims := s.admin.Expect(200, "POST", "/admin/v1/clients/c/token-preview", `{"user":"`+eve+`"}`).JSON["access_token"].(map[string]any)
	assert.ElementsMatch(t, []any{"sales", "auditor"}, claims["short"])
	assert.Equal(t, []any{"sales"}, claims["bare"])
	assert.ElementsMatch(t, []any{"x/finance", "x/sales"}, claims["all"])
	assert.Nil(t, claims["who"])
	assert.Regexp(t, "^scim-", s.account(s.addUser("Service-Account-orders"))["username"])
}

func TestASourcesGroupPassesForNoRoleOfAScopeThatWasLeftOut(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	s.admin.register("roles", "auditor")
	s.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"duties","claim_rules":[{"claim":"all","source":"roles"}]}`)
	s.admin.Expect(201, "POST", "/admin/v1/scopes", `{"name":"fixed","claim_rules":[{"claim":"all","value":["gold"]}]}`)
	s.admin.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"c","claim_rules":[{"claim":"all","source":"groups"}]}`)
	eve := s.addUser("eve")
	s.addGroup("auditor", eve)
	s.addGroup("gold", eve)
	s.addGroup("sales", eve)
	claims := s.admin.Expect(200, "POST", "/admin/v1/clients/c/token-preview", object{"user": eve}).JSON["access_token"].(map[string]any)
	assert.Equal(t, []any{"sales"}, claims["all"])
}

func TestASourceCannotPointALinkedAccountAtSomebodyElse(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	expectAccountPage(t, p.beginConnecting()())
	alice := s.addUser("anybody", `"externalId":"1"`)
	assert.Equal(t, p.userID("alice"), alice)
	s.change(200, "/Users/"+alice, `{"op":"replace","path":"externalId","value":"thief"}`)
	s.change(200, "/Users/"+alice, `{"op":"replace","path":"userName","value":"thief"}`)
	assert.NotEqual(t, alice, jwtClaims(t, p.tokenAs("thief", "thief"))["sub"])
}

func TestASourceChangesThePasswordOfAnInactiveUser(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	_, login := s.newPasswordLogin()
	path := "/Users/" + s.addUser("ann", scimPassword)
	s.change(200, path, scimDeactivate)
	s.Expect(400, "PUT", path, scimUser("ann", `"active":false`, `"password":"short"`))
	s.change(200, path, `{"op":"replace","path":"password","value":"another phrase of mine"}`)
	s.change(200, path, scimActivate)
	assert.Equal(t, 400, login("ann", phrase, "profile").Status)
	assert.Equal(t, 200, login("ann", "another phrase of mine", "profile").Status)
}

func TestASourceCannotBringAnAdministratorBackByDeletingHer(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	boss := text(p.login(object{"sub": "1"}), "sub")
	p.patch("users/"+boss, 200, `{"roles":["admin"]}`)
	s.Expect(204, "DELETE", "/Users/"+s.addUser("boss", `"externalId":"1"`), nil)
	s.addUser("1", `"externalId":"other"`)
	assert.True(t, p.refuses(object{"sub": "1"}))
}

func TestALoginDoesNotOutlastItsProvidersDisabling(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	leaves := p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp"))
	p.patch("identity-providers/corp", 200, `{"enabled":false}`)
	p.patch("identity-providers/corp", 200, `{"enabled":true}`)
	p.respond(leaves, object{"sub": "1"})
	assert.NotContains(t, p.Cookies, "keyraft-session")
}

func TestAProvidersUserGetsNoOtherUsersNameByAClaimRule(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.patch("clients/web", 200, `{"claim_rules":[{"claim":"who","source":"username","last_segment":true}]}`)
	assert.Equal(t, "zoe", jwtClaims(t, p.tokenAs("1", "zoe"))["who"])
	assert.Nil(t, jwtClaims(t, p.tokenAs("2", "alice"))["who"])
}

func TestAUserStoreOfItsNameDoesNotKeepAProviderFromBeingDisabled(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	store := object{"name": "CORP", "type": "openldap", "urls": []string{"ldaps://ldap.example"}, "user_base": "dc=example"}
	p.create("user-stores", store)
	p.patch("identity-providers/corp", 200, `{"enabled":false}`)
}

func TestAProviderStaysWhileASourceNamesIt(t *testing.T) {
	t.Parallel()
	_, p := startSCIMWithProvider(t)
	assert.Contains(t, p.Expect(409, "DELETE", "/admin/v1/identity-providers/corp", nil).Body, "SCIM source")
	p.Await(204, "DELETE", "/admin/v1/scim-sources/hr", nil)
	p.Await(204, "DELETE", "/admin/v1/identity-providers/corp", nil)
}

func TestAnExactRestoreDisablesAChangedSource(t *testing.T) {
	t.Parallel()
	s := startSCIM(t)
	backup := s.admin.takeBackup()
	s.admin.restoreBackup(backup, "?exact=true")
	s.Expect(200, "GET", "/Users", nil)
	s.admin.Expect(200, "PATCH", "/admin/v1/scim-sources/hr", object{"adopt_existing": true, "description": "taken"})
	assert.Contains(t, strings.Join(s.admin.restoreBackup(backup, "?exact=true").Warnings, "\n"), "SCIM source")
	assert.NotEqual(t, 200, s.Send("GET", "/Users", nil).Status)
}
