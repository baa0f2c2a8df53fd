package keymanagers

import (
	"context"
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// Preparer gives an existing client further scopes, and its tokens further audiences. It changes nothing else, and what the client
// has already is no error. The scopes must exist at the server.
type Preparer interface {
	PrepareClient(ctx context.Context, c Client, scopes, audiences []string) error
}

// UpdatesScopes reports whether AddScopes works at the key manager m.
func (v Vendor) UpdatesScopes(m *state.KeyManager) bool {
	return v.AddsScopesByUpdate != nil && v.AddsScopesByUpdate(ConnectionOf(m))
}

// MayUpdateScopes reports whether AddScopesField would turn AddScopes on at m, and no administrator has decided about it.
func (v Vendor) MayUpdateScopes(m *state.KeyManager) bool {
	return v.AddsScopesByUpdate != nil && !v.UpdatesScopes(m) && SettingOf(m, AddScopesField) == nil
}

// AbilitiesAt returns Abilities, and those that depend on the settings of the key manager m.
func (v Vendor) AbilitiesAt(m *state.KeyManager) []string {
	all := v.Abilities()
	if m.GetName() == state.ResidentKeyManager { // its tokens are ours, so there is nobody to tell
		return append(all, "add_scopes", "add_audiences")
	}
	if v.UpdatesScopes(m) && !slices.Contains(all, "add_scopes") {
		all = append(all, "add_scopes")
	}
	return all
}

// Always is a Vendor.AddsScopesByUpdate that no setting changes.
func Always(Settings) bool { return true }

// AddScopes updates a client with further scopes. It starts from what the server has, so nothing that was removed there comes back.
// As with Connector.Update, the caller must store the answer's Management even after an error.
func AddScopes(ctx context.Context, connector Connector, c Client, scopes []string) (Client, error) {
	present, err := connector.Read(ctx, c)
	if err != nil {
		return present, err
	}
	want := c.WithAnswer(present)
	added := slices.DeleteFunc(slices.Clone(scopes), func(name string) bool { return slices.Contains(want.Scopes, name) })
	if len(added) == 0 {
		return present, nil
	}
	want.Scopes = slices.Concat(want.Scopes, added)
	answer, err := connector.Update(ctx, want)
	if answer.Management == nil {
		answer.Management = present.Management
	}
	return answer, err
}

// AddScopesField is the connection field that turns AddScopes on, for a vendor whose servers differ in that.
const AddScopesField = "add_scopes"

// TokenParametersField is the connection field with the parameters that a key's token requests need, written as a form.
const TokenParametersField = "token_parameters"

// RegistrationMembersField is the connection field with the members that every client is registered with, written as a JSON object.
const RegistrationMembersField = "registration_members"

// TokenParameters returns the parameters that an administrator has set for the token requests of m's keys.
func TokenParameters(m *state.KeyManager) url.Values {
	form, _ := url.ParseQuery(ConnectionOf(m).Get(TokenParametersField)) // its connector has checked it
	return form
}
