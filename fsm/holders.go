package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// A deleted role, group or scope leaves its holders, or they would have the next one of that name. ReleaseHolders and ReleaseScope
// take a batch of them at a time (ADR 48), and the deletion of a role or group the first. Until then they have a name that gives nothing.

// holdersPerBatch is how many users, and separately clients, one command changes.
const holdersPerBatch = maxRoleHolders

func (s step) releaseHolders(c *command.ReleaseHolders) command.Result {
	tenant, name := c.GetTenant(), c.GetName()
	switch {
	case !validIDs(tenant, name):
		return reject(command.Invalid)
	case c.GetIsGroup() && s.GroupChange(tenant, name) != nil:
		s.moveMembers(s.GroupChange(tenant, name))
	case c.GetIsGroup() && s.Group(tenant, name) == nil:
		s.releaseGroup(tenant, name)
	case !c.GetIsGroup() && s.Role(tenant, name) == nil:
		s.releaseRole(tenant, name)
	default:
		return reject(command.Conflict)
	}
	return command.Result{}
}

// releaseRole takes a deleted role from all groups, and from a batch of users and clients.
func (s step) releaseRole(tenant, role string) {
	if s.Counters().Level < 2 {
		return
	}

	for _, g := range s.Groups(tenant) {
		if slices.Contains(g.GetRoles(), role) {
			g = cloneOf(g)
			g.Generation = s.index
			dropName(role, &g.Roles)
			s.PutGroup(g)
		}
	}
	s.changeUsers(tenant, state.UsersByRole, role, func(u *state.User) {
		dropName(role, &u.Roles, &u.StoreRoles, &u.MappedRoles)
		u.ForgetLostRoles()
		u.MappedBy = slices.DeleteFunc(u.MappedBy, func(rule *state.MappingRule) bool { return rule.GetRole() == role })
	})
	s.changeClients(tenant, state.ClientsByRole, role, func(c *state.Client) { dropName(role, &c.Roles) })
}

// releaseGroup takes a batch of users and clients out of a deleted group.
func (s step) releaseGroup(tenant, group string) {
	if s.Counters().Level < 2 {
		return
	}
	s.changeUsers(tenant, state.UsersByGroup, group, func(u *state.User) { dropName(group, &u.Groups, &u.StoreGroups) })
	s.changeClients(tenant, state.ClientsByGroup, group, func(c *state.Client) { dropName(group, &c.Groups) })
}

// releaseScope takes a deleted scope from a batch of clients and API keys.
func (s step) releaseScope(c *command.ReleaseScope) command.Result {
	tenant, name := c.GetTenant(), c.GetName()
	switch {
	case !validIDs(tenant, name):
		return reject(command.Invalid)
	case s.Scope(tenant, name) != nil:
		return reject(command.Conflict)
	}

	if d := s.Deletion(tenant, state.RefScope, name); d != nil && !d.GetIsReleased() {
		d.IsReleased = true
		s.PutDeletion(tenant, state.RefScope, name, d)
	}
	for _, by := range [...]state.Lookup{state.ClientsByScope, state.OtherClientsByScope} {
		s.changeClients(tenant, by, name, func(c *state.Client) { dropScope(c, name) })
	}
	for _, id := range s.LookUpFirst(holdersPerBatch, tenant, state.APIKeysByScope, name) {
		old := s.APIKey(tenant, id)
		next := cloneOf(old)
		dropName(name, &next.Scopes, &next.Withheld)
		s.PutAPIKey(old, next)
	}
	return command.Result{Seq: s.Head()}
}

func (s step) changeUsers(tenant string, by state.Lookup, name string, change func(*state.User)) {
	for _, id := range s.LookUpFirst(holdersPerBatch, tenant, by, name) {
		old := s.User(tenant, id)
		next := cloneOf(old)
		change(next)
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutUser(old, next)
	}
}

func (s step) changeClients(tenant string, by state.Lookup, name string, change func(*state.Client)) {
	for _, id := range s.LookUpFirst(holdersPerBatch, tenant, by, name) {
		next := cloneOf(s.Client(tenant, id))
		change(next)
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutClient(next)
	}
}

// dropScope takes a deleted scope from a client, which must gain no others if that was its last.
func dropScope(c *state.Client, name string) {
	dropName(name, &c.Scopes, &c.DefaultScopes)
	c.StaysNarrow = !state.NarrowsKey(c.GetScopes())
}

func dropName(name string, lists ...*[]string) {
	for _, list := range lists {
		*list = slices.DeleteFunc(*list, func(other string) bool { return other == name })
	}
}
