package identity

import "github.com/keyraft/keyraft/fsm/state"

// ProviderMarks returns the marks of those values in a provider's second_factor_acr and second_factor_amr for which keep is true. claim
// is "acr" or "amr". So a login loses its second factor when the record no longer has the value by which it has passed.
func ProviderMarks(p *state.IdentityProvider, keep func(claim, value string) bool) (marks []byte) {
	add := func(claim string, values []string) {
		for _, value := range values {
			if keep(claim, value) {
				marks = append(marks, providerMark(p, claim, value)...)
			}
		}
	}
	add("acr", p.GetSecondFactorAcr())
	add("amr", p.GetSecondFactorAmr())
	return marks
}

func providerMark(p *state.IdentityProvider, claim, value string) []byte {
	return MarkOf(claim + " at " + p.GetId() + " " + value) // no credential's ID has a space
}
