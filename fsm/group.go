package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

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

// deleteGroup removes a group. Its applications and its members leave it, or they would belong to the next group with this name.
func (s step) deleteGroup(c *command.DeleteGroup) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.Group(c.GetTenant(), c.GetName())
	r := deleteRecord(c.GetTenant(), c.GetName(), c.GetExpect(), s.Group, s.DeleteGroup)
	if r.Reject != command.Accepted {
		return r
	}
	s.noteDeletion(c.GetTenant(), state.RefGroup, c.GetName(), &state.Deletion{})
	s.unshareWithGroup(c.GetTenant(), c.GetName())
	s.releaseGroup(c.GetTenant(), c.GetName())
	if old.GetScim() == nil {
		return r
	}
	s.moveMembers(&state.GroupChange{Tenant: c.GetTenant(), Name: c.GetName(), Source: old.GetScim().GetSource()})
	return r
}
