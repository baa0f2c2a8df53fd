package fsm

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// This file keeps tokens revoked that come to a key manager or a trusted issuer only after their revocation (ADR 33).

// revokeAnyIssuer ends the tokens of all servers that are not the tenant's key managers at present, up to issuedBefore (Unix
// seconds), or up to now if that is 0.
func (s step) revokeAnyIssuer(tenant string, issuedBefore int64) {
	scope, cutoff := outside.Local(tenant, outside.AnyIssuer), cmp.Or(issuedBefore, max(s.now/1000, 1))
	s.mergeRevocation(&state.Event{
		Tenant: scope.Tenant, Issuer: scope.Issuer, Kind: "keymanager", Target: outside.AllTokens,
		IssuedBefore: cutoff, ExpiresAt: state.KeptForGood,
	})
	s.stopAssertions(tenant, state.StopIssuerLink(outside.AnyIssuer), cutoff)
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
