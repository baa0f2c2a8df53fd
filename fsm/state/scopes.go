package state

import (
	"regexp"
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// Scope returns one registered scope of a tenant.
func (v *View) Scope(tenant, name string) *Scope {
	var buf [192]byte
	return getRecord[*Scope](v, appendKey(buf[:0], tableScopes, tenant, name))
}

// Scopes returns a tenant's registered scopes, shortest name first.
func (v *View) Scopes(tenant string) []*Scope {
	return allRecords[*Scope](v, storage.Key(tableScopes, tenant))
}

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

// Group returns one group of a tenant.
func (v *View) Group(tenant, name string) *Group {
	var buf [192]byte
	return getRecord[*Group](v, appendKey(buf[:0], tableGroups, tenant, name))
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
	return !slices.Contains(user.GetStoreRoles(), role) || slices.Contains(user.GetMappedRoles(), role)
}

// HoldsRole reports whether the user has the role directly, not through a group. A role may come from a
// role_mapping rule of the user's identity provider, directory or Kerberos realm. Such a role no longer
// counts once the rule is removed or that source is disabled. Nor does any role of a provider that now reads them in another way,
// or one that it gave by name, if it has stopped doing so.
func (v *View) HoldsRole(user *User, role string) bool {
	if !slices.Contains(user.GetRoles(), role) {
		return false
	}
	if user.GetRoleSource() != "" && slices.Contains(user.GetStoreRoles(), role) {
		p := v.IdentityProviderByID(user.GetTenant(), user.GetStore())
		if !p.ReadsRolesAs(user.GetRoleSource()) {
			return false
		}
		if p.RolesByName != nil && !p.GetRolesByName() && !slices.Contains(user.GetMappedRoles(), role) {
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

// Groups returns a tenant's groups, shortest name first.
func (v *View) Groups(tenant string) []*Group {
	return allRecords[*Group](v, storage.Key(tableGroups, tenant))
}

// ScopeImplies reports whether the scope wide equals or includes the scope narrow, possibly through other
// scopes. An unregistered scope implies only itself.
func (v *View) ScopeImplies(tenant, wide, narrow string) bool {
	if wide == narrow {
		return true
	}
	s := v.Scope(tenant, wide)
	if s == nil || len(s.GetIncludes()) == 0 {
		return false
	}
	seen := []string{wide}
	for next := s.GetIncludes(); len(next) > 0; {
		name := next[len(next)-1]
		next = next[: len(next)-1 : len(next)-1] // makes append copy, so the record is not modified
		if name == narrow {
			return true
		}
		if slices.Contains(seen, name) {
			continue
		}
		seen = append(seen, name)
		if s := v.Scope(tenant, name); s != nil {
			next = append(next, s.GetIncludes()...)
		}
	}
	return false
}

// WithIncluded returns a new list of the scopes, followed by those that they include, even indirectly.
func (v *View) WithIncluded(tenant string, scopes []string) []string {
	all := slices.Clone(scopes)
	for i := 0; i < len(all); i++ {
		scope := v.Scope(tenant, all[i])
		for _, name := range scope.GetIncludes() {
			if !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// KnowsScope reports whether a token or an API key of the tenant may have the scope at all. The state machine
// calls it, so changing its results requires a new feature level.
func (v *View) KnowsScope(t *Tenant, name string) bool {
	registered := v.Scope(t.GetId(), name) != nil
	return registered || v.AllowsUnregistered(t, name)
}

// AllowsUnregistered reports whether the tenant has the scope even without a record: it is built in or matches one
// of the scope_patterns, or the tenant does not refuse unknown scopes.
func (v *View) AllowsUnregistered(t *Tenant, name string) bool {
	isBuiltIn := oauth.IsBuiltInScope(name) && (name != oauth.ScopeRead || v.hasReaders())
	return !t.GetSettings().GetRefuseUnknownScopes() || isBuiltIn || v.MatchesScopePattern(t, name)
}

// MatchesScopePattern reports whether one of the tenant's scope_patterns matches all of name.
func (v *View) MatchesScopePattern(t *Tenant, name string) bool {
	patterns, _ := v.ScopePatterns(t, oauth.ScopePattern) // they were validated when saved; if not, none matches
	return slices.ContainsFunc(patterns, func(r *regexp.Regexp) bool { return r.MatchString(name) })
}

// NewTenantSettings returns the default settings of a tenant.
func NewTenantSettings() *TenantSettings { return &TenantSettings{RefuseUnknownScopes: true} }

// tenantPatterns caches the compiled scope_patterns of one version of a tenant record.
type tenantPatterns struct {
	of       *Tenant // records are immutable, so the pointer identifies the version
	compiled []*regexp.Regexp
}

// ScopePatterns returns the tenant's scope_patterns setting, compiled with the given function.
// The result is cached until the tenant changes.
func (v *View) ScopePatterns(t *Tenant, compile func(pattern string) (*regexp.Regexp, error)) ([]*regexp.Regexp, error) {
	if len(t.GetSettings().GetScopePatterns()) == 0 {
		return nil, nil
	}
	if kept, ok := v.decoded.patterns.Load(t.GetId()); ok && kept.of == t {
		return kept.compiled, nil
	}
	p := &tenantPatterns{of: t}
	for _, text := range t.GetSettings().GetScopePatterns() {
		r, err := compile(text)
		if err != nil {
			return nil, err
		}
		p.compiled = append(p.compiled, r)
	}
	v.decoded.patterns.Store(t.GetId(), p)
	v.decoded.patterns.Sweep(v.HasTenant)
	return p.compiled, nil
}

// PutScope writes one scope.
func (b *Batch) PutScope(s *Scope) { b.put(storage.Key(tableScopes, s.GetTenant(), s.GetName()), s) }

// DeleteScope removes one scope.
func (b *Batch) DeleteScope(tenant, name string) { b.delete(storage.Key(tableScopes, tenant, name)) }

// PutRole writes one role.
func (b *Batch) PutRole(r *Role) { b.put(storage.Key(tableRoles, r.GetTenant(), r.GetName()), r) }

// DeleteRole removes one role.
func (b *Batch) DeleteRole(tenant, name string) { b.delete(storage.Key(tableRoles, tenant, name)) }

// PutGroup writes one group.
func (b *Batch) PutGroup(g *Group) { b.put(storage.Key(tableGroups, g.GetTenant(), g.GetName()), g) }

// DeleteGroup removes one group.
func (b *Batch) DeleteGroup(tenant, name string) { b.delete(storage.Key(tableGroups, tenant, name)) }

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

// IsRestricted reports whether the scope needs a role, or somebody who assigns it.
func (s *Scope) IsRestricted() bool { return len(s.GetRoles()) > 0 || s.GetAssignedOnly() }

// OwnerOfAPI returns the owner of the API with this name, which is "" for the administrators. For some time, one that
// is deleted, or that a scope awaits, has an owner too. exists is false if the name is free.
func (v *View) OwnerOfAPI(tenant, name string) (owner string, exists bool, err error) {
	api, err := v.API(tenant, name)
	if api != nil || err != nil {
		return api.GetOwner(), true, err
	}
	deletion, err := v.Deletion(tenant, RefAPI, name)
	return deletion.GetApi().GetOwner(), deletion != nil, err
}
