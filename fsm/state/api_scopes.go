package state

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// The records of APIs and subscriptions are on disk. What decides about a token's scopes is also indexed in memory, so the
// methods of View in this file neither read from disk nor allocate.

// MaxSubscribedScopes limits the scopes that a subscription lists.
const MaxSubscribedScopes = 1000

// SubscribableScopes returns the scopes that a subscription to the API can give, sorted. These are all but OpenID's and Keyraft's own.
// A deleted API gives none.
func (a *API) SubscribableScopes() []string {
	if a.GetDeleting() {
		return nil
	}
	return slices.DeleteFunc(a.AllScopes(), func(name string) bool {
		return oauth.IsStandardScope(name) || strings.HasPrefix(name, oauth.OwnScopes)
	})
}

// ScopeRule returns for which scopes the subscription counts.
func (s *Subscription) ScopeRule() subscription.Scopes {
	terms := s.Terms()
	return subscription.Scopes{Limited: terms.GetLimited(), Names: terms.GetScopes()}
}

// ScopesAt returns those of an API's scopes that the subscription is for, whatever its state. s may be nil, and is then for none.
func (s *Subscription) ScopesAt(api *API) []string { return s.Terms().ScopesAt(api) }

// HasScope reports whether the rule's API names the scope. The rule must come from ScopesOfAPI, and may be nil.
func (r *AudienceRule) HasScope(name string) bool {
	_, found := slices.BinarySearch(r.GetScopes(), name)
	return found
}

// ScopesOfAPI returns the rule with an API's SubscribableScopes, or nil if it has none. The rule is dormant if the built-in key
// manager is not among those of the API, or if nobody has confirmed the API yet.
func (v *View) ScopesOfAPI(tenant, api string) *AudienceRule {
	var buf [256]byte
	return getRecord[*AudienceRule](v, storage.AppendString(appendRuleKey(buf[:0], tenant, ruleOfScopes, ""), api))
}

// EachAPIWithScope calls fn with ScopesOfAPI for each API that names the scope, until fn returns false.
func (v *View) EachAPIWithScope(tenant, scope string, fn func(*AudienceRule) bool) {
	v.eachAPIIn(ruleOfScope, tenant, scope, fn)
}

func (v *View) eachAPIIn(index, tenant, scope string, fn func(*AudienceRule) bool) {
	var buf [256]byte
	treeOf(v).Root().WalkPrefix(appendRuleKey(buf[:0], tenant, index, scope), func(_ []byte, rule any) bool {
		return !fn(v.ScopesOfAPI(tenant, rule.(*AudienceRule).GetApi()))
	})
}

// IsScopeOfAPI reports whether any API names the scope.
func (v *View) IsScopeOfAPI(tenant, scope string) bool { return v.hasRule(tenant, ruleOfScope, scope) }

// IsScopeOfOpenAPI reports whether an API that needs no subscription names the scope.
func (v *View) IsScopeOfOpenAPI(tenant, scope string) bool {
	return v.hasRule(tenant, ruleOfOpenScope, scope)
}

// HasSubscriptions reports whether a holder has a subscription to any API, in any state.
func (v *View) HasSubscriptions(tenant, holder string) bool {
	return v.hasRule(tenant, ruleOfSubscription, holder)
}

// MayHaveSubscriptions is false if neither one of our clients, nor an application or an agent above it, can have any.
func (v *View) MayHaveSubscriptions(c *Client) bool {
	return c.MayHaveSubscriber() || v.HasSubscriptions(c.GetTenant(), subscription.OfClient(0, c.GetId()))
}

func (v *View) hasRule(tenant, kind, first string) (found bool) {
	var buf [256]byte
	treeOf(v).Root().WalkPrefix(appendRuleKey(buf[:0], tenant, kind, first), func([]byte, any) bool {
		found = true
		return true
	})
	return found
}

// SubscriptionRule returns the terms and the block of a holder's subscription to an API, or nil. The caller must not modify it.
func (v *View) SubscriptionRule(tenant, api, holder string) *Subscription {
	var buf [256]byte
	rule := getRecord[*AudienceRule](v, storage.AppendString(appendRuleKey(buf[:0], tenant, ruleOfSubscription, holder), api))
	return rule.GetSubscription()
}

