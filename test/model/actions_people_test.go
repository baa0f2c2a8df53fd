package model

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// peopleActions are those of users, and of the administrators, providers and sources that manage them.
func peopleActions() []action {
	return []action{
		{4, (*world).addUser}, {3, (*world).comeBack}, {2, (*world).endSession}, {1, (*world).endLogins}, {1, (*world).forgetConsent},
		{4, (*world).disableUser}, {4, (*world).enableUser}, {1, (*world).removeUser}, {2, (*world).changePassword},
		{3, (*world).changeRoles}, {1, (*world).changeGroup}, {1, (*world).promote}, {2, (*world).adoptUser},
		{2, (*world).rename}, {1, (*world).rehire}, {1, (*world).changeSource}, {1, (*world).keepUnjoinedOut}, {1, (*world).switchProvider},
	}
}

const verifier = "a-verifier-of-forty-three-characters-or-more-0123456789"

func (s *site) authorizePath(clientID, scope string) string {
	sum := sha256.Sum256([]byte(verifier))
	return "/t/" + s.id + "/oauth2/authorize?" + form(
		"client_id", clientID, "redirect_uri", callback, "response_type", "code", "scope", scope,
		"code_challenge", base64.RawURLEncoding.EncodeToString(sum[:]), "code_challenge_method", "S256",
	).Encode()
}

func codeOf(page *testbrowser.Page) string {
	if page.ExternalURL == nil {
		return ""
	}
	return page.ExternalURL.Query().Get("code")
}

// submit sends the form of a page that leads to an operation.
func (w *world) submit(b *testbrowser.Browser, page *testbrowser.Page, operation string, pairs ...string) *testbrowser.Page {
	_, path := w.address(operation)
	return b.SubmitTo(w.tb(), page, "/t/"+w.here().id+path, pairs...)
}

// redeem runs the code flow in a session.
func (w *world) redeem(as *apitest.Client, login *credential, clientID, scope string) apitest.Response {
	page := login.browser.Open(w.tb(), w.here().authorizePath(clientID, scope))
	if page.ExternalURL == nil {
		page = w.submit(login.browser, page, "consent", "decision", "allow")
	}
	if codeOf(page) == "" {
		w.fail(login.name+" gets no code", "%v", page.ExternalURL)
	}
	request := form("grant_type", "authorization_code", "code", codeOf(page), "redirect_uri", callback, "code_verifier", verifier)
	return w.do(as, "token", request)
}

var providerButton = regexp.MustCompile(`href="([^"]*provider=corp[^"]*)"`)

// signIn signs a user in with a new browser, which must succeed if she may, and only then. It returns the session or nil.
func (w *world) signIn(u *user) *credential {
	s, base := w.here(), w.stage.operator.BaseURL
	b := testbrowser.New(s.anybody.HTTPClient, base, func() string { return base })
	page, sid := b.Open(w.tb(), s.authorizePath("console", "openid")), rand.Text()

	if u.signsInAtProvider() {
		w.nextSecond()
		request := b.Open(w.tb(), html.UnescapeString(providerButton.FindStringSubmatch(page.Text)[1])).RedirectQuery(w.tb())
		w.stage.peers.answers.Store(sid, w.sign(s.provider, "JWT", object{
			"aud": "keyraft", "nonce": request.Get("nonce"), "sub": u.subject, "oid": u.subject, "sid": sid, "auth_time": w.now(),
			"preferred_username": u.nickname,
		}))
		page = b.Open(w.tb(), "/t/"+s.id+"/login/callback/corp?"+form("code", sid, "state", request.Get("state")).Encode())
	} else {
		page = w.submit(b, page, "login", "username", u.username, "password", u.password.text)
	}

	if want := u.maySignIn(); (codeOf(page) != "") != want {
		w.fail(fmt.Sprintf("%s signs in: %t, want %t", u.name, !want, want), "disabled by %v\n%s", u.disabledBy, page.Text)
	}
	if !u.maySignIn() {
		return nil
	}

	login := w.newSession(u)
	w.note("\t%s signs in with a new browser. That is %s.", u.name, login.name)
	login.browser = b
	login.sid = sid
	login.idToken = w.redeem(s.as("console"), login, "console", "openid").Field("id_token")

	claims := readJWT(login.idToken)
	if u.id != "" && u.id != claims.Sub {
		w.fail(u.name+" gets into another account", "%s instead of %s", claims.Sub, u.id)
	}
	login.id = claims.Sid
	u.id = claims.Sub
	return login
}

