package model

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"time"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// commonActions issue and revoke Keyraft's own tokens, and move the clock. Every history has them.
func commonActions() []action {
	return []action{
		{14, (*world).authorize}, {10, (*world).getClientToken}, {6, (*world).refresh}, {12, (*world).exchange},
		{6, (*world).crossTenants}, {8, (*world).revokeToken}, {4, (*world).revokeClient}, {3, (*world).revokeTenant},
		{2, (*world).revokeSigningKey}, {3, (*world).switchClient}, {2, (*world).replaceClient}, {4, (*world).rotateSecret},
		{2, (*world).suspendTenant}, {1, (*world).rotateKeys}, {1, (*world).distrust}, {1, (*world).replaceAPI}, {8, (*world).jump},
		{6, (*world).backUpAndRestore}, {4, (*world).endLeakedSecret},
	}
}

// pickWorking returns a credential of the current tenant that the model expects to work.
func (w *world) pickWorking(kinds ...kind) *credential {
	return pick(w, where(w.credentials, func(c *credential) bool {
		v, _ := w.expect(c)
		return v == works && c.tenant == w.in && slices.Contains(kinds, c.kind)
	}))
}

func (w *world) pickClient(fits func(*client) bool) *client {
	return pick(w, where(w.clients, func(c *client) bool { return c.manager == nil && c.existsIn(w.in) && fits(c) }))
}

// pickWeb returns the client that signs users in and exchanges tokens.
func (w *world) pickWeb() *client {
	return w.pickClient(func(c *client) bool { return c.id == "web" && c.worksIn(w.in) })
}

func (w *world) as(c *client, t *tenant) *apitest.Client {
	return w.sites[t].anybody.AsClient(c.id, c.secrets[len(c.secrets)-1])
}

func (w *world) registerClient(c *client) {
	format, life := oneOf(w, "jwt", "jwt", "opaque"), oneOf(w, hour, 30*day)
	w.note("The tokens of %s are %s, and live for %s.", c.name, format, inWords(life))
	got := w.do(w.here().admin, "createClient", object{
		"client_id": c.id, "scope": "openid offline_access read pay", "redirect_uris": []string{callback}, "approved": true,
		"grant_types":         []string{"authorization_code", "refresh_token", "client_credentials", exchangeGrant, bearerGrant},
		"access_token_format": format, "access_token_lifetime": life, "id_token_signed_response_alg": "ES256",
		"token_exchange_subjects": []string{w.here().anybody.BaseURL},
	})
	w.clients = append(w.clients, c)
	w.addSecret(c, got.Field("client_secret"))
}

func inWords(seconds int64) string {
	if seconds >= day {
		return apitest.ToJSON(seconds/day) + " days"
	}
	return (time.Duration(seconds) * time.Second).String()
}

// addSecret adds a client's newest secret. That of an application's key is tried in both tenants.
func (w *world) addSecret(c *client, text string) {
	c.secrets = append(c.secrets, text)
	for _, t := range w.tenants {
		if t == c.tenant || c.app != nil {
			secret := w.issue(&credential{kind: clientSecret, tenant: t, client: c, held: held{text: text}}, never)
			secret.grounds = append(secret.grounds, secretOf(c, len(c.secrets)))
		}
	}
}

// keepToken adds the access token of an answer.
func (w *world) keepToken(c *credential, got apitest.Response, payer *user, parents ...*credential) *credential {
	life, _ := got.JSON["expires_in"].(float64)
	c.tenant = w.in
	c.text = got.Field("access_token")
	c.pays = hasPay(got)
	if id := readJWT(c.text).Kid; id != "" {
		c.grounds = append(c.grounds, w.signingKey(id), signedIn(w.in))
	}
	if c.app == nil { // which only a test token has
		c.grounds = append(c.grounds, gotWith(c.client, c.client.secrets[len(c.client.secrets)-1]))
	}
	w.noteSubscriptions(c)
	w.newAccessToken(c, int64(life), payer, parents...)
	w.note("\tThat is %s, of %s, with the scope %q.", c.name, c.client.name, got.Field("scope"))
	return c
}

// signingKey returns the ground of a key, with a name that is the same in each run.
func (w *world) signingKey(id string) string {
	if w.keyNames[id] == "" {
		w.keyNames[id] = w.newName("signing key")
	}
	return w.keyNames[id]
}

