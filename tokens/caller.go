package tokens

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// AsCaller describes the token so that the state machine can tell whether it has been revoked; see IsRevoked.
func (s *Subject) AsCaller() *state.CallerToken {
	t := &state.CallerToken{Tenant: s.Tenant, Head: s.Claims.Head, IssuedAt: s.Claims.IssuedAt}
	verify.ForEachTarget(s.Claims, func(kind, target string) bool {
		if kind == verify.KindKeyManager {
			target = ResidentKeyManager
		}
		t.Targets = append(t.Targets, kind+":"+target)
		return true
	})
	return t
}