// sign returns a JWT of another server.
func (w *world) sign(issuer, typ string, claims object) string {
	all := object{"iss": issuer, "jti": rand.Text(), "iat": w.now(), "exp": w.now() + 10*minute}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return w.stage.peers.key.Sign(w.tb(), object{"alg": "ES256", "kid": "k1", "typ": typ}, all)
}

// securityEvent is a request body of the type application/secevent+jwt.
type securityEvent string

// newEvent returns an event, whose name is like caep/session-revoked.
func (w *world) newEvent(issuer, name string, subject object) securityEvent {
	w.nextSecond()
	w.note("\tThe event %s is about %s.", name, apitest.ToJSON(subject))
	uri := "https://schemas.openid.net/secevent/" + strings.Replace(name, "/", "/event-type/", 1)
	claims := object{"aud": "stream", "exp": nil, "sub_id": subject, "events": object{uri: object{}}}
	return securityEvent(w.sign(issuer, "secevent+jwt", claims))
}

func (w *world) newLogout(issuer string, claims object) any {
	w.note("\tThe logout token has %s.", apitest.ToJSON(claims))
	claims["aud"], claims["events"] = "keyraft", object{"http://schemas.openid.net/event/backchannel-logout": object{}}
	return form("logout_token", w.sign(issuer, "logout+jwt", claims))
}

func (w *world) sendProviderEvent(name string, u *user) {
	s := w.here()
	event := w.newEvent(s.provider, name, object{"format": "iss_sub", "iss": s.provider, "sub": u.subject})
	w.do(s.anybody, "receiveIdentityProviderEvent", event, "corp")
}

func scimResource(kind string, attributes object) object {
	attributes["schemas"] = []string{"urn:ietf:params:scim:schemas:core:2.0:" + kind}
	return attributes
}

func scimUser(u *user, active bool) object {
	return scimResource("User", object{"userName": u.username, "externalId": u.externalID, "active": active})
}

func scimPatch(op, path string, value any) object {
	return object{
		"schemas":    []string{"urn:ietf:params:scim:api:messages:2.0:PatchOp"},
		"Operations": []object{{"op": op, "path": path, "value": value}},
	}
}

func (w *world) pickUser(fits func(*user) bool) *user {
	return pick(w, where(w.users, func(u *user) bool { return u.tenant == w.in && !u.deleted && fits(u) }))
}

func anyUser(*user) bool { return true }

func (w *world) addUser() {
	u := &user{name: w.newName("user"), tenant: w.in, disabledBy: map[party]bool{}}
	u.keeper = oneOf(w, administrator, provider, source, source, passwordSource)
	u.username = strings.ReplaceAll(u.name, " ", "")
	u.subject = "s" + u.username
	u.firstKeeper = u.keeper
	u.externalID = u.subject
	u.nickname = u.username

	w.tell("%s creates %s", u.keeper, u.name)
	s, text := w.here(), rand.Text()
	switch u.keeper {
	case administrator:
		u.id = w.do(s.admin, "createUser", object{"username": u.username, "password": text}).Field("id")
	case source:
		u.id = w.do(s.sources[source], "scimCreateUser", scimUser(u, true)).Field("id")
	case passwordSource:
		body := scimUser(u, true)
		body["password"] = text
		u.id = w.do(s.sources[passwordSource], "scimCreateUser", body).Field("id")
	case provider: // at her first login
	}

	if !u.signsInAtProvider() {
		w.setPassword(u).text = text
	}

	login := w.signIn(u)
	if login == nil { // only provisioned people are admitted
		return
	}

	w.users = append(w.users, u)
	if !w.oneIn(4) {
		w.giveRole(u)
	}
	w.grantIfPossible(login)
}

func (w *world) grantIfPossible(login *credential) {
	for _, c := range w.clients {
		if login != nil && c.id == "web" && c.worksIn(w.in) {
			w.grant(login, c)
		}
	}
}

func (w *world) comeBack() {
	u := w.pickUser(anyUser)
	w.tell("%s tries to sign in", u.name)
	w.grantIfPossible(w.signIn(u))
}

