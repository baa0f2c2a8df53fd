package model

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// applicationActions are those of developers and administrators on applications, their keys and their API keys.
func applicationActions() []action {
	return []action{
		{3, (*world).addApplication}, {4, (*world).addKey}, {4, (*world).linkClient}, {3, (*world).addAPIKey}, {2, (*world).tryKey},
		{2, (*world).regenerateSecret}, {2, (*world).revokeTokensOfKey},
		{1, (*world).revokeAPIKey}, {3, (*world).removeKey}, {3, (*world).removeApplication},
		{3, (*world).revokeTokensOfApplication}, {2, (*world).handOver}, {3, (*world).share}, {1, (*world).endShare},
		{2, (*world).disableUser}, {2, (*world).enableUser}, {1, (*world).changeRoles}, {1, (*world).removeUser},
	}
}

func (w *world) pickApplication(fits func(*application) bool) *application {
	return pick(w, where(w.applications, func(a *application) bool { return a.tenant == w.in && !a.deleted && fits(a) }))
}

func anyApplication(*application) bool { return true }
func hasOwner(a *application) bool     { return a.owner.maySignIn() }

// asDeveloper signs a user in, and returns her client for the developers' API.
func (w *world) asDeveloper(u *user) *apitest.Client {
	token := w.redeem(w.here().as("console"), w.signIn(u), "console", "keyraft:applications").Field("access_token")
	return w.here().admin.As("Bearer " + token)
}

// byOwnerOrAdministrator begins a change that both can make.
func (w *world) byOwnerOrAdministrator(a *application, what string) (as *apitest.Client, isDeveloper bool) {
	if hasOwner(a) && w.oneIn(2) {
		w.tellChange("its owner, %s, %s", a.owner.name, what)
		return w.asDeveloper(a.owner), true
	}
	w.tellChange("an administrator %s", what)
	return w.here().admin, false
}

func (w *world) addApplication() {
	a := &application{tenant: w.in, owner: w.pickUser((*user).enabled), hasGroup: w.oneIn(4), name: w.newName("application")}
	w.tell("%s gets %s, which has a group: %t", a.owner.name, a.name, a.hasGroup)
	body := object{"name": a.name, "owner": a.owner.id}
	if a.hasGroup {
		body["groups"] = []string{"staff"}
	}
	a.id = w.do(w.here().admin, "createApplication", body).Field("id")
	w.applications = append(w.applications, a)
	w.createKey(a, nil, production)
}

// pickSlot returns a key manager, or nil for Keyraft, and a key type that an application does not have there.
func (w *world) pickSlot(a *application) (k *manager, keyType string) {
	k = pick(w, append(where(w.managersHere(), func(k *manager) bool { return !k.disabled }), nil))
	return k, pick(w, where([]string{production, sandbox}, func(keyType string) bool {
		return !slices.ContainsFunc(w.clientsOf(a), func(c *client) bool { return c.manager == k && c.keyType == keyType })
	}))
}

func managerID(k *manager) string {
	if k == nil {
		return "resident"
	}
	return k.id
}

func (w *world) addKey() {
	a := w.pickApplication(hasOwner)
	k, keyType := w.pickSlot(a)
	w.tell("%s gets a key", a.name)
	w.createKey(a, k, keyType)
}

func (w *world) createKey(a *application, k *manager, keyType string) {
	c := &client{name: w.newName("client"), tenant: w.in, manager: k, app: a, keyType: keyType, mayPay: k == nil && a.owner.pays()}
	got := w.do(w.here().admin, "generateApplicationKey", object{
		"key_manager": managerID(k), "key_type": keyType, "grant_types": []string{"client_credentials"},
		"scopes": strings.Fields(scopeFor(c.mayPay)),
	}, a.id)
	c.id = got.Field("consumer_key")
	c.key = got.Field("id")
	w.clients = append(w.clients, c)
	w.note("\tThe key is %s, with the ID %s.", c.name, c.id)
	w.acceptKeys(a)
	if k != nil {
		w.mint(c)
		return
	}
	w.addSecret(c, got.Field("consumer_secret"))
	w.getTokenOf(c)
}

