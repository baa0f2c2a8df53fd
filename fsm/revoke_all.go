package fsm

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// maxSharedScan limits the search for the tenant that owns a revoked application. At most this many of the
// applications that other tenants share with the revoking tenant are examined.
const maxSharedScan = 10_000

// revokeAll records the revocation e and also revokes what belongs to its target. For a user, that is their
// sessions and their other subject identifiers. For a client, it is its copies in other tenants and the
// agents below it. For an application, it is the application's clients. For a whole tenant, it is the tenant's sessions.
// revokeAll returns the sequence number of e. It also deletes the API keys that e covers.
//
// Codes, refresh tokens and pending requests are not deleted. They are rejected when next used.
func (s step) revokeAll(e *state.Event) (seq uint64) {
	switch e.GetKind() {
	case "subject":
		s.revokeUser(e)
	case "client":
		if client := s.Client(e.GetTenant(), e.GetTarget()); client != nil {
			s.revokeCopies(client, e.GetIssuedBefore())
			s.revokeDescendants(client, e.GetIssuedBefore())
		}
	case "application":
		s.revokeApplicationClients(e)
	case "keymanager":
		if e.GetTarget() == outside.AllTokens {
			e.Target = state.ResidentKeyManager
			s.stopAssertions(e.GetTenant(), state.StopIDJAGMarker(""), e.GetIssuedBefore())
			s.endElsewhere(&state.Principal{Tenant: e.GetTenant(), Kind: e.GetKind(), ByAdmin: true}, e.GetIssuedBefore(), 0)
		}
		s.endTenantSessions(e)
	case revokedAPIKey:
		e.ExpiresAt = max(e.GetExpiresAt(), s.now/1000+state.APIKeyRetention)
	}
	s.outlastRestore(e)
	seq = s.recordRevocation(e)
	s.endAPIKeys(e)
	return seq
}

// revokeUser ends the sessions of the user whose sub is e.Target, and revokes the tokens issued under that
// user's other (pairwise) sub values. It refuses her ID-JAGs so far, also if she has no account.
func (s step) revokeUser(e *state.Event) {
	user := s.UserBySubject(e.GetTenant(), e.GetTarget())
	if user == nil {
		issuer := s.IssuerOfSubject(e.GetTenant(), e.GetTarget())
		if issuer != "" || len(s.TrustedIssuers(e.GetTenant())) > 0 { // she may not have presented one yet
			s.stopAssertions(e.GetTenant(), state.StopIDJAGMarker(e.GetTarget()), e.GetIssuedBefore())
			s.stopNames(e.GetTenant(), s.assertedNamesOf(e.GetTenant(), e.GetTarget()), state.AssertedName.StopIDJAGMarker, e.GetIssuedBefore())
		}
		return
	}
	for _, subject := range s.subjectsOf(e.GetTenant(), user.GetId()) {
		if subject == e.GetTarget() {
			continue
		}
		other := cloneOf(e)
		other.Target = subject
		s.recordRevocation(other)
	}
	s.endFormerTokensOf(user, e.GetIssuedBefore())
	s.stopMappedNames(user, state.AssertedName.StopIDJAGMarker, e.GetIssuedBefore())
	next := cloneOf(user)
	next.SessionsAfter = s.sessionsEnd(user.GetSessionsAfter(), e.GetIssuedBefore())
	next.SessionsHead = s.sessionsHead(user.GetSessionsHead(), e.GetIssuedBefore())
	next.Generation = s.index // forces refreshes and redemptions in progress to validate again
	s.PutUser(user, next)
}

// sessionsEnd returns a revocation's cutoff in Unix milliseconds: sessions created up to then are invalid.
// old is the previous cutoff. issuedBefore is in Unix seconds, or 0 to end all sessions. For 0, the result is
// at least old+1, because a session created just after the previous revocation is dated old+1.
func (s step) sessionsEnd(old, issuedBefore int64) int64 {
	if issuedBefore != 0 {
		return max(old, min(s.now, issuedBefore*1000+999))
	}
	return max(s.now, old+1)
}

