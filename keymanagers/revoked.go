package keymanagers

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
)

// IsRevoked reports whether a revocation covers a JWT of one of the tenant's external key managers. It reads the
// claims as a gateway does. It returns false if no key manager has the token's issuer.
func (r *Registry) IsRevoked(v *state.View, tenant string, claims *verify.Claims) bool {
	m, ok := v.KeyManagerOf(tenant, claims.Issuer)
	if !ok {
		return false
	}
	published := PublishedManager(m, nil, nil)
	_, read := r.ReadTargets(m, claims)
	kind, _ := FindRevocation(v, published.BuildRules().Match, &read)
	return kind != ""
}

// FindRevocation returns the kind and event number of a revocation that covers a token of the external key manager
// m, or "" and 0. m's claim mapping must have read the claims.
func FindRevocation(v *state.View, m *match.Manager, claims *verify.Claims) (kind string, seq uint64) {
	issuers := m.RevocationIssuers()
	verify.ForEachTarget(claims, func(k, target string) bool {
		for _, issuer := range issuers {
			at, hit := v.IsRevoked(m.Tenant, issuer, k, target, 0, claims.IssuedAt)
			if k == verify.KindClient && target == verify.UnknownClient {
				at, hit = v.IsAnyRevoked(m.Tenant, issuer, k, claims.IssuedAt)
			}
			if hit {
				kind, seq = k, at
				return false
			}
		}
		return true
	})
	return kind, seq
}

// ReadTargets applies the claim mappings of the key manager m to one of its JWTs, as a gateway does. It also
// returns the issuer under which revocations of that JWT are stored.
func (r *Registry) ReadTargets(m *state.KeyManager, claims *verify.Claims) (issuer string, read verify.Claims) {
	published := PublishedManager(m, nil, r.ClaimsOf)
	rules := published.BuildRules()
	read = *claims
	_, _ = rules.Claims.Apply(&read) // with a malformed claim, the token's other names still count
	return rules.Match.RevocationIssuer(), read
}
