package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
)

const (
	// maxRegistered limits the scopes, roles and groups of a tenant, each separately. All nodes hold them in
	// memory.
	maxRegistered = 5000
	// maxNames limits the entries in a list of names, such as a group's roles.
	maxNames = 100
	// maxText is the maximum size of a description or other free text in bytes.
	maxText = 2000
)

// checkGeneration rejects a write if the row's version has changed (optimistic locking). expect is the
// version that the caller read, or 0 to create a row. old is the stored version, or 0 if no row exists.
func checkGeneration(expect, old uint64) command.Reject {
	switch {
	case expect == 0 && old != 0:
		return command.Exists
	case expect != 0 && old == 0:
		return command.NotFound
	case expect != old:
		return command.Stale
	}
	return command.Accepted
}

// creationTime returns the creation time of a row that is being put: that of the old row if one exists, or else now.
func (s step) creationTime(old interface{ GetCreatedAt() int64 }, exists bool) int64 {
	if exists {
		return old.GetCreatedAt()
	}
	return s.now
}

// checkRemovable rejects the deletion of a row that is missing or has an unexpected version. old is the
// stored version, or 0 for a missing row. expect is the required version, or 0 for any.
func checkRemovable(expect, old uint64) command.Reject {
	switch {
	case old == 0:
		return command.NotFound
	case expect != 0 && expect != old:
		return command.Stale
	}
	return command.Accepted
}

// validNames reports whether a list is within the size limits and has no empty or duplicate names.
func validNames(names []string) bool {
	if len(names) > maxNames || !fitsKey(names...) {
		return false
	}
	for i, name := range names {
		if name == "" || slices.Contains(names[:i], name) {
			return false
		}
	}
	return true
}

// checkCommonFields validates a record's name and text lengths, and checks that its tenant exists.
func (s step) checkCommonFields(tenant, name string, texts ...string) command.Reject {
	if !validIDs(tenant, name) {
		return command.Invalid
	}
	for _, t := range texts {
		if len(t) > maxText {
			return command.Invalid
		}
	}
	if _, ok := s.Tenant(tenant); !ok {
		return command.NotFound
	}
	return command.Accepted
}

// rolesExist reports whether all names are registered roles of the tenant.
func (s step) rolesExist(tenant string, names []string) bool {
	for _, name := range names {
		if _, ok := s.Role(tenant, name); !ok {
			return false
		}
	}
	return true
}

// putRole creates or replaces a role.
func (s step) putRole(c *command.PutRole) (command.Result, error) {
	next := c.GetRole()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}
	old, ok := s.Role(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if !ok && len(s.Roles(next.GetTenant())) >= maxRegistered {
		return reject(command.NotReady)
	}
	next.Generation, next.CreatedAt = s.index, s.creationTime(old, ok)
	s.PutRole(next)
	return command.Result{Generation: s.index}, nil
}

// deleteRole removes a role. Scopes that require the role keep that requirement, so the deletion never widens
// access.
func (s step) deleteRole(c *command.DeleteRole) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old, _ := s.Role(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if !c.GetForce() && s.roleInUse(c.GetTenant(), c.GetName()) {
		return reject(command.Conflict)
	}
	s.DeleteRole(c.GetTenant(), c.GetName())
	return command.Result{}, nil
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
func (s step) putGroup(c *command.PutGroup) (command.Result, error) {
	next := c.GetGroup()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}
	if !validNames(next.GetRoles()) || !s.rolesExist(next.GetTenant(), next.GetRoles()) {
		return reject(command.Invalid)
	}
	old, ok := s.Group(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if !ok && len(s.Groups(next.GetTenant())) >= maxRegistered {
		return reject(command.NotReady)
	}
	next.Generation, next.CreatedAt = s.index, s.creationTime(old, ok)
	next.Scim = old.GetScim()
	s.PutGroup(next)
	return command.Result{Generation: s.index}, nil
}

// putScope creates or replaces a scope. Its roles and included scopes must be registered, and includes must
// not form a cycle.
func (s step) putScope(c *command.PutScope) (command.Result, error) {
	next := c.GetScope()
	tenant, name := next.GetTenant(), next.GetName()
	if r := s.checkCommonFields(tenant, name, next.GetDisplayName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}
	if !validLists(next.GetRoles(), next.GetIncludes(), next.GetClaims()) || !s.rolesExist(tenant, next.GetRoles()) {
		return reject(command.Invalid)
	}
	for _, other := range next.GetIncludes() {
		if _, ok := s.Scope(tenant, other); !ok || s.ScopeImplies(tenant, other, name) {
			return reject(command.Invalid)
		}
	}
	old, ok := s.Scope(tenant, name)
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if !ok && len(s.Scopes(tenant)) >= maxRegistered {
		return reject(command.NotReady)
	}
	next.Generation, next.CreatedAt = s.index, s.creationTime(old, ok)
	s.PutScope(next)
	return command.Result{Generation: s.index}, nil
}

// deleteScope removes a scope. It returns Conflict if another scope includes it.
func (s step) deleteScope(c *command.DeleteScope) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old, _ := s.Scope(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	for _, other := range s.Scopes(c.GetTenant()) {
		if slices.Contains(other.GetIncludes(), c.GetName()) {
			return reject(command.Conflict)
		}
	}
	s.DeleteScope(c.GetTenant(), c.GetName())
	return command.Result{}, nil
}
