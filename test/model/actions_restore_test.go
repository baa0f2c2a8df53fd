package model

import "slices"

// snapshot is a request body of the type application/octet-stream.
type snapshot string

// actionsAfterBackup may come between a backup and its restore, because model.restore knows what becomes of their changes.
func actionsAfterBackup(exact bool) []func(*world) {
	all := []func(*world){
		(*world).authorize, (*world).getClientToken, (*world).refresh, (*world).exchange, (*world).crossTenants, (*world).jump,
		(*world).revokeToken, (*world).revokeClient, (*world).revokeTenant, (*world).rotateKeys, (*world).suspendTenant,
		(*world).switchClient, (*world).rotateSecret, (*world).regenerateSecret,
		(*world).addUser, (*world).endLogins, (*world).forgetConsent, (*world).changePassword, (*world).changeRoles,
		(*world).switchLocalUser, (*world).removeLocalUser,
		(*world).addApplication, (*world).addAPIKey, (*world).addAPIKey, (*world).revokeAPIKey, (*world).revokeTokensOfApplication,
		(*world).changePolicy, (*world).askForSubscription, (*world).decide, (*world).decide, (*world).removeSubscription,
		(*world).getForeignToken, (*world).revokeForeign, (*world).switchManager,
	}
	if exact { // whom her provider or her source has disabled stays out even then
		return all
	}
	needsNoAdoption := func(u *user) bool { return u.keeper != provider } // a restore would undo that
	return append(all, (*world).disableUser, func(w *world) { w.enableOneOf(needsNoAdoption) })
}

// backUpAndRestore takes a backup, lets some things happen, and restores it.
func (w *world) backUpAndRestore() {
	exact, trustedAcross := w.oneIn(3), w.trustsAcross
	w.tell("an operator takes a backup of the cluster")
	file, saved := w.stage.operator.Send("GET", "/admin/v1/cluster/snapshot", nil), w.save()
	w.check()
	for range w.dice.IntN(12) {
		w.play(action{run: pick(w, actionsAfterBackup(exact))})
	}
	query := ""
	if exact {
		query = "?exact=true"
	}
	w.tellChange("an operator restores the backup, exactly: %t", exact)
	w.do(w.stage.operator, "restoreSnapshot"+query, snapshot(file.Body))
	w.restore(saved, exact)
	w.trustsAcross = trustedAcross
	w.catchUpUnlessSilent()
}

// catchUpUnlessSilent waits for the receipts of both tenants, unless the step is to show that they stay incomplete.
func (w *world) catchUpUnlessSilent() {
	if w.silent == nil || slices.ContainsFunc(w.tenants, func(t *tenant) bool { return t != w.in && w.sites[t].follower == w.silent }) {
		w.catchUp()
	}
}

func isLocal(u *user) bool { return u.keeper == administrator }

func (w *world) switchLocalUser() {
	u := w.pickUser(isLocal)
	w.tellChange("an administrator sets enabled of %s to %t", u.name, !u.enabled())
	w.setEnabled(u, administrator, !u.enabled())
	if u.enabled() {
		w.disable(u, administrator)
	} else {
		w.enable(u, administrator)
	}
}

func (w *world) removeLocalUser() {
	u := w.pickUser(isLocal)
	w.tellChange("an administrator deletes %s", u.name)
	w.do(w.here().admin, "deleteUser", nil, u.id)
	w.deleteUser(u, administrator)
}
