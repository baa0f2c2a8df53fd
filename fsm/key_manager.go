package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

const (
	// maxKeyManagers limits the key managers of a tenant, because all nodes hold them in memory.
	maxKeyManagers = 2000
	// maxKeyManager is the maximum encoded size of a key manager in bytes.
	maxKeyManager = 64 << 10
	// maxKeyManagerKeys is the maximum size of a key manager's JWKS in bytes.
	maxKeyManagerKeys = 128 << 10
)

// keyManagerChanged writes an event that tells gateways that m changed, and returns its sequence number.
func (s step) keyManagerChanged(m *state.KeyManager) uint64 {
	return s.emitChanged(eventTenantOf(m), eventKeyManager, m.GetName())
}

// eventTenantOf returns the tenant for a key manager's events. It returns "", meaning all tenants, for a
// global key manager.
func eventTenantOf(m *state.KeyManager) string {
	if m.GetGlobal() {
		return ""
	}
	return m.GetTenant()
}

// putKeyManager creates or replaces a key manager. Names and issuers must be unique among those that a tenant uses,
// so that each token belongs to one record.
func (s step) putKeyManager(c *command.PutKeyManager) command.Result {
	return s.storeKeyManager(c, 0)
}

// storeKeyManager is putKeyManager that gives a new record this ID, unless it is 0.
func (s step) storeKeyManager(c *command.PutKeyManager, id uint64) command.Result {
	next := c.GetKeyManager()
	texts := []string{next.GetDisplayName(), next.GetDescription(), next.GetType()}
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), texts...); r != command.Accepted {
		return reject(r)
	}
	if next.GetType() == "" || proto.Size(next) > maxKeyManager || !validLists(next.GetGrantTypes(), next.GetRoles(), next.AllIssuers()) {
		return reject(command.Invalid)
	}
	if next.GetGlobal() && (next.GetTenant() != state.GlobalTenant || next.GetName() == state.ResidentKeyManager) {
		return reject(command.Invalid)
	}
	if next.GetMaxTokenLifetime() < 0 || next.GetMaxTokenLifetime() > state.KeptForGood {
		return reject(command.Invalid)
	}

	old := s.ownKeyManager(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.KeyManagers(next.GetTenant())) >= maxKeyManagers {
		return reject(command.NotReady)
	}
	if old != nil && old.GetGlobal() != next.GetGlobal() {
		return reject(command.Invalid)
	}
	if s.HasRival(next) {
		return reject(command.Conflict)
	}

	s.revokeUntrustedIssuers(old, next)
	s.revokeGainedIssuers(old, next)
	s.stopLeftIssuers(old, next)
	if old != nil && !hasSameNamingClaims(old, next) { // first, so that no gateway has the new claims without it
		s.revokeKeyManager(old, 0)
	}

	seq := s.keyManagerChanged(next)
	next.Id = cmp.Or(id, seq)
	next.Generation = s.index
	next.CreatedAt = s.now
	next.UpdatedAt = s.now
	if old != nil {
		next.Id = old.GetId()
		next.CreatedAt = old.GetCreatedAt()
		next.NamedOnly = old.GetNamedOnly()
	} else if id == 0 { // one from the bin stays as it was
		next.NamedOnly = s.Counters().Level >= 2 && next.GetName() != state.ResidentKeyManager
	}
	if len(next.GetNotifyCredential()) == 0 { // only a new credential replaces it
		next.NotifyCredential = old.GetNotifyCredential()
	}
	if next.GetName() == state.ResidentKeyManager {
		next.Id = 0 // the built-in key manager has ID 0, with or without a row
	}

	if old != nil && !keepsKeySource(old, next) {
		s.DeleteKeyManagerKeys(old) // keys from the old source are no longer trusted
	}
	s.PutKeyManager(old, next)
	return command.Result{Generation: s.index, Seq: seq}
}

// hasSameNamingClaims reports whether two versions of a key manager look for a token's client and user in the same claims.
// Otherwise a token that was revoked under one name could pass under another.
func hasSameNamingClaims(a, b *state.KeyManager) bool {
	return slices.Equal(a.GetClientClaims(), b.GetClientClaims()) &&
		slices.Equal(a.GetUserClaims(), b.GetUserClaims()) &&
		cmp.Or(a.GetSubjectClaim(), "sub") == cmp.Or(b.GetSubjectClaim(), "sub")
}

// keepsKeySource reports whether next would accept the signing keys that were fetched with the settings of old.
func keepsKeySource(old, next *state.KeyManager) bool {
	source := func(m *state.KeyManager) [3]string {
		return [3]string{m.GetCertificatesKind(), m.GetCertificates(), m.GetEndpoints().GetJwks()}
	}
	return source(old) == source(next) && !dropsCA(old.GetTls().GetCaCertificates(), next.GetTls().GetCaCertificates())
}

