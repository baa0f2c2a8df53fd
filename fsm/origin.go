package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// This file ends the parts of an origin (state.Origin): sessions, consents, providers and other issuers. Each
// event lasts until the last token that can name its part has expired.

// revokeSession revokes the tokens that came from a session. It returns the sequence number, or 0 if no client
// got tokens in it.
func (s step) revokeSession(session *state.Session) uint64 {
	clients := s.ClientsOfSession(session.GetTenant(), session.GetId())
	if len(clients) == 0 {
		return 0
	}
	return s.recordRevocation(&state.Event{
		Tenant: session.GetTenant(), Kind: state.SessionKind, Target: session.GetId(), ExpiresAt: s.accessEnd(session.GetTenant(), clients...),
	})
}

// revokeConsent revokes the tokens that came from a consent, and returns the last sequence number. The client
// may have known the user by any of her subjects.
func (s step) revokeConsent(c *command.DeleteConsent) (seq uint64) {
	for _, subject := range s.subjectsOf(c.GetTenant(), c.GetUser()) {
		seq = s.recordRevocation(&state.Event{
			Tenant: c.GetTenant(), Kind: state.MarkerKind, Target: state.ConsentMarker(subject, c.GetClientId()),
			ExpiresAt: s.accessEnd(c.GetTenant(), c.GetClientId()),
		})
	}
	return seq
}

// accessEnd returns when a revocation of the clients' access tokens may be deleted, in Unix seconds. A token that
// another client got by exchange expires no later.
func (s step) accessEnd(tenant string, clients ...string) int64 {
	t := s.Tenant(tenant)
	var longest int64
	for _, id := range clients {
		c := s.Client(tenant, id)
		longest = max(longest, state.LongestAccessLifetime(t, c))
	}
	return state.RevocationExpiry(s.now/1000, longest)
}

// provider is an identity provider, a directory or a realm.
type provider interface {
	GetTenant() string
	GetId() string
	GetDisabled() bool
	GetGeneration() uint64
}

// hasEnded reports whether the identity source of the user's account, or the provider that she signs in with, is disabled or
// deleted. signedInWith may be "".
func (s step) hasEnded(user *state.User, signedInWith string) bool {
	return s.HasEnded(user.GetTenant(), &state.Origin{Store: s.IdentitySourceOf(user), Provider: signedInWith}, s.Head())
}

// providerReplaced returns the result of storing next in place of old, which may hold nil. It ends what came from
// old if next is disabled, or is another provider under the same name.
func (s step) providerReplaced(old, next provider) (r command.Result) {
	r.Generation = s.index
	wasEnabled := old.GetId() != "" && !old.GetDisabled()
	if wasEnabled && (old.GetId() != next.GetId() || next.GetDisabled()) {
		r.Seq = s.revokeProvider(old)
	}
	return r
}

// accessTokensEnd is accessEnd for all clients of the tenant.
func (s step) accessTokensEnd(tenant string) int64 {
	return state.RevocationExpiry(s.now/1000, s.LongestTenantAccessLifetime(tenant))
}

// deleteProvider is deleteRecord for a provider, and ends what came from it.
func deleteProvider[P provider](s step, tenant, name string, expect uint64,
	get func(tenant, name string) P, remove func(tenant, name string)) command.Result {
	if !fitsKey(tenant, name) {
		return reject(command.Invalid)
	}
	old := get(tenant, name)
	r := deleteRecord(tenant, name, expect, get, remove)
	if r.Reject == command.Accepted {
		r.Seq = s.revokeProvider(old)
	}
	return r
}

// revokeProvider ends everything that came from p, which is disabled or deleted by now: the tokens and sessions
// of its users, and their agents. They stay ended if p is enabled again or restored.
func (s step) revokeProvider(p provider) uint64 {
	tenant := p.GetTenant()
	s.stopOrphanedAgents(tenant)
	return s.revokeLogins(tenant, state.ProviderMarker(p.GetId()))
}

// revokeLogins revokes a marker for as long as any session or token can carry it, and returns the event number.
func (s step) revokeLogins(tenant, marker string) uint64 {
	t := s.Tenant(tenant)
	longest := max(s.LongestTenantLifetime(tenant), s.LongestTenantAccessLifetime(tenant), t.LongestSessionLifetime())
	return s.recordRevocation(&state.Event{
		Tenant: tenant, Kind: state.MarkerKind, Target: marker,
		ExpiresAt: state.RevocationExpiry(s.now/1000, max(longest, state.APIKeyRetention)),
	})
}

// stopOrphanedAgents stops the tenant's running agents whose owner may no longer have any.
func (s step) stopOrphanedAgents(tenant string) {
	ids := s.AgentIDs(tenant, "", "", math.MaxInt)
	for _, c := range s.Agents(tenant, ids) {
		isOrphan := !c.GetDisabled() && s.checkOwner(c) != command.Accepted
		if isOrphan || isPaused(c) && s.hasEnded(s.User(tenant, c.GetAgent().GetOwner()), "") {
			s.stopOne(c, state.StoppedForOwner)
		}
	}
}

