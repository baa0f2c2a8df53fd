package applications

import (
	"cmp"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// MissingScope says why the holder of an active subscription cannot get one of its scopes.
type MissingScope struct {
	Scope  string `json:"scope"`
	Reason string `json:"reason"` // needs_role, not_registered or not_allowed
	Detail string `json:"detail"`
}

// findMissingScopes returns those of an active subscription's scopes that no token or API key of its holder can have. Nothing is known
// of a client at another server, or at an API that takes only other servers' tokens. A failed read counts as no reason.
func findMissingScopes(v *state.View, s *state.Subscription, scopes []string) (missing []MissingScope) {
	find := func(string) MissingScope { return MissingScope{} }
	if manager, id := subscription.ClientIn(s.GetHolder()); id == "" {
		find = func(name string) MissingScope { return findMissingOfApplication(v, s, name) }
	} else if client := v.Client(s.GetTenant(), id); manager == 0 && client != nil && !v.ScopesOfAPI(s.GetTenant(), s.GetApi()).GetDormant() {
		find = func(name string) MissingScope { return findMissingOfClient(v, client, name) }
	}

	for _, name := range scopes {
		if m := find(name); m.Reason != "" {
			missing = append(missing, m)
		}
	}
	return missing
}

func findMissingOfClient(v *state.View, client *state.Client, name string) MissingScope {
	tenant := v.Tenant(client.GetTenant())
	holder := policy.ForClient(v, tenant, client)
	if signsUsersIn(client.GetGrantTypes()) { // then some user may have the role
		holder = policy.ForUser(v, tenant, client, nil)
	}

	switch denial, _ := errors.AsType[policy.Denial](holder.CheckScope(name)); {
	case denial == "":
		return MissingScope{}
	case denial == policy.ErrNeedsRole:
		return MissingScope{name, "needs_role", "it needs a role, and the client acts for itself; an administrator can register the client for it"}
	case denial == policy.ErrNotRegistered:
		return MissingScope{name, "not_registered", "the client keeps to the scopes that it is registered for; add this one to them"}
	default:
		return MissingScope{name, "not_allowed", denial.Error()}
	}
}

// findMissingOfApplication looks only at roles, since the application's developer can make a key with any other scope.
func findMissingOfApplication(v *state.View, s *state.Subscription, name string) MissingScope {
	if len(v.Scope(s.GetTenant(), name).GetRoles()) == 0 {
		return MissingScope{}
	}
	sharedBy, id := subscription.ApplicationIn(s.GetHolder())
	app, owner, err := v.ApplicationAndOwner(cmp.Or(sharedBy, s.GetTenant()), id)
	if app == nil || err != nil {
		return MissingScope{}
	}

	holder := policy.ForKey(v, v.Tenant(s.GetTenant()), policy.Key{Application: app, Owner: owner, IsApproved: true})
	if !errors.Is(holder.CheckScope(name), policy.ErrNeedsRole) {
		return MissingScope{}
	}
	keys, err := v.ApplicationKeys(app.GetTenant(), id)
	isForUsers := func(k *state.ApplicationKey) bool {
		return signsUsersIn(k.GetGrantTypes()) || k.GetKeyManagerId() == 0 && signsUsersIn(builtInClient(v, k).GetGrantTypes())
	}
	if err != nil || slices.ContainsFunc(keys, isForUsers) {
		return MissingScope{}
	}
	return MissingScope{name, "needs_role", "it needs a role that the application's owner lacks; give her one, or get a key that signs users in"}
}

func signsUsersIn(grantTypes []string) bool {
	return slices.ContainsFunc(grantTypes, func(grant string) bool { return grant != string(oauth.GrantClientCredentials) })
}
