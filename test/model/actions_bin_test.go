package model

import (
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// binActions delete a record, and then undelete and enable it, or purge it. Each of these steps is checked.
func binActions() []action {
	return []action{
		{2, (*world).binUser}, {2, (*world).binClient}, {3, (*world).binApplication}, {1, (*world).binAPI}, {1, (*world).binManager},
	}
}

// leaveInBin checks a deletion, and may let other things happen while the record is in the bin. Sometimes the record is then
// purged, as it always is after 30 days, and must not come back. kind is as in the IDs of operations.
func (w *world) leaveInBin(kind, name, id string) (isPurged, hasWaited bool) {
	w.check()
	in, expiresAt := w.in, w.now()+30*day
	others := slices.Concat(peopleActions(), applicationActions(), subscriptionActions(), commonActions())
	for range w.dice.IntN(3) {
		hasWaited = w.play(pick(w, others)) || hasWaited
	}
	w.in = in
	purge := w.do
	if w.now() > expiresAt-leeway { // the node may have been first
		purge = w.attempt
	} else if !w.oneIn(4) || w.countInBin(id) > 1 { // the ID alone then names no entry
		return false, hasWaited
	}
	w.tellChange("an administrator purges %s", name)
	purge(w.here().admin, "delete"+kind+"?purge=true", nil, id)
	if got := w.attempt(w.here().admin, "undelete"+kind, nil, id); got.Status != 404 {
		w.fail(name+" comes back after its purge", "%s", got.Body)
	}
	return true, hasWaited
}

func (w *world) countInBin(id string) int {
	return strings.Count(w.here().admin.Send("GET", "/admin/v1/bin?search="+url.QueryEscape(id), nil).Body, `"id":"`+id+`"`)
}

func (w *world) binUser() {
	u := w.pickUser(anyUser)
	w.tellChange("an administrator deletes %s", u.name)
	w.do(w.here().admin, "deleteUser", nil, u.id)
	w.deleteUser(u, administrator)
	if isPurged, _ := w.leaveInBin("User", u.name, u.id); isPurged {
		return
	}
	w.tellChange("an administrator undeletes %s", u.name)
	got := w.do(w.here().admin, "undeleteUser", nil, u.id)
	u.deleted = false
	u.disabledBy = map[party]bool{administrator: true}
	if groups, _ := got.JSON["groups"].([]any); u.group == w.in.payers && len(groups) == 0 { // its source has changed it meanwhile
		u.group = nil
	}
	w.signIn(u)
	w.check()
	w.tellChange("an administrator enables %s", u.name)
	w.do(w.here().admin, "patchUser", object{"enabled": true}, u.id)
	w.enable(u, administrator)
	w.letBackIn(u)
}

// keepSubscriptions returns a function that gives a holder the subscriptions back that it has now in this tenant.
func (w *world) keepSubscriptions(h holder) func() {
	apis := w.apisOf(w.in)
	var kept []subscription
	for _, a := range apis {
		kept = append(kept, *a.find(h))
	}
	return func() {
		for i, a := range apis {
			if kept[i].byRole && a.policy != selfService { // its developer could not see this one when she closed the API
				kept[i].turnIntoRequest()
			}
			w.setSubscription(a, kept[i])
		}
	}
}

func (w *world) binClient() {
	c := w.pickClient(func(c *client) bool { return c.app == nil && c.key == "" })
	returnSubscriptions := w.keepSubscriptions(holder{client: c})
	w.tellChange("an administrator deletes %s", c.name)
	w.do(w.here().admin, "deleteClient", nil, c.id)
	w.endClient(c, w.in)
	c.deleted = true
	if isPurged, _ := w.leaveInBin("Client", c.name, c.id); isPurged {
		w.registerClient(&client{name: w.newName("client"), id: c.id, tenant: w.in})
		return
	}
	w.tellChange("an administrator undeletes %s", c.name)
	w.do(w.here().admin, "undeleteClient", nil, c.id)
	c.deleted = false
	c.disabled = true
	returnSubscriptions()
	w.check()
	w.tellChange("an administrator enables %s", c.name)
	w.do(w.here().admin, "patchClient", object{"enabled": true}, c.id)
	c.disabled = false
	w.getTokenOf(c)
}

func (w *world) binApplication() {
	a := w.pickApplication(anyApplication)
	own := where(w.clientsOf(a), func(c *client) bool { return c.manager == nil && !c.mapped })
	apiKeys := where(w.credentials, func(c *credential) bool { return c.kind == apiKey && c.app == a && c.endedWith == "" })
	returnSubscriptions := w.keepSubscriptions(holder{app: a})

	as, isDeveloper := w.byOwnerOrAdministrator(a, "deletes "+a.name)
	if isDeveloper && w.onlyAdministratorDeletes(a) {
		as, isDeveloper = w.here().admin, false
	}
	w.do(as, "deleteApplication", nil, a.id)
	w.deleteApplication(a, isDeveloper)

	isPurged, hasWaited := w.leaveInBin("Application", a.name, a.id)
	if isPurged {
		return
	}
	if hasWaited { // her token may have ended
		as = w.here().admin
	}

	w.tellChange("%s is undeleted", a.name)
	w.do(as, "undeleteApplication", nil, a.id)
	a.deleted = false
	a.disabled = true
	a.sharedWith = nil
	for _, c := range own {
		c.deleted = false
	}
	returnSubscriptions()

	w.check()
	w.enableUndeleted(as, a, apiKeys, hasWaited)
}

// enableUndeleted enables an application, whose API keys work again unless something may have ended them in the bin.
func (w *world) enableUndeleted(as *apitest.Client, a *application, apiKeys []*credential, hasWaited bool) {
	w.tellChange("%s is enabled", a.name)
	w.do(as, "changeApplication", object{"enabled": true}, a.id)
	a.disabled = false
	for _, c := range apiKeys {
		c.endedWith = ""
		c.inDoubt = c.inDoubt || hasWaited
	}
	for _, c := range where(w.clientsOf(a), func(c *client) bool { return c.worksIn(w.in) }) {
		w.getTokenOf(c)
	}
}

func (w *world) binAPI() {
	a := pick(w, w.apisOf(w.in))
	w.tellChange("its developer deletes %s", a.name)
	w.do(w.asAPIDeveloper("publisher"), "deleteAPI", nil, a.name)
	w.apis = where(w.apis, func(other *api) bool { return other != a })
	for _, s := range a.subscriptions {
		for _, isSandbox := range [...]bool{false, true} {
			if s.covers(isSandbox) {
				w.endSubscription(a, *s, isSandbox)
			}
		}
	}
	w.check()
	w.tellChange("its developer undeletes and enables %s, which another one cannot", a.name)
	if got := w.attempt(w.asAPIDeveloper("rival"), "undeleteAPI", nil, a.name); got.Status < 300 {
		w.fail("another developer undeletes "+a.name, "%s", got.Body)
	}
	w.do(w.asAPIDeveloper("publisher"), "undeleteAPI", nil, a.name)
	w.do(w.asAPIDeveloper("publisher"), "patchAPI", object{"enabled": true}, a.name)
	w.addAPI(a)
}

func (w *world) binManager() {
	k := pick(w, w.managersHere())
	w.tellChange("the key manager %s is deleted", k.name)
	w.do(w.ownerOf(k), "deleteKeyManager?force=true", nil, k.id)
	k.disabled = true
	w.end(exchangedFrom(k))
	w.askOwnerForReceipt(k)
	w.check()
	w.tellChange("the key manager %s is undeleted and enabled", k.name)
	w.do(w.ownerOf(k), "undeleteKeyManager", nil, k.id)
	w.do(w.ownerOf(k), "patchKeyManager", object{"enabled": true}, k.id)
	awaitKeys()
	k.disabled = false
	for _, t := range k.tenants {
		w.end(nameAt(k, t, "everybody"))
	}
	w.askOwnerForReceipt(k)
	w.mint(w.pickForeignClient(k))
}