func (w *world) endSession() {
	login := w.pickWorking(session)
	s, u := w.here(), login.user
	switch way := w.dice.IntN(5); {
	case way == 0:
		w.tellChange("an administrator revokes %s", login.name)
		w.revoke(object{"session": login.id})
	case way == 1:
		w.tellChange("an administrator deletes %s", login.name)
		w.do(s.admin, "endUserSession", nil, u.id, login.id)
	case way == 2 || !u.signsInAtProvider():
		w.tellChange("%s signs out of %s", u.name, login.name)
		b := *login.browser
		b.Cookies = maps.Clone(b.Cookies) // a thief's copy stays
		w.submit(&b, b.Open(w.tb(), "/t/"+s.id+"/oauth2/logout"), "logoutByForm")
	case way == 3:
		w.tellChange("the provider ends the login that %s came from", login.name)
		w.do(s.anybody, "loginEndedElsewhere", w.newLogout(s.provider, object{"sid": login.sid}), "corp")
	default:
		w.tellChange("the provider signs %s out", u.name)
		w.do(s.anybody, "loginEndedElsewhere", w.newLogout(s.provider, object{"sub": u.subject}), "corp")
		w.end(sessionsOf(u))
	}
	w.end(login.name)
}

func (w *world) endLogins() {
	u := w.pickUser(anyUser)
	switch way := w.dice.IntN(5); {
	case way == 0:
		w.tellChange("an administrator ends the logins of %s", u.name)
		w.do(w.here().admin, "endUserLogins", nil, u.id)
	case way == 1:
		w.tellChange("an administrator stops all that %s has started", u.name)
		w.doWithReceipt(w.here().admin, "createStop", object{"user": u.id})
	case way == 2 || !u.signsInAtProvider():
		w.tellChange("an administrator revokes the tokens of %s", u.name)
		w.revoke(object{"subject": u.id})
	default:
		w.tellChange("the provider says that the credential of %s was stolen", u.name)
		w.sendProviderEvent("risc/credential-compromise", u)
	}
	w.end(loginsOf(u))
}

func (w *world) forgetConsent() {
	grant := w.pickWorking(refreshToken)
	w.tellChange("an administrator withdraws %s", consentOf(grant.user, grant.client))
	w.do(w.here().admin, "forgetUserConsent", nil, grant.user.id, grant.client.id)
	w.end(consentOf(grant.user, grant.client))
}

// pickAuthor returns somebody who can disable and enable a user.
func (w *world) pickAuthor(u *user) party {
	if u.keeper == source {
		return oneOf(w, administrator, source, provider)
	}
	return oneOf(w, administrator, u.keeper)
}

func (w *world) disableUser() {
	u := w.pickUser(anyUser)
	author := w.pickAuthor(u)
	w.tellChange("%s disables %s", author, u.name)
	w.setEnabled(u, author, false)
	w.disable(u, author)
	w.signIn(u)
}

func (w *world) enableUser() { w.enableOneOf(anyUser) }

func (w *world) enableOneOf(fits func(*user) bool) {
	u := w.pickUser(func(u *user) bool { return !u.enabled() && fits(u) })
	author := w.pickAuthor(u)
	w.tellChange("%s enables %s", author, u.name)
	w.setEnabled(u, author, true)
	w.enable(u, author)
	w.letBackIn(u)
}

// letBackIn signs in a user who was just enabled, and has the source provision her if the provider admits nobody else.
func (w *world) letBackIn(u *user) {
	w.grantIfPossible(w.signIn(u))
	if u.enabled() && !u.maySignIn() { // other actions count on an enabled user being able to sign in
		w.check()
		w.provision(u)
	}
}

func (w *world) setEnabled(u *user, author party, enabled bool) {
	switch s := w.here(); {
	case author == administrator && w.oneIn(2):
		w.do(s.admin, "patchUser", object{"enabled": enabled}, u.id)
	case author == administrator:
		w.do(s.admin, "patchUser", object{"enabled": enabled, "roles": []string{}}, u.id)
		u.isPayer = false
	case author == provider && enabled:
		w.sendProviderEvent("risc/account-enabled", u)
	case author == provider:
		w.sendProviderEvent("risc/account-disabled", u)
	case w.oneIn(2):
		w.doWithReceipt(s.sources[author], "scimReplaceUser", scimUser(u, enabled), u.id)
	default:
		w.doWithReceipt(s.sources[author], "scimPatchUser", scimPatch("replace", "active", enabled), u.id)
	}
}

func (w *world) removeUser() {
	u := w.pickUser(anyUser)
	if u.isProvisioned() && !w.oneIn(3) {
		w.tellChange("%s deletes %s", u.keeper, u.name)
		w.doWithReceipt(w.here().sources[u.keeper], "scimDeleteUser", nil, u.id)
		w.deleteUser(u, u.keeper)
		w.signIn(u)
		return
	}
	w.tellChange("an administrator deletes %s", u.name)
	w.do(w.here().admin, "deleteUser", nil, u.id)
	w.deleteUser(u, administrator)
}