func scopeFor(pays bool) string {
	if pays {
		return "read pay"
	}
	return "read"
}

func (w *world) authorize() {
	login, web := w.pickWorking(session), w.pickWeb()
	w.tell("%s authorizes %s in %s", login.user.name, web.name, login.name)
	w.grant(login, web)
}

func (w *world) grant(login *credential, web *client) {
	u, offline := login.user, w.oneIn(2)
	scope := "openid " + scopeFor(u.pays() && !w.oneIn(3))
	if offline {
		scope += " offline_access"
	}
	got := w.redeem(w.as(web, w.in), login, web.id, scope)
	grant := w.newGrant(login, web, offline, hasPay(got))
	grant.text = got.Field("refresh_token")
	login.idToken = got.Field("id_token")
	w.note("\tIt gets %s, with the scope %q.", grant.name, scope)
	w.keepToken(&credential{user: u, client: web, held: held{hasOpenID: true, exchangeable: true}}, got, u, grant)
}

func (w *world) refresh() {
	grant := w.pickWorking(refreshToken)
	w.tell("%s uses %s", grant.client.name, grant.name)
	got := w.do(w.as(grant.client, w.in), "token", form("grant_type", "refresh_token", "refresh_token", grant.text))
	grant.noteRefresh(got)
	token := &credential{user: grant.user, client: grant.client, held: held{hasOpenID: true, exchangeable: true}}
	w.keepToken(token, got, grant.user, grant)
}

func (w *world) getClientToken() {
	c := w.pickClient(func(c *client) bool { return c.worksIn(w.in) })
	w.tell("%s gets a token for itself", c.name)
	w.getTokenOf(c)
}

func (w *world) getTokenOf(c *client) {
	var payer *user
	if c.wasMadeIn(w.in) && c.mayPay {
		payer = c.app.owner
	}
	got := w.do(w.as(c, w.in), "token", form("grant_type", "client_credentials", "scope", scopeFor(payer != nil && payer.pays())))
	w.keepToken(&credential{client: c, held: held{exchangeable: true}}, got, payer)
}

func (w *world) exchange() {
	subject, web := w.pickWorking(accessToken, foreignToken), w.pickWeb()
	if !subject.exchangeable || subject.user == nil && subject.client == web { // that would only renew it
		panic(nothingToPick{})
	}
	hasConsented := func(c *credential) bool { return c.kind == refreshToken && c.user == subject.user && c.endedWith == "" }
	if subject.user != nil && !slices.ContainsFunc(w.credentials, hasConsented) {
		panic(nothingToPick{})
	}
	root := cmp.Or(subject.root, subject.client)
	withholdsRead := func(a *api) bool {
		return a.find(web.holderIn(w.in)).lacksRead || a.find(root.holderIn(w.in)).lacksRead
	}
	if slices.ContainsFunc(w.apisOf(w.in), withholdsRead) { // the scope read may have brought that API's audience to the subject token
		panic(nothingToPick{})
	}

	w.tell("%s exchanges %s", web.name, subject.name)
	got := w.do(w.as(web, w.in), "token", form(exchangeOf(subject, scopeFor(subject.pays && w.oneIn(2)))...))
	c := &credential{user: subject.user, client: web, held: held{exchangeable: subject.kind == accessToken}}
	if subject.kind == foreignToken {
		c.grounds = []string{exchangedFrom(subject.manager)}
	}
	c.root = root
	w.keepToken(c, got, subject.payer, subject)
}

