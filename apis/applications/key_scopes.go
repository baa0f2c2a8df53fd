package applications

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// holderOf returns the holder for a key of app, about which package policy decides. key needs no Application and no Owner.
func holderOf(v *state.View, app *state.Application, key policy.Key) (*policy.Holder, error) {
	tenant := v.Tenant(app.GetTenant())
	owner, err := v.User(app.GetTenant(), app.GetOwner())
	key.Application = app
	key.Owner = owner
	return new(policy.ForKey(v, tenant, key)), err
}

// checkChoice returns a *validation.FieldError unless the developer may name each scope in a key. Administrators may name any.
func checkChoice(v *state.View, dev *Developer, app *state.Application, manager uint64, isSandbox bool, scopes []string) error {
	if dev.Admin {
		return nil
	}

	holder, err := holderOf(v, app, policy.Key{Manager: manager, IsSandbox: isSandbox})
	if err != nil {
		return err
	}
	for _, name := range scopes {
		if err := explainDenial(holder.CheckChoice(name), name, manager); err != nil {
			return err
		}
	}
	return nil
}

// checkRoles returns a *validation.FieldError if a key that acts for itself names a scope for which it would lack a role.
func checkRoles(v *state.View, dev *Developer, app *state.Application, in *KeyInput) error {
	// Only a key that an administrator sets up has roles in an application without an owner.
	key := policy.Key{Scopes: in.Scopes, IsApproved: dev.Admin || app.GetOwner() != "", ForUsers: isOnlyForUsers(in.GrantTypes)}
	key.IsSandbox = in.KeyType == Sandbox
	holder, err := holderOf(v, app, key)
	if err != nil {
		return err
	}

	for _, name := range in.Scopes {
		if !errors.Is(holder.CheckScope(name), policy.ErrNeedsRole) {
			continue
		}
		if app.GetOwner() == "" {
			return validation.Errorf("scopes", "%.100s requires a role, and the application has no owner whose roles could count; "+
				"ask an administrator to give it one, or to set this key up", name)
		}
		return explainDenial(policy.ErrNeedsRole, name, 0)
	}
	return nil
}

// explainDenial turns a policy.Denial of a scope at a key manager into a *validation.FieldError, and returns other errors as they are.
func explainDenial(err error, scope string, manager uint64) error {
	const notSubscribed = "no subscription of this application gives the scope %.100s; ask for it at its API"
	switch {
	case errors.Is(err, policy.ErrNeedsApproval):
		return validation.Errorf("scopes", "%.100s is for clients that an administrator registers, or whose subscription names it", scope)
	case errors.Is(err, policy.ErrNeedsRole):
		return validation.Errorf("scopes", "%.100s requires a role of the application's owner, because the key would get it without a user; "+
			"remove the scope or client_credentials, or ask an administrator for the role", scope)
	case errors.Is(err, policy.ErrNotSubscribed) && manager != 0:
		return validation.Errorf("scopes", notSubscribed+", or ask an administrator to confirm that API for this key manager", scope)
	case errors.Is(err, policy.ErrNotSubscribed):
		return validation.Errorf("scopes", notSubscribed, scope)
	}
	return err
}

// checkAddedScopes is checkChoice for the scopes that a request adds to a key. What an administrator gave the key
// stays, unless the developer adds a grant type by which to get it, or it opens Keyraft's own APIs.
func checkAddedScopes(
	v *state.View, dev *Developer, app *state.Application, m *state.KeyManager, present *state.ApplicationKey, in *KeyInput,
) error {
	added, grants, scopes := in.Scopes, present.GetGrantTypes(), listNamedScopes(present)
	if managerID(m) == 0 { // an administrator may have changed the client since
		client := v.Client(app.GetTenant(), present.GetConsumerKey())
		grants, scopes = client.GetGrantTypes(), client.GetScopes()
	}
	if !addsGrantType(in, grants) {
		added = subtract(added, slices.DeleteFunc(slices.Clone(scopes), func(name string) bool { return opensKeyraft(v, dev.Tenant, name) }))
	}
	return checkChoice(v, dev, app, managerID(m), in.KeyType == Sandbox, added)
}

// opensKeyraft reports whether a scope is, or includes, one of Keyraft's own APIs.
func opensKeyraft(v *state.View, tenant, scope string) bool {
	own := func(name string) bool { return strings.HasPrefix(name, oauth.OwnScopes) }
	return slices.ContainsFunc(v.WithIncluded(tenant, []string{scope}), own)
}

// listNamedScopes returns the scopes that somebody has asked for on k's behalf, or that its client had when it was mapped.
func listNamedScopes(k *state.ApplicationKey) []string {
	if k.GetMapped() && len(k.GetCheckedScopes()) == 0 {
		return k.GetScopes()
	}
	return k.GetCheckedScopes()
}

// listUnaskedScopes returns the scopes that another key manager has added to k by itself, and that mean nothing here. The key shows
// them, so a request that repeats them does not ask for them.
func listUnaskedScopes(v *state.View, dev *Developer, app *state.Application, k *state.ApplicationKey) []string {
	return slices.DeleteFunc(subtract(k.GetScopes(), listNamedScopes(k)), func(name string) bool {
		return v.Scope(dev.Tenant, name) != nil ||
			checkChoice(v, dev, app, k.GetKeyManagerId(), k.GetKeyType() == Sandbox, []string{name}) == nil
	})
}

// addsGrantType reports whether a request may give a key a grant type beyond its present ones. With none, the server chooses.
func addsGrantType(in *KeyInput, present []string) bool {
	return len(in.GrantTypes) == 0 || len(subtract(in.GrantTypes, present)) > 0
}

func subtract(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(others, item) })
}

// checkTestScopes refuses to ask another key manager for a scope that gateways would not count.
func checkTestScopes(v *state.View, k *state.ApplicationKey, scopes []string) error {
	row, err := v.Subscriber(state.ClientRef{Tenant: k.GetTenant(), KeyManager: k.GetKeyManagerId(), ID: k.GetConsumerKey()})
	limits := gatewayform.Subscriber(row)
	if i := slices.IndexFunc(scopes, func(scope string) bool { return !limits.Allows(scope, false) }); i >= 0 {
		return validation.Errorf("scopes", "the key may not have the scope %.100s; add it to the key, or ask for a role that it needs", scopes[i])
	}
	return err
}
