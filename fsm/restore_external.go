package fsm

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// No restore sets another key manager back. Its tokens go on, and this file keeps those ended that were, and deals with the clients
// that application keys have there.

// followKeyManagers deals with the clients of changed keys, and with the issuers that tenants and key managers give up.
func (r *restore) followKeyManagers() {
	if r.isRelated {
		r.followExternalClients()
		r.keepLocks()
	}
	r.followQueue()
	for _, old := range r.running.Tenants() {
		tenant := old.GetId()
		next := r.Tenant(tenant)
		r.stopLeftAddresses(old, next)
		for _, m := range r.running.KeyManagers(tenant) {
			if m.GetTenant() == tenant && next != nil {
				r.stopLeftIssuers(m, r.ownKeyManager(tenant, m.GetName()))
			}
		}
	}
}

// eachChangedKey calls fn with the versions of each key at an external key manager that has changed since the backup. Any
// of them may be nil.
func (r *restore) eachChangedKey(fn func(backup, running, restored *state.ApplicationKey)) {
	eachChanged(r, func(tenant string, backup, running *state.ApplicationKey) {
		k := cmp.Or(backup, running)
		restored := r.ApplicationKey(tenant, k.GetApplication(), k.GetId())
		if k.GetKeyManagerId() != 0 {
			fn(backup, running, restored)
		}
	})
}

// cannotReturn reports whether a changed key would go back to before the queued deletion of its client, or to before its
// creation. A new attempt at that could take over a client that the restore revokes.
func (r *restore) cannotReturn(backup *state.ApplicationKey) bool {
	if backup == nil || backup.GetMapped() {
		return false
	}
	queued := r.running.PendingChange(backup.GetTenant(), backup.GetApplication(), backup.GetId()) != nil
	return queued || !backup.HasClient()
}

// followExternalClients corrects the keys that were taken from the backup by what has happened to their clients since.
func (r *restore) followExternalClients() {
	r.eachChangedKey(func(backup, running, restored *state.ApplicationKey) {
		switch {
		case restored == nil:
		case r.cannotReturn(backup):
			r.DeleteApplicationKey(restored)
		case !r.isOwnPast: // the backup may know more than the cluster
		case running == nil:
			r.warn("the application %q of the tenant %q gets a key back, but its client %q at the key manager %q "+
				"may have been changed, revoked or deleted; check it, or replace the key",
				restored.GetApplication(), restored.GetTenant(), restored.GetConsumerKey(), restored.GetKeyManager())
		case running.GetConsumerKey() == restored.GetConsumerKey() && !proto.Equal(partAtServer(running), partAtServer(restored)):
			// The server may accept only the latest registration token.
			restored.Sealed = running.GetSealed()
			restored.SecretExpiresAt = running.GetSecretExpiresAt()
			restored.Generation = r.index
			restored.SecretReplacedAt = running.GetSecretReplacedAt()
			r.PutApplicationKey(restored, restored)
			r.warn("the client %q at the key manager %q keeps its present settings and secret; to undo changes there, "+
				"update its key in the application %q of the tenant %q, and rotate the secret",
				restored.GetConsumerKey(), restored.GetKeyManager(), restored.GetApplication(), restored.GetTenant())
		}
	})
}

// partAtServer returns the fields of k that mirror its client at the key manager.
func partAtServer(k *state.ApplicationKey) *state.ApplicationKey {
	return &state.ApplicationKey{
		GrantTypes: k.GetGrantTypes(), RedirectUris: k.GetRedirectUris(), Scopes: k.GetScopes(),
		Settings: k.GetSettings(), Sealed: k.GetSealed(), State: k.GetState(),
	}
}

// followQueue discards the changes that were sent or dropped since the backup. It keeps those that are queued now and
// still apply, and names the deletions that the restored cluster cannot send.
func (r *restore) followQueue() {
	for _, change := range r.backup.PendingChanges("") {
		queued := r.running.PendingChange(change.GetTenant(), change.GetApplication(), change.GetKeyId()) != nil
		if !queued && r.isOwnPast && r.continues(change.GetTenant()) {
			r.DeletePendingChange(change.GetTenant(), change.GetApplication(), change.GetKeyId())
		}
	}

	for _, change := range r.running.PendingChanges("") {
		continues := r.continues(change.GetTenant())
		if continues {
			r.PutPendingChange(change)
		}
		if !continues || !r.hasKeyManager(change.GetKey()) {
			r.warnOfClient(change.GetKey())
			r.endUndeletedClient(change.GetKey(), true)
		}
	}
}

func (r *restore) warnOfClient(k *state.ApplicationKey) {
	r.warn("the application %q of the tenant %q loses a key, but the client %q at the key manager %q remains; delete it there",
		k.GetApplication(), k.GetTenant(), cmp.Or(k.GetConsumerKey(), k.GetClientName()), k.GetKeyManager())
}

// keepFetchedKeys gives each key manager the public keys that the running cluster has last fetched for it, because
// their owner may have withdrawn those in the backup. The leader fetches missing keys.
func (r *restore) keepFetchedKeys(tenant string) {
	for _, m := range r.KeyManagers(tenant) {
		if m.GetTenant() != tenant || !r.isRelated {
			continue
		}
		r.DeleteKeyManagerKeys(m)
		running := r.running.KeyManager(tenant, m.GetName())
		if keys := r.running.KeyManagerKeys(tenant, m.GetName()); keys != nil && keys.GetId() == m.GetId() && keepsKeySource(running, m) {
			r.PutKeyManagerKeys(keys)
		}
	}
}

// keepExternalTokensRevoked refuses the earlier tokens of the tenant's key managers that come back, or that read other claims
// in the backup.
func (r *restore) keepExternalTokensRevoked(tenant string) {
	if !r.continues(tenant) { // a tenant that comes back ends them all
		return
	}
	for _, m := range r.KeyManagers(tenant) {
		if m.GetTenant() != tenant || m.GetId() == 0 {
			continue
		}
		running := r.running.FindKeyManager(tenant, m.GetName(), m.GetId())
		comesBack := running == nil && r.isKnown
		if comesBack || running != nil && !hasSameNamingClaims(running, m) {
			r.revokeKeyManager(m, 0)
			r.warn("the key manager %q refuses its earlier tokens", m.GetName())
		}
	}
}

// revokeRemovedClients revokes the clients that lose their keys. It leaves their deletion to the operator, because no backup
// could undo it.
func (r *restore) revokeRemovedClients() {
	r.eachChangedKey(func(_, k, restored *state.ApplicationKey) {
		stays := restored != nil && (k.GetConsumerKey() == "" || k.GetConsumerKey() == restored.GetConsumerKey())
		if k == nil || k.GetMapped() || stays {
			return
		}
		r.warnOfClient(k)
		client := &state.Principal{Tenant: k.GetTenant(), Keys: []*state.ApplicationKey{k}, IsDeleted: true, Remains: true}
		r.endElsewhere(client, 0, 0)
	})
}
