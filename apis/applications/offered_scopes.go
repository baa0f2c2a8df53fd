package applications

import (
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens"
)

// checkOffered returns a *validation.FieldError unless some record offers each registered scope to the developer (ADR 25).
// Scopes that roles protect are left to checkScopes and the token endpoint. Administrators may give any scope.
func checkOffered(v *state.View, dev *Developer, app *state.Application, manager uint64, isSandbox bool, scopes []string) error {
	if dev.Admin {
		return nil
	}
	tenant, _ := v.Tenant(dev.Tenant)
	var missing []string
	for _, name := range scopes {
		switch scope, isRegistered := v.Scope(dev.Tenant, name); {
		case scope.GetAssignedOnly():
			return errAssignedOnly(name)
		case !isRegistered, v.RolesProtect(dev.Tenant, name), isAboutUser(scope):
		case slices.ContainsFunc(scope.GetRoles(), func(role string) bool { return slices.Contains(dev.Roles, role) }):
		case !slices.Contains(tenant.GetSettings().GetRegistration().GetScopes(), name):
			missing = append(missing, name)
		}
	}
	const page = 1000
	for after := ""; len(missing) > 0; {
		apis, err := v.ListAPIs(dev.Tenant, after, page)
		if err != nil {
			return err
		}
		if len(apis) == 0 {
			return validation.Errorf("scopes", "no API that admits this application uses the scope %s; subscribe to one first", missing[0])
		}
		for _, api := range apis {
			after = api.GetName()
			named := api.AllScopes()
			isManager := func(ref *state.KeyManagerRef) bool { return ref.GetId() == manager }
			takesKey := api.GetEveryKeyManager() || slices.ContainsFunc(api.GetKeyManagers(), isManager)
			if api.GetDisabled() || !takesKey || len(subtract(missing, named)) == len(missing) {
				continue
			}
			// A sandbox key may have what the application may have in production.
			err := policy.CallerOf(v, dev.Tenant, app, isSandbox && api.GetSandbox()).CheckAPI(api.GetName(), api.Rule())
			if _, isRefused := errors.AsType[*policy.APIRefusal](err); !isRefused {
				if err != nil {
					return err
				}
				missing = slices.DeleteFunc(missing, func(name string) bool { return slices.Contains(named, name) })
			}
		}
	}
	return nil
}

func errAssignedOnly(scope string) error {
	return validation.Errorf("scopes", "%s is for clients that an administrator registers", scope)
}

// isAboutUser reports whether a scope releases a user's data, about which that user decides.
func isAboutUser(scope *state.Scope) bool {
	givesMore := len(scope.GetIncludes())+len(scope.GetClaimRules())+len(scope.GetAudiences()) > 0
	return oauth.IsStandardScope(scope.GetName()) || len(scope.GetClaims()) > 0 && !givesMore
}

// checkAddedScopes is checkOffered for the scopes that a request adds to a key. What an administrator gave the key
// stays, unless the developer adds a grant type by which to get it.
func checkAddedScopes(v *state.View, dev *Developer, app *state.Application, m *state.KeyManager, in *KeyInput) error {
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if err != nil {
		return err
	}
	added := in.Scopes
	if i := keyOf(keys, m, in.KeyType); i >= 0 {
		grants, scopes := keys[i].GetGrantTypes(), keys[i].GetCheckedScopes()
		if keys[i].GetMapped() && len(scopes) == 0 {
			scopes = keys[i].GetScopes()
		}
		if managerID(m) == 0 { // an administrator may have changed the client since
			client, _ := v.Client(app.GetTenant(), keys[i].GetConsumerKey())
			grants, scopes = client.GetGrantTypes(), client.GetScopes()
		}
		if len(in.GrantTypes) > 0 && len(subtract(in.GrantTypes, grants)) == 0 {
			added = subtract(added, scopes)
		}
	}
	tenant, _ := v.Tenant(dev.Tenant)
	for _, name := range added {
		if !dev.Admin && managerID(m) == 0 && !v.KnowsScope(tenant, name) { // the key would get it once it is registered
			return validation.Errorf("scopes", "no API that admits this application uses the scope %s; subscribe to one first", name)
		}
	}
	return checkOffered(v, dev, app, managerID(m), in.KeyType == Sandbox, added)
}

func subtract(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(others, item) })
}

// checkTestScopes refuses to ask another key manager for a scope that gateways would not count.
func checkTestScopes(v *state.View, k *state.ApplicationKey, scopes []string) error {
	row, err := v.Subscriber(state.ClientRef{Tenant: k.GetTenant(), KeyManager: k.GetKeyManagerId(), ID: k.GetConsumerKey()})
	limits := tokens.PublishedSubscriber(row)
	if i := slices.IndexFunc(scopes, func(scope string) bool { return !limits.Allows(scope, false) }); i >= 0 {
		return validation.Errorf("scopes", "the key may not have the scope %.100s; add it to the key, or ask for a role that it needs", scopes[i])
	}
	return err
}
