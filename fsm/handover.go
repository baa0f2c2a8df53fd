package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// This file keeps tokens revoked that come to a key manager or a trusted issuer only after their revocation (ADR 33).

// revokeAnyIssuer ends all ID-JAGs, and the tokens of the servers that become the tenant's key managers later, up to issuedBefore (Unix
// seconds), or up to now if that is 0.
func (s step) revokeAnyIssuer(tenant string, issuedBefore int64) {
	scope, cutoff := outside.Local(tenant, outside.AnyIssuer), cmp.Or(issuedBefore, max(s.now/1000, 1))
	s.mergeRevocation(&state.Event{
		Tenant: scope.Tenant, Issuer: scope.Issuer, Kind: "keymanager", Target: outside.AllTokens,
		IssuedBefore: cutoff, ExpiresAt: state.KeptForGood,
	})
	s.stopAssertions(tenant, state.StopIDJAGLink(""), cutoff)
}

// stopAssertions refuses the assertions that link stands for, up to issuedBefore (Unix seconds), or up to now if that is 0.
func (s step) stopAssertions(tenant, link string, issuedBefore int64) {
	s.mergeRevocation(&state.Event{
		Tenant: tenant, Kind: state.LinkKind, Target: link,
		IssuedBefore: cmp.Or(issuedBefore, max(s.now/1000, 1)), ExpiresAt: state.RevocationExpiry(s.now/1000, state.MaxAssertionLifetime),
	})
}

// takesFurtherTokens reports whether next may get tokens that were not those of old, which may be nil.
func takesFurtherTokens(old, next *state.KeyManager) bool {
	gainsIssuer := len(without(next.RevocationIssuers(), old.RevocationIssuers())) > 0
	gainsTenants := next.GetGlobal() && !old.GetGlobal()
	return next.GetName() != state.ResidentKeyManager && cmp.Or(gainsIssuer, gainsTenants, hasOtherJWTRule(next, old))
}

// inheritRevocations gives m the revocations that are stored under an issuer which is not its own.
func (s step) inheritRevocations(m *state.KeyManager, from string) {
	owner, more := m.GetTenant(), m.TokenLifetime()
	for _, issuer := range m.RevocationIssuers() {
		if !m.GetGlobal() {
			s.copyRevocations(outside.Main(owner, false, issuer), more, outside.IssuerScopes(owner, from)...)
			continue
		}
		s.copyRevocations(outside.Main(owner, true, issuer), more, outside.Main(owner, true, from))
		for _, tenant := range s.tenantsSeeing(m) {
			s.copyRevocations(outside.Local(tenant, issuer), more, outside.TenantScopes(tenant, from)...)
		}
	}
}

// leaveRevocations stores the revocations that next has so far under its HandoverIssuers, unless old has done so for long enough.
func (s step) leaveRevocations(old, next *state.KeyManager) {
	issuers := next.HandoverIssuers()
	if !takesFurtherTokens(old, next) && next.TokenLifetime() <= old.TokenLifetime() {
		issuers = without(issuers, old.HandoverIssuers())
	}
	owner, own := next.GetTenant(), next.RevocationIssuers()[0]
	for _, issuer := range issuers {
		s.copyRevocations(outside.Main(owner, next.GetGlobal(), issuer), 0, outside.Main(owner, next.GetGlobal(), own))
		if owner != state.GlobalTenant {
			continue
		}
		for _, tenant := range s.tenantsSeeing(next) {
			s.copyRevocations(outside.Local(tenant, issuer), 0, outside.Local(tenant, own))
		}
	}
}

// stopLeftIssuers refuses the JWTs so far wherever they cease to belong to the key manager old, unless it has no revocations there.
// A trusted issuer cannot inherit those, as it does not know in which claims to look. old is nil for a creation, and next for a deletion.
func (s step) stopLeftIssuers(old, next *state.KeyManager) {
	if old.GetGlobal() && !next.GetGlobal() {
		next = nil
	}
	left := without(old.AllIssuers(), next.AllIssuers())
	if hasOtherJWTRule(old, next) {
		left = append(left, outside.AnyIssuer)
	}
	for _, issuer := range left {
		if old.GetGlobal() && s.HasRevocationsIn(outside.Main(old.GetTenant(), true, issuer)) {
			s.stopAssertions(state.GlobalTenant, state.StopGlobalIssuerLink(issuer), 0)
			continue
		}
		for _, tenant := range s.tenantsSeeing(old) {
			if slices.ContainsFunc(outside.Scopes(old.GetTenant(), old.GetGlobal(), tenant, old.RevocationIssuers()), s.HasRevocationsIn) {
				s.stopAssertions(tenant, state.StopIssuerLink(issuer), 0)
			}
		}
	}
}

// copyRevocations repeats the revocations of some scopes in another, for more seconds longer. Each scope keeps its own lifts.
func (s step) copyRevocations(to outside.Scope, more int64, from ...outside.Scope) {
	for _, scope := range from {
		events, err := s.RevocationsIn(scope)
		s.Fail(err)
		s.repeatRevocations(events, to, more)
	}
}

// tenantsSeeing returns the tenants in which m counts.
func (s step) tenantsSeeing(m *state.KeyManager) (tenants []string) {
	if !m.GetGlobal() {
		return []string{m.GetTenant()}
	}
	for _, t := range s.Tenants() {
		if t.GetDeletion() == nil {
			tenants = append(tenants, t.GetId())
		}
	}
	return tenants
}