// acceptKeys lets an application's keys count in the tenant that it is shared with.
func (w *world) acceptKeys(a *application) {
	if a.sharedWith == nil {
		return
	}
	w.do(w.sites[a.sharedWith].admin, "acceptApplication", nil, a.id)
}

func (w *world) linkClient() {
	a := w.pickApplication(hasOwner)
	k, keyType := w.pickSlot(a)
	if k == nil && a.wasShared {
		panic(nothingToPick{})
	}

	c := &client{name: w.newName("client"), tenant: w.in, manager: k}
	c.id = strings.ReplaceAll(c.name, " ", "")
	w.tell("%s maps %s, which exists at %s", a.name, c.name, managerID(k))

	secret := "the-secret-of-" + c.id
	if k == nil {
		secret = w.do(w.here().admin, "createClient", object{"client_id": c.id, "scope": "read"}).Field("client_secret")
		w.addSecret(c, secret)
		w.getTokenOf(c)
	} else {
		w.mint(c)
	}
	w.clients = append(w.clients, c)

	body := object{"key_manager": managerID(k), "key_type": keyType, "consumer_key": c.id, "consumer_secret": secret}
	c.key = w.do(w.here().admin, "mapApplicationKey", body, a.id).Field("id")
	c.app = a
	c.keyType = keyType
	c.mapped = true

	w.acceptKeys(a)
	for _, api := range where(w.apis, func(api *api) bool { return api.find(holder{app: a}).state == blocked }) {
		w.end(subscriptionOf(holder{client: c}, api, false)) // from before it was mapped
	}
}

func (w *world) pickOwnKey() *client {
	return w.pickClient(func(c *client) bool { return c.wasMadeIn(w.in) && c.worksIn(w.in) })
}

func (w *world) tryKey() {
	c := w.pickOwnKey()
	u := pick(w, where([]*user{c.app.owner}, (*user).enabled))
	w.tell("%s gets a test token for %s", u.name, c.name)
	got := w.do(w.asDeveloper(u), "tryApplicationKey", object{"scopes": strings.Fields(scopeFor(c.mayPay && u.pays()))}, c.app.id, c.key)
	token := &credential{client: c, app: c.app}
	w.keepToken(token, got, u)
}

func (w *world) regenerateSecret() {
	c := w.pickOwnKey()
	as, _ := w.byOwnerOrAdministrator(c.app, "replaces the secret of "+c.name)
	hasLeaked := w.oneIn(2)
	got := w.do(as, "regenerateApplicationSecret", object{"leaked": hasLeaked}, c.app.id, c.key)
	w.retireSecrets(c, false)
	w.addSecret(c, got.Field("consumer_secret"))
	if hasLeaked {
		w.endClient(c, w.in)
	}
}

func (w *world) revokeTokensOfKey() {
	c := pick(w, where(w.clients, func(c *client) bool { return c.wasMadeIn(w.in) && !c.deleted }))
	as, _ := w.byOwnerOrAdministrator(c.app, "revokes the tokens of the key "+c.name)
	w.doWithReceipt(as, "revokeApplicationKeyTokens", nil, c.app.id, c.key)
	w.endClient(c, w.in)
}

func (w *world) addAPIKey() {
	a := w.pickApplication(hasOwner)
	c := credential{app: a, isNarrowed: w.oneIn(2), isSandbox: w.oneIn(4)}
	w.tell("%s makes an API key for %s; only for shop: %t, for the sandbox: %t", a.owner.name, a.name, c.isNarrowed, c.isSandbox)
	body := object{}
	if c.isNarrowed {
		body["apis"] = []string{"shop"}
	}
	if c.isSandbox {
		body["key_type"] = sandbox
	}
	w.keepAPIKey(&c, w.do(w.asDeveloper(a.owner), "createAPIKey", body, a.id))
}

// keepAPIKey adds an API key with the settings of like. Nobody subscribes to the open API shop, so only a key that names it has its scopes.
func (w *world) keepAPIKey(like *credential, got apitest.Response) {
	c := w.issue(&credential{
		kind: apiKey, tenant: w.in, app: like.app, isNarrowed: like.isNarrowed, isSandbox: like.isSandbox, pays: like.isNarrowed,
		grounds: []string{keysOf(like.app)},
	}, never)
	c.text = got.Field("key")
	c.id = got.Field("id")
	w.note("\tThat is %s.", c.name)
}

