package fsm

// No restore sets an external key manager back. This file deals with the clients that application keys have there.

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// eachChangedKey calls fn with the versions of each key at an external key manager that has changed since the backup. Any
// of them may be nil.
func (r *rewrite) eachChangedKey(fn func(backup, running, restored *state.ApplicationKey)) error {
	table := tableOf[*state.ApplicationKey]()
	return table.EachPair(r.backup, r.running, func(pair state.RowPair) error {
		if !pair.Differs() {
			return nil
		}
		older, newer, err := decodePair(table, pair)
		if err != nil {
			return err
		}
		backup, running := older.(*state.ApplicationKey), newer.(*state.ApplicationKey)
		k := cmp.Or(backup, running)
		restored, err := r.ApplicationKey(k.GetTenant(), k.GetApplication(), k.GetId())
		if err == nil && k.GetKeyManagerId() != 0 {
			fn(backup, running, restored)
		}
		return err
	})
}

// cannotReturn reports whether a changed key would go back to before the queued deletion of its client, or to before its
// creation. A new attempt at that could take over a client that the restore revokes.
func (r *rewrite) cannotReturn(backup *state.ApplicationKey) bool {
	isMerged := !r.plan.Exact && r.continues(backup.GetTenant())
	if isMerged || backup.GetKeyManagerId() == 0 || backup.GetMapped() {
		return false
	}
	change, _ := r.running.PendingChange(backup.GetTenant(), backup.GetApplication(), backup.GetId())
	return change.GetAction() == state.PendingChangeDelete || !backup.HasClient()
}

// followExternalClients corrects the keys that were taken from the backup by what has happened to their clients since.
func (r *rewrite) followExternalClients() error {
	return r.eachChangedKey(func(backup, running, restored *state.ApplicationKey) {
		switch {
		case restored == nil:
		case r.cannotReturn(backup):
			r.DeleteApplicationKey(restored)
			r.list(tableOf[*state.ApplicationKey]().Name, restored.GetTenant(), restored, outcomeRemoved, nil)
		case !r.isOwnPast: // the backup may know more than the cluster
		case running == nil:
			r.warn("the application %q of the tenant %q gets a key back, but its client %q at the key manager %q "+
				"may have been changed, revoked or deleted; check it, or replace the key",
				restored.GetApplication(), restored.GetTenant(), restored.GetConsumerKey(), restored.GetKeyManager())
		case running.GetConsumerKey() == restored.GetConsumerKey() && clientDiffers(running, restored):
			// The server may accept only the latest registration token.
			restored.Sealed, restored.SecretExpiresAt, restored.Generation = running.GetSealed(), running.GetSecretExpiresAt(), r.index
			if restored.GetStep() == state.KeyStepUpdate { // it could undo a newer one
				restored.State, restored.Step, restored.Error = state.KeyCreated, "", ""
				r.setPendingUpdate(restored, false)
			}
			r.PutApplicationKey(restored, restored)
			r.warn("the client %q at the key manager %q keeps its present settings and secret; to undo changes there, "+
				"update its key in the application %q of the tenant %q, and rotate the secret",
				restored.GetConsumerKey(), restored.GetKeyManager(), restored.GetApplication(), restored.GetTenant())
		}
	})
}

// clientDiffers reports whether two versions of a key differ in what the key manager stores, or in whether it has got that.
func clientDiffers(a, b *state.ApplicationKey) bool {
	return slices.ContainsFunc(changedFields(a.ProtoReflect(), b.ProtoReflect()), func(field string) bool {
		return slices.Contains([]string{"grant_types", "redirect_uris", "scopes", "settings", "sealed", "state"}, field)
	})
}

