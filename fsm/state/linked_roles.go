package state

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
)

// A role remembers its source (ADR 72). Those from the store that has created an account are in User.StoreRoles, and those from a
// provider that it is linked to in User.LinkedRoles. All others are an administrator's.

// FollowsPeople reports whether the cluster can store a linked account's roles, and move an account to another key. Until then,
// accounts are written as in format 2.
func (v *View) FollowsPeople() bool { return v.Counters().Level >= 3 }

// LinkHistory says how a link came about. As JSON, it shares the Public of its credential with the LinkedAccount.
type LinkHistory struct {
	ByAdministrator bool     `json:"by_administrator,omitempty"` // who has made or confirmed it
	ImportedRoles   []string `json:"imported_roles,omitempty"`   // that the provider gave at the server from which she was imported
	MovedFrom       string   `json:"moved_from,omitempty"`       // the LinkedAccountID of the key that she had before
}

// LinkHistory is empty for other kinds of credential than links.
func (c *Credential) LinkHistory() (history LinkHistory) {
	if c.GetKind() != KindExternal || json.Unmarshal(c.GetPublic(), &history) != nil {
		return LinkHistory{}
	}
	return history
}

// RolesLinkedAt returns what the provider with this ID gives to a user who is linked to it, or nil.
func (u *User) RolesLinkedAt(provider string) *LinkedRoles {
	for _, given := range u.GetLinkedRoles() {
		if given.GetProvider() == provider {
			return given
		}
	}
	return nil
}

// RolesOfLinks returns those of the user's roles that come from a provider that she is linked to.
func (u *User) RolesOfLinks() (roles []string) {
	for _, given := range u.GetLinkedRoles() {
		roles = append(roles, given.GetRoles()...)
	}
	return slices.Compact(slices.Sorted(slices.Values(roles)))
}

// SetLinkedRoles replaces what a provider gives to the user by next, which may be nil. She keeps the roles that have another source.
func (u *User) SetLinkedRoles(provider string, next *LinkedRoles) {
	before := u.RolesOfLinks()
	next.KeepRoles(func(role string) bool { // or the provider could take away what an administrator has given
		return !slices.Contains(u.Roles, role) || slices.Contains(before, role) || slices.Contains(u.StoreRoles, role)
	})
	u.LinkedRoles = slices.DeleteFunc(u.LinkedRoles, func(given *LinkedRoles) bool { return given.GetProvider() == provider })
	if next != nil {
		u.LinkedRoles = append(u.LinkedRoles, next)
		slices.SortFunc(u.LinkedRoles, func(a, b *LinkedRoles) int { return cmp.Compare(a.GetProvider(), b.GetProvider()) })
	}

	after := u.RolesOfLinks()
	u.Roles = slices.DeleteFunc(u.Roles, func(role string) bool {
		return slices.Contains(before, role) && !slices.Contains(after, role) && !slices.Contains(u.StoreRoles, role)
	})
	u.AddRolesOfLinks()
}

// AddRolesOfLinks completes the user's roles by RolesOfLinks.
func (u *User) AddRolesOfLinks() {
	for _, role := range u.RolesOfLinks() {
		if !slices.Contains(u.Roles, role) {
			u.Roles = append(u.Roles, role)
		}
	}
}

// ForgetLostRoles takes the roles that the user no longer has out of her LinkedRoles.
func (u *User) ForgetLostRoles() {
	for _, given := range u.GetLinkedRoles() {
		given.KeepRoles(func(role string) bool { return slices.Contains(u.Roles, role) })
	}
}

// KeepRoles removes the roles for which keep is false. g may be nil.
func (g *LinkedRoles) KeepRoles(keep func(role string) bool) {
	if g == nil {
		return
	}
	g.Roles = slices.DeleteFunc(g.Roles, func(role string) bool { return !keep(role) })
	g.Imported = slices.DeleteFunc(g.Imported, func(role string) bool { return !keep(role) })
	g.MappedBy = slices.DeleteFunc(g.MappedBy, func(rule *MappingRule) bool { return !keep(rule.GetRole()) })
}

