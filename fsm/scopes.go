package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// putRole creates or replaces a role.
func (s step) putRole(c *command.PutRole) command.Result {
	next := c.GetRole()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}

	old := s.Role(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.Roles(next.GetTenant())) >= maxRegistered {
		return reject(command.NotReady)
	}

	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old.GetGeneration() != 0)
	s.PutRole(next)
	return command.Result{Generation: s.index}
}

// deleteRole removes a role, and takes it from its holders. Scopes that require the role keep that requirement, so the deletion
// never widens access.
func (s step) deleteRole(c *command.DeleteRole) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.Role(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if !c.GetForce() && s.roleInUse(c.GetTenant(), c.GetName()) {
		return reject(command.Conflict)
	}
	s.DeleteRole(c.GetTenant(), c.GetName())
	s.noteDeletion(c.GetTenant(), state.RefRole, c.GetName(), &state.Deletion{})
	s.releaseRole(c.GetTenant(), c.GetName())
	return command.Result{}
}

func (s step) roleInUse(tenant, name string) bool {
	for _, scope := range s.Scopes(tenant) {
		if slices.Contains(scope.GetRoles(), name) {
			return true
		}
	}
	for _, group := range s.Groups(tenant) {
		if slices.Contains(group.GetRoles(), name) {
			return true
		}
	}
	return false
}

// putGroup creates or replaces a group. Its roles must be registered.
func (s step) putGroup(c *command.PutGroup) command.Result {
	next := c.GetGroup()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}
	if !validNames(next.GetRoles()) || !s.rolesExist(next.GetTenant(), next.GetRoles()) {
		return reject(command.Invalid)
	}
	old := s.Group(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && s.GroupChange(next.GetTenant(), next.GetName()) != nil { // it would get those who have yet to leave
		return reject(command.Conflict)
	}
	if old == nil && len(s.Groups(next.GetTenant())) >= maxRegistered {
		return reject(command.NotReady)
	}
	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	next.Scim = old.GetScim()
	s.PutGroup(next)
	return command.Result{Generation: s.index}
}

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
	api := s.API(c.GetTenant(), old.GetApi())
	deletion := s.Deletion(c.GetTenant(), state.RefAPI, old.GetApi())
	s.noteDeletion(c.GetTenant(), state.RefScope, c.GetName(), &state.Deletion{Owner: cmp.Or(api, deletion.GetApi()).GetOwner()})
	return command.Result{}
}
