package adminapi

import (
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

func (a *api) unlockUser(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Accounts); err != nil {
		return err
	}

	if err := audit.RecordCall(r.ctx, a.Propose); err != nil {
		return err
	}
	return httpapi.NoContentOr(r.RequestCtx, a.unlockAll(r, a.Users.LockoutKeysOf(r.ctx, r.view, u)))
}

// unlockName handles DELETE /admin/v1/lockouts/{id}, which unlocks a user by the name that they type at
// login. The name may belong to a directory user who has no record yet.
func (a *api) unlockName(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Accounts); err != nil {
		return err
	}
	keys, err := a.Users.LockoutKeysByName(r.ctx, r.view, r.tenant, name)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return notFound("no user has this name, and no failed logins are counted for it")
	}
	if err := audit.RecordCall(r.ctx, a.Propose); err != nil {
		return err
	}
	return httpapi.NoContentOr(r.RequestCtx, a.unlockAll(r, keys))
}

// unlockAll clears the failure counters that are stored under each of the keys.
func (a *api) unlockAll(r *request, keys []string) error {
	for _, key := range keys {
		if err := a.Users.Unlock(r.ctx, r.tenant, key); err != nil {
			return err
		}
	}
	return nil
}
