package state

import (
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// AwaitsApproval reports whether the user has signed up, and has not been given a role or a group yet.
func (u *User) AwaitsApproval() bool {
	return u.GetSignedUp() && len(u.GetRoles())+len(u.GetGroups()) == 0
}

// IsPartner reports whether a user, who may be nil, has only what an administrator has opened to partners. One who has signed up
// stays a partner without the role, because losing a role must never give access. IsPartner reads only memory.
func (v *View) IsPartner(user *User) bool {
	return user != nil && (user.GetSignedUp() || v.HasRole(user.GetTenant(), user, oauth.RolePartner))
}

// IsAddressInUse reports whether any account of the tenant has this e-mail address, verified or not, and wherever it comes from.
func (v *View) IsAddressInUse(tenant, address string) (bool, error) {
	ids, err := lookUp(v.db.Scan, tenant, usersByEmail, 1, strings.ToLower(address))
	return len(ids) > 0, err
}

// AdmitsByRole reports whether a user may sign in to an application that is only for these roles. Without roles, it is for everybody
// but partners. user is nil if the subject's roles are unknown. AdmitsByRole reads only memory.
func (v *View) AdmitsByRole(tenant string, user *User, roles []string) bool {
	if len(roles) == 0 {
		return !v.IsPartner(user)
	}
	return user != nil && v.HasRole(tenant, user, roles...)
}

// ClientAdmits applies AdmitsByRole to a client's only_roles. The portal and a partner's own keys need to name no role for her.
// It reads only memory, except for a partner, whom it refuses if that fails.
func (v *View) ClientAdmits(c *Client, user *User) bool {
	if v.AdmitsByRole(c.GetTenant(), user, c.GetOnlyRoles()) {
		return true
	}
	if len(c.GetOnlyRoles()) > 0 {
		return false
	}
	if c.GetApplication() == "" {
		return c.GetId() == oauth.PortalClient
	}

	app, err := v.Application(c.GetTenant(), c.GetApplication())
	return err == nil && app != nil && app.GetOwner() == user.GetId()
}
