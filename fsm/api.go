package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// putAPI creates or replaces an API. The key managers that it adds must exist.
func (s step) putAPI(c *command.PutAPI) command.Result {
	next := c.GetApi()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetVersion(), next.GetContext()); r != command.Accepted {
		return reject(r)
	}
	if !fitsKey(next.GetSucceeds()) || next.GetSucceeds() == next.GetName() {
		return reject(command.Invalid)
	}
	tooLarge := max(proto.Size(next), proto.Size(c.GetDocumentation())) > command.MaxAPI ||
		max(len(next.GetKeyManagers()), len(next.GetVisibleRoles())) > maxNames
	if tooLarge || !validLists(next.GetAudience(), next.GetNormalAudience(), next.GetScopes()) || !fitsKey(next.AllScopes()...) {
		return reject(command.Invalid)
	}

	old := s.API(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	named := slices.Concat(old.GetKeyManagers(), old.GetDraft().GetKeyManagers())
	for _, ref := range next.GetKeyManagers() {
		kept := slices.ContainsFunc(named, func(was *state.KeyManagerRef) bool { return proto.Equal(was, ref) })
		if !kept && !s.HasKeyManager(next.GetTenant(), ref) {
			return reject(command.Conflict)
		}
	}
	if r := s.checkOfferedPlans(next); r != command.Accepted {
		return reject(r)
	}

	next = s.applyDraftRule(old, c)
	next.Copying = false
	next.Deleting = false
	if s.isAPIBusy(next.GetTenant(), next.GetName()) || s.awaitsBusyAPI(old, next) {
		return reject(command.Busy)
	}
	if c.GetCopiesDecisions() && next.GetSucceeds() != old.GetSucceeds() && s.closesCircle(next) {
		return reject(command.Conflict)
	}
	if r := s.createScopes(next, c.GetNewScopes(), c.GetNewRoles()); r != command.Accepted {
		return reject(r)
	}

	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	next.UpdatedAt = s.now
	next.Restored = (next.GetRestored() || old.GetRestored()) && next.GetDisabled()
	next.DisabledByAdmin = isDisabledByAdmin(old, c)
	next.AssignedScopes = s.listAssignedScopes(next)
	next.ConfirmedFor = listConfirmedFor(old, next, c)
	noteNewScopes(old, next, c)
	newVersion := noteSuccession(old, next)

	if old == nil && !s.isUndeletion {
		s.beginUsage(next)
		s.takeNoPlaceInLine(next)
	}
	s.PutAPI(old, next)
	s.PutAPIDocumentation(next, c.GetDocumentation())
	if old != nil && old.GetOwner() != next.GetOwner() {
		s.handOverVersions(next)
	}
	s.noteLeftPlace(old, next)
	s.adoptScopes(old, next)
	s.closeToKeys(old, next)
	s.followSuccession(old, next)

	change := &state.APIChange{Tenant: next.GetTenant(), Api: next.GetName(), Old: old, Revokes: c.GetRevokes() && old != nil}
	if newVersion {
		s.planCopies(change, next, c.GetCopiesDecisions())
	}
	if concernsSubscribers(old, next) || change.GetRevokes() {
		change.Stage = state.APIChange_FOLLOW
	}
	s.runAPIBatch(change, next)

	wasInForce := old != nil && !old.IsOffline()
	if newVersion && !wasInForce && !change.IsDone() {
		held := cloneOf(next)
		held.Copying = true
		s.PutAPI(next, held)
	}
	return command.Result{Generation: s.index, Seq: s.emitChanged(next.GetTenant(), eventAPI, next.GetName())}
}

// createScopes creates all of an API's new scopes and their roles, or nothing.
func (s step) createScopes(api *state.API, scopes []*state.Scope, roles []string) command.Reject {
	tenant := api.GetTenant()
	if len(scopes)+len(roles) == 0 {
		return command.Accepted
	}
	if len(s.Scopes(tenant))+len(scopes) > maxRegistered || len(s.Roles(tenant))+len(roles) > maxRegistered {
		return command.NotReady
	}

	for _, name := range roles {
		if !validIDs(name) {
			return command.Invalid
		}
		if s.Role(tenant, name) != nil {
			return command.Stale
		}
	}

	missing := func(role string) bool { return !slices.Contains(roles, role) && !s.rolesExist(tenant, []string{role}) }
	for _, scope := range scopes {
		verdict := s.checkCommonFields(tenant, scope.GetName(), scope.GetDisplayName(), scope.GetDescription())
		if verdict != command.Accepted || !validLists(scope.GetRoles()) {
			return command.Invalid
		}
		if s.Scope(tenant, scope.GetName()) != nil || slices.ContainsFunc(scope.GetRoles(), missing) {
			return command.Stale
		}
	}

	for _, name := range roles {
		s.PutRole(&state.Role{Tenant: tenant, Name: name, Generation: s.index, CreatedAt: s.now})
	}
	for _, scope := range scopes {
		s.PutScope(&state.Scope{ // only the fields that were checked
			Tenant: tenant, Name: scope.GetName(), DisplayName: scope.GetDisplayName(), Description: scope.GetDescription(),
			Roles: scope.GetRoles(), AssignedOnly: scope.GetAssignedOnly(), Api: api.GetName(), Generation: s.index, CreatedAt: s.now,
		})
	}
	return command.Accepted
}

// deleteAPI removes an API. Gateways then reject all tokens for it.
func (s step) deleteAPI(c *command.DeleteAPI) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.API(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if s.isAPIBusy(c.GetTenant(), c.GetName()) {
		return reject(command.Busy)
	}

	change := &state.APIChange{Tenant: c.GetTenant(), Api: c.GetName(), Stage: state.APIChange_DROP, Old: old, Purge: c.GetPurge()}
	if c.GetLeavesBlocks() {
		change.AwaitingVersions = s.listAwaitingVersions(old)
	}

	s.binAPI(c, old)
	s.noteDeletedAPI(old)
	s.DeleteAPIDocumentation(old)
	s.closeUsageBook(old)
	s.leaveLine(old.GetTenant(), old.GetName(), old.EarlierVersion())
	if c.GetPurge() { // otherwise they wait for an undeletion
		s.dropCounts(old.GetTenant(), old.GetName())
	}

	rest := cloneOf(old) // it keeps the name until the last subscription has gone
	rest.Deleting = true
	rest.Disabled = true
	s.PutAPI(old, rest)
	s.publishDeletedAPI(c.GetTenant(), c.GetName()) // first, or an open API would admit whom it has blocked
	s.closeToKeys(old, nil)
	s.clearDefaultAudiences(old)
	s.dropHopsAtAPI(c.GetTenant(), c.GetName())

	s.runAPIBatch(change, rest)
	s.passScopesOn(old)
	return command.Result{Seq: s.Head()}
}
