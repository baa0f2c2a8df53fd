package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// revokeExternal records e, a revocation of another issuer's tokens. It also revokes the tokens that were
// exchanged from them. It returns the highest sequence number.
func (s step) revokeExternal(e *state.Event) (seq uint64, err error) {
	switch e.GetKind() {
	case "token", "client", "subject":
		// An exchanged token is newer than its source, so issued_before cannot apply to it.
		m, _ := s.KeyManagerOf(e.GetTenant(), e.GetIssuer())
		link := state.SourceLink(e.GetIssuer(), e.GetKind(), e.GetTarget())
		if seq, err = s.revokeLink(s.tenantsUsing(m, e.GetTenant()), e.GetIssuer(), link, e.GetExpiresAt()); err != nil {
			return 0, err
		}
	}
	return max(seq, s.recordRevocation(e)), nil
}

// tenantsUsing returns the tenants that a change of the key manager m affects, if tenant makes that change. m
// may be nil.
func (s step) tenantsUsing(m *state.KeyManager, tenant string) []string {
	if !m.GetGlobal() || m.GetTenant() != tenant {
		return []string{tenant}
	}
	var all []string
	for _, t := range s.Tenants() {
		// The check in memory saves three disk reads for each tenant that cannot exchange such tokens.
		trusted := slices.ContainsFunc(m.AllIssuers(), func(issuer string) bool {
			_, ok := s.TrustedIssuer(t.GetId(), issuer)
			return ok
		})
		if t.GetDeletion() == nil && (m.AllowsExchange() || trusted) {
			all = append(all, t.GetId())
		}
	}
	return all
}

// revokeLink revokes link in each of the tenants that has tokens linked to issuer. until is in Unix seconds. It
// returns the last sequence number, or 0.
func (s step) revokeLink(tenants []string, issuer, link string, until int64) (seq uint64, err error) {
	for _, tenant := range tenants {
		linked, err := s.HasLinkedIssuer(tenant, issuer)
		if err != nil {
			return 0, err
		}
		if linked {
			seq = s.recordRevocation(&state.Event{Tenant: tenant, Kind: state.LinkKind, Target: link, ExpiresAt: until})
		}
	}
	return seq, nil
}

// revokeIssuerLink revokes the tenants' tokens that were exchanged from any token of issuer.
func (s step) revokeIssuerLink(issuer string, tenants ...string) error {
	_, err := s.revokeLink(tenants, issuer, state.IssuerLink(issuer), s.now/1000+foreignTokenLifetime)
	return err
}

// revokeUntrustedIssuers revokes the tokens that were exchanged from the key manager old, as far as its new
// record next no longer allows that exchange. next is nil for a deletion, and old is nil for a creation.
func (s step) revokeUntrustedIssuers(old, next *state.KeyManager) error {
	if old == nil || old.GetDisabled() {
		return nil
	}
	ended := next == nil || next.GetDisabled() || old.AllowsExchange() && !next.AllowsExchange() || old.GetGlobal() && !next.GetGlobal()
	for _, issuer := range old.AllIssuers() {
		if !ended && slices.Contains(next.AllIssuers(), issuer) {
			continue
		}
		if err := s.revokeIssuerLink(issuer, s.tenantsUsing(old, old.GetTenant())...); err != nil {
			return err
		}
	}
	return nil
}
