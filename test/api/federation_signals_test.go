package api

import (
	"crypto/rand"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	logoutEvent     = "http://schemas.openid.net/event/backchannel-logout"
	sessionRevoked  = "https://schemas.openid.net/secevent/caep/event-type/session-revoked"
	accountDisabled = "https://schemas.openid.net/secevent/risc/event-type/account-disabled"
	accountEnabled  = "https://schemas.openid.net/secevent/risc/event-type/account-enabled"
	corpProvider    = "identity-providers/corp"
)

// signalFixture is a node with a gateway and the identity provider corp.
type signalFixture struct {
	*gatewayFixture
	corp *testpeer.Provider
}

func newSignalFixture(t *testing.T, members object) *signalFixture {
	t.Helper()
	f := &signalFixture{&gatewayFixture{fixture: newFixture(t), file: filepath.Join(t.TempDir(), "cache")}, testpeer.NewProvider(t)}
	f.create("identity-providers", testproof.WithChanges(object{
		"name": "corp", "issuer": f.corp.URL, "client_id": "keyraft", "client_secret": "s3cret", "provision": true,
		"signals": object{"delivery": "push", "audience": "stream"},
	}, members))
	f.createOpenAPI(object{"name": "orders", "subscription": "open", "context": "/orders"})
	f.credential = text(f.create("gateways", object{"name": "edge"}), "credential")
	f.startGateway()
	t.Cleanup(func() { f.close() })
	f.awaitReason(core.Malformed, core.Request{Token: "a.b.c"})
	return f
}

func streamBy(delivery string) object {
	return object{"delivery": delivery, "client_id": "keyraft", "client_secret": "s3cret"}
}

// loginAtCorp signs in with a new browser, and returns the tokens of a grant that ends with the session, and of an offline one.
func (f *signalFixture) loginAtCorp(claims object) (online, offline object) {
	f.t.Helper()
	f.Browser = f.newBrowser()
	f.Open(f.t, f.corp.Authorize(f.Open(f.t, findLink(f.t, f.Open(f.t, authorizePath()), "provider=corp")).ExternalURL.Query(), claims))
	grant := func(scope string) object {
		page := f.SubmitForm(f.t, f.Open(f.t, authorizePath("scope", scope, "prompt", "consent")), "decision", "allow")
		return f.redeem(200, callbackParams(f.t, page).Get("code"))
	}
	return grant("openid read"), grant("openid read offline_access")
}

func (f *signalFixture) accepts(r core.Request) bool {
	testwait.Until(f.t, "the gateway has all events", func() bool { return f.g.Status().Head == f.node.LocalView().Head() })
	return f.reason(r) == ""
}

// refreshStatus refreshes a grant, and keeps its next refresh token.
func (f *signalFixture) refreshStatus(grant object) int {
	got := f.AsClient("web", f.secret).Send("POST", "/oauth2/token", refreshForm(Response{JSON: grant}))
	if got.Status == 200 {
		grant["refresh_token"] = got.Field("refresh_token")
	}
	return got.Status
}

func (f *signalFixture) expectLive(want bool, grant object) {
	f.t.Helper()
	assert.Equal(f.t, want, f.accepts(core.Request{Token: text(grant, "access_token")}), "the access token works")
	assert.Equal(f.t, want, f.refreshStatus(grant) == 200, "the refresh token works")
}

// equip gives the user of a grant an agent and an API key, and returns a function that checks whether they work.
func (f *signalFixture) equip(grant object) (expectLive func(ofAgent, ofKey bool)) {
	user, name := subjectOf(f.t, grant), strings.ToLower(rand.Text()[:10])
	agent := f.newAgent(name, user, nil)
	key := f.Await(201, "POST", f.createApp(name, object{"owner": user})+"/api-keys", object{"apis": []string{"orders"}}).Field("key")
	return func(ofAgent, ofKey bool) {
		f.t.Helper()
		assert.Equal(f.t, ofAgent, agent.Send("POST", "/oauth2/token", "grant_type=client_credentials").Status == 200, "the agent works")
		request := core.Request{APIKey: key, API: "orders", Method: "GET", URL: "https://api.example/orders/1"}
		assert.Equal(f.t, ofKey, f.accepts(request), "the API key works")
	}
}

func (f *signalFixture) sign(kid string, claims, changes object) string {
	maps.Copy(claims, changes)
	return f.corp.Token(kid, claims)
}

func (f *signalFixture) logoutToken(kid string, changes object) string {
	return f.sign(kid, object{"typ": "logout+jwt", "aud": "keyraft", "sub": nil, "events": object{logoutEvent: object{}}}, changes)
}

func (f *signalFixture) sendLogout(status int, token string) Response {
	f.t.Helper()
	return f.As("").Expect(status, "POST", "/login/ended/corp", newForm("logout_token", token))
}

// event returns an event about the user bob.
func (f *signalFixture) event(kid, name string, changes object) string {
	return f.sign(kid, object{
		"typ": "secevent+jwt", "aud": "stream", "sub": nil, "exp": nil, "events": object{name: object{}},
		"sub_id": object{"format": "iss_sub", "iss": f.corp.URL, "sub": "bob"},
	}, changes)
}

func (f *signalFixture) pushEvent(status int, token string) Response {
	f.t.Helper()
	return f.As("").Expect(status, "POST", "/signals/"+corpProvider+"/events", token, "Content-Type", "application/secevent+jwt")
}

func (f *signalFixture) awaitStream(source, state string) (status Response) {
	f.t.Helper()
	testwait.Until(f.t, "the stream is "+state, func() bool {
		status = f.Await(200, "GET", "/admin/v1/"+source+"/signals", nil)
		return status.Field("state") == state
	})
	return status
}

func (f *signalFixture) setDown(path string) {
	f.corp.Change(func(s *testpeer.ProviderState) { s.Down = path })
}