// changePassword is also tried for those who must not have one.
func (w *world) changePassword() {
	u, s, text := w.pickUser((*user).enabled), w.here(), rand.Text()
	call := w.do
	if u.signsInAtProvider() {
		call = w.attempt
	}
	switch way := w.dice.IntN(3); {
	case way == 0 && u.isProvisioned() && u.keeper == u.firstKeeper:
		w.tellChange("%s sets a password for %s", u.keeper, u.name)
		call(s.sources[u.keeper], "scimPatchUser", scimPatch("replace", "password", text), u.id)
	case way == 1:
		w.tellChange("an administrator sets a password for %s", u.name)
		call(s.admin, "setUserPassword", object{"password": text}, u.id)
	default:
		w.tellChange("%s sets a password on her account page", u.name)
		b := *w.signIn(u).browser
		b.Cookies = maps.Clone(b.Cookies)
		page, current := b.Open(w.tb(), "/t/"+s.id+"/account/password"), ""
		if u.password != nil {
			current = u.password.text
		}
		if current != "" || slices.ContainsFunc(page.Forms, func(f testbrowser.Form) bool { return f.Values.Has("new") }) {
			w.submit(&b, page, "changePassword", "current", current, "new", text, "again", text)
		}
	}
	w.setPassword(u).text = text
}

func (w *world) giveRole(u *user) {
	switch s := w.here(); {
	case w.oneIn(3):
		w.do(s.admin, "patchUser", object{"roles": []string{"payer"}}, u.id)
		u.isPayer = true
	case u.group != nil:
	case u.keeper == source:
		w.do(s.sources[source], "scimPatchGroup", scimPatch("add", "members", []object{{"value": u.id}}), w.in.payers.id)
		u.group = w.in.payers
	default:
		w.do(s.admin, "patchUser", object{"groups": []string{"staff"}}, u.id)
		u.group = w.in.staff
	}
}

func (w *world) changeRoles() {
	switch u, s := w.pickUser(anyUser), w.here(); {
	case u.group == nil && !u.isPayer || w.oneIn(4):
		w.tellChange("%s gets the role payer", u.name)
		w.giveRole(u)
	case u.isPayer && (u.group == nil || w.oneIn(2)):
		w.tellChange("an administrator takes the role payer from %s", u.name)
		w.do(s.admin, "patchUser", object{"roles": []string{}}, u.id)
		u.isPayer = false
	case u.group == w.in.payers:
		w.tellChange("%s takes %s out of its group", source, u.name)
		w.doWithReceipt(s.sources[source], "scimPatchGroup", scimPatch("remove", "members", []object{{"value": u.id}}), u.group.id)
		u.group = nil
	default:
		w.tellChange("an administrator takes %s out of her group", u.name)
		w.do(s.admin, "patchUser", object{"groups": []string{}}, u.id)
		u.group = nil
	}
}

func (w *world) changeGroup() {
	s, g := w.here(), oneOf(w, w.in.staff, w.in.payers)
	switch way := w.dice.IntN(4); {
	case g == w.in.payers && way == 0:
		w.tellChange("%s empties its group", source)
		w.doWithReceipt(s.sources[source], "scimReplaceGroup", scimResource("Group", object{"displayName": g.name}), g.id)
		w.empty(g)
	case g == w.in.payers && way == 1:
		w.tellChange("%s deletes its group, and creates it again", source)
		w.do(s.sources[source], "scimDeleteGroup", nil, g.id)
		g.id = w.do(s.sources[source], "scimCreateGroup", scimResource("Group", object{"displayName": g.name})).Field("id")
		w.empty(g)
		g.pays = false
	default:
		roles := []string{}
		if g.pays = !g.pays; g.pays {
			roles = []string{"payer"}
		}
		w.tellChange("an administrator gives the group %s the roles %v", g.name, roles)
		w.do(s.admin, oneOf(w, "patchGroup", "replaceGroup"), object{"name": g.name, "roles": roles}, g.name)
	}
}

// promote makes a user an administrator for a moment. Her password administers only if no source can set it.
func (w *world) promote() {
	u, s := w.pickUser(func(u *user) bool { return u.enabled() && u.password != nil }), w.here()
	w.tellChange("%s has the role admin for a moment, and no other", u.name)
	w.attempt(s.admin, "patchUser", object{"roles": []string{"admin"}}, u.id)
	got := w.attempt(s.as("prober"), "token", form(passwordGrant(u, u.password.text, "keyraft:admin")...))
	if want := u.keeper == administrator; (got.Status == 200) != want {
		w.fail(fmt.Sprintf("the password of %s administers: %t, want %t", u.name, !want, want), "%s", got.Body)
	}
	w.do(s.admin, "patchUser", object{"roles": []string{}}, u.id)
	u.isPayer = false
}

