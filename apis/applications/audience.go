package applications

import (
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

const (
	// fieldResources is the built-in key manager's setting that lists a client's audiences.
	fieldResources       = "resources"
	fieldDefaultAudience = "default_audience"
)

// checkResources validates the token audiences that a developer requests for an application's OAuth client at
// the built-in key manager. Each new audience must belong to an API that accepts this server's tokens and
// admits the application. Administrators are exempt.
func checkResources(
	v *state.View, dev *Developer, app *state.Application, m *state.KeyManager, present *state.ApplicationKey, in *KeyInput,
) error {
	resources := in.Settings[fieldResources]
	if dev.Admin || m.GetName() != match.Resident || len(resources) == 0 {
		return nil
	}
	client := v.Client(app.GetTenant(), present.GetConsumerKey())
	for _, audience := range resources {
		if oauth.HasAudience(client.GetResources(), audience) {
			continue
		}
		if err := checkAdmitted(v, app, "additional_properties."+fieldResources, audience); err != nil {
			return err
		}
	}
	return nil
}

// changesAudience reports whether settings name another API at the key manager than k does, or none.
func changesAudience(fields []keymanagers.Field, k *state.ApplicationKey, settings keymanagers.Settings) bool {
	present := clientOf("", k, &keySecrets{}).Settings
	return slices.ContainsFunc(fields, func(f keymanagers.Field) bool { return f.Audience && present.Get(f.Name) != settings.Get(f.Name) })
}

// checkAudienceFields is checkAddedScopes for the settings that name an API at another key manager.
func checkAudienceFields(
	v *state.View, dev *Developer, app *state.Application, m *state.KeyManager, fields []keymanagers.Field,
	present *state.ApplicationKey, in *KeyInput,
) error {
	if isAdminOf(dev, m) {
		return nil
	}
	var kept keymanagers.Settings
	addsScopes := len(subtract(in.Scopes, slices.Concat(present.GetScopes(), present.GetCheckedScopes()))) > 0
	if !addsScopes && !addsGrantType(in, present.GetGrantTypes()) { // the key's scopes count for its audience
		kept = clientOf("", present, &keySecrets{}).Settings
	}
	for _, f := range fields {
		audience := in.Settings.Get(f.Name)
		if !f.Audience || audience == "" || audience == kept.Get(f.Name) {
			continue
		}
		isOffered, err := isOfferedToKey(v, app, m, in.KeyType, audience)
		if err != nil {
			return err
		}
		if !isOffered {
			return errNotAdmitted("additional_properties."+f.Name, audience)
		}
	}
	return nil
}

// isOfferedToKey reports whether an API offers the audience at m, and admits the application's production keys or those of this type.
func isOfferedToKey(v *state.View, app *state.Application, m *state.KeyManager, keyType, audience string) (bool, error) {
	for _, isSandbox := range [...]bool{false, keyType == Sandbox} {
		holder, err := holderOf(v, app, policy.Key{Manager: managerID(m), IsSandbox: isSandbox})
		if err != nil {
			return false, err
		}
		if isOffered, err := holder.IsAudienceOffered(audience); isOffered || err != nil {
			return isOffered, err
		}
	}
	return false, nil
}

// checkAdmitted returns a *validation.FieldError unless the audience is an API's, and some key of the application can get it.
// The token endpoint decides again for each token.
func checkAdmitted(v *state.View, app *state.Application, field, audience string) error {
	for _, isSandbox := range [...]bool{false, true} {
		isOffered, err := policy.CallerOf(v, app.GetTenant(), app, isSandbox).CheckAudience(audience)
		if _, isRefused := errors.AsType[*policy.APIRefusal](err); !isRefused && (isOffered || err != nil) {
			return err
		}
	}
	return errNotAdmitted(field, audience)
}

func errNotAdmitted(field, audience string) error {
	return validation.Errorf(field, "%.200q is not the audience of an API that admits this application; subscribe to the API first", audience)
}

// checkMappedClients returns an error if a developer may not change app's default audience to audience. The
// change would affect any existing Keyraft client that was mapped to app. It then needs an
// administrator, unless one has allowed developers to manage that client.
func checkMappedClients(v *state.View, dev *Developer, app *state.Application, audience string) error {
	if dev.Admin || audience == app.GetDefaultAudience() {
		return nil
	}
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if slices.ContainsFunc(keys, func(k *state.ApplicationKey) bool {
		return k.GetKeyManager() == match.Resident && k.GetMapped() && !k.GetManaged()
	}) {
		return validation.Errorf(fieldDefaultAudience, "the application has a mapped client whose tokens would change; ask an administrator")
	}
	return err
}

// checkDefaultAudience validates a new default audience for the tokens of app. Unless the caller is an
// administrator, the audience must be one that the application may already request. A default thus grants no
// additional access.
func checkDefaultAudience(v *state.View, dev *Developer, app *state.Application, audience string) error {
	switch {
	case audience == "" || audience == app.GetDefaultAudience():
		return nil
	case !oauth.ValidAudience(audience):
		return validation.Errorf(fieldDefaultAudience, "one name or URI without fragment is needed, in printable ASCII without spaces or quotes")
	}
	if dev.Admin {
		return nil
	}
	return checkAdmitted(v, app, fieldDefaultAudience, audience)
}
