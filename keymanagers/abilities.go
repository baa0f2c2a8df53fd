package keymanagers

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// MayRegister reports whether a key manager of this type can create clients with this registration endpoint. The
// connector of a vendor knows its own addresses.
func MayRegister(kind, endpoint string) bool { return kind != GenericType || endpoint != "" }

// findIntrospectionUse returns the field of m that makes gateways ask the server about tokens, or "".
func findIntrospectionUse(m *state.KeyManager) string {
	switch {
	case len(m.GetTokenHandling()) > 0:
		return "token_handling"
	case m.GetIntrospect():
		return "self_validate_jwt"
	}
	return ""
}

// CanIntrospect reports whether a connector has a way to ask its server about a token.
func CanIntrospect(c Connector) bool {
	if at, ok := c.(interface{ IntrospectionURL() string }); ok && at.IntrospectionURL() == "" {
		return false
	}
	return Implements[Introspector](c)
}

// checkAbilities refuses the settings that ask for something which the connector cannot do. A disabled key manager
// may be incomplete.
func checkAbilities(m *state.KeyManager, c Connector) error {
	if standIn, ok := c.(StandIn); ok {
		c = standIn.StandsFor()
	}
	use := findIntrospectionUse(m)
	switch {
	case m.GetDisabled():
	case use != "" && !Implements[Introspector](c):
		return validation.Errorf(use, "this needs introspection, which the type %s does not have; let the server issue JWTs, and validate them here", m.GetType())
	case use != "" && !CanIntrospect(c):
		return validation.Errorf(use, "this needs introspection, so set endpoints.introspect too")
	case m.GetRegistration() && !MayRegister(m.GetType(), m.GetEndpoints().GetRegister()):
		return validation.Errorf("registration", "creating clients needs endpoints.register; set that, or turn registration off")
	}
	return nil
}
