package federation

import (
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// Strength says in Keyraft's own values how somebody has signed in at a provider.
type Strength struct {
	ACR     string
	AMR     []string
	Factors []byte // see identity.MarkOf; without them, a login loses its second factor
}

// StrengthOf converts the acr and amr of a login at p. They count as a second factor only as its record maps them.
func StrengthOf(p *state.IdentityProvider, acr string, amr []string) Strength {
	marks := identity.ProviderMarks(p, func(claim, value string) bool {
		return claim == "acr" && value == acr || claim == "amr" && slices.Contains(amr, value)
	})
	if len(marks) == 0 {
		return Strength{ACR: identity.ACRPassword, AMR: []string{identity.AMRExternal}}
	}
	return Strength{identity.ACRFactors, []string{identity.AMRExternal, identity.AMRFactors}, marks}
}

// Strength is StrengthOf for this login.
func (a *ExternalLogin) Strength() Strength {
	acr := a.class
	if a.Provider.GetKind() == KindOIDC {
		acr = textOf(a.claims["acr"])
	}
	var amr []string
	if json.Unmarshal(a.claims["amr"], &amr) != nil {
		amr = []string{textOf(a.claims["amr"])}
	}
	return StrengthOf(a.Provider, acr, amr)
}

// MapsSecondFactor reports whether a login at p, which may be nil, can count as two factors.
func MapsSecondFactor(p *state.IdentityProvider) bool {
	return len(p.GetSecondFactorAcr())+len(p.GetSecondFactorAmr()) > 0
}