// HasRuleFor reports whether a login at the provider could give the role.
func (p *IdentityProvider) HasRuleFor(role string) bool {
	isMapped := slices.ContainsFunc(p.GetRoleMapping(), func(m *ClaimMapping) bool { return m.GetLocal() == role })
	return isMapped || p.GivesRolesByName() && role != oauth.RoleAdmin
}

// LapseOf returns when the roles that a provider gives to the user stop counting, in Unix seconds. It is 0 if she can only come in
// through that provider, which then has its say at each login.
func (v *View) LapseOf(u *User, given *LinkedRoles) int64 {
	if !given.GetHasOtherWayIn() {
		return 0
	}
	const day = 24 * 3600
	return given.GetConfirmedAt() + cmp.Or(v.IdentityProviderByID(u.GetTenant(), given.GetProvider()).GetMaxUnconfirmed(), day)
}

// linksGive reports whether a provider that the user is linked to gives her the role now, and whether that counts as an
// administrator's grant.
func (v *View) linksGive(u *User, role string) (isHeld, isGranted bool) {
	for _, given := range u.GetLinkedRoles() {
		if slices.Contains(given.GetRoles(), role) {
			held, granted := v.linkGives(u, given, role)
			isHeld, isGranted = isHeld || held, isGranted || granted
		}
	}
	return isHeld, isGranted
}

func (v *View) linkGives(u *User, given *LinkedRoles, role string) (isHeld, isGranted bool) {
	p := v.IdentityProviderByID(u.GetTenant(), given.GetProvider())
	isImported, lapse := slices.Contains(given.GetImported(), role), v.LapseOf(u, given)
	switch {
	case isImported && !p.HasRuleFor(role): // no login could bring it back
		return true, true
	case p == nil, p.GetDisabled(), lapse != 0 && v.Clock()/1000 >= lapse:
		return false, false
	case isImported:
		return true, true
	case !p.ReadsRolesAs(given.GetRoleSource()):
		return false, false
	}

	isMapped := slices.ContainsFunc(given.GetMappedBy(), func(rule *MappingRule) bool {
		return rule.GetRole() == role && slices.ContainsFunc(p.GetRoleMapping(), func(m *ClaimMapping) bool {
			return m.GetLocal() == role && m.GetRemote() == rule.GetRemote()
		})
	})
	isGranted = isMapped && given.GetMayAdminister()
	if role == oauth.RoleAdmin {
		return isGranted, isGranted
	}
	isByName := p.GivesRolesByName() && !slices.ContainsFunc(given.GetMappedBy(), func(r *MappingRule) bool { return r.GetRole() == role })
	return isMapped || isByName, isGranted
}

// isOnlyFromLinks reports whether the user has the role from a provider that she is linked to, and not from her directory too.
func (u *User) isOnlyFromLinks(role string) bool {
	gives := func(given *LinkedRoles) bool { return slices.Contains(given.GetRoles(), role) }
	return slices.ContainsFunc(u.GetLinkedRoles(), gives) && !slices.Contains(u.GetStoreRoles(), role)
}

// ProviderGiving returns the identity provider whose rule gives the user this role now, or nil.
func (v *View) ProviderGiving(u *User, role string) *IdentityProvider {
	for _, given := range u.GetLinkedRoles() {
		p := v.IdentityProviderByID(u.GetTenant(), given.GetProvider())
		if isHeld, _ := v.linkGives(u, given, role); isHeld && slices.Contains(given.GetRoles(), role) && p.HasRuleFor(role) {
			return p
		}
	}
	if slices.Contains(u.GetStoreRoles(), role) && v.HoldsRole(u, role) {
		return v.IdentityProviderByID(u.GetTenant(), u.GetStore())
	}
	return nil
}

// IsStranded reports whether the user's account comes from a directory, realm or provider that is gone, or has other keys now.
func (v *View) IsStranded(u *User) bool {
	tenant, store := u.GetTenant(), u.GetStore()
	if store == "" || v.UserStoreByID(tenant, store) != nil || v.IdentityProviderByID(tenant, store) != nil {
		return false
	}
	return !slices.ContainsFunc(v.KerberosRealms(tenant), func(r *KerberosRealm) bool { return r.GetId() == store })
}
