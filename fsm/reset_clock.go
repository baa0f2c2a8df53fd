package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// resetClock sets the cluster time back (ADR 12). It returns Stale unless the cluster time is more than
// maxStep ahead, so that a second reset ends no further tokens.
//
// While the cluster time was ahead, revocations and used one-time values may have been deleted too early.
// The reset therefore ends everything that was issued before it.
func (s step) resetClock(c *command.ResetClock) command.Result {
	to := c.GetTo()
	cluster := s.Cluster()
	if cluster == nil || to <= 0 {
		return reject(command.Invalid)
	}
	if to >= s.now-maxStep {
		return reject(command.Stale)
	}

	s.SetClockBack(to)
	// Assertions and tickets from before this time are rejected, as they are after a restore.
	cluster = cloneOf(cluster)
	cluster.RestoredAt = to
	s.PutCluster(cluster)

	var r command.Result
	for _, t := range s.Tenants() {
		t = cloneOf(t)
		t.SessionsAfter = min(t.GetSessionsAfter(), to)
		t.IdleBefore = 0 // all sessions end anyway
		t.SessionsHead = s.sessionsHead(t.GetSessionsHead(), 0)
		s.PutTenant(t)

		// s.now is still the wrong time, so the revocations outlive tokens that are dated in the future.
		s.recordRevocation(&state.Event{
			Tenant: t.GetId(), Kind: state.MarkerKind, Target: state.StopAllMarker,
			IssuedBefore: to / 1000, ExpiresAt: state.RevocationExpiry(s.now/1000, state.MaxAssertionLifetime),
		})
		r.Seq = s.recordRevocation(&state.Event{
			Tenant: t.GetId(), Kind: "keymanager", Target: state.ResidentKeyManager,
			ExpiresAt: state.RevocationExpiry(s.now/1000, s.LongestTenantLifetime(t.GetId())),
		})

		s.startReview(t.GetId()) // API keys would outlast that revocation
		for _, token := range s.InitialAccessTokens(t.GetId()) {
			s.DeleteInitialAccessToken(t.GetId(), token.GetId())
		}
	}

	for _, t := range s.Tenants() {
		for _, m := range s.KeyManagers(t.GetId()) {
			if m.GetTenant() == t.GetId() && m.GetName() != state.ResidentKeyManager {
				s.revokeKeyManager(m, to/1000)
				r.Seq = s.Head()
			}
		}
	}

	s.redateSigningKeys(to)
	s.endExpiringAdminTokens()
	s.DeleteJoinTokens()
	s.RequireSnapshot() // a gateway remembers the cluster time of its last snapshot
	return r
}

// endExpiringAdminTokens deletes the admin tokens that have an expiry, because nothing tells which of them the wrong clock has set.
func (s step) endExpiringAdminTokens() {
	type entry struct {
		hash  [32]byte
		token *state.AdminToken
	}
	var expiring []entry
	s.AdminTokens(func(hash [32]byte, t *state.AdminToken) {
		if t.GetExpiresAt() != 0 {
			expiring = append(expiring, entry{hash, t})
		}
	})
	for _, e := range expiring {
		if e.token.GetTenant() == "" {
			s.DeleteAdminToken(e.hash)
			continue
		}
		s.DeleteTenantToken(e.token.GetTenant(), e.token.GetId())
	}
}

// redateSigningKeys moves the dates of signing keys back to now (Unix milliseconds). A key that is dated in
// the future would delay the next rotation. A next key keeps its period of publication.
func (s step) redateSigningKeys(now int64) {
	for _, old := range s.SigningKeys("") {
		ahead := max(old.GetCreatedAt()-now, 0)
		k := cloneOf(old)
		k.CreatedAt -= ahead
		k.SignsFrom = min(old.GetSignsFrom(), now)
		if k.GetStatus() == statusNext {
			k.SignsFrom = old.GetSignsFrom() - ahead
		}
		if k.GetKnownAt() != 0 {
			k.KnownAt -= ahead
		}
		if ahead > 0 || k.GetSignsFrom() != old.GetSignsFrom() {
			k.Generation = s.index
			s.PutSigningKey(k)
		}
	}
}
