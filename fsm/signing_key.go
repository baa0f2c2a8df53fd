package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// States of a signing key. A next key is published but does not sign yet. The active key signs. A retired key
// stays until its last token expires. A revoked key is not published. Nor is an expired one, whose row only
// names the signer of its algorithm.
const (
	statusNext    = "next"
	statusActive  = "active"
	statusRetired = "retired"
	statusRevoked = "revoked"
	statusExpired = "expired"
)

// keyWith returns a tenant's signing key with the given algorithm and status, or nil. Each algorithm has at
// most one key with status "active" and one with status "next".
func (s step) keyWith(tenant, alg, status string) *state.SigningKey {
	for _, k := range s.SigningKeys(tenant) {
		if k.GetAlg() == alg && k.GetStatus() == status {
			return k
		}
	}
	return nil
}

// putSigningKey adds a signing key. It has the status "next" until a rotation, unless it is the first of its
// algorithm and need not wait or cannot. It replaces the next key only if the command names that key.
func (s step) putSigningKey(c *command.PutSigningKey) command.Result {
	k := c.GetKey()
	if !validSigningKey(k) {
		return reject(command.Invalid)
	}

	tenant := s.Tenant(k.GetTenant())
	if tenant == nil {
		return reject(command.NotFound)
	}
	if s.SigningKey(k.GetTenant(), k.GetId()) != nil {
		return reject(command.Exists)
	}
	if c.GetReadIndex() != 0 && s.hasRevokedKeySince(k.GetTenant(), c.GetReadIndex()) {
		return reject(command.Exists) // the key is older than the answer to a leak
	}

	next, active := s.keyWith(k.GetTenant(), k.GetAlg(), statusNext), s.keyWith(k.GetTenant(), k.GetAlg(), statusActive)
	if c.GetFirst() && active != nil {
		return reject(command.Exists) // as the next key, it would start a rotation
	}
	// A new key inherits its signer. After a change of the signer, an outdated proposal must not undo that.
	mustFollow := next != nil || c.GetFollows() != "" || active.GetSigner() != ""
	if mustFollow && c.GetFollows() != cmp.Or(next, active).GetId() {
		return reject(command.Exists)
	}

	ready := s.algStates(tenant).IsReady(k.GetAlg())
	if next != nil {
		s.DeleteSigningKey(next.GetTenant(), next.GetId()) // it has signed nothing
	}

	k.Status = statusNext
	k.CreatedAt = s.now
	k.RetiredAt = 0
	k.GoneAt = 0
	k.KnownAt = 0
	k.Generation = s.index
	if active == nil && (ready || c.GetAtOnce()) {
		if !ready {
			k.KnownAt = k.GetSignsFrom()
		}
		k.Status = statusActive
		k.SignsFrom = s.now
	}

	s.PutSigningKey(k)
	s.keysChanged(k.GetTenant())
	return command.Result{Generation: s.index}
}

// rotateSigningKey atomically activates the next signing key and retires the active key. The next key must
// have been published for long enough. With revoke_old, it skips that check and revokes the
// old key's tokens.
func (s step) rotateSigningKey(c *command.RotateSigningKey) command.Result {
	if !fitsKey(c.GetTenant(), c.GetTo()) || !validLifetimes(c.GetLongestLifetime()) {
		return reject(command.Invalid)
	}

	next := s.SigningKey(c.GetTenant(), c.GetTo())
	if next.GetStatus() == statusActive && next.GetKnownAt() != 0 && !c.GetRevokeOld() {
		return s.markKnown(next)
	}
	if next == nil || next.GetAlg() != c.GetAlg() || next.GetStatus() != statusNext {
		return reject(command.NotFound)
	}
	old := s.keyWith(c.GetTenant(), c.GetAlg(), statusActive)
	early := !c.GetRevokeOld() && next.GetSignsFrom() > s.now
	if early && (old != nil || !c.GetAtOnce()) {
		return reject(command.NotReady)
	}

	if old != nil {
		lastExpiry := s.lastTokenExpiry(c.GetTenant(), c.GetLongestLifetime())
		old = cloneOf(old)
		old.Status = statusRetired
		old.RetiredAt = s.now
		old.GoneAt = lastExpiry
		old.Generation = s.index
		if c.GetRevokeOld() {
			old.Status = statusRevoked
			s.recordRevocation(&state.Event{Tenant: c.GetTenant(), Kind: "key", Target: old.GetId(), ExpiresAt: lastExpiry/1000 + 1})
		}
		s.PutSigningKey(old)
	}

	next = cloneOf(next)
	if early {
		next.KnownAt = next.GetSignsFrom()
	}
	next.Status = statusActive
	next.SignsFrom = s.now
	next.Generation = s.index
	s.PutSigningKey(next)
	seq := s.keysChanged(c.GetTenant())
	return command.Result{Generation: s.index, Seq: seq}
}

// markKnown records that all caches can have the active key k by now.
func (s step) markKnown(k *state.SigningKey) command.Result {
	if k.GetKnownAt() > s.now {
		return reject(command.NotReady)
	}
	k = cloneOf(k)
	k.KnownAt = 0
	k.Generation = s.index
	s.PutSigningKey(k)
	return command.Result{Generation: s.index, Seq: s.keysChanged(k.GetTenant())}
}

// lastTokenExpiry returns when a key that stops signing now can be forgotten, in Unix milliseconds.
func (s step) lastTokenExpiry(tenant string, longestLifetime int64) int64 {
	t := s.Tenant(tenant)
	return s.now + (max(longestLifetime, state.DefaultLifetime, t.GetLongestLifetime())+state.RevocationGrace)*1000
}