func TestLogoutTokenWithSidAloneEndsThatSession(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"subject_claim": "oid"})
	other, _ := f.loginAtCorp(object{"oid": "7", "sid": "s2"})
	online, offline := f.loginAtCorp(object{"oid": "7", "sid": "s1"})
	f.sendLogout(200, f.logoutToken("k1", object{"sid": "s1", "sub": "eve"}))
	f.expectLive(true, online)
	f.sendLogout(200, f.logoutToken("k1", object{"sid": "s1"}))
	f.expectLive(false, online)
	f.expectLive(true, offline)
	assert.Equal(t, "login_required", callbackParams(t, f.Open(t, authorizePath("prompt", "none"))).Get("error"))

	f.sendLogout(200, f.logoutToken("k1", object{"sid": "s1", "events": object{logoutEvent: object{}, "revoke_offline_access": true}}))
	f.expectLive(false, offline)
	f.expectLive(true, other)
}

func TestALogoutEndsALoginThatIsUnderWay(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	for sid, hasSession := range map[string]bool{"ended": false, "other": true} {
		f.Browser = f.newBrowser()
		asked := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
		callback := f.corp.Authorize(asked, object{"sid": sid})
		f.sendLogout(200, f.logoutToken("k1", object{"sid": "ended"}))
		f.Open(t, callback)
		assert.Equal(t, hasSession, f.Cookies["keyraft-session"] != "", sid)
	}
}

func TestAnEndingHereEndsALoginThatIsUnderWay(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	for name, end := range map[string]func(id string){
		"her tokens": func(id string) { revokeAndWait(&p.fixture.Client, object{"subject": id}) },
		"all tokens": func(string) { revokeAndWait(&p.fixture.Client, object{"all": true}) },
		"deleted":    func(id string) { p.Await(204, "DELETE", "/admin/v1/users/"+id, nil) },
		"restored":   func(string) { p.restoreBackup(p.takeBackup(), "") },
	} {
		id := text(p.login(nil), "sub")
		p.Browser = p.newBrowser()
		atProvider := p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp"))
		end(id)
		p.respond(atProvider, object{"name": "Late"})
		assert.Empty(t, p.Cookies["keyraft-session"], name)
		assert.NotContains(t, p.Send("GET", "/admin/v1/users/"+id, nil).Body, "Late", name)
	}
	p.login(nil)
}

func TestALoginThatIsUnderWayGivesADeletedLinkedUserNoNewAccount(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.patch("identity-providers/corp", 200, `{"link_email":true}`)
	ann := object{"email": "ann@example.com", "email_verified": true}
	id := text(p.create("users", object{"username": "ann@example.com", "email": "ann@example.com", "email_verified": true}), "id")
	require.Equal(t, id, p.login(ann)["sub"])
	p.Browser = p.newBrowser()
	atProvider := p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp"))
	p.Await(204, "DELETE", "/admin/v1/users/"+id, nil)
	p.respond(atProvider, ann)
	assert.Empty(t, p.Cookies["keyraft-session"])
	assert.NotContains(t, p.Send("GET", "/admin/v1/users", nil).Body, "ann@example.com")
	assert.NotEqual(t, id, p.login(ann)["sub"])
}

func TestALoginThatIsUnderWayGivesNoRoleBack(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	p.create("roles", object{"name": "payroll"})
	p.patch("identity-providers/corp", 200, `{"roles_claim":"groups","role_mapping":[{"remote":"hr","local":"payroll"}]}`)
	inGroup := object{"groups": []string{"hr"}}
	id := text(p.login(inGroup), "sub")
	held := p.newBrowser()
	p.Browser = held
	atProvider := p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp"))
	p.login(nil)
	p.Browser = held
	p.respond(atProvider, inGroup)
	assert.Empty(t, p.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["roles"])
	p.login(inGroup)
	assert.Equal(t, []any{"payroll"}, p.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["roles"])
}

func TestALoginThatIsUnderWayDoesNotUndoALaterOne(t *testing.T) {
	t.Parallel()

	p := newFakeProvider(t, nil)
	p.create("roles", object{"name": "payroll"})
	p.patch("identity-providers/corp", 200, `{"link_email":true,"roles_claim":"groups","role_mapping":[{"remote":"hr","local":"payroll"}]}`)
	p.create("users", object{"username": "ann@example.com", "email": "ann@example.com", "email_verified": true})
	linked := object{"sub": "ann", "email": "ann@example.com", "email_verified": true}

	for name, c := range map[string]struct {
		first, held, later object
		signsIn            bool
	}{
		"a linked account's address": {first: linked, held: linked, later: object{"sub": "ann", "email": "new@example.com"}},
		"a name": {
			first: object{"sub": "1", "preferred_username": "cfo"}, held: object{"sub": "1", "preferred_username": "cfo"},
			later: object{"sub": "1", "preferred_username": "mallory"},
		},
		"a role that was never stored": {
			first: object{"sub": "2"}, held: object{"sub": "2", "groups": []string{"hr"}}, later: object{"sub": "2"},
		},
		"two tabs": {first: object{"sub": "3"}, held: object{"sub": "3", "name": "C"}, later: object{"sub": "3", "name": "C"}, signsIn: true},
	} {
		p.login(c.first)
		held := p.newBrowser()
		p.Browser = held
		atProvider := p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp"))

		p.login(c.later)
		p.Browser = held
		p.respond(atProvider, c.held)

		assert.Equal(t, c.signsIn, p.Cookies["keyraft-session"] != "", name)
	}
}

func TestASCIMUserIsNotLinkedByALoginFromBeforeHerTime(t *testing.T) {
	t.Parallel()
	s, p := startSCIMByUserName(t)
	newcomer := s.addUser("bea", `"externalId":"2"`)
	atProvider := p.Open(t, findLink(t, p.Open(t, authorizePath()), "provider=corp"))
	s.Expect(200, "PUT", "/Users/"+newcomer, scimUser("ann", `"externalId":"2"`))
	p.respond(atProvider, object{"sub": "leaver", "preferred_username": "ann"})
	assert.Equal(t, newcomer, p.login(object{"sub": "newcomer", "preferred_username": "ann"})["sub"])
}

