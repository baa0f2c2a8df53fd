package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/internal/subscription"
)

// A scope belongs to an API, and a subscription gives scopes (ADR 47). Nodes ask package policy at each request. This file keeps
// up to date what gateways are told.

func (s step) listAssignedScopes(api *state.API) []string {
	return slices.DeleteFunc(api.SubscribableScopes(), func(name string) bool {
		scope := s.Scope(api.GetTenant(), name)
		return !scope.GetAssignedOnly()
	})
}

// listAPIsWith returns the APIs that name a scope.
func (s step) listAPIsWith(tenant, scope string) (apis []*state.API) {
	s.EachAPIWithScope(tenant, scope, func(rule *state.AudienceRule) bool {
		apis = append(apis, s.API(tenant, rule.GetApi()))
		return true
	})
	return apis
}

// publishAssignedScope tells the APIs that name a scope that it has become assigned_only, or ceased to be. It returns the number of
// the last event, or 0.
func (s step) publishAssignedScope(tenant, scope string) (seq uint64) {
	for _, old := range s.listAPIsWith(tenant, scope) {
		next := cloneOf(old)
		next.AssignedScopes = s.listAssignedScopes(next)
		s.PutAPI(old, next)
		s.withdrawChosenScopes(next)
		seq = s.emitChanged(tenant, eventAPI, next.GetName())
	}
	return seq
}

// withdrawChosenScopes turns the assigned_only scopes that developers have chosen without an approver into requests. A grant
// that names no scopes loses them.
func (s step) withdrawChosenScopes(api *state.API) {
	for _, holder := range s.HoldersOf(api.GetTenant(), api.GetName()) {
		old := s.Subscription(api.GetTenant(), api.GetName(), holder)
		if next := cloneOf(old); subscriptions.WithdrawChosenScopes(api, next) || s.listGrant(api, next) {
			s.storeSubscription(old, next)
		}
	}
}

// reserveAPIName keeps other API developers from a free name to which a scope belongs, as if the owner had deleted that API.
func (s step) reserveAPIName(tenant, name, owner string) {
	api := s.API(tenant, name)
	deletion := s.Deletion(tenant, state.RefAPI, name)
	if name != "" && api == nil && deletion == nil {
		s.noteDeletion(tenant, state.RefAPI, name, &state.Deletion{Api: &state.API{Name: name, Owner: owner}})
	}
}

// adoptScopes gives the stored API next the scopes that it begins to name, if theirs does not exist. old may be nil.
func (s step) adoptScopes(old, next *state.API) {
	for _, name := range without(next.SubscribableScopes(), old.SubscribableScopes()) {
		scope := s.Scope(next.GetTenant(), name)
		if scope.GetApi() == "" || scope.GetApi() == next.GetName() {
			continue
		}
		if s.API(next.GetTenant(), scope.GetApi()) == nil {
			s.moveScope(scope, next.GetName())
		}
	}
}

func (s step) moveScope(old *state.Scope, api string) {
	next := cloneOf(old)
	next.Api = api
	next.Generation = s.index
	s.PutScope(next)
	s.revokeMovedScope(old)
}

// passScopesOn gives each scope of a deleted API to another of its owner's that names it, such as a later version. The others
// stay, and are the API's again if it comes back.
func (s step) passScopesOn(deleted *state.API) {
	for _, name := range deleted.SubscribableScopes() {
		scope := s.Scope(deleted.GetTenant(), name)
		if scope.GetApi() != deleted.GetName() {
			continue
		}
		apis := s.listAPIsWith(deleted.GetTenant(), name)
		if i := slices.IndexFunc(apis, func(a *state.API) bool { return a.GetOwner() == deleted.GetOwner() }); i >= 0 {
			s.moveScope(scope, apis[i].GetName())
		}
	}
}

// revokeMovedScope ends the tokens that know a scope only by its former API, since no later change of it would find them.
func (s step) revokeMovedScope(old *state.Scope) {
	marker := state.ManyScopesMarker
	if old.GetApi() != "" {
		marker = state.APIScopesMarker(old.GetApi())
	}
	end := s.accessTokensEnd(old.GetTenant())
	s.recordRevocation(&state.Event{Tenant: old.GetTenant(), Kind: state.MarkerKind, Target: marker, ExpiresAt: end})
}

// followSubscription brings the keys and API keys of an application in line with a subscription that was written or deleted.
func (s step) followSubscription(changed *state.Subscription) {
	tenant := changed.GetTenant()
	sharedBy, id := subscription.ApplicationIn(changed.GetHolder())
	if id == "" || sharedBy != "" || !s.isLive(tenant) {
		return
	}

	scoped := s.ScopesOfAPI(tenant, changed.GetApi()) != nil // not after its deletion, which reviews API keys by itself
	if scoped || changed.ScopeRule().Limited {
		s.publishForeignKeys(tenant, changed.GetHolder())
	}
	if scoped || s.isLaterVersion(tenant, changed.GetApi()) ||
		slices.ContainsFunc(s.listAPIKeys(tenant, id), (*state.APIKey).GetAtSubscriptions) {
		s.updateAPIKeysOf(tenant, id)
	}
}

// publishForeignKeys publishes the keys that a holder has at other key managers, if it is an application of the tenant.
func (s step) publishForeignKeys(tenant, holder string) {
	sharedBy, id := subscription.ApplicationIn(holder)
	if id == "" || sharedBy != "" {
		return
	}
	keys := s.ApplicationKeys(tenant, id)
	keys = slices.DeleteFunc(keys, func(k *state.ApplicationKey) bool { return k.GetKeyManagerId() == 0 })
	s.publishKeys(tenant, nil, keys...)
}

// losesScopes reports whether an active subscription is replaced by one that is for fewer scopes.
func losesScopes(api *state.API, old, next *state.Subscription) bool {
	return old.IsActive() && len(without(old.ScopesAt(api), next.ScopesAt(api))) > 0
}