// followQueue discards the changes that were sent or dropped since the backup. It keeps those that are queued now and
// still apply, and names the deletions that the restored cluster cannot send.
func (r *rewrite) followQueue() {
	for _, change := range r.backup.PendingChanges("") {
		_, isQueued := r.running.PendingChange(change.GetTenant(), change.GetApplication(), change.GetKeyId())
		if !isQueued && r.isOwnPast && r.continues(change.GetTenant()) {
			r.DeletePendingChange(change.GetTenant(), change.GetApplication(), change.GetKeyId())
		}
	}
	for _, change := range r.running.PendingChanges("") {
		k, err := r.ApplicationKey(change.GetTenant(), change.GetApplication(), change.GetKeyId())
		r.Fail(err)
		continues, isDeletion := r.continues(change.GetTenant()), change.GetAction() == state.PendingChangeDelete
		awaitsUpdate := k.HasClient() && k.GetState() == state.KeyPending
		if continues && (isDeletion || awaitsUpdate) {
			r.PutPendingChange(change)
		}
		if isDeletion && (!continues || !r.hasKeyManager(change.GetKey())) {
			r.warnOfClient(change.GetKey())
			r.Fail(r.endUndeletedClient(change.GetKey(), true))
		}
	}
}

func (r *rewrite) warnOfClient(k *state.ApplicationKey) {
	r.warn("the application %q of the tenant %q loses a key, but the client %q at the key manager %q remains; delete it there",
		k.GetApplication(), k.GetTenant(), cmp.Or(k.GetConsumerKey(), k.GetClientName()), k.GetKeyManager())
}

// revokeRemovedClients revokes the clients that lose their keys. It leaves their deletion to the operator, because no backup
// could undo it.
func (r *rewrite) revokeRemovedClients() error {
	return r.eachChangedKey(func(_, k, restored *state.ApplicationKey) {
		stays := restored != nil && (k.GetConsumerKey() == "" || k.GetConsumerKey() == restored.GetConsumerKey())
		if k == nil || k.GetMapped() || stays {
			return
		}
		r.warnOfClient(k)
		client := &state.Principal{Tenant: k.GetTenant(), Keys: []*state.ApplicationKey{k}, IsDeleted: true, Remains: true}
		_, err := r.endElsewhere(client, 0, 0)
		r.Fail(err)
	})
}

// holdIssuersBack stops the earlier assertions of the trusted issuers that come back, as reviveTrustedIssuer does. It disables those
// whose tokens were a removed key manager's, since its settings and its applications' keys no longer limit them.
func (r *rewrite) holdIssuersBack(tenant string) {
	for _, i := range r.TrustedIssuers(tenant) {
		if _, wasThere := r.running.TrustedIssuer(tenant, i.RecordName()); !wasThere {
			r.stopAssertions(tenant, state.StopIssuerLink(i.GetIssuer()), 0)
		}
		wasLimitedBy := func(m *state.KeyManager) bool {
			takesItsTokens := slices.Contains(m.AllIssuers(), i.GetIssuer()) || hasOtherJWTRule(m, nil)
			isRemoved := r.FindKeyManager(tenant, m.GetName(), m.GetId()) == nil
			return takesItsTokens && isRemoved
		}
		switch {
		case i.GetDisabled() || !slices.ContainsFunc(r.running.KeyManagers(tenant), wasLimitedBy):
		case r.plan.Exact:
			r.list("trusted issuer", tenant, i, outcomeRevived, nil)
		default:
			i = cloneOf(i)
			i.Disabled, i.Generation = true, r.index
			r.PutTrustedIssuer(i)
			r.list("trusted issuer", tenant, i, outcomeDisabled, nil)
		}
	}
}

// revokeOrphanedTestTokens revokes the test tokens of the tenants that the restore removes, since others may accept them.
func (r *rewrite) revokeOrphanedTestTokens() {
	for _, tenant := range r.running.Tenants() {
		if r.continues(tenant.GetId()) {
			continue
		}
		all, err := r.running.AllTestTokens(tenant.GetId())
		r.Fail(err)
		for _, t := range all {
			if len(t.GetIssuers()) > 0 {
				r.revokeForeignTestToken(t)
			}
		}
	}
}

// reviewShares gives the tenants that get a shared key back the revocations that they have missed.
func (r *rewrite) reviewShares() error {
	for _, t := range r.Tenants() {
		err := r.eachApplication(t.GetId(), "", func(app *state.Application) error {
			if len(app.ActiveShares()) == 0 {
				return nil
			}
			offer, err := state.OfferOf(r.step, app)
			for _, k := range offer.Keys {
				r.passRevocationsOn(k, slices.DeleteFunc(app.ActiveShares(), func(tenant string) bool { return k.AcceptedIn(tenant) == nil }))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