func TestASignalEndsALoginUnderWayByAnyOfItsNames(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	for name, send := range map[string]func(){
		"a session that the login does not name": func() { f.sendLogout(200, f.logoutToken("k1", object{"sub": "bob", "sid": "s"})) },
		"an unknown ID and the address": func() {
			aliases := []object{{"format": "opaque", "id": "7"}, {"format": "email", "email": "bob@corp.example"}}
			f.pushEvent(202, f.event("k1", sessionRevoked, object{"sub_id": object{"format": "aliases", "identifiers": aliases}}))
		},
	} {
		f.Browser = f.newBrowser()
		asked := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
		send()
		now := time.Now().Unix() // the code is redeemed after the signal
		f.Open(t, f.corp.Authorize(asked, object{"sid": nil, "email": "bob@corp.example", "email_verified": true, "auth_time": now - 600}))
		assert.Empty(t, f.Cookies["keyraft-session"], name)
	}
}

func TestASignalReachesASCIMUserWhoHasNeverSignedIn(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	source := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`)
	id := source.addUser("ann")
	for _, step := range []struct {
		event, externalID string
		isEnabled         bool
	}{{accountDisabled, "7", false}, {accountEnabled, "8", true}} {
		source.Expect(200, "PUT", "/Users/"+id, scimUser("ann", `"externalId":"`+step.externalID+`"`))
		f.pushEvent(202, f.event("k1", step.event, object{"sub_id": object{"format": "opaque", "id": step.externalID}}))
		assert.Equal(t, step.isEnabled, f.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["enabled"])
	}
}

func TestAnEventFromBeforeHerFirstLoginKeepsNoSCIMUserDisabled(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	id := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`).addUser("bob", `"externalId":"bob"`)
	f.pushEvent(202, f.event("k1", accountDisabled, object{"iat": time.Now().Unix() - 5}))
	f.patch("users/"+id, 200, `{"enabled":true}`)
	f.loginAtCorp(nil)
	for _, event := range []string{accountDisabled, accountEnabled} {
		f.pushEvent(202, f.event("k1", event, nil))
		assert.Equal(t, event == accountEnabled, f.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["enabled"])
	}
}

func TestAnEventByHerSCIMNamesReachesTheAccountThatSheSignsInWith(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	source := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`, `"join_by":"userName"`)
	source.addUser("b.smith", `"externalId":"1009"`)
	claims := object{"preferred_username": "b.smith"}
	_, offline := f.loginAtCorp(claims)
	f.webToken(200, "grant_type", "refresh_token", "refresh_token", text(offline, "refresh_token"))
	_, offline = f.loginAtCorp(claims)

	f.pushEvent(202, f.event("k1", accountDisabled, object{"sub_id": object{"format": "opaque", "id": "1009"}}))
	f.webToken(400, "grant_type", "refresh_token", "refresh_token", text(offline, "refresh_token"))
	f.pushEvent(202, f.event("k1", accountEnabled, nil))
	f.loginAtCorp(claims)
}

func TestAnEventDisablesASCIMUserWhoseLinkWasRemoved(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	source := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`, `"join_by":"userName"`)
	user := "/admin/v1/users/" + source.addUser("xena", `"externalId":"1009"`)
	f.loginAtCorp(object{"preferred_username": "xena"})
	link := f.Expect(200, "GET", user+"/credentials", nil).JSON["items"].([]any)[0].(map[string]any)
	f.Expect(204, "DELETE", user+"/credentials/"+text(link, "id"), nil)
	f.pushEvent(202, f.event("k1", accountDisabled, object{"sub_id": object{"format": "opaque", "id": "1009"}}))
	assert.Equal(t, false, f.Expect(200, "GET", user, nil).JSON["enabled"])
	f.pushEvent(202, f.event("k1", accountEnabled, nil))
	assert.Equal(t, false, f.Expect(200, "GET", user, nil).JSON["enabled"], "the unlinked account is no longer hers")
}

func TestAnUnlinkedAccountHidesNoSCIMUserFromAnEvent(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	source := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`, `"join_by":"userName"`)
	user := "/admin/v1/users/" + source.addUser("xena", `"externalId":"bob"`)
	f.loginAtCorp(object{"preferred_username": "xena"})
	link := f.Expect(200, "GET", user+"/credentials", nil).JSON["items"].([]any)[0].(map[string]any)
	f.Expect(204, "DELETE", user+"/credentials/"+text(link, "id"), nil)
	f.loginAtCorp(object{"sub": "second", "preferred_username": "xena"})
	f.pushEvent(202, f.event("k1", accountDisabled, nil))
	assert.Equal(t, false, f.Expect(200, "GET", user, nil).JSON["enabled"])
}

func TestAnEventByHerSCIMNamesEndsALoginThatIsUnderWay(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`, `"join_by":"userName"`).addUser("xena", `"externalId":"1009"`)
	for _, which := range []string{"her first login", "a later one"} {
		f.Browser = f.newBrowser()
		asked := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
		f.pushEvent(202, f.event("k1", sessionRevoked, object{"sub_id": object{"format": "opaque", "id": "1009"}}))
		f.Open(t, f.corp.Authorize(asked, object{"preferred_username": "xena", "auth_time": time.Now().Unix() - 600}))
		assert.Empty(t, f.Cookies["keyraft-session"], which)
		f.loginAtCorp(object{"preferred_username": "xena"})
	}
}

