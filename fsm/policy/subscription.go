package policy

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// A subscription gives scopes (ADR 47). A client has those of its own subscriptions. An application's keys have those of
// the application's, unless they name their own.

// source says how an application stands to a scope. Of several APIs that name the scope, the highest counts.
type source uint8

const (
	noAPI      source = iota // none names it, or the holder has no application
	refused                  // it needs a subscription that gives it
	open                     // a developer may name it in a key, and a key that names no scopes may ask for it
	subscribed               // a key that names no scopes has it
)

// application returns the ID of the holder's application, or "", and its tenant if that is another.
func (h *Holder) application() (sharedBy, id string) {
	switch {
	case h.client.BelongsToApplication():
		return h.client.GetSharedBy(), h.client.GetApplication()
	case h.client != nil:
		return "", ""
	case h.isShared():
		return h.app.GetTenant(), h.app.GetId()
	}
	return "", h.app.GetId()
}

// findSource returns the best source of a scope among the APIs.
func (h *Holder) findSource(name string) source {
	best := noAPI
	if _, id := h.application(); id == "" {
		return best
	}
	h.v.EachAPIWithScope(h.tenant.GetId(), name, func(api *state.AudienceRule) bool {
		best = max(best, h.findSourceAt(api, name))
		return best != subscribed
	})
	return best
}

// isSubscribedTo reports whether a subscription of the client, or of its application, gives it a scope that it does not name.
func (h *Holder) isSubscribedTo(name string) bool {
	return h.hasOwnSubscriptionTo(name) || h.client.TakesSubscribedScopes() && h.findSource(name) == subscribed
}

func (h *Holder) hasOwnSubscriptionTo(name string) (found bool) {
	h.eachOwnSubscription(func(api *state.AudienceRule, s *state.Subscription) {
		found = found || api.HasScope(name) && h.findSourceIn(s, api, name) == subscribed
	})
	return found
}

// eachOwnSubscription calls fn for the subscriptions that the client holds itself, with the scopes of their APIs. It leaves out those
// that add nothing: an agent keeps to the scopes that it is registered for, and so does any client that is registered for some of an
// API's, unless the subscription names its own. It does not gain the others by losing the last of these.
func (h *Holder) eachOwnSubscription(fn func(api *state.AudienceRule, s *state.Subscription)) {
	if h.client == nil || h.client.GetAgent() != nil {
		return
	}
	h.v.EachSubscriptionRule(h.tenant.GetId(), subscription.OfClient(0, h.client.GetId()), func(s *state.Subscription) {
		api := h.v.ScopesOfAPI(h.tenant.GetId(), s.GetApi())
		if !keepsToRegistration(h.client, api, s) {
			fn(api, s)
		}
	})
}

// keepsToRegistration reports whether a client's own subscription gives it no scope that it is not registered for. api is the result
// of ScopesOfAPI.
func keepsToRegistration(client *state.Client, api *state.AudienceRule, s *state.Subscription) bool {
	terms := s.Terms()
	return !terms.NamesScopes() && (terms.GetByRegistration() || slices.ContainsFunc(client.GetScopes(), api.HasScope))
}

// MayAskAtOpenAPI reports whether the holder is a key that names no scopes, and may ask for one because an API that is open to it
// uses that. Its developer could name it just as well. A request without a scope does not get it.
func (h *Holder) MayAskAtOpenAPI(name string) (may bool) {
	tenant := h.tenant.GetId()
	if h.OnlyGiven || !h.client.TakesSubscribedScopes() || h.isShared() || !h.v.IsScopeOfOpenAPI(tenant, name) {
		return false
	}
	if h.v.IsApplicationSuspended(tenant, h.client.GetApplication()) {
		return false
	}

	h.v.EachOpenAPIWithScope(tenant, name, func(api *state.AudienceRule) (isDone, wantsMore bool) {
		may = h.findSourceAt(api, name) == open
		return may, !may
	})
	return may && !slices.ContainsFunc(h.v.WithIncluded(tenant, []string{name}), isOwn)
}

// findSourceAt returns what one API, which names the scope, does for the application.
func (h *Holder) findSourceAt(api *state.AudienceRule, name string) source {
	tenant := h.tenant.GetId()
	sharedBy, id := h.application()
	s := h.v.SubscriptionRule(tenant, api.GetApi(), subscription.OfApplication(sharedBy, id))
	if h.client != nil && h.v.IsApplicationSuspended(cmp.Or(sharedBy, tenant), id) { // a mapped client goes on without it
		s = nil
	}
	return h.findSourceIn(s, api, name)
}