// crossTenants gets a token of tenant b for a user of tenant a, by an ID-JAG.
func (w *world) crossTenants() {
	a, b := w.sites[w.tenants[0]], w.sites[w.tenants[1]]
	w.in = w.tenants[0]
	grant := w.pickWorking(refreshToken)
	w.in = w.tenants[1]
	web := w.pickWeb()
	w.tell("%s presents an ID-JAG that tenant a gives for %s", web.name, grant.name)
	if !w.trustsAcross {
		w.do(b.admin, "createTrustedIssuer", object{"issuer": a.anybody.BaseURL, "jwks_uri": a.anybody.BaseURL + "/oauth2/jwks"})
		w.trustsAcross = true
	}
	w.do(a.admin, "createCrossAppRule", object{
		"name": "b", "client_id": "web", "audience": b.anybody.BaseURL, "scopes": []string{"read"}, "all_users": true,
	})
	w.nextSecond() // a revocation covers the ID-JAGs of its whole second
	assertion := w.do(w.as(grant.client, grant.tenant), "token", form(
		"grant_type", exchangeGrant, "requested_token_type", tokenType+"id-jag", "audience", b.anybody.BaseURL, "scope", "read",
		"subject_token_type", tokenType+"refresh_token", "subject_token", grant.text,
	)).Field("access_token")
	w.do(a.admin, "deleteCrossAppRule", nil, "b") // which stops only new ones
	got := w.do(w.as(web, w.in), "token", form("grant_type", bearerGrant, "assertion", assertion))
	grounds := []string{trustAcross, vouchedBy(grant.tenant), gotWith(grant.client, grant.client.secrets[len(grant.client.secrets)-1])}
	w.keepToken(&credential{client: web, grounds: grounds, perhaps: []string{signedIn(grant.tenant)}}, got, nil, grant)
}

func (w *world) revoke(target object) { w.doWithReceipt(w.here().admin, "createRevocation", target) }

func (w *world) revokeToken() {
	c := w.pickWorking(accessToken, refreshToken)
	if c.client.worksIn(w.in) && w.oneIn(2) {
		w.tellChange("%s revokes its %s", c.client.name, c.name)
		w.do(w.as(c.client, w.in), "revoke", form("token", c.text))
	} else {
		w.tellChange("an administrator revokes %s", c.name)
		w.revoke(object{"token": c.text})
	}
	w.end(c.name)
}

func (w *world) revokeClient() {
	c := w.pickClient(func(*client) bool { return true })
	w.tellChange("an administrator revokes the tokens of %s", c.name)
	w.revoke(object{"client_id": c.id})
	w.endClient(c, w.in)
}

func (w *world) revokeTenant() {
	w.tellChange("an administrator revokes everything")
	w.revoke(object{"all": true})
	w.end(allOf(w.in))
}

func (w *world) revokeSigningKey() {
	id := readJWT(w.pickWorking(accessToken).text).Kid
	if id == "" {
		panic(nothingToPick{})
	}
	w.tellChange("an administrator revokes %s", w.signingKey(id))
	w.revoke(object{"key_id": id})
	w.end(w.signingKey(id))
}

func (w *world) rotateKeys() {
	time.Sleep(31 * time.Second) // whoever trusts this tenant fetches its keys at most every 30 seconds
	w.tellChange("an administrator replaces all signing keys in an emergency")
	w.doWithReceipt(w.here().admin, "rotateKey", object{"emergency": true})
	w.end(signedIn(w.in))
}

func (w *world) distrust() {
	if !w.trustsAcross {
		panic(nothingToPick{})
	}
	w.in = w.tenants[1]
	id := "~" + base64.RawURLEncoding.EncodeToString([]byte(w.sites[w.tenants[0]].anybody.BaseURL))
	if w.trustsAcross = w.oneIn(2); w.trustsAcross {
		w.tellChange("an administrator disables the trusted issuer, and enables it again")
		w.do(w.here().admin, "patchTrustedIssuer", object{"enabled": false}, id)
		w.do(w.here().admin, "patchTrustedIssuer", object{"enabled": true}, id)
	} else {
		w.tellChange("an administrator deletes the trusted issuer")
		w.do(w.here().admin, "deleteTrustedIssuer", nil, id)
	}
	w.end(trustAcross)
}

func (w *world) createAPI() {
	w.do(w.here().admin, "createAPI", object{"name": "shop", "subscription": open, "sandbox": true, "operations": []object{
		{"method": "GET", "path": "/read", "scopes": []string{"read"}}, {"method": "GET", "path": "/pay", "scopes": []string{"pay"}},
		{"method": "GET", "path": "/", "scopes": []string{}},
	}})
	w.openShop(w.in)
}

// openShop opens a tenant's API shop to every client of its key managers.
func (w *world) openShop(t *tenant) {
	var names []string
	for _, k := range where(w.managers, func(k *manager) bool { return slices.Contains(k.tenants, t) }) {
		names = append(names, k.id)
	}
	w.do(w.sites[t].admin, "patchAPI", object{"open_to": names, "any_audience": true}, "shop")
}