func TestAnEventFromBeforeHerFirstLoginLetsNoOtherSubjectEnableHer(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	source := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`, `"join_by":"userName"`)
	id, stranger := source.addUser("xena", `"externalId":"1009"`), object{"format": "opaque", "id": "1009"}
	f.pushEvent(202, f.event("k1", accountDisabled, object{"sub_id": stranger, "iat": time.Now().Unix() - 5}))
	f.patch("users/"+id, 200, `{"enabled":true}`)
	f.loginAtCorp(object{"preferred_username": "xena"})
	f.pushEvent(202, f.event("k1", accountDisabled, nil))
	f.pushEvent(202, f.event("k1", accountEnabled, object{"sub_id": stranger}))
	assert.Equal(t, false, f.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["enabled"])
}

func TestAnExternalIDThatIsNotHerSubjectCanOnlyEndHerAccess(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	source := newSCIMClient(&f.fixture.Client, "hr", `"identity_provider":"corp"`, `"join_by":"userName"`)
	id := source.addUser("xena", `"externalId":"1009"`)
	f.loginAtCorp(object{"preferred_username": "xena"})
	for _, kind := range []string{accountDisabled, accountEnabled} {
		f.pushEvent(202, f.event("k1", kind, object{"sub_id": object{"format": "opaque", "id": "1009"}}))
		assert.Equal(t, false, f.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["enabled"], kind)
	}
}

func TestAnIDJAGForARefreshTokenAsksTheProviderToo(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "max_unconfirmed": 0})
	f.patch("clients/web", 200, apitest.ToJSON(object{"grant_types": []string{"authorization_code", "refresh_token", agentExchange}}))
	f.turnOn("id_jag", "default")
	f.create("cross-app-rules", object{
		"name": "chat", "client_id": "web", "all_users": true, "audience": chatServer, "resources": []string{chatAPI},
	})
	_, offline := f.loginAtCorp(nil)
	web, form := f.AsClient("web", f.secret), idJAGForm(text(offline, "refresh_token"))
	web.Await(200, "POST", "/oauth2/token", form)
	f.corp.Change(func(s *testpeer.ProviderState) { s.Refusal = map[string]string{"error": "invalid_grant"} })
	testwait.Until(t, "a refusal", func() bool { return web.Send("POST", "/oauth2/token", form).Status == 400 })
}

func TestAnEventFindsAnAccountThatWasOnlyConnected(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"subject_claim": "oid"})
	expectAccountPage(t, f.openAccount(f.Browser))
	asked := f.Open(t, findLink(t, f.Open(t, "/account/connect?provider=corp"), "token=")).ExternalURL.Query()
	expectAccountPage(t, f.Open(t, f.corp.Authorize(asked, object{"oid": "17", "auth_time": time.Now().Unix()})))
	aliases := []object{{"format": "opaque", "id": "unknown"}, {"format": "opaque", "id": "bob"}}
	f.pushEvent(202, f.event("k1", accountDisabled, object{"sub_id": object{"format": "aliases", "identifiers": aliases}}))
	assert.Equal(t, false, f.Await(200, "GET", "/admin/v1/users/"+f.userID("alice"), nil).JSON["enabled"])
}

func TestReplayedAndLateSignalsSpareLaterLogins(t *testing.T) {
	t.Parallel()
	f, now := newSignalFixture(t, nil), time.Now().Unix()
	logout, event := f.logoutToken("k1", object{"sub": "bob"}), f.event("k1", accountDisabled, nil)
	f.sendLogout(200, logout)
	f.pushEvent(202, event)
	_, earlier := f.loginAtCorp(object{"iat": now - 100})
	later, _ := f.loginAtCorp(object{"iat": now})
	f.sendLogout(200, logout)
	f.pushEvent(202, event)
	f.expectLive(true, earlier)
	f.pushEvent(202, f.event("k1", "", object{"events": object{accountDisabled: object{"event_timestamp": now - 50}}}))
	f.expectLive(false, earlier)
	f.expectLive(true, later)
}

func TestEventFindsItsUserByWhicheverNameIsKnown(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	address, unknown := object{"format": "email", "email": "bob@corp.example"}, object{"format": "opaque", "id": "7"}
	stranger := object{"format": "aliases", "identifiers": []object{address, {"format": "iss_sub", "iss": f.corp.URL, "sub": "eve"}}}
	for _, subject := range []object{
		{"format": "opaque", "id": "bob"},
		{"format": "aliases", "identifiers": []object{unknown, address}},
		{"format": "complex", "user": address, "session": unknown},
	} {
		online, _ := f.loginAtCorp(object{"email": "bob@corp.example"})
		f.pushEvent(202, f.event("k1", sessionRevoked, object{"sub_id": stranger}))
		f.expectLive(true, online)
		f.pushEvent(202, f.event("k1", sessionRevoked, object{"sub_id": subject}))
		f.expectLive(false, online)
	}
}

func TestAnEventCountsForEachOfItsAliases(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	aliases := func(all ...object) object { return object{"format": "aliases", "identifiers": all} }
	exact := func(name string) object { return object{"format": "iss_sub", "iss": f.corp.URL, "sub": name} }
	opaque := func(id string) object { return object{"format": "opaque", "id": id} }
	bystander, _ := f.loginAtCorp(object{"sub": "eve", "sid": "other"})
	for name, subject := range map[string]object{
		"a": aliases(exact("unknown"), exact("a")),
		"b": {"user": exact("b"), "session": aliases(opaque("unknown"), opaque("sid of b"))},
		"c": {"session": aliases(exact("unknown"), opaque("sid of c"))},
		"d": aliases(opaque("unknown"), opaque("sid of d")),
	} {
		online, _ := f.loginAtCorp(object{"sub": name, "sid": "sid of " + name})
		f.pushEvent(202, f.event("k1", sessionRevoked, object{"sub_id": subject}))
		assert.False(t, f.accepts(core.Request{Token: text(online, "access_token")}), name)
	}
	f.expectLive(true, bystander)
}

func TestASignalFromTheFutureEndsAccessButGivesNone(t *testing.T) {
	t.Parallel()
	f, now := newSignalFixture(t, object{"signals": streamBy("poll")}), time.Now().Unix()
	online, offline := f.loginAtCorp(nil)
	poll := func(name string) (isEnabled bool) {
		event := f.event("k1", name, object{"iat": now + 3600, "nbf": now + 3600})
		f.corp.Change(func(s *testpeer.ProviderState) { s.Queue[name] = event })
		testwait.Until(t, "an answer", func() bool { return f.corp.State().Queue[name] == "" })
		return f.Await(200, "GET", "/admin/v1/users/"+subjectOf(t, online), nil).JSON["enabled"] == true
	}
	other, _ := f.loginAtCorp(object{"sub": "eve"})
	f.awaitStream(corpProvider, "enabled")
	assert.False(t, poll(accountDisabled))
	f.expectLive(false, offline)
	assert.False(t, poll(accountEnabled))

	f.expectLive(true, other)
	f.sendLogout(200, f.logoutToken("k1", object{"sub": "eve", "iat": now + 300, "exp": now + 600}))
	f.expectLive(false, other)
}

func TestAnEventByANewAddressFindsEveryAccountOfItsPerson(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"link_email": true})
	_, first := f.loginAtCorp(object{"email": "old@corp.example", "email_verified": true})
	_, bystander := f.loginAtCorp(object{"sub": "eve", "email": "old@corp.example"})
	f.create("users", object{"username": "new@corp.example", "email": "new@corp.example", "email_verified": true})
	f.patch(corpProvider, 200, `{"provision":false}`) // so the link takes the place of her first account
	_, second := f.loginAtCorp(object{"email": "new@corp.example", "email_verified": true})
	require.NotEqual(t, subjectOf(t, first), subjectOf(t, second))
	f.pushEvent(202, f.event("k1", accountDisabled, object{"sub_id": object{"format": "email", "email": "new@corp.example"}}))
	f.expectLive(false, first)
	f.expectLive(false, second)
	f.expectLive(true, bystander)
}

func TestForgedSignalsAreRefused(t *testing.T) {
	t.Parallel()

	f := newSignalFixture(t, nil)
	online, _ := f.loginAtCorp(nil)

	for code, all := range map[string][]object{
		"invalid_issuer":   {{"iss": "https://other.example"}},
		"invalid_audience": {{"aud": "other"}, {"aud": nil}},
		"invalid_request": {
			{"typ": "at+jwt"}, {"iat": nil}, {"iat": 1}, {"iat": time.Now().Unix() + 3600}, {"exp": 1}, {"events": "x"},
			{"sub": nil, "sub_id": object{"format": "iss_sub", "iss": "https://other.example", "sub": "bob"}},
		},
	} {
		for _, changes := range all {
			assert.Equal(t, code, f.pushEvent(400, f.event("k1", sessionRevoked, changes)).Field("err"), changes)
			logout := object{"sub": "bob"}
			maps.Copy(logout, changes)
			assert.Equal(t, "invalid_request", f.sendLogout(400, f.logoutToken("k1", logout)).Field("error"), changes)
		}
	}

	f.sendLogout(400, f.logoutToken("k1", object{"sub": "bob", "nonce": "n"}))
	f.corp.AddKey("unpublished")
	forged := f.event("unpublished", sessionRevoked, nil)
	f.corp.DropKey("unpublished")
	assert.Equal(t, "invalid_key", f.pushEvent(400, forged).Field("err"))

	f.patch(corpProvider, 200, `{"signals":null}`)
	assert.Equal(t, "access_denied", f.pushEvent(400, f.event("k1", sessionRevoked, nil)).Field("err"))

	f.expectLive(true, online)
}

func TestSignalWithANewKeyIsNeverLost(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"signals": streamBy("push")})
	f.awaitStream(corpProvider, "enabled")
	online, offline := f.loginAtCorp(nil)
	f.sendLogout(200, f.logoutToken("k1", object{"sub": "eve"}))
	f.corp.AddKey("k2")
	f.sendLogout(200, f.logoutToken("k2", object{"sub": "bob"}))
	f.expectLive(false, online)

	f.setDown("/jwks")
	f.corp.AddKey("k3")
	event := f.event("k3", sessionRevoked, nil)
	f.sendLogout(503, f.logoutToken("k3", object{"sub": "bob"}))
	f.pushEvent(503, event)
	f.setDown("/.well-known/ssf-configuration")
	f.pushEvent(202, event)
	f.expectLive(false, offline)

	f.corp.AddKey("moved")
	event = f.event("moved", sessionRevoked, nil)
	f.corp.DropKey("moved")
	f.pushEvent(503, event) // the metadata might name another key set
}

func TestDisabledAccountLosesAgentsAndSuspendsAPIKeys(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"subject_claim": "oid"})
	for name, subject := range map[string]object{
		"ada": {"format": "iss_sub", "iss": f.corp.URL, "sub": "ada"}, "bob": {"format": "email", "email": "Bob@corp.example"},
	} {
		_, offline := f.loginAtCorp(object{"sub": name, "oid": "id of " + name, "email": name + "@corp.example", "email_verified": true})
		expectBelongings, user := f.equip(offline), "users/"+subjectOf(t, offline)
		send := func(event string) (isEnabled bool) {
			f.pushEvent(202, f.event("k1", event, object{"sub_id": subject}))
			return f.Await(200, "GET", "/admin/v1/"+user, nil).JSON["enabled"] == true
		}
		assert.True(t, send(sessionRevoked))
		f.expectLive(false, offline)
		expectBelongings(true, true)
		assert.False(t, send(accountDisabled))
		expectBelongings(false, false)
		assert.True(t, send(accountEnabled))
		expectBelongings(false, true)

		f.patch(user, 200, `{"enabled":false}`)
		send(accountDisabled)
		assert.False(t, send(accountEnabled), "an administrator has disabled her")
	}
	assert.Contains(t, f.Await(200, "GET", "/admin/v1/audit", nil).Body, "identity provider corp")
}

func TestProviderLiftsOnlyItsOwnDisabling(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	s := newSCIMClient(&f.Client, "hr", `"identity_provider":"corp"`)
	online, _ := f.loginAtCorp(nil)
	id := subjectOf(t, online)
	user, err := f.node.LocalView().User("default", id)
	require.NoError(t, err)
	require.NotNil(t, user)
	f.pushEvent(202, f.event("k1", accountDisabled, nil))
	require.Equal(t, id, s.addUser("ada", `"externalId":"`+user.GetStoreUser()+`"`, `"active":false`))
	f.pushEvent(202, f.event("k1", accountEnabled, nil))
	assert.Equal(t, false, s.account(id)["enabled"], "the source has deactivated her too")
	s.change(200, "/Users/"+id, scimActivate)
	assert.Equal(t, true, s.account(id)["enabled"])
}

func TestPolledEventIsAcknowledgedOnlyAfterItsEffect(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"signals": streamBy("poll")})
	online, _ := f.loginAtCorp(nil)
	first := f.awaitStream(corpProvider, "enabled").Field("stream_id")
	f.setDown("/jwks")
	f.corp.AddKey("k2")
	event := f.event("k2", sessionRevoked, nil)
	f.corp.Change(func(s *testpeer.ProviderState) { s.Queue["good"], s.Queue["bad"] = event, "x" })
	testwait.Until(t, "the refusal", func() bool { return f.corp.State().Refused["bad"]["err"] == "invalid_request" })
	assert.Contains(t, f.awaitStream(corpProvider, "failing").Field("error"), "keys")
	require.Contains(t, f.corp.State().Queue, "good")
	f.setDown("")
	testwait.Until(t, "the acknowledgement", func() bool { return slices.Contains(f.corp.State().Acked, "good") })
	f.expectLive(false, online)

	f.corp.Change(func(s *testpeer.ProviderState) { s.Stream = nil })
	testwait.Until(t, "a new stream", func() bool { return f.awaitStream(corpProvider, "enabled").Field("stream_id") != first })
	f.Await(204, "DELETE", "/admin/v1/"+corpProvider, nil)
	testwait.Until(t, "the stream's deletion", func() bool { return f.corp.State().Stream == nil })
}

func TestAForbiddenStreamIsReplacedOnlyIfTheTransmittersListLacksIt(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"signals": streamBy("push")})
	first := f.awaitStream(corpProvider, "enabled").Field("stream_id")
	f.corp.Change(func(s *testpeer.ProviderState) { s.Forbidden = []string{"/streams?stream_id=" + first, "/streams"} })
	f.patch(corpProvider, 200, `{"display_name":"Corp"}`) // has the stream checked at once
	assert.Equal(t, first, f.awaitStream(corpProvider, "failing").Field("stream_id"))
	f.pushEvent(202, f.event("k1", sessionRevoked, nil))

	f.corp.Change(func(s *testpeer.ProviderState) {
		s.Forbidden = s.Forbidden[:1]
		s.Stream = object{"stream_id": "unrelated"}
	})
	assert.NotContains(t, []string{"", first, "unrelated"}, f.awaitStream(corpProvider, "enabled").Field("stream_id"))
}

func TestHangingTransmitterDelaysNoOther(t *testing.T) {
	t.Parallel()
	f, slow := newSignalFixture(t, object{"signals": streamBy("poll")}), testpeer.NewProvider(t)
	slow.Change(func(s *testpeer.ProviderState) { s.Hanging = "/poll" })
	f.create("identity-providers", object{"name": "a", "issuer": slow.URL, "client_id": "keyraft", "signals": streamBy("poll")})
	testwait.Until(t, "a hanging poll", func() bool { return slow.State().Hung > 0 })
	testwait.Until(t, "several polls while one hangs", func() bool {
		hung, polls := slow.State().Hung, f.corp.State().Polls
		return testwait.Poll(func() bool { return f.corp.State().Polls > polls+2 }) && slow.State().Hung == hung
	})
}

func TestStreamSecretGoesOnlyWhereItWasMeantFor(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"signals": streamBy("poll")})
	f.patch(corpProvider, 200, `{"display_name":"Corp"}`)
	f.awaitStream(corpProvider, "enabled")
	for _, path := range []string{corpProvider, corpProvider + "/signals", "audit"} {
		assert.NotContains(t, f.Await(200, "GET", "/admin/v1/"+path, nil).Body, "s3cret")
	}
	for patch, field := range map[string]string{
		`{"signals":{"audience":"a","poll_url":"https://thief.example"}}`: "signals.client_secret",
		`{"issuer":"https://127.0.0.1:1","client_secret":"x"}`:            "signals.client_secret",
		`{"signals":{"audience":"a","poll_url":"file:///etc/passwd"}}`:    "signals.poll_url",
		`{"signals":{"client_secret":7}}`:                                 "signals.client_secret",
		`{"signals":{"client_id":null}}`:                                  "signals.client_id",
		`{"signals":{"delivery":"mail"}}`:                                 "signals.delivery",
		`{"recheck_after":-1}`:                                            "recheck_after",
	} {
		assert.Equal(t, field, f.Expect(400, "PATCH", "/admin/v1/"+corpProvider, apitest.MergePatch(patch)).Field("field"), patch)
	}
	f.patch(corpProvider, 200, `{"signals":{"client_secret":"wrong"}}`)
	assert.Contains(t, f.awaitStream(corpProvider, "failing").Field("error"), "check the credentials")
}

func TestKeyManagersLogoutEndsItsTokensAndThoseExchanged(t *testing.T) {
	t.Parallel()
	f, now := newSignalFixture(t, nil), time.Now().Unix()
	f.create("key-managers", object{
		"name": "corp", "type": "oidc", "issuer": f.corp.URL, "endpoints": object{"jwks": f.corp.URL + "/jwks"}, "token_type": "both",
		"registration": false, "token_generation": false, "alias": f.issuer,
	})
	token := func(sid string, issuedAt int64) core.Request {
		return core.Request{Token: f.corp.Token("k1", object{"sid": sid, "iat": issuedAt, "aud": f.issuer, "scope": "read"})}
	}
	logout := func(status int, claims object) {
		f.As("").Expect(status, "POST", "/signals/key-managers/corp/logout", newForm("logout_token", f.logoutToken("k1", claims)))
	}
	f.awaitReason("", token("s1", now))
	client := f.create("clients", object{"client_id": "gate", "grant_types": []oauth.GrantType{oauth.GrantTokenExchange}, "scope": "read"})
	gate, form := f.AsClient("gate", text(client, "client_secret")), agentExchangeForm(token("s1", now).Token, "subject_token_type", agentJWT)
	exchanged := core.Request{Token: gate.Await(200, "POST", "/oauth2/token", form).Field("access_token")}
	logout(400, object{"sid": "s1", "aud": "shop"})
	f.patch("key-managers/corp", 200, `{"signals":{"logout_audiences":["shop"]}}`)
	logout(400, object{"sid": "s1", "aud": "other"})
	assert.True(t, f.accepts(exchanged))

	logout(200, object{"sid": "s1", "aud": "shop"})
	assert.False(t, f.accepts(token("s1", now)))
	assert.False(t, f.accepts(exchanged))
	gate.Expect(400, "POST", "/oauth2/token", form)
	assert.True(t, f.accepts(token("s2", now)))
	logout(200, object{"sub": "bob", "aud": "shop", "iat": now + 30}) // its clock is ahead
	assert.False(t, f.accepts(token("s2", now+30)))
	assert.True(t, f.accepts(token("s3", now+31)))
	logout(200, object{"sub": "bob", "aud": "shop", "iat": now + 290, "exp": now + 600})
	// A gateway refuses such a token for its date at first, so only the record shows what it will do later.
	m := f.node.LocalView().KeyManager("default", "corp")
	ended := f.node.LocalView().Revocation("default", outside.InTenant("default", m.GetId()).Issuer, "subject", "bob", now+290)
	assert.Equal(t, now+290, ended.IssuedBefore)
}

func TestRefusedRecheckEndsThePersonOnlyIfSheIsGone(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1, "max_unconfirmed": 0})
	refuse := func(refusal map[string]string) {
		f.corp.Change(func(s *testpeer.ProviderState) { s.Refusal = refusal })
	}
	for _, c := range []struct {
		description                 string
		disables, signedOut, isGone bool
	}{
		{description: "Session not active"},
		{description: "User disabled", isGone: true},
		{disables: true, isGone: true}, // her login shows that the last case could be undone
		{disables: true, signedOut: true},
	} {
		f.patch(corpProvider, 200, apitest.ToJSON(object{"recheck_disables": c.disables}))
		online, offline := f.loginAtCorp(object{"auth_time": time.Now().Unix()})
		expectBelongings := f.equip(offline)
		if c.signedOut {
			f.sendLogout(200, f.logoutToken("k1", object{"sub": "bob"}))
		}
		refuse(map[string]string{"error": "invalid_grant", "error_description": c.description})
		testwait.Until(t, "a refusal", func() bool { return f.refreshStatus(offline) == 400 })
		refuse(nil)
		f.expectLive(false, online)
		f.expectLive(false, offline)
		expectBelongings(!c.isGone, !c.isGone)
	}

	_, offline := f.loginAtCorp(object{"auth_time": time.Now().Unix()})
	refuse(map[string]string{"error": "invalid_client"})
	testwait.Until(t, "a failure", func() bool { return f.refreshStatus(offline) == 503 })
	refuse(nil)
	f.expectLive(true, offline)
}

func TestALoginFromBeforeARecheckDoesNotEnableItsUserAgain(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1})
	_, offline := f.loginAtCorp(nil)
	f.Browser = f.newBrowser()
	asked := f.Open(t, findLink(t, f.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query()
	f.corp.Change(func(s *testpeer.ProviderState) {
		s.Refusal = map[string]string{"error": "invalid_grant", "error_description": "User disabled"}
	})
	testwait.Until(t, "a refusal", func() bool { return f.refreshStatus(offline) == 400 })
	f.corp.Change(func(s *testpeer.ProviderState) { s.Refusal = nil })
	ahead := time.Now().Unix() + 30
	f.Open(t, f.corp.Authorize(asked, object{"iat": ahead, "auth_time": ahead}))
	assert.Empty(t, f.Cookies["keyraft-session"])
	f.loginAtCorp(object{"iat": ahead, "auth_time": ahead})
}

func TestThePortalAsksTheProviderAgain(t *testing.T) {
	t.Parallel()
	for name, isRefused := range map[string]func(*testing.T, *signalFixture) bool{
		"when it renews its token": func(t *testing.T, f *signalFixture) bool {
			if status, _ := sendAsPortal(t, f.Browser, "GET", "/devportal/v1/applications", ""); status != 401 {
				return false
			}
			_, who := sendAsPortal(t, f.Browser, "POST", "/portal/session", "")
			return who["signed_in"] == false
		},
		"when she signs in with her browser's session": func(t *testing.T, f *signalFixture) bool {
			return strings.HasPrefix(f.Open(t, "/portal/login").Header.Get("Location"), f.corp.URL)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newSignalFixture(t, object{"recheck_after": 1, "make_developers": true})
			grant, _ := f.loginAtCorp(nil)
			require.Empty(t, f.Open(t, "/portal/login").URL.RawQuery)
			f.corp.Change(func(s *testpeer.ProviderState) {
				s.Refusal = map[string]string{"error": "invalid_grant", "error_description": "User disabled"}
			})
			testwait.Until(t, "the portal refuses her", func() bool { return isRefused(t, f) })
			assert.Equal(t, false, f.Expect(200, "GET", "/admin/v1/users/"+subjectOf(t, grant), nil).JSON["enabled"])
		})
	}
}

func TestOwnerIsRecheckedWithoutARefresh(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, object{"recheck_after": 1})
	_, offline := f.loginAtCorp(nil)
	expectBelongings := f.equip(offline)
	refuse := func(refusal map[string]string) {
		f.corp.Change(func(s *testpeer.ProviderState) { s.Refusal = refusal })
	}
	refuse(map[string]string{"error": "invalid_client"})
	testwait.Until(t, "a failure", func() bool { return f.node.RecheckOwners(t.Context()) != nil })
	expectBelongings(true, true)

	refuse(map[string]string{"error": "invalid_grant", "error_description": "User disabled"})
	asked := f.corp.State().Refreshes
	testwait.Until(t, "a refusal", func() bool { return f.node.RecheckOwners(t.Context()) == nil && f.corp.State().Refreshes > asked })
	expectBelongings(false, false)
}

func TestKeyManagersSignalFindsTokensByTheNamesThatTheyHave(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	f.create("key-managers", object{
		"name": "corp", "type": "oidc", "issuer": f.corp.URL, "endpoints": object{"jwks": f.corp.URL + "/jwks"}, "registration": false,
		"token_generation": false, "signals": object{"logout_audiences": []string{"shop"}, "delivery": "push", "audience": "stream"},
	})
	token := func(claims object) core.Request { return core.Request{Token: f.corp.Token("k1", claims)} }
	withoutSID, otherSession := token(nil), token(object{"sid": "s2"})
	verified := token(object{"sub": "1", "email": "Ann@corp.example", "email_verified": true})
	unverified := token(object{"sub": "2", "email": "ann@corp.example", "email_verified": false})
	f.awaitReason("", withoutSID)
	logout := newForm("logout_token", f.logoutToken("k1", object{"sub": "bob", "sid": "s1", "aud": "shop"}))
	f.As("").Expect(200, "POST", "/signals/key-managers/corp/logout", logout)
	assert.False(t, f.accepts(withoutSID))
	assert.True(t, f.accepts(otherSession))

	disable := func(status int) {
		event := f.corp.Token("k1", object{
			"typ": "secevent+jwt", "aud": "stream", "sub": nil, "exp": nil, "events": object{accountDisabled: object{}},
			"sub_id": object{"format": "email", "email": "ANN@corp.example"},
		})
		f.As("").Expect(status, "POST", "/signals/key-managers/corp/events", event, "Content-Type", "application/secevent+jwt")
	}
	disable(202)
	assert.False(t, f.accepts(verified))
	assert.False(t, f.accepts(unverified))
	assert.True(t, f.accepts(token(object{"sub": "3", "email": "bob@corp.example", "email_verified": false})))
	f.patch("key-managers/corp", 200, `{"user_claims":["none"]}`)
	disable(400)
}

func TestSignalsOfAFastClockKeepTheirOrder(t *testing.T) {
	t.Parallel()
	f, now := newSignalFixture(t, nil), time.Now().Unix()
	grant, _ := f.loginAtCorp(nil)
	f.pushEvent(202, f.event("k1", accountDisabled, object{"iat": now + 290}))
	for _, lead := range []int64{289, 291} {
		f.pushEvent(202, f.event("k1", accountEnabled, object{"iat": now + lead}))
		assert.Equal(t, lead > 290, f.Await(200, "GET", "/admin/v1/users/"+subjectOf(t, grant), nil).JSON["enabled"])
	}
}

func TestAnAddressEnablesOnlyThoseWhoHaveVerifiedIt(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	bob, _ := f.loginAtCorp(object{"email": "bob@corp.example", "email_verified": true})
	eve, _ := f.loginAtCorp(object{"sub": "eve", "email": "bob@corp.example", "email_verified": false})
	for _, name := range []string{accountDisabled, accountEnabled} {
		f.pushEvent(202, f.event("k1", name, object{"sub_id": object{"format": "email", "email": "bob@corp.example"}}))
		assert.Equal(t, name == accountEnabled, f.Await(200, "GET", "/admin/v1/users/"+subjectOf(t, bob), nil).JSON["enabled"])
		assert.Equal(t, false, f.Await(200, "GET", "/admin/v1/users/"+subjectOf(t, eve), nil).JSON["enabled"])
	}
}

func TestALookalikeAddressEnablesNobody(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	kate, _ := f.loginAtCorp(object{"email": "kate@corp.example", "email_verified": true})
	for _, step := range [][2]string{{accountDisabled, "kate@corp.example"}, {accountEnabled, "\u212Aate@corp.example"}} {
		f.pushEvent(202, f.event("k1", step[0], object{"sub_id": object{"format": "email", "email": step[1]}}))
		assert.Equal(t, false, f.Await(200, "GET", "/admin/v1/users/"+subjectOf(t, kate), nil).JSON["enabled"], step[0])
	}
}

func TestAnEventFindsAUserByTheAddressFromHerSource(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	s := newSCIMClient(&f.Client, "hr", `"identity_provider":"corp"`)
	s.addUser("ann", `"externalId":"s1"`, `"emails":[{"value":"new@corp.example"}]`)
	s.addUser("eve", `"externalId":"s2"`, `"emails":[{"value":"eve@corp.example"}]`)
	_, ann := f.loginAtCorp(object{"sub": "s1", "email": "old@corp.example"})
	_, eve := f.loginAtCorp(object{"sub": "s2"})
	f.pushEvent(202, f.event("k1", accountDisabled, object{"sub_id": object{"format": "email", "email": "new@corp.example"}}))
	f.expectLive(false, ann)
	f.expectLive(true, eve)
}
