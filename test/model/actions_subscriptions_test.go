package model

import (
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// subscriptionActions are those of API developers, and of the application developers who ask them.
func subscriptionActions() []action {
	return []action{
		{5, (*world).changePolicy}, {8, (*world).askForSubscription}, {12, (*world).decide}, {4, (*world).removeSubscription},
		{10, (*world).getTokenForAPI}, {2, (*world).overstep}, {2, (*world).addApplication}, {4, (*world).addKey}, {2, (*world).linkClient},
		{1, (*world).removeKey}, {1, (*world).removeApplication}, {1, (*world).share}, {1, (*world).endShare}, {1, (*world).handOver},
		{2, (*world).changeRoles}, {1, (*world).disableUser}, {1, (*world).enableUser}, {3, (*world).getForeignToken},
		{4, (*world).addAPIKey}, {6, (*world).approveRequest}, {4, (*world).block}, {4, (*world).unblock},
		{4, (*world).settleDraft}, {4, (*world).publishVersion},
	}
}

// asAPIDeveloper returns a client of the admin API for publisher, who owns the APIs, or for rival.
func (w *world) asAPIDeveloper(name string) *apitest.Client {
	got := w.here().as(name).Send("POST", "/oauth2/token", form("grant_type", "client_credentials"))
	return w.here().admin.As("Bearer " + got.Field("access_token"))
}

// publishAPIs creates an API that only gateways protect, and one that has an audience. Both use the shared scope read.
func (w *world) publishAPIs() {
	for _, name := range []string{"publisher", "rival"} {
		w.do(w.here().admin, "createClient", object{"client_id": name, "client_secret": serviceSecret, "scope": "keyraft:apis"})
	}
	for _, a := range []*api{{name: "ledger"}, {name: "vault", audience: "vault"}} {
		a.tenant = w.in
		body := w.drawPolicy(a)
		if body["name"] = a.name; a.audience != "" {
			body["audience"] = a.audience
		}
		w.do(w.asAPIDeveloper("publisher"), "createAPI", body)
		w.do(w.here().admin, "confirmAPI", nil, a.name)
		a.confirm()
		operations := []object{{"path": "/", "scopes": []string{}}, {"path": "/read", "scopes": []string{"read"}}}
		w.do(w.here().admin, "patchAPI", object{"operations": operations}, a.name)
		w.apis = append(w.apis, a)
	}
}

// drawPolicy changes the API in the model, and returns the members that do the same at the server.
func (w *world) drawPolicy(a *api) object {
	next := apiDraft{policy: oneOf(w, open, selfService, approval), hasSandbox: !w.oneIn(3)}
	a.write(next)

	body := object{"subscription": next.policy, "sandbox": next.hasSandbox, "subscription_role": nil}
	if next.policy == selfService {
		body["subscription_role"] = "payer"
	}
	return body
}

func (w *world) apisOf(t *tenant) []*api {
	return where(w.apis, func(a *api) bool { return a.tenant == t })
}

func (w *world) changePolicy() {
	a := pick(w, w.apisOf(w.in))
	w.tellChange("its developer changes who may call %s", a.name)
	w.do(w.asAPIDeveloper("publisher"), "patchAPI", w.drawPolicy(a), a.name)
}

// publishVersion gives an API a successor, by its developer or by an administrator. It mostly shares that API's audience.
func (w *world) publishVersion() {
	const mostAPIs = 4 // each credential is tried at each
	all := w.apisOf(w.in)
	earlier := pick(w, where(all, func(a *api) bool { return len(all) < mostAPIs && (a.audience != "" || w.oneIn(2)) }))
	a := &api{
		name: fmt.Sprintf("%s-v%d", earlier.name, len(all)), tenant: w.in,
		audience: earlier.audience, policy: earlier.policy, hasSandbox: earlier.hasSandbox,
	}
	body := object{"name": a.name}
	if a.audience != "" && w.oneIn(4) {
		a.audience = a.name
		body["audience"] = a.audience
	}

	if w.oneIn(2) {
		w.tellChange("an administrator publishes %s as a new version of %s", a.name, earlier.name)
		w.do(w.here().admin, "createAPIVersion", body, earlier.name)
	} else {
		w.tellChange("its developer publishes %s as a new version of %s", a.name, earlier.name)
		w.do(w.asAPIDeveloper("publisher"), "createAPIVersion", body, earlier.name)
		w.check()
		w.tellChange("an administrator confirms %s", a.name)
		w.do(w.here().admin, "confirmAPI", nil, a.name)
	}
	w.succeed(a, earlier)
}

// settleDraft ends a draft in one of the three ways.
func (w *world) settleDraft() {
	a := pick(w, where(w.apisOf(w.in), func(a *api) bool { return a.draft != nil }))
	switch w.dice.IntN(4) {
	case 0:
		w.tellChange("its developer withdraws the draft of %s", a.name)
		w.do(w.asAPIDeveloper("publisher"), "withdrawAPIDraft", nil, a.name)
		a.draft = nil
	case 1:
		w.tellChange("an administrator switches the sandbox of %s, which discards its draft", a.name)
		a.hasSandbox = !a.hasSandbox
		w.do(w.here().admin, "patchAPI?discard_draft=true", object{"sandbox": a.hasSandbox}, a.name)
		a.draft = nil
	default:
		w.tellChange("an administrator confirms the draft of %s", a.name)
		w.do(w.here().admin, "confirmAPI", nil, a.name)
		a.confirm()
	}
}

// learnIDs finds the subscriptions that the server has made by itself.
func (w *world) learnIDs() {
	for _, a := range w.apis {
		for _, s := range where(a.subscriptions, func(s *subscription) bool { return s.id == "" }) {
			query := form("api", a.name)
			if s.app != nil {
				query.Set("application", s.app.id)
			} else {
				query.Set("client_id", s.client.id)
				query.Set("key_manager", managerID(s.client.manager))
			}
			got := w.sites[a.tenant].admin.Send("GET", "/admin/v1/subscriptions?"+query.Encode(), nil)
			items, _ := got.JSON["items"].([]any)
			if len(items) != 1 {
				w.fail(fmt.Sprintf("%s has no subscription to %s", s.holder, a.name), "%s", got.Body)
			}
			s.id, _ = items[0].(object)["id"].(string)
		}
	}
}

func keyTypeFor(sandboxOnly bool) string {
	if sandboxOnly {
		return sandbox
	}
	return production
}

func (w *world) askForSubscription() {
	a, app := pick(w, w.apisOf(w.in)), w.pickApplication(hasOwner)
	sandboxOnly := a.hasSandbox && w.oneIn(2)
	as, _ := w.byOwnerOrAdministrator(app, "asks for a subscription of "+app.name+" to "+a.name)
	got := w.attempt(as, "subscribe", object{"api": a.name, "application": app.id, "key_type": keyTypeFor(sandboxOnly)})
	if want := w.request(a, app, sandboxOnly); want != (got.Status < 300) {
		w.fail(fmt.Sprintf("the request is taken: %t, want %t", !want, want), "%s", got.Body)
	} else if want {
		a.find(holder{app: app}).id = got.Field("id")
	}
}

// pickHolder returns an application or a client that the APIs here can subscribe.
func (w *world) pickHolder() holder {
	return pick(w, where(w.clients, func(c *client) bool {
		if c.manager == nil {
			return c.existsIn(w.in)
		}
		return !c.deleted && slices.Contains(c.manager.tenants, w.in)
	})).holderIn(w.in)
}

// sendDecision changes or creates the subscription next, at the server and in the model.
func (w *world) sendDecision(a *api, next subscription, body object) {
	if isBlocked := next.state == blocked; isBlocked || a.find(next.holder).state == blocked {
		defer w.setBlocked(a, next.holder, isBlocked)
	}
	if next.id != "" {
		w.doWithReceipt(w.asAPIDeveloper("publisher"), "decideSubscription", body, next.id)
		w.setSubscription(a, next)
		return
	}

	if body["api"] = a.name; next.app != nil {
		body["application"] = next.app.id
	} else {
		body["client_id"], body["key_manager"] = next.client.id, managerID(next.client.manager)
	}
	w.doWithReceipt(w.asAPIDeveloper("publisher"), "createSubscription", body)
	next.id, _ = w.receipt["id"].(string)
	w.setSubscription(a, next)
}

func (w *world) decide() {
	a := pick(w, w.apisOf(w.in))
	next := *a.find(w.pickHolder())
	next.grant(a.hasSandbox && w.oneIn(3))
	next.state = active
	next.lacksRead = w.oneIn(3)
	next.byRole = false
	next.byApprover = true
	w.tellChange("its developer makes the subscription of %s to %s active; it gives read: %t", next.holder, a.name, !next.lacksRead)

	body := object{"state": active, "key_type": keyTypeFor(next.sandboxOnly)}
	switch {
	case next.lacksRead:
		body["scopes"] = []string{}
	case w.oneIn(2):
		body["scopes"] = []string{"read"}
	default:
		body["all_scopes"] = true
	}
	w.sendDecision(a, next, body)
}

func (w *world) approveRequest() {
	a := pick(w, w.apisOf(w.in))
	next := *pick(w, where(a.subscriptions, func(s *subscription) bool { return s.isAsking() && s.state != blocked }))
	w.tellChange("its developer approves the request of %s at %s", next.holder, a.name)

	publisher := w.asAPIDeveloper("publisher")
	seen := publisher.Send("GET", "/admin/v1/subscriptions/"+next.id, nil)
	if seen.JSON["request_changed"] == true {
		if got := w.attempt(publisher, "approveSubscription", nil, next.id); got.Status < 300 {
			w.fail("a changed request is approved unseen", "%s", got.Body)
		}
		return
	}

	w.doWithReceipt(publisher, "approveSubscription", nil, next.id)
	next.grant(!next.asksForProduction)
	next.state = active
	next.byRole = false
	next.byApprover = true
	w.setSubscription(a, next)
}

func (w *world) block() {
	a := pick(w, w.apisOf(w.in))
	next := *a.find(w.pickHolder())
	next.state = blocked
	w.tellChange("its developer blocks %s at %s", next.holder, a.name)
	w.sendDecision(a, next, object{"state": blocked})
}

func (w *world) unblock() {
	a := pick(w, w.apisOf(w.in))
	next := *pick(w, where(a.subscriptions, func(s *subscription) bool { return s.state == blocked }))
	w.tellChange("its developer unblocks %s at %s", next.holder, a.name)
	w.doWithReceipt(w.asAPIDeveloper("publisher"), "unblockSubscription", nil, next.id)
	next.unblock()
	w.setSubscription(a, next)
	w.setBlocked(a, next.holder, false)
}

func (w *world) hasDeveloper(s *subscription) bool {
	return s.app != nil && s.app.tenant == w.in && hasOwner(s.app)
}

func (w *world) removeSubscription() {
	a := pick(w, w.apisOf(w.in))
	s := pick(w, a.subscriptions)
	if mayLeave := s.state != blocked && (!s.byApprover || a.policy != selfService); w.hasDeveloper(s) && mayLeave && w.oneIn(2) {
		w.tellChange("%s gives up its subscription to %s", s.holder, a.name)
		w.doWithReceipt(w.asDeveloper(s.app.owner), "unsubscribe", nil, s.id)
	} else {
		w.tellChange("its developer deletes the subscription of %s to %s", s.holder, a.name)
		w.doWithReceipt(w.asAPIDeveloper("publisher"), "deleteSubscription", nil, s.id)
	}
	w.setSubscription(a, subscription{holder: s.holder})
}

// overstep tries what only an API's own developer may do. The next check shows whether it has had an effect.
func (w *world) overstep() {
	a := pick(w, w.apisOf(w.in))
	s := pick(w, a.subscriptions)
	w.tellChange("others try to change %s and the subscription of %s", a.name, s.holder)
	others := []*apitest.Client{w.asAPIDeveloper("rival")}
	if w.hasDeveloper(s) {
		others = append(others, w.asDeveloper(s.app.owner))
	}
	for _, as := range others {
		w.attempt(as, "patchAPI", object{"subscription": open, "subscription_role": nil, "sandbox": true}, a.name)
		w.attempt(as, "decideSubscription", object{"state": oneOf(w, active, blocked), "key_type": "PRODUCTION", "all_scopes": true}, s.id)
		w.attempt(as, "approveSubscription", nil, s.id)
		w.attempt(as, "unblockSubscription", nil, s.id)
		w.attempt(as, "deleteSubscription", nil, s.id)
		if s.state == blocked {
			w.attempt(as, "unsubscribe", nil, s.id)
		}
	}
}

func (w *world) getTokenForAPI() {
	a := pick(w, where(w.apisOf(w.in), func(a *api) bool { return a.audience != "" }))
	c := w.pickClient(func(c *client) bool { return c.worksIn(w.in) && a.letsRead(&credential{client: c}) })
	w.tell("%s gets a token for %s", c.name, a.name)
	got := w.do(w.as(c, w.in), "token", form("grant_type", "client_credentials", "scope", "read", "audience", a.audience))
	w.keepToken(&credential{client: c, audience: a, grounds: []string{subscriptionOf(c.holderIn(w.in), a, c.isSandboxIn(w.in))}}, got, nil)
}

// trySubscriptions shows a credential that works at the APIs of its tenant.
func (w *world) trySubscriptions(c *credential) {
	for _, a := range w.apisOf(c.tenant) {
		var accepted bool
		var answer any
		var letsRead bool
		switch isToken := c.kind == accessToken || c.kind == foreignToken; {
		case c.kind == apiKey, isToken && (a.audience == "" || a.sharesAudienceWith(c.audience)):
			if err := w.askGateway(c, a.name, "/"); (err == nil) != a.admits(c) {
				w.fail(fmt.Sprintf("%s of tenant %s admits %s: %t, want %t", a.name, c.tenant.name, c.name, err == nil, err != nil), "%v", err)
			}
			err := w.askGateway(c, a.name, "/read")
			accepted, answer = err == nil, err
			letsRead = a.letsRead(c)
		case c.kind == clientSecret && a.audience != "":
			letsRead = w.givesReadFor(a, c)
			ask := form("grant_type", "client_credentials", "scope", "read", "audience", a.audience)
			got := w.sites[c.tenant].anybody.AsClient(c.client.id, c.text).Send("POST", "/oauth2/token", ask)
			accepted, answer = got.Status == 200, got.Body
		default:
			continue
		}
		hasRead := c.kind != apiKey || slices.ContainsFunc(w.apisOf(c.tenant), func(other *api) bool { return other.givesRead(c) })
		if w.stage.tries++; accepted != (hasRead && letsRead) {
			w.fail(fmt.Sprintf("%s of tenant %s lets %s read: %t, want %t", a.name, c.tenant.name, c.name, accepted, !accepted), "%v", answer)
		}
	}
}
