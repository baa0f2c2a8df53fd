package tokens

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/verify"
)

// LifetimeCache exports the cache of each tenant's longest token lifetime.
type LifetimeCache struct{ maxLifetimeCache }

// Longest returns the tenant's longest token lifetime in v.
func (l *LifetimeCache) Longest(v *state.View, tenant string) int64 { return l.forTenant(v, tenant) }

// Len returns the number of cached tenants.
func (l *LifetimeCache) Len() int { return l.seen.Len() }

// IsSignedHere reports whether the token of the default tenant needs no signature check.
func (s *SigningKeys) IsSignedHere(v *state.View, alg, token string) bool {
	set, _ := s.keySetOf(v, DefaultTenant)
	return s.isSignedHere(set, &verify.Header{Alg: alg}, token)
}
