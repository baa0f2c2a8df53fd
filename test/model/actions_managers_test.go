package model

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// managerActions concern the tokens of other key managers.
func managerActions() []action {
	return []action{
		{12, (*world).getForeignToken}, {1, (*world).getForeignRefreshToken}, {8, (*world).revokeForeign}, {5, (*world).sendSignal},
		{2, (*world).switchManager}, {2, (*world).addKey}, {2, (*world).linkClient}, {2, (*world).removeKey}, {2, (*world).exchange},
		{1, (*world).revokeTokensOfApplication}, {2, (*world).jump},
		{1, (*world).changeClientClaim}, {1, (*world).changeLongest}, {1, (*world).replaceManager},
	}
}

// exchangeAudience is the aud of a key manager's tokens that Keyraft exchanges.
const exchangeAudience = "https://sts.example"

// addManager draws what the tokens of a key manager show, and registers it.
func (w *world) addManager(name string, tenants []*tenant) {
	k := &manager{
		name: name, id: fmt.Sprint(name, w.stage.histories), tenants: tenants,
		opaque: w.oneIn(3), hasTime: !w.oneIn(4), hasSession: w.oneIn(2), longest: oneOf(w, day, 30*day, 400*day, 400*day),
		subjectClaim: oneOf(w, "sub", "sub", "sub", ""), clientClaim: oneOf(w, "client_id", "client_id", "azp", "aud"),
	}
	k.declaresGaps = w.oneIn(2)
	if k.opaque && k.subjectClaim != "" {
		k.subjectClaim = oneOf(w, "sub", "username")
	}
	w.note("The key manager %s is %s. Its tokens are opaque: %t, have iat: %t, sid: %t, the subject in %q and the client in %q. "+
		"Its record names a missing claim: %t. They may live for %s.",
		k.name, k.id, k.opaque, k.hasTime, k.hasSession, k.subjectClaim, k.clientClaim, k.declaresGaps, inWords(k.longest))
	w.registerManager(k)
	if k.isGlobal() {
		w.removeLater("key-managers/" + k.id + "?force=true&purge=true")
	}
	w.managers = append(w.managers, k)
	for _, id := range []string{"shop", "bank"} {
		w.clients = append(w.clients, &client{name: "client " + id + " of " + k.name, id: id, manager: k})
	}
}

func (w *world) registerManager(k *manager) {
	at := w.issuerOf(k)
	body := object{
		"name": k.id, "type": "oidc", "issuer": at, "global": k.isGlobal(), "token_type": "both", "alias": exchangeAudience,
		"max_token_lifetime": k.longest,
		"certificates":       object{"kind": "jwks", "value": at + "/jwks"},
		"endpoints":          object{"introspect": at + "/introspect", "token": at + "/token", "register": at + "/register"},
		"connection":         object{"client_id": "keyraft", "client_secret": "s3cret", "initial_access_token": "initial"},
		"token_handling":     []object{{"kind": "reference", "value": k.id + "_"}},
		"signals":            object{"delivery": "push", "audience": "stream", "logout_audiences": []string{"*"}},
	}
	if k.clientClaim == "aud" {
		body["client_claims"] = []string{"aud"}
	}
	if k.subjectClaim == "" && k.declaresGaps {
		body["user_claims"] = []string{"none"}
	}
	w.do(w.ownerOf(k), "createKeyManager?ignore_bin=true", body)
}

// awaitKeys returns when the leader has fetched the keys of a new key manager, as it does once a second.
func awaitKeys() { time.Sleep(time.Second) }

func (w *world) issuerOf(k *manager) string { return w.stage.peers.URL + "/" + k.id }

// ownerOf returns the administrator of the tenant that has the record of a key manager.
func (w *world) ownerOf(k *manager) *apitest.Client {
	if k.isGlobal() {
		return w.stage.operator
	}
	return w.sites[k.tenants[0]].admin
}

func (w *world) managersHere() []*manager {
	return where(w.managers, func(k *manager) bool { return slices.Contains(k.tenants, w.in) })
}

func (w *world) pickForeignClient(k *manager) *client {
	return pick(w, where(w.clients, func(c *client) bool { return c.manager == k && !c.deleted }))
}

func (w *world) getForeignToken() {
	c := w.pickForeignClient(pick(w, w.managersHere()))
	w.tell("%s gets a token at %s", c.name, c.manager.name)
	w.mint(c)
}

