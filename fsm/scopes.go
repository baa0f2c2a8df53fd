package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// putScope creates or replaces a scope. Its roles and included scopes must be registered, and includes must
// not form a cycle.
func (s step) putScope(c *command.PutScope) command.Result {
	next := c.GetScope()
	tenant, name := next.GetTenant(), next.GetName()
	texts := []string{next.GetDisplayName(), next.GetDescription(), next.GetApi(), c.GetApiOwner()}
	if r := s.checkCommonFields(tenant, name, texts...); r != command.Accepted {
		return reject(r)
	}
	if !validLists(next.GetRoles(), next.GetIncludes(), next.GetClaims()) || !fitsKey(next.GetApi()) ||
		!s.rolesExist(tenant, next.GetRoles()) {
		return reject(command.Invalid)
	}
	for _, other := range next.GetIncludes() {
		if s.Scope(tenant, other) == nil || s.ScopeImplies(tenant, other, name) {
			return reject(command.Invalid)
		}
	}

	old := s.Scope(tenant, name)
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.Scopes(tenant)) >= maxRegistered {
		return reject(command.NotReady)
	}

	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	s.PutScope(next)

	if old.GetApi() != next.GetApi() {
		s.reserveAPIName(tenant, next.GetApi(), c.GetApiOwner())
	}
	if old != nil && old.GetApi() != next.GetApi() && next.GetApi() != "" { // a change of a shared one ends all tokens with many scopes
		s.revokeMovedScope(old)
	}
	if old.GetAssignedOnly() == next.GetAssignedOnly() {
		return command.Result{Generation: s.index}
	}
	seq := s.publishAssignedScope(tenant, name)
	return command.Result{Generation: s.index, Seq: seq}
}

// deleteScope removes a scope. It returns Conflict if another scope includes it.
func (s step) deleteScope(c *command.DeleteScope) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.Scope(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	for _, other := range s.Scopes(c.GetTenant()) {
		if slices.Contains(other.GetIncludes(), c.GetName()) {
			return reject(command.Conflict)
		}
	}
	s.DeleteScope(c.GetTenant(), c.GetName())
	s.dropHopsWithScope(c.GetTenant(), c.GetName())
	api := s.API(c.GetTenant(), old.GetApi())
	deletion := s.Deletion(c.GetTenant(), state.RefAPI, old.GetApi())
	s.noteDeletion(c.GetTenant(), state.RefScope, c.GetName(), &state.Deletion{Owner: cmp.Or(api, deletion.GetApi()).GetOwner()})
	return command.Result{}
}
