package model

import (
	"cmp"
	"slices"
)

// This file is the model of who may call an API. Like model_test.go, it must import nothing of the server.

const (
	production = "PRODUCTION"
	sandbox    = "SANDBOX"

	open        = "open"
	selfService = "self_service" // for owners with the role payer
	approval    = "approval"

	requested = "requested"
	active    = "active"
	blocked   = "blocked"
)

// An api belongs to an API developer. The open API shop is none of them.
type api struct {
	name          string
	tenant        *tenant
	audience      string // "" if it has none
	policy        string
	hasSandbox    bool
	draft         *apiDraft // nil if nothing waits
	first         *api      // the version that it stems from; nil for that one
	subscriptions []*subscription
}

// An apiDraft holds what an API's developer has last written.
type apiDraft struct {
	policy     string
	hasSandbox bool
}

// write is a change by the API's developer. Becoming open waits, and so does any change of the sandbox.
func (a *api) write(next apiDraft) {
	if next.policy != open {
		a.policy = next.policy
	}
	a.draft = nil
	if next != (apiDraft{a.policy, a.hasSandbox}) {
		a.draft = &next
	}
}

func (a *api) confirm() {
	if a.draft != nil {
		a.policy = a.draft.policy
		a.hasSandbox = a.draft.hasSandbox
		a.draft = nil
	}
}

// succeed makes a the new version of earlier. The grants and blocks are copied, and a request only where it needs no answer.
func (m *model) succeed(a, earlier *api) {
	a.first = cmp.Or(earlier.first, earlier)
	for _, s := range earlier.subscriptions {
		copied := *s
		copied.id = ""
		if s.isGranted || a.policy != open {
			copied.asksForSandbox, copied.asksForProduction = false, false
		}
		if !s.isGranted && !copied.isAsking() {
			copied = subscription{holder: s.holder, state: s.state}
		}
		if copied.isGranted || copied.isAsking() || copied.state == blocked {
			a.subscriptions = append(a.subscriptions, &copied)
		}
	}
	m.addAPI(a)
}

// setBlocked makes a block, or its end, count at the other versions of an API.
func (m *model) setBlocked(at *api, h holder, isBlocked bool) {
	for _, a := range where(m.apis, func(a *api) bool { return a != at && cmp.Or(a.first, a) == cmp.Or(at.first, at) }) {
		next := *a.find(h)
		if isBlocked == (next.state == blocked) {
			continue
		}
		if next.state = blocked; !isBlocked {
			next.unblock()
		}
		m.setSubscription(a, next)
	}
}

// addAPI puts an API in force. Its blocks reach the tokens that another API with its audience has given.
func (m *model) addAPI(a *api) {
	m.apis = append(m.apis, a)
	for _, s := range where(a.subscriptions, func(s *subscription) bool { return s.state == blocked }) {
		m.end(subscriptionOf(s.holder, a, false), subscriptionOf(s.holder, a, true))
	}
}

// sharesAudienceWith is also true for the API itself, if it has an audience. other may be nil.
func (a *api) sharesAudienceWith(other *api) bool {
	if other == nil || a.audience == "" {
		return false
	}
	return a.audience == other.audience && a.tenant == other.tenant
}

// givesReadFor reports whether a secret gets a token with the scope read for the API's audience. Any API with that audience will do.
func (m *model) givesReadFor(a *api, c *credential) bool {
	return slices.ContainsFunc(m.apis, func(other *api) bool { return a.sharesAudienceWith(other) && other.letsRead(c) })
}

// A holder is an application, or a client that has none.
type holder struct {
	app    *application
	client *client
}

func (h holder) String() string {
	if h.app != nil {
		return h.app.name
	}
	return h.client.name
}

func (a *application) isIn(t *tenant) bool { return !a.deleted && (a.tenant == t || a.sharedWith == t) }

func (c *client) holderIn(t *tenant) holder {
	countsHere := c.manager == nil || c.tenant == t // a share does not include the keys at other key managers
	if c.app != nil && c.app.isIn(t) && countsHere {
		return holder{app: c.app}
	}
	return holder{client: c}
}

func (c *client) isSandboxIn(t *tenant) bool { return c.holderIn(t).app != nil && c.keyType == sandbox }

type subscription struct {
	holder
	id    string
	state string // empty once it is deleted

	// These are what is granted, also under a block.
	isGranted   bool
	sandboxOnly bool
	lacksRead   bool // it is limited to no scopes

	asksForSandbox    bool
	asksForProduction bool

	byRole     bool // it lasts while its owner has the role
	byApprover bool // so self-service adds nothing, perhaps not even after its subscriber has deleted it
}

func (s subscription) covers(isSandbox bool) bool {
	return s.state == active && (isSandbox || !s.sandboxOnly)
}

func (s subscription) isAsking() bool { return s.asksForSandbox || s.asksForProduction }

// grant gives keys, which answers a request for them.
func (s *subscription) grant(sandboxOnly bool) {
	s.isGranted = true
	s.sandboxOnly = sandboxOnly
	s.asksForSandbox = false
	s.asksForProduction = s.asksForProduction && sandboxOnly
}

