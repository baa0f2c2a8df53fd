package tokens

import "github.com/keyraft/keyraft/fsm/state"

// IsKnownExternalSubject reports whether a subject from an external issuer has received tokens, which
// tells it from a typo.
func IsKnownExternalSubject(v *state.View, tenant, subject string) (bool, error) {
	issuer, err := v.IssuerOfSubject(tenant, subject)
	return issuer != "", err
}