// pickSession returns a subject of a key manager and one of her two sessions there.
func (w *world) pickSession() (subject, sid string) {
	subject = oneOf(w, "alice", "bob")
	return subject, subject + oneOf(w, "-phone", "-laptop")
}

// mint issues a key manager's token. That of a global one is a credential in each tenant.
func (w *world) mint(c *client) {
	w.nextSecond()
	k := c.manager
	subject, sid := w.pickSession()

	life := oneOf(w, hour, k.longest, k.longest, k.longest, k.longest+30*day)
	claims := object{"scope": "read", "exp": w.now() + life, "iat": nil, k.clientClaim: c.id, k.subjectClaim: subject}
	delete(claims, "")
	if k.hasTime {
		claims["iat"] = w.now()
	}
	if k.hasSession {
		claims["sid"] = sid
	}
	if k.subjectClaim != "" {
		claims["email"], claims["email_verified"] = subject+"@example.com", true
	}

	got := held{subject: subject, sid: sid, id: w.newName("token")}
	isComplete := k.hasTime && k.subjectClaim != "" && slices.Contains([]string{"azp", "client_id"}, k.clientClaim)
	if isComplete && !k.opaque && life == hour {
		claims["aud"], got.exchangeable = exchangeAudience, true
	}
	if k.opaque {
		claims["token_type"] = "Bearer"
		got.text = w.newOpaqueToken(k, claims)
	} else {
		got.text = w.sign(w.issuerOf(k), "JWT", claims)
	}

	for _, t := range k.tenants {
		token := w.newForeignToken(t, c, subject, sid, got.id, life)
		token.held = got
		w.note("\tIn tenant %s, that is %s: of %s in session %s, for %s, %s.",
			t.name, token.name, subject, sid, inWords(life), apitest.ToJSON(claims))
	}
}

func (w *world) newOpaqueToken(k *manager, answer object) string {
	text := k.id + "_" + rand.Text()
	answer["active"] = true
	maps.DeleteFunc(answer, func(_ string, value any) bool { return value == nil })
	w.stage.peers.answers.Store(text, answer)
	return text
}

func (w *world) getForeignRefreshToken() {
	k := pick(w, where(w.managersHere(), func(k *manager) bool { return k.opaque }))
	c := w.issue(&credential{kind: foreignToken, tenant: w.in, manager: k, endedWith: "its birth, as it is no access token"}, hour)
	w.tell("%s issues a refresh token, %s, and calls it active", k.name, c.name)
	c.text = w.newOpaqueToken(k, object{"client_id": "shop", "iat": w.now(), "exp": w.now() + hour})
}

// revokeForeign revokes in one tenant, or as the operator of a global key manager in all.
func (w *world) revokeForeign() {
	k := pick(w, w.managersHere())

	var what string
	var target object
	var end func(*tenant)
	switch subject, _ := w.pickSession(); w.dice.IntN(7) {
	case 0, 1:
		c := pick(w, where(w.credentials, func(c *credential) bool { return c.manager == k && c.tenant == w.in && c.client != nil }))
		what, target, end = c.name, object{"token": c.text}, func(t *tenant) { w.end(nameAt(k, t, c.id)) }
	case 2, 3:
		c := w.pickForeignClient(k)
		what, target, end = "the tokens of "+c.name, object{"client_id": c.id}, func(t *tenant) { w.endForeignClient(c, t) }
	case 4, 5:
		name := oneOf(w, subject, strings.ToUpper(subject), subject+"@Example.com")
		what, target, end = "the tokens of "+name, object{"subject": name}, func(t *tenant) { w.endSubject(k, t, subject) }
	default:
		what, target, end = "all tokens", object{"all": true}, func(t *tenant) { w.end(nameAt(k, t, "everybody")) }
	}

	target["key_manager"] = k.id
	if k.isGlobal() && w.oneIn(3) {
		w.tellChange("an operator revokes %s at %s, for all tenants", what, k.name)
		w.doWithReceipt(w.stage.operator, "createRevocation", target)
		for _, t := range k.tenants {
			end(t)
		}
		return
	}

	w.tellChange("an administrator revokes %s at %s", what, k.name)
	w.revoke(target)
	end(w.in)
}