// revokeTrustedIssuer revokes the tokens that were issued for the tokens of i, which is no longer trusted.
func (s step) revokeTrustedIssuer(i *state.TrustedIssuer) {
	end := state.RevocationExpiry(s.now/1000, cmp.Or(i.GetMaxLife(), state.DefaultAssertionLifetime))
	if i.GetUpdatedAt() != i.GetCreatedAt() { // before the last change, its tokens may have lived longer
		end = max(end, state.RevocationExpiry(i.GetUpdatedAt()/1000, state.MaxAssertionLifetime))
	}
	s.recordRevocation(&state.Event{Tenant: i.GetTenant(), Kind: state.MarkerKind, Target: state.IssuerMarker(i.RecordName()), ExpiresAt: end})
}

// revokeServiceProvider revokes the assertions of a SAML application, and the tokens that were issued for them,
// which expire no later.
func (s step) revokeServiceProvider(tenant, entity string) {
	end := state.RevocationExpiry(s.now/1000, state.DefaultAssertionLifetime)
	s.recordRevocation(&state.Event{Tenant: tenant, Kind: state.MarkerKind, Target: state.ServiceProviderMarker(entity), ExpiresAt: end})
}

// revokeMarker revokes marker in each of the tenants that has exchanged tokens of issuer. until is in Unix seconds. It
// returns the last sequence number, or 0.
func (s step) revokeMarker(tenants []string, issuer, marker string, until int64) (seq uint64) {
	until = min(until, state.RevocationExpiry(s.now/1000, state.MaxAssertionLifetime))
	for _, tenant := range tenants {
		if s.HasUsedIssuer(tenant, issuer) || s.HasTrustedIssuer(tenant, issuer) {
			seq = s.recordRevocation(&state.Event{Tenant: tenant, Kind: state.MarkerKind, Target: marker, ExpiresAt: until})
		}
	}
	return seq
}

// revokeIssuerMarker revokes the tenants' tokens that were exchanged from any token of issuer.
func (s step) revokeIssuerMarker(issuer string, tenants ...string) {
	s.revokeMarker(tenants, issuer, state.IssuerMarker(issuer), state.KeptForGood)
}

// revokeExchangedFrom is revokeIssuerMarker for an issuer of a key manager. It also covers the trusted issuers that have that
// iss under a name of their own.
func (s step) revokeExchangedFrom(issuer string, tenants ...string) {
	s.revokeIssuerMarker(issuer, tenants...)
	for _, tenant := range tenants {
		for _, record := range s.TrustedIssuersOf(tenant, issuer) {
			if record.RecordName() != issuer {
				s.revokeMarker([]string{tenant}, issuer, state.IssuerMarker(record.RecordName()), state.KeptForGood)
			}
		}
	}
}

// revokeGainedIssuers revokes the tokens that were exchanged from an issuer before a tenant knew it as one of the key
// manager next. They have no marker of a client or subject, so its revocations would miss them. old may be nil.
func (s step) revokeGainedIssuers(old, next *state.KeyManager) {
	for _, issuer := range without(next.AllIssuers(), old.AllIssuers()) {
		s.revokeExchangedFrom(issuer, s.tenantsSeeing(next)...)
	}
}

func (s step) trustedIssuersWithoutManager(tenant string) []*state.TrustedIssuer {
	return slices.DeleteFunc(s.TrustedIssuers(tenant), func(i *state.TrustedIssuer) bool {
		return s.KeyManagerOf(tenant, i.GetIssuer()) != nil
	})
}

// findsSameNames reports whether two records of a key manager find the same client and user in a token. What was exchanged
// from that token has the markers of these, so that their revocation ends it.
func findsSameNames(a, b *state.KeyManager) bool {
	return a.GetType() == b.GetType() && hasSameNamingClaims(a, b) && a.GetIntrospect() == b.GetIntrospect()
}

// revokeUntrustedIssuers revokes the tokens that were exchanged from the key manager old, if its new record next is disabled,
// no longer stands for their issuer, or finds other names in a token. next is nil for a deletion, and old for a creation.
func (s step) revokeUntrustedIssuers(old, next *state.KeyManager) {
	if old == nil || old.GetDisabled() && findsSameNames(old, next) {
		return
	}
	endsAll := next.GetDisabled() || !findsSameNames(old, next)
	for _, issuer := range old.AllIssuers() {
		if !endsAll && slices.Contains(next.AllIssuers(), issuer) {
			continue
		}
		s.revokeExchangedFrom(issuer, s.tenantsSeeing(old)...)
	}
}
