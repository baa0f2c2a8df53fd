package tokens

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// IsSignedHere reports whether the token of the default tenant needs no signature check.
func (s *SigningKeys) IsSignedHere(v *state.View, alg, token string) bool {
	set, _ := s.keySetOf(v, DefaultTenant)
	return s.isSignedHere(set, &verify.Header{Alg: alg}, token)
}

// KeepOwnFingerprints keeps the tokens of parallel tests from taking the slots of those that s signs.
func (s *SigningKeys) KeepOwnFingerprints() { s.issued = new(issuedTokens) }