func (w *world) adoptUser() {
	w.provision(w.pickUser(func(u *user) bool { return u.isDisabledOnlyBy(notJoined) && !u.isProvisioned() }))
}

func (w *world) provision(u *user) {
	w.tellChange("%s adopts %s", source, u.name)
	w.do(w.here().sources[source], "scimCreateUser", scimUser(u, true))
	w.adopt(u)
	w.signIn(u)
}

// rename changes a name of a joined user, which must end nothing.
func (w *world) rename() {
	u, hr := w.pickUser(func(u *user) bool { return u.keeper == source }), w.here().sources[source]
	switch w.dice.IntN(3) {
	case 0:
		w.tellChange("%s gives %s another externalId", source, u.name)
		u.externalID += "x"
		w.do(hr, "scimPatchUser", scimPatch("replace", "externalId", u.externalID), u.id)
	case 1:
		w.tellChange("%s gives %s another userName", source, u.name)
		u.username += "x"
		w.do(hr, "scimPatchUser", scimPatch("replace", "userName", u.username), u.id)
	default:
		w.tellChange("the provider gives %s another name", u.name)
		u.nickname += "y"
	}
	w.signIn(u)
}

// rehire gives a person whom the source has deleted a new account.
func (w *world) rehire() {
	former := pick(w, where(w.users, func(u *user) bool {
		hasLeft := u.deleted && u.disabledBy[source] && u.isDisabledOnlyBy(source)
		return u.tenant == w.in && hasLeft && !u.isRehired
	}))
	former.isRehired = true
	u := &user{name: w.newName("user"), tenant: w.in, keeper: source, firstKeeper: source, disabledBy: map[party]bool{}}
	u.subject, u.externalID = former.subject, former.subject
	u.username = former.nickname
	u.nickname = former.nickname
	w.tellChange("%s creates %s again, as %s", source, former.name, u.name)
	u.id = w.do(w.here().sources[source], "scimCreateUser", scimUser(u, true)).Field("id")
	w.users = append(w.users, u)
	w.grantIfPossible(w.signIn(u))
}

func sourceSettings(t *tenant) object {
	return object{"name": "hr", "identity_provider": "corp", "join_by": t.joinBy, "adopt_existing": true}
}

// createSource adds a SCIM source, and gives it a token.
func (w *world) createSource(who party, settings object) {
	s := w.here()
	w.do(s.admin, "createSCIMSource", settings)
	s.sources[who] = s.admin.As("Bearer " + w.do(s.admin, "createSCIMToken", nil, settings["name"].(string)).Field("token"))
}

// changeSource changes the provider's source in ways that must end nothing.
func (w *world) changeSource() {
	switch s, t := w.here(), w.in; w.dice.IntN(3) {
	case 0:
		w.tellChange("an administrator disables %s", source)
		w.do(s.admin, "patchSCIMSource", object{"enabled": false}, "hr")
		w.check()
		w.tellChange("an administrator enables %s", source)
		settings := sourceSettings(t)
		settings["enabled"] = true
		w.do(s.admin, "replaceSCIMSource", settings, "hr")
	case 1:
		w.tellChange("an administrator admits people who are not provisioned")
		w.do(s.admin, "patchSCIMSource", object{"provisioned_only": false}, "hr")
		t.provisionedOnly = false
	default:
		w.tellChange("an administrator deletes %s", source)
		w.do(s.admin, "deleteSCIMSource", nil, "hr")
		w.check()
		t.joinBy = oneOf(w, "externalId", "userName")
		t.provisionedOnly = false
		w.tellChange("an administrator creates %s again, with the key %s", source, t.joinBy)
		w.createSource(source, sourceSettings(t))
	}
}

func (w *world) keepUnjoinedOut() {
	w.tellChange("an administrator disables the accounts that %s has not joined", source)
	w.doWithReceipt(w.here().admin, "disableUnjoinedAccounts", nil, "hr")
	w.disableUnjoined(w.in)
}

func (w *world) switchProvider() {
	w.tellChange("an administrator disables the provider")
	w.do(w.here().admin, "patchIdentityProvider", object{"enabled": false}, "corp")
	w.endProvider(w.in)
	w.in.providerOff = true
	w.check()
	w.tellChange("an administrator enables the provider")
	w.do(w.here().admin, "patchIdentityProvider", object{"enabled": true}, "corp")
	w.in.providerOff = false
}
