package adminapi

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

const (
	confirmLockout = "confirm_lockout"
	// maxPreviewNames limits the usernames listed in a permissions preview. Further users are only counted.
	maxPreviewNames = 1000
	userBatchSize   = 1000
	adminRole       = "admin"
)

// permissionsPreview lists the users who would lose access to a key manager if its permissions changed.
type permissionsPreview struct {
	LosesAccess    []string `json:"loses_access"` // user names
	Count          int      `json:"count"`        // all users who lose access, listed or not
	AdminLockedOut bool     `json:"admin_locked_out"`
}

// previewPermissions handles POST …/key-managers/{id}/permissions/preview. It reports who would lose access
// under the permissions in the body.
func (a *api) previewPermissions(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	m, ok := a.KeyManagers.Get(r.view, r.tenant, name)
	if !ok {
		return notFound("there is no such key manager")
	}

	in := permissions{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	next := &state.KeyManager{Permission: in.Kind, Roles: in.Roles}
	if err := a.KeyManagers.CheckPermission(next); err != nil {
		return err
	}

	self := r.callingUser()
	out := permissionsPreview{LosesAccess: []string{}}
	for after := ""; ; {
		page, err := r.view.ListUsers(r.tenant, after, userBatchSize)
		if err != nil {
			return err
		}
		for _, u := range page {
			after = u.GetId()
			if !a.losesAccess(r.view, u, m, next) {
				continue
			}
			if out.Count++; out.Count <= maxPreviewNames {
				out.LosesAccess = append(out.LosesAccess, u.GetUsername())
			}
			out.AdminLockedOut = out.AdminLockedOut || self.GetId() == u.GetId() ||
				r.caller.Operator && slices.Contains(r.view.RolesOf(u), adminRole)
		}
		if len(page) < userBatchSize || r.ctx.Err() != nil {
			break
		}
	}
	if err := r.ctx.Err(); err != nil {
		return err
	}

	slices.Sort(out.LosesAccess)
	return r.writeJSON(fasthttp.StatusOK, out)
}

func (a *api) losesAccess(v *state.View, u *state.User, before, after *state.KeyManager) bool {
	allows := a.KeyManagers.AllowsRoles
	if v.IsPartner(u) {
		allows = a.KeyManagers.AllowsPartner
	}

	roles := v.RolesOf(u)
	return allows(before, roles) && !allows(after, roles)
}

// callingUser returns the caller if that is a user of this tenant. It returns nil for admin tokens, clients,
// workloads, and cluster operators from another tenant.
func (r *request) callingUser() *state.User {
	if r.caller.User.GetTenant() != r.tenant {
		return nil
	}
	return r.caller.User
}

// checkKeyManagerLockout requires confirmation if the calling user would lose access to the key manager.
// Admin tokens need no role and are not affected.
func (a *api) checkKeyManagerLockout(r *request, before, after *state.KeyManager) error {
	self := r.callingUser()
	if self == nil || before == nil || !a.losesAccess(r.view, self, before, after) {
		return nil
	}
	return r.requireConfirmation("permissions", "you would lose your own access to this key manager")
}

// checkUserLockout requires confirmation if administrators remove their own admin rights. This keeps a tenant
// from losing its last administrator by accident.
func (a *api) checkUserLockout(r *request, before, after *state.User) error {
	self := r.callingUser()
	if self == nil || self.GetId() != before.GetId() {
		return nil
	}
	staysAdmin := !after.GetDisabled() && slices.Contains(r.view.RolesOf(after), adminRole)
	if staysAdmin || !slices.Contains(r.view.RolesOf(before), adminRole) {
		return nil
	}
	return r.requireConfirmation("roles", adminLockoutMessage)
}

const adminLockoutMessage = "you would no longer be able to administer this tenant"

// checkGroupLockout requires confirmation if changing or deleting a group would remove the caller's own admin
// role. roles lists the group's roles after the change, and is empty for a deletion.
func (a *api) checkGroupLockout(r *request, group string, roles []string) error {
	self := r.callingUser()
	if !slices.Contains(self.GetGroups(), group) || slices.Contains(roles, adminRole) || !slices.Contains(r.view.RolesOf(self), adminRole) {
		return nil
	}

	others := slices.DeleteFunc(slices.Clone(self.GetGroups()), func(g string) bool { return g == group })
	if slices.Contains(r.view.RolesOf(&state.User{Tenant: r.tenant, Roles: self.GetRoles(), Groups: others}), adminRole) {
		return nil
	}
	return r.requireConfirmation("roles", adminLockoutMessage)
}

// requireConfirmation returns a 409 error that describes consequence, unless the request has
// confirm_lockout=true.
func (r *request) requireConfirmation(field, consequence string) error {
	isConfirmed, err := r.boolParam(confirmLockout)
	if err != nil || isConfirmed {
		return err
	}
	return conflictError("locks_you_out", field, "%s; to go on anyway, use the option confirm_lockout", consequence)
}
