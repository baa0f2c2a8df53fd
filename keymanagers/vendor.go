package keymanagers

import (
	"cmp"

	"github.com/keyraft/keyraft/sdk/verify"
)

// FurtherClaims lists the claims in which a vendor's tokens also name their client, subject and scopes.
type FurtherClaims = verify.FurtherClaims

// ClaimNames returns the names of the claims that hold the client ID and the scopes in the vendor's JWTs.
func (v Vendor) ClaimNames() (client, scopes string) {
	return cmp.Or(v.ConsumerKeyClaim, "azp"), cmp.Or(v.ScopesClaim, "scope")
}

// Abilities returns the API names of the optional features that the vendor's connector implements.
func (v Vendor) Abilities() []string {
	out := []string{}
	for _, ability := range [...]struct {
		name string
		has  bool
	}{
		{"rotate_secret", is[SecretRotator](v.Prototype)}, {"secrets", is[SecretKeeper](v.Prototype)},
		{"token", is[TokenIssuer](v.Prototype)}, {"introspect", is[Introspector](v.Prototype)}, {"revoke", is[TokenRevoker](v.Prototype)},
		{"scopes", is[ScopeRegistrar](v.Prototype)}, {"list", is[Lister](v.Prototype)}, {"probe", is[Prober](v.Prototype)},
	} {
		if ability.has {
			out = append(out, ability.name)
		}
	}
	return out
}

func is[T any](c Connector) bool {
	_, ok := c.(T)
	return ok
}