func (s step) hasRevokedKeySince(tenant string, index uint64) bool {
	return slices.ContainsFunc(s.SigningKeys(tenant), func(k *state.SigningKey) bool {
		return k.GetStatus() == statusRevoked && k.GetGeneration() > index
	})
}

// replaceKeys revokes all keys of a tenant and activates new ones. The command names no old key, so it also
// covers the keys that were added while it was on its way.
func (s step) replaceKeys(c *command.ReplaceKeys) command.Result {
	if !validReplacement(c) {
		return reject(command.Invalid)
	}

	tenant := c.GetTenant()
	for _, k := range c.GetKeys() {
		if s.SigningKey(tenant, k.GetId()) != nil {
			return reject(command.Exists)
		}
		newest := cmp.Or(s.keyWith(tenant, k.GetAlg(), statusNext), s.keyWith(tenant, k.GetAlg(), statusActive))
		if newest.GetGeneration() > c.GetReadIndex() && newest.GetSigner() != k.GetSigner() {
			return reject(command.Stale) // an outdated proposal must not undo a change of the signer
		}
	}

	// The rows stay, so that no version is used again and a restore cannot bring a key back.
	s.setStatus(s.ClusterKeys(state.SAMLKeyPrefix+tenant), statusRevoked)
	if k := c.GetSamlKey(); k != nil {
		k.Status = statusActive
		k.CreatedAt = max(k.GetCreatedAt(), s.now)
		s.PutClusterKey(k)
	}
	if len(c.GetKeys()) == 0 {
		return command.Result{Generation: s.index}
	}

	s.revokeSigningKeys(tenant, s.lastTokenExpiry(tenant, c.GetLongestLifetime()))
	for _, k := range c.GetKeys() {
		k.Status = statusActive
		k.CreatedAt = s.now
		k.SignsFrom = s.now
		k.Generation = s.index
		s.PutSigningKey(k)
	}
	return command.Result{Generation: s.index, Seq: s.keysChanged(tenant)}
}

func validReplacement(c *command.ReplaceKeys) bool {
	samlName := state.SAMLKeyPrefix + c.GetTenant()
	if c.GetTenant() == "" || !fitsKey(samlName) || !validLifetimes(c.GetLongestLifetime()) {
		return false
	}
	for i, k := range c.GetKeys() {
		repeated := slices.ContainsFunc(c.GetKeys()[:i], func(other *state.SigningKey) bool {
			return other.GetAlg() == k.GetAlg() || other.GetId() == k.GetId()
		})
		if repeated || k.GetTenant() != c.GetTenant() || !validSigningKey(k) {
			return false
		}
	}
	if k := c.GetSamlKey(); k != nil {
		return k.GetName() == samlName && k.GetVersion() != 0 && len(k.GetSealed()) > 0
	}
	return len(c.GetKeys()) > 0
}

func validSigningKey(k *state.SigningKey) bool {
	named := k.GetId() != "" && k.GetAlg() != "" && fitsKey(k.GetTenant(), k.GetId())
	return named && len(k.GetSealed()) > 0 && len(k.GetPublicKey()) > 0
}

// revokeSigningKeys revokes all signing keys of a tenant, at least until lastExpiry (Unix milliseconds).
func (s step) revokeSigningKeys(tenant string, lastExpiry int64) {
	for _, k := range s.SigningKeys(tenant) {
		if k.GetStatus() == statusRevoked || k.GetStatus() == statusExpired {
			continue
		}
		k = cloneOf(k)
		k.Status = statusRevoked
		k.RetiredAt = cmp.Or(k.GetRetiredAt(), s.now)
		k.GoneAt = max(k.GetGoneAt(), lastExpiry)
		k.Generation = s.index
		s.PutSigningKey(k)
		s.recordRevocation(&state.Event{Tenant: tenant, Kind: "key", Target: k.GetId(), ExpiresAt: k.GetGoneAt()/1000 + 1})
	}
}

// dropSigningKey removes a key whose last token has expired, or takes an unused key out of service.
func (s step) dropSigningKey(c *command.DropSigningKey) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) || !validLifetimes(c.GetLongestLifetime()) {
		return reject(command.Invalid)
	}

	k := s.SigningKey(c.GetTenant(), c.GetId())
	if k == nil {
		return reject(command.NotFound)
	}
	tenant := s.Tenant(c.GetTenant())
	maySign := k.GetStatus() == statusActive || k.GetStatus() == statusNext
	if maySign != c.GetUnused() || k.GetGoneAt() > s.now {
		return reject(command.NotReady)
	}
	if maySign && k.GetAlg() == tenant.WantedAlg() {
		return reject(command.NotReady) // the tenant has chosen it meanwhile
	}

	k = cloneOf(k)
	k.RetiredAt = cmp.Or(k.GetRetiredAt(), s.now)
	k.Generation = s.index
	switch {
	case k.GetStatus() == statusActive:
		k.Status = statusRetired
		k.GoneAt = s.lastTokenExpiry(c.GetTenant(), c.GetLongestLifetime())
		s.PutSigningKey(k)
	case c.GetKeepSigner():
		k.Status = statusExpired
		s.PutSigningKey(k)
	default:
		s.DeleteSigningKey(c.GetTenant(), c.GetId())
	}

	s.forgetClientAlg(tenant, k.GetAlg())
	s.keysChanged(c.GetTenant())
	return command.Result{}
}

// keysChanged writes an event that tells gateways that a tenant's public keys changed, or that the tenant was
// enabled or disabled. It returns the event's sequence number. The event replaces the tenant's previous event
// of this kind. Tenant "" means all tenants.
func (s step) keysChanged(tenant string) uint64 { return s.emitChanged(tenant, state.KindKeys, tenant) }
