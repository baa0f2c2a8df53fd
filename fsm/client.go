package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// putClient creates or replaces a client. It never changes who is an agent, and it never resumes an agent.
func (s step) putClient(c *command.PutClient) command.Result {
	next := c.GetClient()
	if next == nil || !fitsKey(next.GetTenant(), next.GetId()) {
		return reject(command.Invalid)
	}
	old := s.Client(next.GetTenant(), next.GetId())
	if old.GetAgent() == nil {
		next.Agent = nil
		return s.storeClient(c)
	}
	next.Agent = cloneOf(old.GetAgent())
	return s.putAgent(&command.PutAgent{Client: next, Expect: c.GetExpect()})
}

// storeClient creates or replaces a client. Disabling a client also revokes its tokens, so that gateways reject
// them.
func (s step) storeClient(c *command.PutClient) command.Result {
	next := c.GetClient()
	validKeys := validIDs(next.GetTenant(), next.GetId())
	validTimes := validTime(next.GetUnusedUntil()) &&
		validLifetimes(next.GetAccessTokenLifetime(), next.GetUserAccessTokenLifetime(), next.GetRefreshTokenLifetime())
	if !validKeys || !validTimes || len(next.GetSecrets()) > 2 {
		return reject(command.Invalid)
	}

	tenant := s.Tenant(next.GetTenant())
	if tenant == nil {
		return reject(command.NotFound)
	}
	old := s.Client(next.GetTenant(), next.GetId())
	switch {
	case c.GetExpect() == 0 && old != nil:
		return reject(command.Exists)
	case c.GetExpect() != 0 && old == nil:
		return reject(command.NotFound)
	case old != nil && old.GetGeneration() != c.GetExpect():
		return reject(command.Stale)
	case s.addsDanglingHop(old, next):
		return reject(command.Stale)
	case old.GetSharedBy() != "":
		return s.putCopy(tenant, old, next)
	}
	if old == nil && s.IsSubject(next.GetTenant(), next.GetId()) {
		return command.Result{Reject: command.Conflict}
	}

	next.Generation = s.index
	next.UpdatedAt = s.now
	next.CreatedAt = s.now
	next.SharedBy = "" // only the application controls sharing
	next.SharedWith = old.GetSharedWith()
	next.StaysNarrow = old.GetStaysNarrow() && !state.NarrowsKey(next.GetScopes())
	if old != nil {
		next.CreatedAt = old.GetCreatedAt()
		carryLease(old, next)
	}
	s.stampApproval(next)
	s.updateLifetimes(tenant, old, next)
	s.trackClientAlgs(tenant, old, next)
	s.PutClient(next)
	s.noteRegistration(old, next)
	if old == nil && isKeptInBin(next) && s.Counters().Level >= 3 {
		s.NoteReturnedClient(next.GetTenant(), next.GetId(), s.now/1000)
	}

	r := command.Result{Generation: s.index}
	if endsTokens(old, next) {
		r.Seq = s.revokeClient(tenant, next)
	}
	if next.GetApplication() != old.GetApplication() { // whatever ends a share finds the copies through the application
		r.Seq = max(r.Seq, s.shareClient(next, nil, nil))
	} else {
		r.Seq = max(r.Seq, s.syncCopies(old, next, nil))
	}
	return r
}

// endsTokens reports whether a change disables a client, or makes it public, so that a stolen refresh token would need no secret.
// So does the loss of the cluster's scope, since join tokens and restores end only by a revocation. old may be nil.
func endsTokens(old, next *state.Client) bool {
	if old == nil {
		return false
	}
	becomesPublic := next.GetAuthMethod() == "none" && old.GetAuthMethod() != "none"
	becomesDisabled := next.GetDisabled() && !old.GetDisabled()
	losesCluster := slices.Contains(old.GetScopes(), oauth.ScopeCluster) && !slices.Contains(next.GetScopes(), oauth.ScopeCluster)
	return losesCluster || becomesPublic || becomesDisabled
}

// updateLifetimes records in next how long the client's tokens can live, also those from earlier settings. old is
// the previous record, or nil.
func (s step) updateLifetimes(tenant *state.Tenant, old, next *state.Client) {
	next.UpdateLongestLifetime(tenant, old)
	next.LongestAccessLifetime = state.LongestAccessLifetime(tenant, old)
	next.LongestAccessLifetime = state.LongestAccessLifetime(tenant, next)
	next.LongestLifetime = max(next.GetLongestLifetime(), next.GetLongestAccessLifetime()) // it counts ID tokens
	next.UnmarkedUntil = old.GetUnmarkedUntil()
	if old != nil && !old.NeedsRolesForItself() && next.NeedsRolesForItself() {
		next.UnmarkedUntil = state.RevocationExpiry(s.now/1000, next.GetLongestAccessLifetime())
	}
}

// deleteClient removes a client and revokes its tokens.
func (s step) deleteClient(c *command.DeleteClient) command.Result {
	if !fitsKey(c.GetTenant(), c.GetId()) {
		return reject(command.Invalid)
	}
	old := s.Client(c.GetTenant(), c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	if c.GetExpect() != 0 && c.GetExpect() != old.GetGeneration() {
		return reject(command.Stale)
	}
	if old.GetSharedBy() != "" {
		return reject(command.Conflict)
	}
	s.dropDescendants(old)
	s.binClient(c, old)
	return command.Result{Seq: s.dropClient(old)}
}

// revokeClient revokes all tokens of c and returns the event's sequence number. The revocation lasts until
// the last possible token has expired, considering the tenant's current lifetimes.
func (s step) revokeClient(t *state.Tenant, c *state.Client) uint64 {
	return s.revokeClientBefore(t, c, 0)
}

// revokeClientBefore revokes the tokens of c issued up to issuedBefore (Unix seconds), or all its tokens if
// issuedBefore is 0. It returns the revocation's sequence number.
func (s step) revokeClientBefore(t *state.Tenant, c *state.Client, issuedBefore int64) uint64 {
	lifetime := state.LongestLifetime(t, c)
	return s.recordRevocation(&state.Event{
		Tenant: c.GetTenant(), Kind: "client", Target: c.GetId(), IssuedBefore: issuedBefore,
		ExpiresAt: state.RevocationExpiry(s.now/1000, lifetime),
	})
}
