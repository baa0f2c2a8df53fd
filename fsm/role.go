package fsm

import (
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
