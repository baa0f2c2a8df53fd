package fsm

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// isRevocationKind reports whether events of this kind revoke tokens.
func isRevocationKind(kind string) bool {
	switch kind {
	case "token", "grant", "root", "client", "subject", "application", "apikey", "keymanager", "key", state.SessionKind:
		return true
	}
	return false
}

// revokeTarget records a revocation with the next sequence number (I5). A repeated revocation of a target
// extends the earlier one and also covers tokens issued in between.
func (s step) revokeTarget(c *command.Revoke) command.Result {
	signalled := c.GetSignalled() && c.GetKeyManager() != ""
	// A session of ours ends by EndSession, which also deletes its row.
	validKind := isRevocationKind(c.GetTargetKind()) && (signalled || c.GetTargetKind() != state.SessionKind)
	validTarget := validIDs(c.GetTenant(), c.GetTarget()) && fitsKey(c.GetKeyManager())
	if !validKind || !validTarget || c.GetIssuedBefore() < 0 || c.GetStopsLoginsUntil() < 0 {
		return reject(command.Invalid)
	}
	openEnded := c.GetKeyManager() != "" && c.GetExpiresAt() == 0
	if s.hasExpired(c.GetExpiresAt()) && !openEnded {
		return reject(command.AlreadyExpired)
	}

	before := c.GetIssuedBefore()
	if c.GetSignalled() {
		before = min(before, s.now/1000+state.MaxSignalLead)
	} else if before != 0 {
		before = min(before, max(s.now/1000, 1)) // never in the future, and never 0, which means all
	}
	if c.GetKeyManager() != "" {
		return s.revokeAtManager(c, before)
	}

	if until := c.GetStopsLoginsUntil(); until != 0 {
		s.NoteEndedLogins(c.GetTenant(), c.GetTarget(), cmp.Or(before, s.now/1000), min(until, state.KeptForGood))
	}
	if c.GetTargetKind() == "key" {
		if k := s.SigningKey(c.GetTenant(), c.GetTarget()); k != nil && k.GetStatus() != statusRevoked {
			if k.GetStatus() == statusActive {
				return reject(command.NotReady) // the active key must be rotated first
			}
			k = cloneOf(k)
			k.Status = statusRevoked
			k.GoneAt = max(k.GetGoneAt(), toMillis(c.GetExpiresAt()))
			k.Generation = s.index
			s.PutSigningKey(k)
			s.keysChanged(c.GetTenant())
		}
	}

	seq := s.revokeAll(&state.Event{
		Tenant: c.GetTenant(), Kind: c.GetTargetKind(), Target: c.GetTarget(), IssuedBefore: before, ExpiresAt: c.GetExpiresAt(),
	})
	if c.GetByAdmin() && c.GetTargetKind() == "token" {
		head := s.Head()
		if s.revokeAtReceivers(c.GetTenant(), "token", c.GetTarget()); s.Head() > head { // it may be an ID-JAG
			seq = s.Head()
		}
		seq = max(seq, s.revokeOutsideID(c.GetTenant(), c.GetTarget(), before))
	}
	return command.Result{Seq: seq}
}

// revokeOutsideID ends, in the tenant, the token with this jti of each key manager and trusted issuer, and what was exchanged
// from it. It returns the last event's number, or 0.
func (s step) revokeOutsideID(tenant, id string, issuedBefore int64) uint64 {
	seq := s.endElsewhere(&state.Principal{Tenant: tenant, Kind: "token", Target: id, ByAdmin: true}, issuedBefore, state.KeptForGood)
	for _, i := range s.trustedIssuersWithoutManager(tenant) {
		seq = s.revokeMarker([]string{tenant}, i.GetIssuer(), state.SourceMarker(i.GetIssuer(), "token", id), state.KeptForGood)
	}
	return seq
}

// revokeAtManager is revokeTarget for the tokens of another key manager.
func (s step) revokeAtManager(c *command.Revoke, issuedBefore int64) command.Result {
	m := s.KeyManager(c.GetTenant(), c.GetKeyManager())
	if m.GetId() == 0 {
		return reject(command.NotFound)
	}
	p := &state.Principal{
		Tenant: c.GetTenant(), Manager: m, Kind: c.GetTargetKind(), Target: c.GetTarget(),
		ByAdmin: c.GetByAdmin(), OnlyHere: c.GetOnlyHere(),
	}
	s.NoteOwnClient(p)
	seq := s.endElsewhere(p, issuedBefore, c.GetExpiresAt())
	return command.Result{Seq: seq}
}

// recordRevocation writes a revocation event, merged with any earlier event for the same target, and returns
// its sequence number. If a single token is already revoked for long enough, it returns the existing number.
func (s step) recordRevocation(e *state.Event) (seq uint64) {
	if e.GetIssuer() == "" && e.GetKind() != "token" && e.GetKind() != revokedAPIKey { // no ID-JAG comes from these
		s.outlastOutage(e) // nor does a token of outage mode
		s.revokeAtReceivers(e.GetTenant(), e.GetKind(), e.GetTarget())
	}
	s.outlastSwitchOver(e)
	return s.mergeRevocation(e)
}

// mergeRevocation is recordRevocation for an event that concerns no other tenant.
func (s step) mergeRevocation(e *state.Event) (seq uint64) {
	old := s.Revocation(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	if old.Seq == 0 {
		return s.PutRevocation(nil, e)
	}
	if e.GetKind() == "token" && e.GetIssuedBefore() == 0 && e.GetExpiresAt() <= old.ExpiresAt {
		return old.Seq
	}
	e.IssuedBefore = max(e.GetIssuedBefore(), old.IssuedBefore)
	e.ExpiresAt = max(e.GetExpiresAt(), old.ExpiresAt)
	return s.PutRevocation(&old, e)
}