func (w *world) replaceAPI() {
	w.tellChange("an administrator deletes the API, and creates it again")
	w.do(w.here().admin, "deleteAPI?purge="+oneOf(w, "true", "false"), nil, "shop")
	w.createAPI()
}

func (w *world) switchClient() {
	c := w.pickClient(func(c *client) bool { return c.tenant == w.in })
	w.tellChange("an administrator sets enabled of %s to %t", c.name, c.disabled)
	w.do(w.here().admin, "patchClient", object{"enabled": c.disabled}, c.id)
	if c.disabled = !c.disabled; c.disabled {
		w.endClient(c, w.in)
	}
}

func (w *world) replaceClient() {
	old := w.pickClient(func(c *client) bool { return c.app == nil && c.key == "" })
	w.tellChange("an administrator deletes %s, and creates one with the same ID", old.name)
	w.do(w.here().admin, "deleteClient", nil, old.id)
	w.endClient(old, w.in)
	old.deleted = true
	w.registerClient(&client{name: w.newName("client"), id: old.id, tenant: w.in})
}

func (w *world) rotateSecret() {
	c := w.pickClient(func(c *client) bool { return c.app == nil && c.key == "" })
	if retired := len(c.secrets) - 2; retired > 0 && w.oneIn(2) {
		w.tellChange("an old job sends a retired secret of %s again", c.name)
		w.attempt(w.here().admin, "rotateClientSecret", object{"client_secret": c.secrets[w.dice.IntN(retired)]}, c.id)
		return
	}
	body, keep := object{"client_secret": rand.Text()}, w.oneIn(2)
	if !keep {
		body["keep"] = 0
	}
	w.tellChange("an administrator gives %s a new secret, and keeps the previous one: %t", c.name, keep)
	w.do(w.here().admin, "rotateClientSecret", body, c.id)
	w.retireSecrets(c, keep)
	w.addSecret(c, body["client_secret"].(string))
}

// endLeakedSecret follows the recipe for a leak: a rotation, a caller with the new secret, and the end of the old one.
func (w *world) endLeakedSecret() {
	c := w.pickClient(func(c *client) bool { return c.tenant == w.in && c.worksIn(w.in) && !c.mapped })
	w.tellChange("the secret of %s leaks, and an administrator adds another", c.name)
	var secret string
	if c.key == "" {
		secret = w.do(w.here().admin, "rotateClientSecret", object{}, c.id).Field("client_secret")
	} else {
		secret = w.do(w.here().admin, "addApplicationSecret", object{}, c.app.id, c.key).Field("consumer_secret")
	}
	w.retireSecrets(c, true)
	old := c.secrets
	w.addSecret(c, secret)
	w.getTokenOf(c)
	w.check()

	w.tellChange("an administrator ends the old secret of %s as leaked", c.name)
	if c.key == "" {
		w.doWithReceipt(w.here().admin, "endLeakedClientSecret", nil, c.id)
	} else {
		w.doWithReceipt(w.here().admin, "endLeakedApplicationSecret", nil, c.app.id, c.key)
	}
	w.end(secretOf(c, len(old)))
	for _, leaked := range old {
		w.end(gotWith(c, leaked))
	}
}

func (w *world) suspendTenant() {
	w.tellChange("an operator suspends the tenant")
	w.do(w.stage.operator, "suspendTenant", nil, w.here().id)
	w.suspend(w.in)
	w.check()
	w.tellChange("an operator resumes the tenant")
	w.do(w.stage.operator, "resumeTenant", nil, w.here().id)
	w.in.suspended = false
}

func (w *world) jump() {
	by := oneOf(w, 10*minute, 10*minute, 3*hour, 20*day, 40*day, 40*day, 100*day)
	w.tell("the clock of all machines jumps by %s", inWords(by))
	w.changed = true
	w.stage.ahead.Add(by)
	// A node accepts a jump after ten seconds, and deletes what has expired every ten seconds.
	time.Sleep(25 * time.Second)
	if w.oneIn(2) { // a running one may remember what the cluster has forgotten
		w.note("\tThe gateway starts anew.")
		w.startGateway()
	}
	w.catchUp()
}
