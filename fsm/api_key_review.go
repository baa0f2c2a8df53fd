package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
)

// Gateways decide about an API key by themselves, so its record says which scopes it has and whether it is suspended (ADR 36). A change
// updates the keys that it concerns at once. If these are many, it starts a review of all keys, which the leader continues in batches.
const (
	keysAtOnce       = 256 // in the command that changes the rules
	keysInBackground = 512 // in one ReviewAPIKeys command

	subscribersAtOnce = 512 // of one API, whose keys the command that changes the rules looks for
)

// reviewAPIKeysAfter updates the API keys that the accepted command c concerns by changing an API, a scope, a role or the tenant.
func (s step) reviewAPIKeysAfter(c command.Command, before *state.View) {
	roles, scopes, isAll := s.findMoved(c, before)
	var api string
	switch c := c.(type) {
	case *command.PutTenant:
		s.startReview(c.GetTenant().GetId())
		return
	case *command.PutScope: // a key that names an unknown scope waits for it
		scopes = append(scopes, c.GetScope().GetName())
	case *command.DeleteScope:
		scopes = append(scopes, c.GetName())
	case *command.PutAPI:
		api = c.GetApi().GetName()
	case *command.DeleteAPI:
		api = c.GetName()
	}

	if isAll {
		s.startReview(tenantOf(c))
		return
	}
	if api == "" && len(roles)+len(scopes) == 0 || !s.hasAPIKeys(tenantOf(c)) {
		return
	}

	tenant := tenantOf(c)
	scopes = s.withIncluding(tenant, append(s.LookUp(tenant, state.ScopesByRole, roles...), scopes...))
	apis := listAPINamesWith(&s.View, tenant, scopes)
	if old, next := before.ScopesOfAPI(tenant, api), s.ScopesOfAPI(tenant, api); !proto.Equal(old, next) {
		apis = append(apis, api)
		scopes = slices.Concat(scopes, old.GetScopes(), next.GetScopes())
	}
	s.updateAPIKeysWith(tenant, apis, scopes)
}

// updateAPIKeysWith updates the API keys that have or name one of the scopes, or get their scopes from one of the APIs.
func (s step) updateAPIKeysWith(tenant string, apis, scopes []string) {
	ids := append(s.LookUpFirst(keysAtOnce+1, tenant, state.APIKeysByScope, scopes...),
		s.LookUpFirst(keysAtOnce+1, tenant, state.APIKeysByAPI, apis...)...)
	applications, isComplete := s.listFewSubscribers(tenant, apis)
	if !isComplete {
		s.startReview(tenant)
		return
	}
	for _, application := range applications {
		if len(ids) > 3*keysAtOnce { // a key is found at most three times
			break
		}
		found := s.APIKeyIDsOf(tenant, application)
		ids = append(ids, found...)
	}
	if ids = state.SortedIDs(ids); len(ids) > keysAtOnce {
		s.startReview(tenant)
		return
	}
	s.reviewEach(tenant, ids)
}

// listFewSubscribers is listSubscribedApplications, unless one of the APIs has more than subscribersAtOnce subscribers.
func (s step) listFewSubscribers(tenant string, apis []string) (ids []string, isComplete bool) {
	for _, api := range apis {
		if len(s.HoldersAfter(tenant, api, "", subscribersAtOnce+1)) > subscribersAtOnce {
			return nil, false
		}
	}
	return s.listSubscribedApplications(tenant, apis), true
}

// startReview begins to review all API keys of a tenant. A review that is in progress is not started anew,
// because frequent changes would then keep it from reaching the last keys.
func (s step) startReview(tenant string) {
	if !s.hasAPIKeys(tenant) {
		return
	}
	review := s.APIKeyReview(tenant)
	if review == nil {
		s.continueReview(tenant, nil, keysAtOnce)
		return
	}
	review.Again = true
	s.PutAPIKeyReview(review)
}

// reviewAPIKeys reviews the next API keys of a tenant.
func (s step) reviewAPIKeys(c *command.ReviewAPIKeys) command.Result {
	if c.GetTenant() == "" || !fitsKey(c.GetTenant()) || c.GetLimit() == 0 {
		return reject(command.Invalid)
	}
	review := s.APIKeyReview(c.GetTenant())
	s.continueReview(c.GetTenant(), review, int(min(c.GetLimit(), keysInBackground)))
	return command.Result{}
}

// continueReview reviews up to limit keys and stores the progress. review is nil at the start.
func (s step) continueReview(tenant string, review *state.APIKeyReview, limit int) {
	ids := s.APIKeyIDs(tenant, review.GetAfter(), limit+1)
	switch {
	case len(ids) > limit:
		ids = ids[:limit]
		s.PutAPIKeyReview(&state.APIKeyReview{Tenant: tenant, After: ids[limit-1], Again: review.GetAgain()})
	case review.GetAgain():
		s.PutAPIKeyReview(&state.APIKeyReview{Tenant: tenant})
	case review != nil:
		s.DeleteAPIKeyReview(tenant)
	}
	s.reviewEach(tenant, ids)
}

// reviewEach updates stored API keys, and deletes those that a revocation has ended.
func (s step) reviewEach(tenant string, ids []string) {
	for _, id := range ids {
		k := s.APIKey(tenant, id)
		switch {
		case s.isRevokedKey(k):
			s.revokeAPIKey(k)
		default:
			s.updateAPIKey(k)
		}
	}
}

// updateAPIKeysOf calls updateAPIKey for the keys of an application.
func (s step) updateAPIKeysOf(tenant, application string) {
	for _, k := range s.listLiveAPIKeys(tenant, application) {
		s.updateAPIKey(k)
	}
}

// updateAPIKey brings a stored key in line with the rules. If it loses something, so do the tokens that were exchanged for it.
func (s step) updateAPIKey(k *state.APIKey) {
	next := cloneOf(k)
	s.applyRules(next)
	keepsScopes := slices.Equal(next.GetScopes(), k.GetScopes()) && slices.Equal(next.GetWithheld(), k.GetWithheld())
	if keepsScopes && next.GetSuspended() == k.GetSuspended() && slices.Equal(next.GetSuccessors(), k.GetSuccessors()) {
		return
	}
	losesAPI := len(without(k.GetSuccessors(), next.GetSuccessors())) > 0
	if next.GetSuspended() && !k.GetSuspended() || losesAPI || len(without(k.GrantedScopes(), next.GrantedScopes())) > 0 {
		s.revokeTokensOfKeys(k.GetTenant(), k.Marker())
	}
	s.PutAPIKey(k, next)
}

// applyRules sets the fields of k that follow from its application and the tenant's rules.
func (s step) applyRules(k *state.APIKey) {
	tenant := s.Tenant(k.GetTenant())
	app := s.Application(k.GetTenant(), k.GetApplication())
	owner, _ := s.findOwner(app)
	k.Suspended = !tenant.AllowsAPIKeys() || app == nil || app.GetSuspended()
	k.Withheld = nil
	k.Successors = s.listSuccessors(k)

	approved := k.GetApproved() && app.GetOwner() == ""
	holder := policy.ForKey(&s.View, tenant, policy.Key{Application: app, Owner: owner, IsApproved: approved, IsSandbox: k.GetSandbox()})
	if k.GetAllScopes() {
		k.Scopes = must(holder.ListScopesForAPIKey(k.OnlyAPIs()...))
		if s.keysFollowVersions() {
			k.Withheld = k.ListScopesBeyondRoom()
		}
		return
	}
	for _, scope := range k.GetScopes() {
		if holder.CheckScope(scope) != nil {
			k.Withheld = append(k.Withheld, scope)
		}
	}
}
