package keymanagers

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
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

// CheckUnprivileged returns a *validation.FieldError if a client at the key manager m would have a scope or a setting
// that only m's administrators may choose.
func (v Vendor) CheckUnprivileged(m *state.KeyManager, scopes []string, settings Settings) error {
	connection := Settings{}
	for _, s := range m.GetConnection() {
		connection[s.GetName()] = s.GetValues()
	}
	for _, f := range v.Application {
		if f.Scopes {
			scopes = slices.Concat(scopes, settings[f.Name])
		}
	}
	for _, scope := range scopes {
		if v.IsPrivilegedScope != nil && v.IsPrivilegedScope(connection, scope) {
			return validation.Errorf("scopes", "%s is for clients that an administrator registers", scope)
		}
	}
	if v.PrivilegedField == nil {
		return nil
	}
	if name := v.PrivilegedField(connection, settings); name != "" {
		return validation.Errorf("additional_properties."+name, "only an administrator of the key manager may choose this value")
	}
	return nil
}