// turnIntoRequest takes back what self-service has granted.
func (s *subscription) turnIntoRequest() {
	s.asksForSandbox = true
	s.asksForProduction = s.asksForProduction || !s.sandboxOnly
	s.isGranted = false
	s.byRole = false
	if s.state != blocked {
		s.state = requested
	}
}

// unblock leaves what is granted or asked.
func (s *subscription) unblock() {
	switch {
	case s.isGranted:
		s.state = active
	case s.isAsking():
		s.state = requested
	default:
		s.state = ""
	}
}

// find returns a holder's subscription, which has no state if there is none.
func (a *api) find(h holder) *subscription {
	if i := slices.IndexFunc(a.subscriptions, func(s *subscription) bool { return s.holder == h }); i >= 0 {
		return a.subscriptions[i]
	}
	return &subscription{holder: h}
}

func (a *api) admitsHolders(isSandbox bool, holders ...holder) bool {
	isBlocked := func(h holder) bool { return a.find(h).state == blocked }
	if slices.ContainsFunc(holders, isBlocked) || isSandbox && !a.hasSandbox {
		return false
	}
	return a.policy == open || a.coversAny(isSandbox, holders)
}

// admits reports whether a token may call the API, or whether a secret gets a token for it.
func (a *api) admits(c *credential) bool {
	isSandbox, holders := a.holdersOf(c)
	return !c.isNarrowed && a.admitsHolders(isSandbox, holders...) && (a.isOpenTo(c) || a.coversAny(isSandbox, holders))
}

// isOpenTo reports whether a credential needs no subscription. These APIs name no other server, whose clients thus need an application.
func (a *api) isOpenTo(c *credential) bool {
	isStranger := c.kind != apiKey && c.client.manager != nil && c.client.holderIn(a.tenant).app == nil
	return a.policy == open && !isStranger
}

func (a *api) coversAny(isSandbox bool, holders []holder) bool {
	return slices.ContainsFunc(holders, func(h holder) bool { return a.find(h).covers(isSandbox) })
}

// letsRead reports whether the API admits a credential, and counts its scope read.
func (a *api) letsRead(c *credential) bool {
	isSandbox, holders := a.holdersOf(c)
	givesRead := func(h holder) bool { return a.find(h).covers(isSandbox) && !a.find(h).lacksRead }
	return a.admits(c) && (a.isOpenTo(c) || slices.ContainsFunc(holders, givesRead))
}

// givesRead reports whether the API's subscription gives the scope read to an API key. At an open API, a request is enough.
func (a *api) givesRead(c *credential) bool {
	s := a.find(holder{app: c.app})
	needsNoApproval := a.policy == open && s.state != "" && s.state != blocked
	isGiven := s.covers(c.isSandbox) || needsNoApproval
	return isGiven && !s.lacksRead
}

func (a *api) holdersOf(c *credential) (isSandbox bool, holders []holder) {
	if c.kind == apiKey {
		return c.isSandbox, []holder{{app: c.app}}
	}
	isSandbox, holders = c.client.isSandboxIn(a.tenant), []holder{c.client.holderIn(a.tenant)}
	if c.root != nil {
		isSandbox, holders = isSandbox || c.root.isSandboxIn(a.tenant), append(holders, c.root.holderIn(a.tenant))
	}
	return isSandbox, holders
}

// subscriptionOf is the ground of the tokens for the API's audience.
func subscriptionOf(h holder, a *api, isSandbox bool) string {
	keyType := production
	if isSandbox {
		keyType = sandbox
	}
	return "the " + keyType + " subscription of " + h.String() + " to " + cmp.Or(a.audience, a.name) + " in tenant " + a.tenant.name
}

// scopesOf is the ground of the tokens that may end when one of several APIs with an audience has given the holder a scope, and
// then no longer does.
func scopesOf(h holder, t *tenant) string {
	return "the scopes of " + h.String() + " in tenant " + t.name
}

// noteSubscriptions adds to a new token the subscriptions with which it may end. If it names no audience, its scope read can bring
// those of the APIs that admit it.
func (m *model) noteSubscriptions(c *credential) {
	for _, a := range where(m.apis, func(a *api) bool { return a.tenant == c.tenant && a.audience != "" }) {
		isSandbox, holders := a.holdersOf(c)
		mayBeForIt := a.sharesAudienceWith(c.audience) || c.audience == nil && a.admits(c)
		for _, h := range append(holders, holder{client: c.client}) {
			c.perhaps = append(c.perhaps, scopesOf(h, c.tenant))
			if mayBeForIt {
				c.perhaps = append(c.perhaps, subscriptionOf(h, a, isSandbox))
			}
		}
	}
}

// endSubscription ends the tokens of one key type for the API's audience, unless another API with that audience still covers them.
func (m *model) endSubscription(a *api, old subscription, isSandbox bool) {
	versions := where(m.apis, func(other *api) bool { return other != a && a.sharesAudienceWith(other) })
	admitting := where(versions, func(other *api) bool { return other.admitsHolders(isSandbox, old.holder) })
	if len(admitting) == 0 {
		m.end(subscriptionOf(old.holder, a, isSandbox))
	}

	countsRead := func(other *api) bool { return other.policy == open || !other.find(old.holder).lacksRead }
	if len(versions) > 0 && !old.lacksRead && !slices.ContainsFunc(admitting, countsRead) {
		m.doubt(scopesOf(old.holder, a.tenant))
	}
}