// findSourceIn is findSourceAt for one subscription, which may be nil. Nobody needs to approve a request at an open API, so there it
// gives what a developer could name.
func (h *Holder) findSourceIn(s *state.Subscription, api *state.AudienceRule, name string) source {
	if api.GetDormant() && h.manager == 0 {
		return noAPI
	}

	scope := h.v.Scope(h.tenant.GetId(), name)
	givesScope := s != nil && s.ScopeRule().Has(name, scope.GetAssignedOnly())
	switch {
	case givesScope && h.isCoveredBy(s.Access()):
		return subscribed
	case !h.findsOpen(api), scope.GetAssignedOnly(), s.IsBlock():
		return refused
	case givesScope:
		return subscribed
	}
	return open
}

// findsOpen reports whether the holder needs no subscription at an API.
func (h *Holder) findsOpen(api *state.AudienceRule) bool {
	if !api.GetNoPartners() {
		return api.GetOpen()
	}
	return !h.v.RuleFor(h.tenant.GetId(), subscription.OfApplication(h.application()), api.Rule()).Required
}

// findsOpen reports whether the caller needs no subscription at an API.
func (c *Caller) findsOpen(api *state.AudienceRule) bool {
	return !c.v.RuleFor(c.tenant, c.own, api.Rule()).Required
}

// isCoveredBy reports whether a subscription with this access covers the holder's key type. A failed read counts as a no.
func (h *Holder) isCoveredBy(access subscription.Access) bool {
	if access == subscription.SandboxKeys && !h.hasKeyType {
		row, _ := h.v.Subscriber(state.ClientRef{Tenant: h.tenant.GetId(), ID: h.client.GetId()})
		h.isSandbox = row.GetSandbox()
		h.hasKeyType = true
	}
	return access.Covers(h.isSandbox)
}

// lacksSubscription reports whether a developer has named the scope of an API that does not give it to her application.
func (h *Holder) lacksSubscription(name string) bool {
	if h.isApproved || h.isShared() { // an administrator has chosen or accepted its scopes
		return false
	}
	return h.findSource(name) == refused && !h.isForEverybody(name) && !h.hasOwnSubscriptionTo(name)
}

// isForEverybody reports whether any client may have a scope: the registration policy lists it, or it only releases a user's
// claims, about which that user decides.
func (h *Holder) isForEverybody(name string) bool {
	scope := h.v.Scope(h.tenant.GetId(), name)
	givesMore := len(scope.GetIncludes())+len(scope.GetClaimRules())+len(scope.GetAudiences()) > 0
	aboutUser := len(scope.GetClaims()) > 0 && !givesMore && scope.GetApi() == ""
	return oauth.IsStandardScope(name) || aboutUser || slices.Contains(h.tenant.GetSettings().GetRegistration().GetScopes(), name)
}

// AppendScopes appends the scopes that the holder names, those of its own subscriptions and, unless the first narrow it, those of its
// application's subscriptions. A scope may be repeated, and CheckScope may refuse it.
func (h *Holder) AppendScopes(scopes []string) []string {
	scopes = append(scopes, h.namedScopes()...)
	h.eachOwnSubscription(func(api *state.AudienceRule, s *state.Subscription) {
		for _, name := range api.GetScopes() {
			if h.findSourceIn(s, api, name) == subscribed && !h.hasEnded(api) {
				scopes = append(scopes, name)
			}
		}
	})

	sharedBy, id := h.application()
	if id == "" || h.client.GetAgent() != nil || h.client.GetStaysNarrow() || state.NarrowsKey(h.namedScopes()) {
		return scopes
	}
	h.v.EachSubscriptionRule(h.tenant.GetId(), subscription.OfApplication(sharedBy, id), func(s *state.Subscription) {
		scopes = h.AppendScopesAt(scopes, s.GetApi())
	})
	return scopes
}

// AppendScopesAt appends the scopes that the application's subscription to one API gives to keys of the holder's type.
func (h *Holder) AppendScopesAt(scopes []string, api string) []string {
	rule := h.v.ScopesOfAPI(h.tenant.GetId(), api)
	for _, name := range rule.GetScopes() {
		if h.findSourceAt(rule, name) == subscribed && !h.hasEnded(rule) {
			scopes = append(scopes, name)
		}
	}
	return scopes
}

func (h *Holder) hasEnded(api *state.AudienceRule) bool {
	return h.Sunsets != nil && h.Sunsets.HasEnded(h.v, h.tenant.GetId(), api)
}

