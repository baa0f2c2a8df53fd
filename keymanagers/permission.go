package keymanagers

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// AllowsRoles reports whether a user with these roles may create OAuth clients at the key manager m. Existing
// clients are not affected.
func (*Registry) AllowsRoles(m *state.KeyManager, roles []string) bool {
	listed := slices.ContainsFunc(m.GetRoles(), func(role string) bool { return slices.Contains(roles, role) })
	switch m.GetPermission() {
	case PermissionAllow:
		return listed
	case PermissionDeny:
		return !listed
	}
	return true
}

// AllowsPartner is AllowsRoles for a partner. Any key manager but the built-in one must name one of her roles.
func (r *Registry) AllowsPartner(m *state.KeyManager, roles []string) bool {
	return (m.GetName() == state.ResidentKeyManager || m.GetPermission() == PermissionAllow) && r.AllowsRoles(m, roles)
}

// CheckPermission validates the rule for which user roles may use m. The error is a *validation.FieldError.
func (*Registry) CheckPermission(m *state.KeyManager) error {
	switch m.GetPermission() {
	case "", PermissionPublic:
		if len(m.GetRoles()) > 0 {
			return validation.Errorf("permissions.roles", "%s is for everybody; choose %s or %s to name roles", PermissionPublic, PermissionAllow, PermissionDeny)
		}
	case PermissionAllow, PermissionDeny:
		if len(m.GetRoles()) == 0 {
			return validation.Errorf("permissions.roles", "name at least one role")
		}
	default:
		return validation.Errorf("permissions.kind", "%s, %s or %s", PermissionPublic, PermissionAllow, PermissionDeny)
	}
	return CheckNameList("permissions.roles", m.GetRoles(), 255)
}
