package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// keepRevocations adds the revocations that the backup lacks. Those of other servers' tokens and assertions still matter.
func (r *restore) keepRevocations() {
	abortOn(r.running.EachRevocation("", func(e *state.Event) {
		if !isRevocationKind(e.GetKind()) || r.backup.HasRevocation(e) {
			return
		}
		if e.GetKind() == revokedAPIKey || e.GetKind() == "application" { // see isRevokedSince
			e.FirstSeq = r.firstSeq(r.running, e.GetSeq())
		}
		r.recordRevocation(e)
	}))
}

// firstSeq is View.FirstSeq. A failed read fails the restore.
func (r *restore) firstSeq(v *state.View, seq uint64) uint64 {
	return must(v.FirstSeq(seq))
}

// isRevokedSince reports whether the running cluster has a revocation that the backup lacks. One that an earlier restore has only
// recorded again does not count.
func (r *restore) isRevokedSince(tenant, kind, target string, issuedBefore int64) bool {
	running := r.running.Revocation(tenant, "", kind, target, issuedBefore)
	if running.Seq == 0 {
		return false
	}
	backed := r.backup.Revocation(tenant, "", kind, target, issuedBefore)
	return backed.Seq == 0 || r.firstSeq(r.running, running.Seq) != r.firstSeq(r.backup, backed.Seq)
}

// endTokens revokes all tokens that a tenant has issued so far, in this history or any other. Sessions, codes
// and refresh tokens end with the cluster's restored_at.
func (r *restore) endTokens(tenant string) {
	lifetime := max(r.backup.LongestTenantLifetime(tenant), r.running.LongestTenantLifetime(tenant))
	r.recordRevocation(&state.Event{
		Tenant: tenant, Kind: "keymanager", Target: state.ResidentKeyManager, ExpiresAt: state.RevocationExpiry(r.now/1000, lifetime),
	})
}

// stopLostNames refuses the assertions so far for the built-in users whom the restore removes or renames.
func (r *restore) stopLostNames() {
	if !slices.ContainsFunc(r.Tenants(), func(t *state.Tenant) bool { return r.mapsToUsers(t.GetId()) }) {
		return
	}
	eachChanged(r, func(tenant string, _, old *state.User) {
		if old == nil || old.GetStore() != "" || !r.HasTenant(tenant) || !r.mapsToUsers(tenant) {
			return
		}
		if r.User(tenant, old.GetId()).GetUsername() != old.GetUsername() {
			r.stopNames(tenant, mappedNames(r.running.TrustedIssuers(tenant), old), state.AssertedName.StopMarker, 0)
		}
	})
}

func (r *restore) mapsToUsers(tenant string) bool {
	return slices.ContainsFunc(r.running.TrustedIssuers(tenant), (*state.TrustedIssuer).GetMapToUser)
}

// replaceKeysOfReturning takes its keys and SCIM tokens from a tenant that was gone, since no rotation or revocation could reach
// them meanwhile. The leader makes new keys.
func (r *restore) replaceKeysOfReturning(tenant string) {
	if r.continues(tenant) || !r.isKnown && !r.hasRevokedSigningKey(tenant) {
		return
	}
	for _, k := range r.SigningKeys(tenant) {
		r.DeleteSigningKey(tenant, k.GetId())
	}
	r.setStatus(r.ClusterKeys(state.SAMLKeyPrefix+tenant), statusRevoked)
	for _, source := range must(r.backup.ScimSources(tenant)) {
		source.TokenHash = nil
		source.Generation = r.index
		r.PutScimSource(source)
		r.warn("the SCIM source %q of the tenant %q needs a new token", source.GetName(), tenant)
	}
	r.stopAssertions(tenant, state.StopAllMarker, 0)
	r.stopAssertions(tenant, state.StopIDJAGMarker(""), 0)
	if r.endElsewhere(&state.Principal{Tenant: tenant, Kind: "keymanager", ByAdmin: true}, 0, 0) != 0 {
		r.warn("the tenant %q has lost its revocations, so all tokens of its key managers end", tenant)
	}
}

