package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// This part of a roleReview ends the access tokens of a client when it can no longer get one of their scopes.

// compareChangedScopes compares the clients that may have had one of r.changed.
func (r *roleReview) compareChangedScopes() {
	compare := func(c *state.Client) {
		if !c.NeedsRolesForItself() {
			return
		}
		if scopes := r.listPossibleScopes(c, r.changed); overlaps(scopes, r.changed) {
			r.compareOwnScopes(c, c, scopes)
		}
	}
	if slices.ContainsFunc(r.changed, r.wasForAllClients) {
		r.EachClient(r.tenant, compare)
		return
	}
	scopes := r.withIncluding(r.tenant, r.changed)
	ids := r.LookUp(r.tenant, state.ClientsByApplication, r.findSubscribers(scopes)...)
	r.eachClientIn(state.SortedIDs(append(ids, r.LookUp(r.tenant, state.ClientsByScope, scopes...)...)), compare)
}

// wasForAllClients reports whether any client could get a scope by a pattern, as at WSO2. Only an administrator registers such a scope.
func (r *roleReview) wasForAllClients(name string) bool {
	tenant := r.Tenant(r.tenant)
	wasRegistered := r.before.Scope(r.tenant, name) != nil
	return !wasRegistered && tenant.GetSettings().GetWso2Compatibility() && r.MatchesScopePattern(tenant, name)
}

// listPossibleScopes returns the scopes that a client had by its registration or its subscriptions, and those of others that a
// pattern may have given it.
func (r *roleReview) listPossibleScopes(c *state.Client, others []string) []string {
	tenant := r.Tenant(r.tenant)
	holder := policy.ForClient(r.before, tenant, c)
	scopes := r.before.WithIncluded(r.tenant, holder.AppendScopes(nil))
	for _, name := range others {
		if r.MatchesScopePattern(tenant, name) {
			scopes = append(scopes, name)
		}
	}
	return scopes
}

// compareOwnScopes ends a client's own tokens with those of the scopes that it could get before the command, and cannot now.
func (r *roleReview) compareOwnScopes(old, next *state.Client, scopes []string) {
	if old.NeedsRolesForItself() || next.NeedsRolesForItself() || r.Counters().Level >= 2 {
		r.endOwnTokens(next, without(scopes, r.findDenied(r.before, old, scopes)))
	}
}

// compareGivenScopes compares the clients to which an administrator has given a scope, if that is gone or includes fewer others.
func (r *roleReview) compareGivenScopes(name string) {
	old, next := r.before.Scope(r.tenant, name), r.Scope(r.tenant, name)
	if r.Counters().Level < 2 || old == nil || next != nil && len(without(old.GetIncludes(), next.GetIncludes())) == 0 {
		return
	}
	r.eachClientIn(r.LookUp(r.tenant, state.OtherClientsByScope, r.withIncluding(r.tenant, []string{name})...), func(c *state.Client) {
		r.compareOwnScopes(c, c, r.listPossibleScopes(c, nil))
	})
}

// compareScopesForUsers ends the access tokens that a client has for users with a scope that it has lost.
func (r *roleReview) compareScopesForUsers(old, next *state.Client) {
	if r.Counters().Level < 2 || slices.Equal(old.GetGrantTypes(), []string{string(oauth.GrantClientCredentials)}) {
		return
	}

	had := r.listPossibleScopes(old, nil)
	holder := policy.ForClient(&r.View, r.Tenant(r.tenant), next)
	lost := without(had, r.WithIncluded(r.tenant, holder.AppendScopes(nil)))
	if len(next.GetScopes()) == 0 { // a client without a list may ask for these
		lost = slices.DeleteFunc(lost, oauth.IsStandardScope)
	}

	if slices.ContainsFunc(lost, oauth.IsStandardScope) || len(lost) > 0 && r.predatesLevel2(next) { // tokens have no markers for those
		r.otherMarkers = append(r.otherMarkers, state.AdmissionMarker(next.GetId()))
		return
	}
	r.otherMarkers = appendMarkers(r.otherMarkers, state.UsersOfClient(next.GetId()), needsOf(nil, lost))
}

// predatesLevel2 reports whether a client may have access tokens from a node of feature level 1, which marks fewer scopes in them.
func (s step) predatesLevel2(c *state.Client) bool {
	at := s.Cluster().GetLevel2At()
	lastExpiry := state.RevocationExpiry(at/1000, state.LongestAccessLifetime(s.Tenant(c.GetTenant()), c))
	return at != 0 && c.GetCreatedAt() <= at && !s.hasExpired(lastExpiry)
}

