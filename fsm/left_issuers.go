package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// This file refuses the earlier assertions of an issuer that a key manager or a tenant gives up, since a trusted issuer would take
// them without knowing their revocations (ADR 33).

// stopAssertions refuses the assertions that marker stands for, up to issuedBefore (Unix seconds), or up to now if that is 0.
func (s step) stopAssertions(tenant, marker string, issuedBefore int64) {
	s.mergeRevocation(&state.Event{
		Tenant: tenant, Kind: state.MarkerKind, Target: marker,
		IssuedBefore: cmp.Or(issuedBefore, max(s.now/1000, 1)), ExpiresAt: state.RevocationExpiry(s.now/1000, state.MaxAssertionLifetime),
	})
}

// stopLeftIssuers refuses the JWTs so far of the issuers that the key manager old gives up. old is nil for a creation, and next for
// a deletion.
func (s step) stopLeftIssuers(old, next *state.KeyManager) {
	for _, issuer := range without(old.AllIssuers(), next.AllIssuers()) {
		marker := state.StopIssuerMarker(issuer)
		if old.GetGlobal() {
			marker = state.StopGlobalIssuerMarker(issuer)
		}
		s.stopAssertions(old.GetTenant(), marker, 0)
	}
}

// stopLeftAddresses refuses what a tenant has signed at the addresses that it gives up. Other tenants that trust them would take
// it for an outside issuer's, and miss its revocations. next is nil if the tenant is gone.
func (s step) stopLeftAddresses(old, next *state.Tenant) {
	cutoff := s.now/1000 + state.RevocationGrace // nodes learn of it a little later
	if next == nil {
		s.stopAssertions(state.GlobalTenant, state.StopTenantMarker(old.GetId()), cutoff)
	}
	for _, host := range without(old.GetHosts(), next.GetHosts()) {
		s.stopAssertions(state.GlobalTenant, state.StopHostMarker(host), cutoff)
	}
	cluster := s.Cluster()
	if left := without(cluster.IssuersOf(old), cluster.IssuersOf(next)); old != nil && len(left) > 0 {
		s.disableTrustIn(left)
	}
}

// disableTrustIn disables all trusted issuers and identity providers at these issuers, which may pass to somebody else.
func (s step) disableTrustIn(issuers []string) {
	left := func(trusted string) bool { // a SAML entity ID lies below the issuer
		return slices.ContainsFunc(issuers, func(issuer string) bool {
			return strings.HasPrefix(trusted+"/", strings.TrimSuffix(issuer, oauth.TokenIssuer)+"/")
		})
	}

	var changes []command.Command
	for _, t := range s.Tenants() {
		if t.GetDeletion() != nil {
			continue
		}
		for _, i := range s.TrustedIssuers(t.GetId()) {
			if !i.GetDisabled() && left(i.GetIssuer()) {
				i = cloneOf(i)
				i.Disabled = true
				changes = append(changes, &command.PutTrustedIssuer{Issuer: i, Expect: i.GetGeneration()})
			}
		}
		for _, p := range s.IdentityProviders(t.GetId()) {
			if !p.GetDisabled() && left(p.GetIssuer()) {
				p = cloneOf(p)
				p.Disabled = true
				changes = append(changes, &command.PutIdentityProvider{Provider: p, Expect: p.GetGeneration()})
			}
		}
	}

	for _, c := range changes {
		s.runSteps(c)
	}
}
