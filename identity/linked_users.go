package identity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// A provider's rules for roles and claims apply to whoever signs in there (ADR 72). This file has the accounts that it did not create.

// confirmationSlack is how old a confirmation of roles must be before a login writes a new one, in seconds.
const confirmationSlack = 60

// UpdateLinked gives the user with this ID the roles and claims of p, who has signed in at a provider that she is linked to. Her name
// and her address stay. It returns ErrTooManyGroups if the roles do not fit into a record.
func (u *Users) UpdateLinked(ctx context.Context, p *ExternalUser, id string) (*state.User, error) {
	freshness := state.Stale // this node has stored or seen her link
	for range maxProvisions {
		v, err := u.cfg.View(ctx, freshness)
		if err != nil {
			return nil, err
		}
		old, err := u.getUser(v, p.Tenant, id)
		if err != nil {
			return nil, err
		}
		next, err := p.toLinkedRecord(v, old)
		if err != nil {
			return nil, err
		}

		given := next.RolesLinkedAt(p.Store)
		mayLapse := len(given.GetRoles()) > 0 && v.IdentitySourceOf(old) != p.Store
		if mayLapse && given.GetConfirmedAt() < max(u.cfg.Now().Unix(), v.Clock()/1000)-confirmationSlack {
			given.ConfirmedAt = 0
		}
		if proto.Equal(old, next) {
			return old, nil
		}

		if stored, err := u.put(ctx, next, old.GetGeneration(), false); !errors.Is(err, command.Stale) {
			return stored, err
		}
		freshness = state.Linearizable
	}
	return nil, fmt.Errorf("store the roles of a linked user: %w", command.ErrUnavailable)
}

// toLinkedRecord returns a copy of old with the roles and claims of p.
func (p *ExternalUser) toLinkedRecord(v *state.View, old *state.User) (*state.User, error) {
	link, err := v.Credential(p.Tenant, old.GetId(), state.LinkedAccountID(p.Store, p.ID))
	next := proto.CloneOf(old)
	if link == nil {
		return next, err
	}
	if old.GetStore() == "" { // otherwise the account shows her directory's claims
		if err := p.setLinkedClaims(next); err != nil {
			return nil, err
		}
	}
	if !v.FollowsPeople() {
		return next, nil
	}

	noteImportedRoles(next, link)
	before := next.RolesLinkedAt(p.Store)
	if before == nil && len(p.Roles) == 0 {
		return next, nil
	}

	// An imported role stays while the provider has no rule that could give it.
	imported := slices.DeleteFunc(slices.Clone(before.GetImported()), v.IdentityProviderByID(p.Tenant, p.Store).HasRuleFor)
	roles := normalizeNames(slices.Concat(p.Roles, imported))
	next.SetLinkedRoles(p.Store, &state.LinkedRoles{
		Provider: p.Store, Roles: roles, Imported: imported, MappedBy: rulesFor(p.Rules, roles),
		RoleSource: p.RoleSource, InUserinfo: p.RolesInUserinfo,
		ConfirmedAt: before.GetConfirmedAt(), MayAdminister: before.GetMayAdminister(), HasOtherWayIn: before.GetHasOtherWayIn(),
	})
	if len(roles) > maxStoreNames || sizeBesideGroups(next) > maxUserRecord {
		return nil, ErrTooManyGroups
	}
	return next, nil
}

// setLinkedClaims replaces the claims that an earlier login has given to the user by those of p. Her own ones stay.
func (p *ExternalUser) setLinkedClaims(user *state.User) (err error) {
	if len(p.Claims)+len(user.GetStoreClaims()) == 0 {
		return nil
	}

	own := ProfileOf(user).Claims
	maps.DeleteFunc(own, func(name string, _ json.RawMessage) bool { return slices.Contains(user.GetStoreClaims(), name) })
	given := maps.Clone(p.Claims)
	maps.DeleteFunc(given, func(name string, _ json.RawMessage) bool { return own[name] != nil })

	user.StoreClaims = slices.Sorted(maps.Keys(given))
	user.Attributes, err = (&Profile{Claims: withClaims(own, given)}).toAttributes()
	return err
}

// noteImportedRoles marks the roles that an import has named in a link as the provider's, unless she has a record of those already.
func noteImportedRoles(user *state.User, link *state.Credential) {
	provider := link.LinkedAccount().Provider
	roles := slices.DeleteFunc(normalizeNames(link.LinkHistory().ImportedRoles), func(role string) bool {
		return !slices.Contains(user.GetRoles(), role)
	})
	if len(roles) > 0 && user.RolesLinkedAt(provider) == nil {
		user.LinkedRoles = append(user.LinkedRoles, &state.LinkedRoles{Provider: provider, Roles: roles, Imported: slices.Clone(roles)})
	}
}

// limitLinkedRoles takes from user the roles of the provider p that a roles claim no longer gives.
func limitLinkedRoles(user *state.User, claim json.RawMessage, p *state.IdentityProvider) {
	given := proto.CloneOf(user.RolesLinkedAt(p.GetId()))
	if given == nil {
		return
	}

	mapped, byName := MapExternalRoles(claim, p)
	given.KeepRoles(func(role string) bool {
		isBeyondRules := slices.Contains(given.GetImported(), role) && !p.HasRuleFor(role)
		return isBeyondRules || slices.Contains(mapped, role) || slices.Contains(byName, role)
	})
	wasMapped := func(role string) bool { // only a login gives roles
		return slices.ContainsFunc(given.GetMappedBy(), func(rule *state.MappingRule) bool { return rule.GetRole() == role })
	}
	mapped = slices.DeleteFunc(mapped, func(role string) bool { return !wasMapped(role) })
	given.MappedBy = rulesFor(MatchingRules(claim, p.GetRoleMapping()), mapped)
	user.SetLinkedRoles(p.GetId(), given)
}

// FindsRolesInUserinfo reports whether the user has roles that the provider with this ID can take away, and whether her last login
// has found them in its userinfo.
func FindsRolesInUserinfo(user *state.User, provider string) (hasRoles, inUserinfo bool) {
	if user.GetStore() == provider {
		return true, user.GetRolesInUserinfo()
	}
	given := user.RolesLinkedAt(provider)
	return len(given.GetRoles()) > 0, given.GetInUserinfo()
}

// checkKeepsGivenRoles refuses an administrator's list of roles that lacks one which a provider would give back at the next login.
func checkKeepsGivenRoles(v *state.View, old *state.User, roles []string) error {
	for _, role := range old.GetRoles() {
		if p := v.ProviderGiving(old, role); p != nil && !slices.Contains(roles, role) {
			return validation.Errorf("roles", "the identity provider %s gives the role %q, and would give it again at the next login; "+
				"keep it in the list, and take it away there or remove the provider's rule", p.GetName(), role)
		}
	}
	return nil
}