// passLossesOn ends the own tokens of the clients whose application has lost a scope with its owner's role.
func (r *roleReview) passLossesOn() {
	for _, loss := range r.losses {
		lost := r.before.WithIncluded(r.tenant, loss.scopes)
		kept := func(scope string) bool { return !slices.Contains(lost, scope) }
		r.eachClientIn(r.LookUp(r.tenant, state.ClientsByApplication, loss.id), func(c *state.Client) {
			r.endOwnTokens(c, slices.DeleteFunc(r.listPossibleScopes(c, nil), kept))
		})
	}
}

// endOwnTokens ends the tokens that a client has for itself with one of the scopes, unless it can still get that.
func (r *roleReview) endOwnTokens(c *state.Client, scopes []string) {
	lost := r.findDenied(&r.View, c, scopes)
	r.otherMarkers = appendMarkers(r.otherMarkers, c.GetId(), needsOf(nil, lost))
	hasUnmarked := !r.hasExpired(c.GetUnmarkedUntil()) || !c.NeedsRolesForItself() && r.predatesLevel2(c)
	if len(lost) > 0 && hasUnmarked {
		r.unmarked = append(r.unmarked, c.GetId())
	}
}

// findDenied returns those of the scopes that a client cannot get for itself by the rules in v.
func (r *roleReview) findDenied(v *state.View, c *state.Client, scopes []string) []string {
	tenant := r.Tenant(r.tenant)
	app := r.Application(r.tenant, c.GetApplication())
	owner := r.User(r.tenant, app.GetOwner())
	if v == r.before && app == nil && c.GetApplication() != "" { // the command has deleted it, and its owner's roles are unknown
		return nil
	}
	holder := policy.ForClient(v, tenant, c)
	holder.SetOwner(app, owner)
	holder.OnlyGiven = true
	return slices.DeleteFunc(slices.Clone(scopes), func(scope string) bool { return holder.CheckScope(scope) == nil })
}

func (r *roleReview) eachClientIn(ids []string, fn func(*state.Client)) {
	for _, id := range ids {
		if c := r.Client(r.tenant, id); c != nil {
			fn(c)
		}
	}
}

// withIncluding returns a new list of the scopes, followed by those that include them, even indirectly.
func (s step) withIncluding(tenant string, scopes []string) []string {
	all := state.SortedIDs(slices.Clone(scopes))
	for found := all; len(found) > 0; {
		found = without(s.LookUp(tenant, state.ScopesByIncluded, found...), all)
		all = append(all, found...)
	}
	return all
}

// findSubscribers returns the IDs of the applications, also of other tenants, that subscribe to an API with one of the scopes.
func (r *roleReview) findSubscribers(scopes []string) []string {
	return r.listSubscribedApplications(r.tenant, listAPINamesWith(r.before, r.tenant, scopes))
}

// listAPINamesWith returns the names of the APIs that name one of the scopes.
func listAPINamesWith(v *state.View, tenant string, scopes []string) (apis []string) {
	for _, scope := range scopes {
		v.EachAPIWithScope(tenant, scope, func(rule *state.AudienceRule) bool {
			apis = append(apis, rule.GetApi())
			return true
		})
	}
	return state.SortedIDs(apis)
}

// listSubscribedApplications returns the IDs of the applications, also of other tenants, that subscribe to one of the APIs.
func (s step) listSubscribedApplications(tenant string, apis []string) (ids []string) {
	for _, api := range apis {
		for _, holder := range s.HoldersOf(tenant, api) {
			if _, id := subscription.ApplicationIn(holder); id != "" {
				ids = append(ids, id)
			}
		}
	}
	return state.SortedIDs(ids)
}

// findApplicationsWith returns the IDs of the applications whose clients or API keys may have one of the scopes.
func (r *roleReview) findApplicationsWith(scopes []string) []string {
	scopes = r.withIncluding(r.tenant, scopes)
	ids := r.findSubscribers(scopes)
	r.eachClientIn(r.LookUp(r.tenant, state.ClientsByScope, scopes...), func(c *state.Client) { ids = append(ids, c.GetApplication()) })
	for _, id := range r.LookUp(r.tenant, state.APIKeysByScope, scopes...) {
		k := r.APIKey(r.tenant, id)
		ids = append(ids, k.GetApplication())
	}
	return state.SortedIDs(ids)
}