func (w *world) revokeAPIKey() {
	c := w.pickWorking(apiKey)
	switch w.dice.IntN(3) {
	case 0:
		w.tellChange("an administrator revokes %s", c.name)
		w.revoke(oneOf(w, object{"api_key": c.id}, object{"token": c.text}))
	case 1:
		as, _ := w.byOwnerOrAdministrator(c.app, "deletes "+c.name)
		w.do(as, "revokeAPIKey", nil, c.app.id, c.id)
	default:
		as, _ := w.byOwnerOrAdministrator(c.app, "regenerates "+c.name)
		w.keepAPIKey(c, w.do(as, "regenerateAPIKey", nil, c.app.id, c.id))
	}
	w.end(c.name)
}

func (w *world) removeKey() {
	a := w.pickApplication(anyApplication)
	c := pick(w, w.clientsOf(a))
	as, isDeveloper := w.byOwnerOrAdministrator(a, "deletes the key "+c.name+" of "+a.name)
	if isDeveloper && (c.mapped || c.disabled) { // by an administrator
		w.attempt(as, "deleteApplicationKey", nil, a.id, c.key)
		return
	}
	w.do(as, "deleteApplicationKey", nil, a.id, c.key)
	w.deleteKey(c)
}

func (w *world) onlyAdministratorDeletes(a *application) bool {
	hasAdministratorsClient := slices.ContainsFunc(w.clientsOf(a), func(c *client) bool { return c.mapped || c.disabled })
	return hasAdministratorsClient || w.isBlockedAnywhere(a)
}

func (w *world) removeApplication() {
	a := w.pickApplication(anyApplication)
	as, isDeveloper := w.byOwnerOrAdministrator(a, "deletes "+a.name)
	if isDeveloper && w.onlyAdministratorDeletes(a) {
		w.attempt(as, "deleteApplication", nil, a.id)
		return
	}
	w.do(as, "deleteApplication", nil, a.id)
	w.deleteApplication(a, isDeveloper)
}

func (w *world) revokeTokensOfApplication() {
	a := pick(w, where(w.applications, func(a *application) bool { return !a.deleted && (a.tenant == w.in || a.sharedWith == w.in) }))
	w.tellChange("an administrator revokes the tokens of %s", a.name)
	w.revoke(object{"application": a.id})
	w.revokeApplication(a, w.in)
}

func (w *world) handOver() {
	a := w.pickApplication(anyApplication)
	u := w.pickUser(func(u *user) bool { return u.enabled() && u != a.owner })
	w.tellChange("an administrator hands %s over to %s", a.name, u.name)
	w.do(w.here().admin, "changeApplication", object{"owner": u.id}, a.id)
	w.changeOwner(a, u)
}

func (w *world) share() {
	a := w.pickApplication(func(a *application) bool {
		return !a.wasShared && !slices.ContainsFunc(w.clientsOf(a), func(c *client) bool { return c.mapped && c.manager == nil })
	})
	other := pick(w, where(w.tenants, func(t *tenant) bool { return t != w.in }))
	w.tell("an administrator shares %s with tenant %s, which accepts it", a.name, other.name)
	w.changed = true
	w.do(w.here().admin, "changeApplication", object{"tenants": []string{w.sites[other].id}}, a.id)
	a.sharedWith = other
	a.wasShared = true
	w.in = other
	w.acceptKeys(a)
	for _, c := range w.clientsOf(a) {
		if c.manager == nil && c.worksIn(other) {
			w.getTokenOf(c)
		}
	}
}

func (w *world) endShare() {
	a := w.pickApplication(func(a *application) bool { return a.sharedWith != nil })
	if w.oneIn(2) {
		w.tellChange("an administrator stops sharing %s", a.name)
		w.do(w.here().admin, "changeApplication", object{"tenants": []string{}}, a.id)
	} else {
		w.in = a.sharedWith
		w.tellChange("an administrator gives up the share of %s", a.name)
		w.do(w.here().admin, "deleteApplication", nil, a.id)
	}
	w.unshare(a)
}