// EachSubscriptionRule calls fn with SubscriptionRule for each subscription of a holder.
func (v *View) EachSubscriptionRule(tenant, holder string, fn func(*Subscription)) {
	var buf [256]byte
	treeOf(v).Root().WalkPrefix(appendRuleKey(buf[:0], tenant, ruleOfSubscription, holder), func(_ []byte, rule any) bool {
		fn(rule.(*AudienceRule).GetSubscription())
		return false
	})
}

// IsApplicationSuspended reports whether the tenant's application with this ID is suspended.
func (v *View) IsApplicationSuspended(tenant, id string) bool {
	var buf [192]byte
	rule := getRecord[*AudienceRule](v, appendApplicationRuleKey(buf[:0], tenant, id))
	return rule.GetSuspended()
}

func appendRuleKey(dst []byte, tenant, kind, first string) []byte {
	return storage.AppendString(appendKey(dst, tableAudienceRules, tenant, kind), first)
}

// indexScopes updates the rules by scope when an API changes from old to next. Either may be nil.
func (b *Batch) indexScopes(old, next *API) {
	if scopes := old.SubscribableScopes(); len(scopes) > 0 {
		b.delete(storage.Key(tableAudienceRules, old.GetTenant(), ruleOfScopes, "", old.GetName()))
		for _, key := range old.keysByScope(scopes) {
			b.delete(key)
		}
	}

	scopes := next.SubscribableScopes()
	if len(scopes) == 0 {
		return
	}
	b.put(storage.Key(tableAudienceRules, next.GetTenant(), ruleOfScopes, "", next.GetName()), &AudienceRule{
		Api: next.GetName(), Open: next.IsOpen(), Sandbox: next.GetSandbox(), Scopes: scopes, Brings: next.audiencesOfScopes(),
		Dormant: !next.NamesBuiltIn() || next.GetUnconfirmed(), NoPartners: next.keepsPartnersOut(),
	})

	pointer := &AudienceRule{Api: next.GetName()}
	for _, key := range next.keysByScope(scopes) {
		b.put(key, pointer)
	}
}

// keysByScope returns the keys under which the API is found by these scopes.
func (a *API) keysByScope(scopes []string) (keys [][]byte) {
	for _, scope := range scopes {
		keys = append(keys, storage.Key(tableAudienceRules, a.GetTenant(), ruleOfScope, scope, a.GetName()))
		if a.IsOpen() {
			keys = append(keys, storage.Key(tableAudienceRules, a.GetTenant(), ruleOfOpenScope, scope, a.GetName()))
		}
	}
	return keys
}

// DefaultAudience stands in AudienceRule.Brings for the audience that a token gets if its request names none.
const DefaultAudience = ""

func (a *API) audiencesOfScopes() []string {
	switch {
	case !a.AcceptsOwnTokens():
		return nil
	case len(a.GetAudience()) == 0:
		return []string{DefaultAudience}
	}
	return slices.Clone(a.GetAudience())
}

func (b *Batch) indexSubscription(s *Subscription) {
	b.put(s.ruleKey(), &AudienceRule{Subscription: &Subscription{
		Api: s.GetApi(), Holder: s.GetHolder(), Blocked: s.GetBlocked(),
		Granted: proto.CloneOf(s.GetGranted()), Asked: proto.CloneOf(s.GetAsked()),
	}})
}

func (s *Subscription) ruleKey() []byte {
	return storage.Key(tableAudienceRules, s.GetTenant(), ruleOfSubscription, s.GetHolder(), s.GetApi())
}

// NarrowsKey reports whether a key that names these scopes has only them, and not those of its application's subscriptions.
// OpenID's scopes do not narrow it, since a key that signs users in names them in any case.
func NarrowsKey(scopes []string) bool {
	return slices.ContainsFunc(scopes, func(name string) bool { return !oauth.IsStandardScope(name) })
}

// TakesSubscribedScopes reports whether the client, which may be nil, has the scopes of its application's subscriptions.
func (c *Client) TakesSubscribedScopes() bool {
	return c.BelongsToApplication() && c.GetAgent() == nil && !c.GetStaysNarrow() && !NarrowsKey(c.GetScopes())
}