// setSubscription stores next. The tokens for the API's audience end if that locks them out, or takes their scope away.
func (m *model) setSubscription(a *api, next subscription) {
	old := a.find(next.holder)
	admitted := [...]bool{a.admitsHolders(false, next.holder), a.admitsHolders(true, next.holder)}

	a.subscriptions = where(a.subscriptions, func(s *subscription) bool { return s.holder != next.holder })
	if next.state != "" {
		a.subscriptions = append(a.subscriptions, &next)
	}

	isShared := slices.ContainsFunc(m.apis, func(other *api) bool { return other != a && a.sharesAudienceWith(other) })
	losesRead := next.state == active && next.lacksRead && !old.lacksRead
	for i, isSandbox := range [...]bool{false, true} {
		switch ground := subscriptionOf(next.holder, a, isSandbox); {
		case isShared && next.state == active && old.covers(isSandbox) && (losesRead || !next.covers(isSandbox)):
			m.doubt(ground) // a narrowing spares what another API still gives
			m.doubt(scopesOf(old.holder, a.tenant))
		case losesRead && old.covers(isSandbox) && a.policy != open:
			m.end(ground)
		case a.admitsHolders(isSandbox, next.holder):
		case next.state == blocked && old.state == blocked: // another API with the audience may have given tokens since
			m.doubt(ground)
		case next.state == blocked, admitted[i] && next.state == active:
			m.end(ground)
		case admitted[i]:
			m.endSubscription(a, *old, isSandbox)
		case old.covers(isSandbox): // a change of the API has locked them out before
			m.doubt(ground)
			m.doubt(scopesOf(old.holder, a.tenant))
		}
	}

	if next.state == blocked && next.app != nil {
		for _, c := range where(m.clientsOf(next.app), func(c *client) bool { return c.mapped && c.existsIn(a.tenant) }) {
			m.end(subscriptionOf(holder{client: c}, a, false)) // from before it was mapped
		}
	}
}

// request is a developer's wish, which never takes anything away. It reports false if the subscription is blocked.
func (m *model) request(a *api, app *application, sandboxOnly bool) bool {
	next := *a.find(holder{app: app})
	if next.state == blocked {
		return false
	}

	sandboxOnly = sandboxOnly && !next.asksForProduction
	isOwnerBlocked := slices.ContainsFunc(a.subscriptions, func(s *subscription) bool {
		return s.state == blocked && s.app != nil && s.app.owner == app.owner
	})
	needsApprover := next.byApprover || isOwnerBlocked
	switch {
	case next.covers(sandboxOnly):
		return true
	case a.policy == selfService && app.owner.hasRole() && !needsApprover:
		next.grant(sandboxOnly)
		next.state = active
		next.byRole = true
	default:
		next.asksForSandbox = !next.isGranted
		next.asksForProduction = !sandboxOnly
		next.unblock()
	}
	m.setSubscription(a, next)
	return true
}

// isBlockedAnywhere reports whether an API of the application's tenant has blocked it.
func (m *model) isBlockedAnywhere(app *application) bool {
	return slices.ContainsFunc(m.apis, func(a *api) bool { return a.tenant == app.tenant && a.find(holder{app: app}).state == blocked })
}

// settleSubscriptions drops those whose holder is gone, and turns those that rest on a lost role into requests.
func (m *model) settleSubscriptions() {
	for _, a := range m.apis {
		for _, s := range a.subscriptions {
			switch {
			case s.app != nil && !s.app.isIn(a.tenant), s.client != nil && s.client.deleted:
				m.setSubscription(a, subscription{holder: s.holder})
			case s.byRole && !s.app.owner.hasRole():
				next := *s
				next.turnIntoRequest()
				m.setSubscription(a, next)
			}
		}
	}
}

// passBlocksOn gives a client the blocks of the application that it leaves in a tenant.
func (m *model) passBlocksOn(c *client, t *tenant) {
	for _, a := range m.apis {
		if a.tenant == t && a.find(holder{app: c.app}).state == blocked {
			own := *a.find(holder{client: c})
			own.state = blocked
			m.setSubscription(a, own)
		}
		if state := a.find(holder{app: c.app}).state; a.tenant == t && (state == active || state == blocked) {
			// It may have got its tokens by the application's subscription.
			m.doubt(subscriptionOf(holder{client: c}, a, false))
			m.doubt(subscriptionOf(holder{client: c}, a, true))
			m.doubt(scopesOf(holder{client: c}, t))
		}
	}
}

// forgetSubscriptions drops the subscriptions and blocks of the clients of a key manager that is purged.
func (m *model) forgetSubscriptions(k *manager) {
	for _, a := range m.apis {
		a.subscriptions = slices.DeleteFunc(a.subscriptions, func(s *subscription) bool { return s.client != nil && s.client.manager == k })
	}
}