// hasRevokedSigningKey reports whether the backup trusts a key that the running cluster has revoked.
func (r *restore) hasRevokedSigningKey(tenant string) bool {
	return slices.ContainsFunc(r.backup.SigningKeys(tenant), func(k *state.SigningKey) bool {
		running := r.running.SigningKey(tenant, k.GetId())
		revoked := r.running.Revocation(tenant, "", "key", k.GetId(), 0).Seq != 0
		return k.GetStatus() != statusRevoked && (revoked || running.GetStatus() == statusRevoked)
	})
}

// followRestoredSuspension is followSuspension for a tenant that the restore suspends, or lets work again. What follows from its
// state so far comes partly from the backup and partly from the running cluster.
func (r *restore) followRestoredSuspension(tenant string) {
	restored := r.Tenant(tenant)
	old := r.backup.Tenant(tenant)
	if old.GetDisabled() == restored.GetDisabled() && r.continues(tenant) {
		old = r.running.Tenant(tenant)
	}
	r.followSuspension(old, restored)
}

// renewAPIKeys lets the API keys go on that have not ended. It moves them past the revocations of this restore, and brings
// them in line with the restored records.
func (r *restore) renewAPIKeys() {
	backup, running := step{Batch: state.NewBatch(r.backup)}, step{Batch: state.NewBatch(r.running)}
	defer backup.Close()
	defer running.Close()
	table := tableOf(&state.APIKey{})
	r.eachPair([]storage.Span{storage.TableSpan(table.Number)}, func(pair state.RowPair) {
		older, newer := r.decode(table, pair.Backup).(*state.APIKey), r.decode(table, pair.Running).(*state.APIKey)
		var k *state.APIKey
		switch {
		case newer != nil && r.continues(newer.GetTenant()):
			stays := older != nil || !r.plan.Exact // a newer key is like a newer secret
			if stays && !running.isRevokedKey(newer) {
				k = newer
			}
		case older != nil && !backup.isRevokedKey(older) && r.mayReturn(older):
			k = older
		}
		stored := r.APIKey(older.GetTenant(), older.GetId())
		if k != nil && r.Application(k.GetTenant(), k.GetApplication()) != nil {
			r.renewAPIKey(stored, k)
		} else if stored != nil {
			r.revokeAPIKey(stored)
		}
	})
}

// mayReturn reports whether a key of the backup works although the running cluster lacks it. In the cluster's own past, only a restore
// removes a key without a revocation, and that tells for as long as those are stored. So an undo returns such keys.
func (r *restore) mayReturn(k *state.APIKey) bool {
	tenant := k.GetTenant()
	if r.isRevokedSince(tenant, revokedAPIKey, k.GetId(), 0) {
		return false
	}
	if !r.isKnown {
		return true
	}

	older := r.backup.Tenant(tenant)
	newer := r.running.Tenant(tenant)
	if newer.GetSessionsHead() > older.GetSessionsHead() || newer.GetSessionsAfter() > older.GetSessionsAfter() {
		return false
	}
	if r.isRevokedSince(tenant, "application", k.GetApplication(), 0) || r.isRevokedSince(tenant, "application", k.GetApplication(), 1) {
		return false
	}

	return r.isOwnPast && r.continues(tenant) && r.now < r.backup.Clock()+state.APIKeyRetention*1000
}

// outlastRestore prolongs the revocation of an application while an undo can return API keys that it covers.
func (s step) outlastRestore(e *state.Event) {
	if cluster := s.Cluster(); e.GetKind() == "application" && cluster.GetRestoredAt() != 0 {
		e.ExpiresAt = max(e.GetExpiresAt(), cluster.GetRestoredAt()/1000+state.APIKeyRetention)
	}
}
