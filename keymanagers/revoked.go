package keymanagers

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens/verify"
)

// IsRevoked reports whether a revocation covers a JWT of one of the tenant's external key managers. It reads the
// claims as a gateway does. It returns false if no key manager has the token's issuer.
func (r *Registry) IsRevoked(v *state.View, tenant string, claims *verify.Claims) bool {
	m, ok := v.KeyManagerOf(tenant, claims.Issuer)
	if !ok {
		return false
	}
	issuer, read := r.ReadTargets(m, claims)
	revoked := false
	verify.ForEachTarget(&read, func(kind, target string) bool {
		_, revoked = v.IsRevoked(m.GetTenant(), issuer, kind, target, 0, read.IssuedAt)
		return !revoked
	})
	return revoked
}

// ReadTargets applies the claim mappings of the key manager m to one of its JWTs, as a gateway does. It also
// returns the issuer under which revocations of that JWT are stored.
func (r *Registry) ReadTargets(m *state.KeyManager, claims *verify.Claims) (issuer string, read verify.Claims) {
	published := PublishedManager(m, nil, r.ClaimsOf)
	rules := published.BuildRules()
	read = *claims
	_, _ = rules.Claims.Apply(&read) // with a malformed claim, the token's ID and subject still count
	return rules.Match.RevocationIssuer(), read
}