// sessionsHead is sessionsEnd in event numbers. The caller must record the revocation afterwards. One that reaches
// only into the past leaves old as it is.
func (s step) sessionsHead(old uint64, issuedBefore int64) uint64 {
	if issuedBefore != 0 && issuedBefore < s.now/1000 {
		return old
	}
	return s.Head() + 1
}

// revokeCopies revokes a client's tokens in the other tenants that the client is shared with. It covers
// tokens issued up to issuedBefore (Unix seconds), or all tokens if that is 0.
func (s step) revokeCopies(client *state.Client, issuedBefore int64) {
	for _, id := range client.GetSharedWith() {
		shared := s.Client(id, client.GetId())
		if shared == nil || shared.GetSharedBy() != client.GetTenant() {
			continue
		}
		tenant := s.Tenant(id)
		s.revokeClientBefore(tenant, shared, issuedBefore)
	}
}

// revokeApplicationClients revokes the tokens of each OAuth client of the application with ID e.Target. It
// revokes by client because some tokens do not name their application. If e's tenant only shares another
// tenant's application, tokens in the owning tenant stay valid.
func (s step) revokeApplicationClients(e *state.Event) {
	owner := s.ownerOfApplication(e.GetTenant(), e.GetTarget())
	if owner == "" {
		return
	}
	keys := s.ApplicationKeys(owner, e.GetTarget())
	s.revokeKeys(state.PrincipalOf(e.GetTenant(), keys), e.GetIssuedBefore())
}

// revokeKeys revokes the tokens of p's keys at every key manager, up to issuedBefore (Unix seconds) unless that is 0.
func (s step) revokeKeys(p *state.Principal, issuedBefore int64) {
	tenant := s.Tenant(p.Tenant)
	for _, k := range p.Keys {
		_, isUsed := s.residentClient(k)
		if client := s.Client(p.Tenant, k.GetConsumerKey()); client != nil && isUsed { // the original, or its copy
			s.revokeClientBefore(tenant, client, issuedBefore)
			s.revokeCopies(client, issuedBefore)
		}
	}
	s.endElsewhere(p, issuedBefore, 0)
}

// ownerOfApplication returns the tenant that owns application id: the given tenant, or a tenant that shares
// the application with it. It returns "" if there is none.
func (s step) ownerOfApplication(tenant, id string) string {
	if s.Application(tenant, id) != nil {
		return tenant
	}
	for _, share := range s.SharedWith(tenant, maxSharedScan) {
		if share.ID == id {
			return share.Owner
		}
	}
	return ""
}

// endTenantSessions ends a tenant's login sessions if e revokes all of the tenant's Keyraft-issued tokens.
func (s step) endTenantSessions(e *state.Event) {
	tenant := s.Tenant(e.GetTenant())
	if tenant == nil || e.GetTarget() != state.ResidentKeyManager {
		return
	}
	next := cloneOf(tenant)
	next.SessionsAfter = s.sessionsEnd(tenant.GetSessionsAfter(), e.GetIssuedBefore())
	next.SessionsHead = s.sessionsHead(tenant.GetSessionsHead(), e.GetIssuedBefore())
	s.PutTenant(next)
}

// revokeDeletedApplication revokes the tokens of the clients that were only mapped to an application that an administrator
// deletes. It returns the last revocation's event number, or 0 if none.
func (s step) revokeDeletedApplication(a *state.Application, keys []*state.ApplicationKey) (seq uint64) {
	tenant := s.Tenant(a.GetTenant())
	var lifetime int64
	for _, k := range keys {
		if client, ok := s.residentClient(k); ok && k.GetMapped() {
			lifetime = max(lifetime, state.LongestLifetime(tenant, client))
			s.revokeClient(tenant, client) // its tokens from before it was mapped do not name the application
		}
	}
	if lifetime == 0 {
		return 0
	}
	return s.recordRevocation(&state.Event{
		Tenant: a.GetTenant(), Kind: "application", Target: a.GetId(), ExpiresAt: state.RevocationExpiry(s.now/1000, lifetime),
	})
}

// tokensEnd returns when all tokens that the tenant has issued so far will have expired, in Unix seconds.
func (s step) tokensEnd(tenant string) int64 {
	return min(s.now/1000+s.LongestTenantLifetime(tenant), maxClock/1000)
}
