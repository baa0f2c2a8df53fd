package fsm

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// States of a signing key. A next key is published but does not sign yet. The active key signs. A retired key
// stays until its last token expires. A revoked key is not published.
const (
	statusNext    = "next"
	statusActive  = "active"
	statusRetired = "retired"
	statusRevoked = "revoked"
)

// keyWith returns a tenant's signing key with the given algorithm and status, or nil. Each algorithm has at
// most one key with status "active" and one with status "next" (Y1).
func (s step) keyWith(tenant, alg, status string) *state.SigningKey {
	for _, k := range s.SigningKeys(tenant) {
		if k.GetAlg() == alg && k.GetStatus() == status {
			return k
		}
	}
	return nil
}

// putSigningKey adds a signing key or stores a re-encrypted copy of an existing one. The first key of an
// algorithm becomes active at once. Later keys have the status "next" until a rotation. A new key
// replaces the next key only if the command names that key.
func (s step) putSigningKey(c *command.PutSigningKey) (command.Result, error) {
	k := c.GetKey()
	if k.GetId() == "" || k.GetAlg() == "" || !fitsKey(k.GetTenant(), k.GetId()) || len(k.GetSealed()) == 0 || len(k.GetPublicKey()) == 0 {
		return reject(command.Invalid)
	}
	if _, ok := s.Tenant(k.GetTenant()); !ok {
		return reject(command.NotFound)
	}
	if old, ok := s.SigningKey(k.GetTenant(), k.GetId()); ok {
		if old.GetGeneration() != c.GetExpect() {
			return reject(command.Exists)
		}
		sealed := cloneOf(old) // resealed with another sealing key; nothing else changes
		sealed.Sealed, sealed.Generation = k.GetSealed(), s.index
		s.PutSigningKey(sealed)
		return command.Result{Generation: s.index}, nil
	}
	if c.GetExpect() != 0 {
		return reject(command.NotFound) // resealing must not bring back a dropped key
	}
	next, active := s.keyWith(k.GetTenant(), k.GetAlg(), statusNext), s.keyWith(k.GetTenant(), k.GetAlg(), statusActive)
	// A new key inherits its signer. After a change of the signer, an outdated proposal must not undo that.
	mustFollow := next != nil || c.GetFollows() != "" || active.GetSigner() != ""
	if mustFollow && c.GetFollows() != cmp.Or(next, active).GetId() {
		return reject(command.Exists)
	}
	if next != nil {
		s.DeleteSigningKey(next.GetTenant(), next.GetId()) // it has signed nothing
	}
	k.Status = statusNext
	k.CreatedAt = s.now
	k.RetiredAt = 0
	k.GoneAt = 0
	k.Generation = s.index
	if active == nil {
		k.Status, k.SignsFrom = statusActive, s.now
	}
	s.PutSigningKey(k)
	s.keysChanged(k.GetTenant())
	return command.Result{Generation: s.index}, nil
}

// rotateSigningKey atomically activates the next signing key and retires the active key. The next key must
// have been published for long enough. An emergency rotation (revoke_old) skips that check and revokes the
// old key's tokens.
func (s step) rotateSigningKey(c *command.RotateSigningKey) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetTo()) || !validLifetimes(c.GetLongestLifetime()) {
		return reject(command.Invalid)
	}
	next, ok := s.SigningKey(c.GetTenant(), c.GetTo())
	if !ok || next.GetAlg() != c.GetAlg() || next.GetStatus() != statusNext {
		return reject(command.NotFound)
	}
	if !c.GetRevokeOld() && next.GetSignsFrom() > s.now {
		return reject(command.NotReady)
	}
	if old := s.keyWith(c.GetTenant(), c.GetAlg(), statusActive); old != nil {
		tenant, _ := s.Tenant(c.GetTenant())
		gone := s.now + (max(c.GetLongestLifetime(), state.DefaultLifetime, tenant.GetLongestLifetime())+state.RevocationGrace)*1000
		old = cloneOf(old)
		old.Status = statusRetired
		old.RetiredAt = s.now
		old.GoneAt = gone
		old.Generation = s.index
		if c.GetRevokeOld() {
			old.Status = statusRevoked
			s.recordRevocation(&state.Event{Tenant: c.GetTenant(), Kind: "key", Target: old.GetId(), ExpiresAt: gone/1000 + 1})
		}
		s.PutSigningKey(old)
	}
	next = cloneOf(next)
	next.Status = statusActive
	next.SignsFrom = s.now
	next.Generation = s.index
	s.PutSigningKey(next)
	seq := s.keysChanged(c.GetTenant())
	return command.Result{Generation: s.index, Seq: seq}, nil
}

// dropSigningKey removes a key whose last token has expired.
func (s step) dropSigningKey(c *command.DropSigningKey) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	k, ok := s.SigningKey(c.GetTenant(), c.GetId())
	if !ok {
		return reject(command.NotFound)
	}
	if k.GetStatus() != statusRetired && k.GetStatus() != statusRevoked || k.GetGoneAt() > s.now {
		return reject(command.NotReady)
	}
	s.DeleteSigningKey(c.GetTenant(), c.GetId())
	s.keysChanged(c.GetTenant())
	return command.Result{}, nil
}

// keysChanged writes an event that tells gateways that a tenant's public keys changed, or that the tenant was
// enabled or disabled. It returns the event's sequence number. The event replaces the tenant's previous event
// of this kind. Tenant "" means all tenants.
func (s step) keysChanged(tenant string) uint64 { return s.emitChanged(tenant, state.KindKeys, tenant) }