// dropsCA is dropsCertificate for lists of CAs, where an empty one stands for the system's.
func dropsCA(old, next [][]byte) bool {
	return len(old) == 0 && len(next) > 0 || dropsCertificate(old, next)
}

// dropsCertificate reports whether next lacks a certificate of old.
func dropsCertificate(old, next [][]byte) bool {
	return slices.ContainsFunc(old, func(had []byte) bool {
		return !slices.ContainsFunc(next, func(kept []byte) bool { return bytes.Equal(kept, had) })
	})
}

// ownKeyManager returns the tenant's own key manager with this name, or nil. It ignores inherited global key
// managers.
func (s step) ownKeyManager(tenant, name string) *state.KeyManager {
	m := s.KeyManager(tenant, name)
	if m == nil || m.GetTenant() != tenant {
		return nil
	}
	return m
}

// deleteKeyManager removes a key manager. If APIs, applications or subscriptions refer to it, c.Force is required.
// Their leftover references grant no access, because no other key manager gets its ID.
func (s step) deleteKeyManager(c *command.DeleteKeyManager) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}

	old := s.ownKeyManager(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if s.KeyManagerUsed(old.GetId()) && !c.GetForce() {
		return reject(command.Conflict)
	}

	s.revokeUntrustedIssuers(old, nil)
	for _, change := range s.PendingChanges("") {
		if k := change.GetKey(); k.GetKeyManagerId() == old.GetId() {
			s.endUndeletedClient(k, true)
		}
	}
	s.stopLeftIssuers(old, nil)
	s.emitDeleted(eventTenantOf(old), eventKeyManager, old.GetName()) // first, or gateways would admit the clients whose blocks go

	if c.GetPurge() {
		s.forgetKeyManager(old)
	} else if !s.keepsEveryDeletion() { // it takes the place of any of that name in the bin
		replaced := s.BinEntry(c.GetTenant(), state.BinKeyManager, c.GetName())
		s.forgetKeyManager(replaced.GetKeyManager())
	}
	s.putInBin(c, &state.BinEntry{Kind: state.BinKeyManager, Id: old.GetName(), Name: old.GetName(), KeyManager: old})
	s.DeleteKeyManager(old)
	return command.Result{Seq: s.Head()}
}

// forgetKeyManager deletes the revocations of a purged key manager, and the subscriptions and blocks of its clients. m may be nil.
func (s step) forgetKeyManager(m *state.KeyManager) {
	if m.GetId() == 0 {
		return
	}
	s.DeleteRevocationsIn(outside.Everywhere(m.GetId()))
	for _, tenant := range s.tenantsSeeing(m) {
		s.DeleteRevocationsIn(outside.InTenant(tenant, m.GetId()))
		for _, old := range s.SubscriptionsAt(tenant, m.GetId()) {
			s.dropSubscription(old)
		}
	}
}

// endClientInBin refuses the client of a deleted key for good if its key manager is in the bin. Keyraft cannot delete that client,
// so its new tokens would pass when the key manager comes back.
func (s step) endClientInBin(k *state.ApplicationKey) {
	for _, owner := range slices.Compact([]string{k.GetTenant(), state.GlobalTenant}) {
		var e *state.BinEntry
		for _, deleted := range s.BinEntries(owner, state.BinKeyManager, k.GetKeyManager()) {
			if e == nil || deleted.GetKeyManager().GetId() == k.GetKeyManagerId() {
				e = deleted
			}
		}
		if e.GetKeyManager().GetId() != k.GetKeyManagerId() || k.GetConsumerKey() == "" {
			continue
		}
		scope := outside.InTenant(owner, k.GetKeyManagerId())
		if e.GetKeyManager().GetGlobal() {
			scope = outside.Everywhere(k.GetKeyManagerId())
		}
		s.recordRevocation(&state.Event{
			Tenant: scope.Tenant, Issuer: scope.Issuer, Kind: "client", Target: k.GetConsumerKey(), ExpiresAt: state.KeptForGood,
		})
	}
}

// putKeyManagerKeys stores the fetched signing keys of a key manager. It returns Stale if the key manager was
// changed since the fetch began.
func (s step) putKeyManagerKeys(c *command.PutKeyManagerKeys) command.Result {
	next := c.GetKeys()
	if !fitsKey(next.GetTenant(), next.GetName()) || len(next.GetJwks()) > maxKeyManagerKeys {
		return reject(command.Invalid)
	}
	m := s.ownKeyManager(next.GetTenant(), next.GetName())
	switch {
	case m == nil:
		return reject(command.NotFound)
	case m.GetId() != next.GetId(), c.GetExpect() != 0 && c.GetExpect() != m.GetGeneration():
		return reject(command.Stale)
	}
	next.FetchedAt = s.now
	s.PutKeyManagerKeys(next)
	return command.Result{Generation: s.index, Seq: s.keyManagerChanged(m)}
}
