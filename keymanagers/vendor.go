package keymanagers

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// Abilities returns the API names of the optional features that the vendor's connector implements.
func (v Vendor) Abilities() []string {
	out := []string{}
	for _, ability := range [...]struct {
		name string
		has  bool
	}{
		{"rotate_secret", Implements[SecretRotator](v.Prototype)}, {"secrets", Implements[SecretKeeper](v.Prototype)},
		{"token", Implements[TokenIssuer](v.Prototype)}, {"introspect", Implements[Introspector](v.Prototype)},
		{"revoke", Implements[TokenRevoker](v.Prototype)}, {"scopes", Implements[ScopeRegistrar](v.Prototype)},
		{"list", Implements[Lister](v.Prototype)}, {"probe", Implements[Prober](v.Prototype)},
		{"add_scopes", Implements[Preparer](v.Prototype) || v.AddsScopesByUpdate != nil && v.AddsScopesByUpdate(nil)},
		{"add_audiences", Implements[Preparer](v.Prototype)},
	} {
		if ability.has {
			out = append(out, ability.name)
		}
	}
	return out
}

// Implements reports whether a connector has the optional interface T.
func Implements[T any](c Connector) bool {
	_, ok := c.(T)
	return ok
}

// ConnectionOf returns the settings of m's connection, without secrets.
func ConnectionOf(m *state.KeyManager) Settings {
	connection := Settings{}
	for _, s := range m.GetConnection() {
		connection[s.GetName()] = s.GetValues()
	}
	return connection
}

// CheckOpenToDevelopers returns a *validation.FieldError if only m's administrators may use keys at m.
func (v Vendor) CheckOpenToDevelopers(m *state.KeyManager) error {
	if v.CheckForDevelopers == nil {
		return nil
	}
	return v.CheckForDevelopers(ConnectionOf(m), m.GetEndpoints().GetRegister())
}

// DefaultSignalsScope lets a client manage a server's Shared Signals streams, and read their events about all users.
const DefaultSignalsScope = "ssf.read ssf.manage"

// CheckUnprivileged returns a *validation.FieldError if a client at the key manager m would have a scope or a setting
// that only m's administrators may choose.
func (v Vendor) CheckUnprivileged(m *state.KeyManager, scopes []string, settings Settings) error {
	connection := ConnectionOf(m)
	for _, f := range v.Application {
		if f.Scopes {
			scopes = slices.Concat(scopes, settings[f.Name])
		}
	}
	for _, scope := range scopes {
		managesSignals := slices.Contains(strings.Fields(DefaultSignalsScope+" "+m.GetSignals().GetScope()), scope)
		if managesSignals || v.IsPrivilegedScope != nil && v.IsPrivilegedScope(connection, scope) {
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

// CheckNotOwnClient returns a *validation.FieldError for field if id is a client with which Keyraft itself calls m.
// Such a client has power over the server, and Keyraft's certificate may vouch for it whatever secret is sent. Every
// connector names it in a setting that ends with client_id.
func CheckNotOwnClient(m *state.KeyManager, field, id string) error {
	own := []string{m.GetSignals().GetClientId()}
	for _, s := range m.GetConnection() {
		if strings.HasSuffix(s.GetName(), "client_id") {
			own = append(own, s.GetValues()...)
		}
	}

	same := func(other string) bool { return strings.EqualFold(other, strings.TrimSpace(id)) } // as some databases compare
	if id != "" && slices.ContainsFunc(own, same) {
		return validation.Errorf(field, "this is Keyraft's own client at the key manager; use another one")
	}
	return nil
}
