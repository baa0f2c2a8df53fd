package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// builtInRoles exist in every tenant. One gets a row, and a generation, only when somebody describes it.
var builtInRoles = []*Role{
	{Name: oauth.RoleAdmin}, {Name: oauth.RoleDeveloper}, {Name: oauth.RoleAPIDeveloper}, {Name: oauth.RolePartner},
	{Name: oauth.RoleReader, GivesReading: true},
}

// Role returns one role of a tenant.
func (v *View) Role(tenant, name string) *Role {
	var buf [192]byte
	if role := getRecord[*Role](v, appendKey(buf[:0], tableRoles, tenant, name)); role != nil {
		return role
	}
	if name == oauth.RoleReader && !v.hasReaders() {
		return nil
	}
	if i := slices.IndexFunc(builtInRoles, func(r *Role) bool { return r.GetName() == name }); i >= 0 {
		return builtInRoles[i]
	}
	return nil
}

// Roles returns a tenant's stored roles, shortest name first.
func (v *View) Roles(tenant string) []*Role {
	return allRecords[*Role](v, storage.Key(tableRoles, tenant))
}

// AllRoles returns Roles, and then the built-in roles that have no row.
func (v *View) AllRoles(tenant string) []*Role {
	all := v.Roles(tenant)
	for _, builtIn := range builtInRoles {
		if role := v.Role(tenant, builtIn.GetName()); role == builtIn {
			all = append(all, role)
		}
	}
	return all
}

// HasRole reports whether a user has any of the roles, directly or through a group. Unregistered roles never
// match.
func (v *View) HasRole(tenant string, user *User, roles ...string) bool {
	return v.hasRole(tenant, user, roles, func(role string) bool { return v.HoldsRole(user, role) })
}

// HasGrantedRole reports whether an administrator gave the user any of the roles: directly, through a group,
// or in an identity provider's role_mapping. Roles that only an external provider asserts do not count. Use
// it to check administrative permissions. It leaves out the roles that isRoleWithheld names.
func (v *View) HasGrantedRole(tenant string, user *User, roles ...string) bool {
	roles = slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return v.isRoleWithheld(user, role) })
	return v.hasRole(tenant, user, roles, func(role string) bool { return v.IsRoleGranted(user, role) })
}

// IsRoleGranted reports whether an administrator gave the user the role, directly or by a role mapping. A
// role that only an external provider asserts does not count.
func (v *View) IsRoleGranted(user *User, role string) bool {
	if !v.HoldsRole(user, role) || v.isRoleWithheld(user, role) {
		return false
	}
	if _, isGranted := v.linksGive(user, role); isGranted || user.isOnlyFromLinks(role) {
		return isGranted
	}
	if !v.holdsBesideLinks(user, role) {
		return false
	}
	return !slices.Contains(user.GetStoreRoles(), role) || slices.Contains(user.GetMappedRoles(), role)
}

// HoldsRole reports whether the user has the role directly, not through a group. A role may come from a
// role_mapping rule of the user's identity provider, directory or Kerberos realm. Such a role no longer
// counts once the rule is removed or that source is disabled. Nor does any role of a provider that now reads them in another way,
// or one that it gave by name, if it has stopped doing so. The roles of a linked account can also lapse; see LapseOf.
func (v *View) HoldsRole(user *User, role string) bool {
	if !slices.Contains(user.GetRoles(), role) {
		return false
	}
	if isHeld, _ := v.linksGive(user, role); isHeld || user.isOnlyFromLinks(role) {
		return isHeld
	}
	return v.holdsBesideLinks(user, role)
}

// holdsBesideLinks is HoldsRole for one of the user's roles that an administrator or her store has given.
func (v *View) holdsBesideLinks(user *User, role string) bool {
	if user.GetRoleSource() != "" && slices.Contains(user.GetStoreRoles(), role) {
		p := v.IdentityProviderByID(user.GetTenant(), user.GetStore())
		if !p.ReadsRolesAs(user.GetRoleSource()) {
			return false
		}
		if p.refusesRolesByName() && !slices.Contains(user.GetMappedRoles(), role) {
			return false
		}
	}
	givesRole := func(rule *MappingRule) bool { return rule.GetRole() == role }
	if !slices.Contains(user.GetMappedRoles(), role) || !slices.ContainsFunc(user.GetMappedBy(), givesRole) {
		return true
	}
	return slices.ContainsFunc(v.RoleMappingOf(user.GetTenant(), user.GetStore()), func(m *ClaimMapping) bool {
		return m.GetLocal() == role && slices.ContainsFunc(user.GetMappedBy(), func(rule *MappingRule) bool {
			return givesRole(rule) && rule.GetRemote() == m.GetRemote()
		})
	})
}

// RoleMappingOf returns the role_mapping of the provider, directory or realm with the ID store. It returns
// nil if that source is disabled or deleted.
func (v *View) RoleMappingOf(tenant, store string) []*ClaimMapping {
	if p := v.IdentityProviderByID(tenant, store); p != nil && !p.GetDisabled() {
		return p.GetRoleMapping()
	}
	if s := v.UserStoreByID(tenant, store); s != nil && !s.GetDisabled() {
		return s.GetRoleMapping()
	}
	for _, r := range v.KerberosRealms(tenant) {
		if r.GetId() == store && !r.GetDisabled() {
			return r.GetRoleMapping()
		}
	}
	return nil
}

func (v *View) hasRole(tenant string, user *User, roles []string, own func(role string) bool) bool {
	return slices.ContainsFunc(roles, func(role string) bool {
		if v.Role(tenant, role) == nil {
			return false
		}
		return own(role) || slices.ContainsFunc(user.GetGroups(), func(name string) bool {
			group := v.Group(tenant, name)
			return group != nil && slices.Contains(v.RolesGivenBy(group), role)
		})
	})
}

// RolesOf returns the roles that a user has directly or through a group.
func (v *View) RolesOf(u *User) []string {
	all := slices.DeleteFunc(slices.Clone(u.GetRoles()), func(role string) bool { return !v.HoldsRole(u, role) })
	for _, name := range u.GetGroups() {
		if g := v.Group(u.GetTenant(), name); g != nil {
			all = append(all, v.RolesGivenBy(g)...)
		}
	}
	return all
}

// PutRole writes one role.
func (b *Batch) PutRole(r *Role) { b.put(storage.Key(tableRoles, r.GetTenant(), r.GetName()), r) }

// DeleteRole removes one role.
func (b *Batch) DeleteRole(tenant, name string) { b.delete(storage.Key(tableRoles, tenant, name)) }

// IsAdminRole reports whether a role lets its holders administer the tenant or its APIs, or read all of it.
func (v *View) IsAdminRole(tenant, role string) bool {
	gives := func(scope string) bool { return slices.Contains(v.RolesForScope(tenant, scope), role) }
	return role == oauth.RoleAdmin || gives(oauth.ScopeAdmin) || gives(oauth.ScopeAPIs) || slices.Contains(v.readerRoles(tenant), role)
}

// IsAdministrator reports whether a user, who may be nil or disabled, has a role for which IsAdminRole is true.
func (v *View) IsAdministrator(u *User) bool {
	return slices.ContainsFunc(v.RolesOf(u), func(role string) bool { return v.IsAdminRole(u.GetTenant(), role) })
}