// sendSignal lets a key manager end a subject or a session, which counts in all its tenants.
func (w *world) sendSignal() {
	k := pick(w, where(w.managersHere(), func(k *manager) bool { return !k.disabled }))
	subject, sid := w.pickSession()
	as, at, endsSession := w.ownerOf(k).As(""), w.issuerOf(k), w.oneIn(2)
	person := object{"format": "iss_sub", "iss": at, "sub": subject}

	w.tellChange("%s reports an end", k.name)
	call := w.do
	if k.declaresGaps && k.subjectClaim == "" && !endsSession { // an event that can have no effect says so
		call = w.attempt
	}

	switch byLogout := w.oneIn(2); {
	case endsSession && byLogout:
		w.do(as, "receiveKeyManagerLogout", w.newLogout(at, object{"sub": subject, "sid": sid}), k.id)
	case endsSession:
		both := object{"format": "complex", "user": person, "session": object{"format": "opaque", "id": sid}}
		w.do(as, "receiveKeyManagerEvent", w.newEvent(at, "caep/session-revoked", both), k.id)
	case byLogout:
		call(as, "receiveKeyManagerLogout", w.newLogout(at, object{"sub": subject}), k.id)
	default:
		person = oneOf(w, person, object{"format": "email", "email": subject + "@example.com"})
		call(as, "receiveKeyManagerEvent", w.newEvent(at, "risc/account-disabled", person), k.id)
	}

	for _, t := range k.tenants {
		if endsSession {
			w.endForeignSession(k, t, subject, sid)
		} else {
			w.endSubject(k, t, subject)
		}
	}
}

// changeClientClaim lets the record name other claims, which find the same client.
func (w *world) changeClientClaim() {
	k := pick(w, where(w.managersHere(), func(k *manager) bool { return k.clientClaim == "client_id" }))
	k.namesClientID = !k.namesClientID
	claims := []string{"client_id", "azp"}
	if k.namesClientID {
		claims = claims[:1]
	}
	w.tellChange("the record of %s now looks for the client in %s", k.name, claims)
	w.do(w.ownerOf(k), "patchKeyManager", object{"client_claims": claims}, k.id)
	for _, t := range k.tenants {
		w.end(nameAt(k, t, "everybody"))
	}
	w.askOwnerForReceipt(k)
}

func (w *world) changeLongest() {
	k, longest := pick(w, w.managersHere()), oneOf(w, day, 30*day, 400*day)
	w.tellChange("the tokens of %s may now live for %s", k.name, inWords(longest))
	w.do(w.ownerOf(k), "patchKeyManager", object{"max_token_lifetime": longest}, k.id)
	w.setLongest(k, longest)
	w.askOwnerForReceipt(k)
}

func (w *world) replaceManager() {
	k := pick(w, where(w.managersHere(), func(k *manager) bool {
		return !slices.ContainsFunc(w.clients, func(c *client) bool { return c.manager == k && c.app != nil && !c.deleted })
	}))
	w.tellChange("the key manager %s is deleted, and added as a new record", k.name)
	w.do(w.ownerOf(k), "deleteKeyManager?force=true&purge="+oneOf(w, "true", "false"), nil, k.id)
	w.registerManager(k)
	for _, t := range k.tenants { // an API is open to the record, and not to its name
		w.openShop(t)
	}
	awaitKeys()
	w.end(exchangedFrom(k))
	w.forget(k)
	w.askOwnerForReceipt(k)
}

func (w *world) switchManager() {
	k := pick(w, w.managersHere())
	if !k.disabled && w.oneIn(2) {
		panic(nothingToPick{}) // so that it is enabled most of the time
	}
	w.tellChange("enabled of the key manager %s becomes %t", k.name, k.disabled)
	w.do(w.ownerOf(k), "patchKeyManager", object{"enabled": k.disabled}, k.id)
	if k.disabled = !k.disabled; k.disabled {
		w.end(exchangedFrom(k))
	}
	w.askOwnerForReceipt(k)
}

// askOwnerForReceipt gets the receipt where a key manager was changed. That of another tenant covers only its gateways.
func (w *world) askOwnerForReceipt(k *manager) {
	if k.isGlobal() {
		w.receipt = w.stage.operator.Send("GET", "/admin/v1/receipt?"+receiptTimeout, nil).JSON
	}
}