// ListScopesForAPIKey returns the scopes that an API key has if it names none, sorted. These are the ones that the holder may have at
// the given APIs or, without any, those that its application's subscriptions give.
func (h *Holder) ListScopesForAPIKey(apis ...string) (scopes []string, err error) {
	isCut := h.v.Counters().Level < 2
	followsSubscriptions := len(apis) == 0
	if followsSubscriptions {
		h.v.EachSubscriptionRule(h.tenant.GetId(), subscription.OfApplication(h.application()), func(s *state.Subscription) {
			apis = append(apis, s.GetApi())
		})
	}
	for _, api := range apis {
		found, err := h.ListScopesAt(api)
		if err != nil {
			return nil, err
		}
		if followsSubscriptions {
			rule := h.v.ScopesOfAPI(h.tenant.GetId(), api)
			found = slices.DeleteFunc(found, func(name string) bool { return h.findSourceAt(rule, name) != subscribed })
		}
		if isCut {
			found = state.FitIntoAPIKey(found)
		}
		scopes = append(scopes, found...)
	}
	slices.Sort(scopes)
	scopes = slices.Compact(scopes)
	if isCut {
		scopes = scopes[:min(len(scopes), state.MaxAPIKeyAllScopes)]
	}
	return scopes, nil
}

// ListScopesAt returns the scopes of an API that the holder may have there, sorted.
func (h *Holder) ListScopesAt(api string) (scopes []string, err error) {
	rule := h.v.ScopesOfAPI(h.tenant.GetId(), api)
	for _, name := range rule.GetScopes() {
		if !h.findsOpen(rule) && h.findSourceAt(rule, name) != subscribed {
			continue
		}
		switch err := h.CheckScope(name); {
		case err == nil:
			scopes = append(scopes, name)
		case !IsDenial(err):
			return nil, err
		}
	}
	return scopes, nil
}

// NarrowScope returns the space-separated scope without the scopes that APIs with the audience name, but none of them counts for
// the caller. The audience must have the form of oauth.NormalizeAudience. It allocates only if a scope goes.
func (c *Caller) NarrowScope(audience, scope string) string {
	c.v.EachAudienceRule(c.tenant, audience, func(api *state.AudienceRule) bool {
		if named := c.v.ScopesOfAPI(c.tenant, api.GetApi()); named != nil && !c.findsOpen(api) {
			scope = subscription.Keep(scope, func(name string) bool {
				return !named.HasScope(name) || c.hasScopeAt(api.GetApi(), name) || c.hasScopeFor(audience, name)
			})
		}
		return true
	})
	return scope
}

// hasScopeFor reports whether an API with the audience takes our tokens, admits the caller, and counts the scope for it.
func (c *Caller) hasScopeFor(audience, name string) (has bool) {
	c.v.EachAudienceRule(c.tenant, audience, func(api *state.AudienceRule) bool {
		has = !api.GetDormant() && c.v.ScopesOfAPI(c.tenant, api.GetApi()).HasScope(name) &&
			c.CountsScope(api.GetApi(), name) && c.isAdmittedBy(api)
		return !has
	})
	return has
}

// CountsScope reports whether an API counts a scope in the caller's tokens.
func (c *Caller) CountsScope(api, name string) bool {
	named := c.v.ScopesOfAPI(c.tenant, api)
	return !named.HasScope(name) || c.findsOpen(named) || c.hasScopeAt(api, name)
}

// CountsSubscribedScope is CountsScope for a caller to whom the API is not open, although it may be to others.
func (c *Caller) CountsSubscribedScope(api, name string) bool {
	return !c.v.ScopesOfAPI(c.tenant, api).HasScope(name) || c.hasScopeAt(api, name)
}

func (c *Caller) hasScopeAt(api, name string) bool {
	scope := c.v.Scope(c.tenant, name)
	return c.hasHopTo(api) || slices.ContainsFunc(c.Holders, func(holder string) bool {
		s := c.v.SubscriptionRule(c.tenant, api, holder)
		return s.Access().Covers(c.IsSandbox) && s.ScopeRule().Has(name, scope.GetAssignedOnly())
	})
}

// HasScopeBeside reports whether a subscription to another API than the one named ended gives the caller a scope.
func (c *Caller) HasScopeBeside(ended, name string) (has bool) {
	c.v.EachAPIWithScope(c.tenant, name, func(api *state.AudienceRule) bool {
		has = api.GetApi() != ended && !api.GetDormant() && c.hasScopeAt(api.GetApi(), name)
		return !has
	})
	return has
}

// ListScopesOf returns the scopes of its API that a subscription gives while it is active. The result is never nil.
func ListScopesOf(v *state.View, s *state.Subscription) []string {
	api := v.ScopesOfAPI(s.GetTenant(), s.GetApi())
	scopes := api.GetScopes()
	if rule := s.ScopeRule(); rule.Limited {
		scopes = rule.Names
	}
	return slices.DeleteFunc(append([]string{}, scopes...), func(name string) bool {
		scope := v.Scope(s.GetTenant(), name)
		return !api.HasScope(name) || !s.ScopeRule().Has(name, scope.GetAssignedOnly())
	})
}
