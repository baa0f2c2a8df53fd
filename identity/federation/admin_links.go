package federation

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

// LinkForAdministrator makes subject the key by which the user signs in at a provider, or confirms that it is. An account that has
// been cut off from its provider works again. The error is a *validation.FieldError, or command.Stale after a concurrent change.
func (l *Broker) LinkForAdministrator(ctx context.Context, v *state.View, user *state.User, provider, subject string) error {
	p := v.IdentityProvider(user.GetTenant(), provider)
	switch {
	case p == nil:
		return validation.Errorf("provider", "the tenant has no such identity provider")
	case subject == "" || len(subject) > maxSubject:
		return validation.Errorf("subject", "give the value of the provider's subject claim, of 1 to %d bytes", maxSubject)
	case subject != strings.TrimSpace(subject):
		return validation.Errorf("subject", "remove the spaces around it")
	case !v.IsStranded(user) && !maySignInAt(v, user, p):
		return validation.Errorf("provider", "the account belongs to another provider or realm, which must stay its only way in")
	}

	subjects, err := l.SubjectsAt(v, user, p.GetId())
	if err != nil {
		return err
	}
	isNew := !slices.Contains(subjects, subject)
	if isNew {
		other, err := l.findOtherAccount(v, p, &identity.ExternalUser{ID: subject}, user.GetKey())
		if err != nil {
			return err
		}
		if other != nil {
			return validation.Errorf("subject", "it leads to the account %s; delete or unlink that first", other.GetUsername())
		}
	}

	confirm := func(h *state.LinkHistory) { h.ByAdministrator = true }
	err = l.moveLink(ctx, v, user, p, subject, confirm, state.LinkedAccountID(p.GetId(), subject))
	switch {
	case isOvertaken(err):
		return command.Stale
	case errors.Is(err, command.NotReady):
		return validation.Errorf("subject", "the user has too many ways to sign in; remove one first")
	case err != nil || !isNew || len(subjects) == 0:
		return err
	}

	// Her former subject may have been somebody else's. Her next login brings the roles of the new one.
	ctx = command.WithoutKey(ctx)
	if err := l.keepOnlyRoles(ctx, p, user.GetId(), nil); err != nil {
		return err
	}
	if v, err = l.cfg.View(ctx, state.Linearizable); err != nil {
		return err
	}
	return l.cfg.Users.EndLogins(ctx, v, user.GetTenant(), user.GetId())
}

// moveLink gives the user the key subject at p. It replaces her link with the ID preferred, or else any that she has had under p's
// name, and keeps its history with a change.
func (l *Broker) moveLink(
	ctx context.Context, v *state.View, user *state.User, p *state.IdentityProvider, subject string,
	change func(*state.LinkHistory), preferred string,
) error {
	links, err := l.LinkedAccounts(v, user)
	if err != nil {
		return err
	}
	var replaced *state.Credential
	for _, c := range links {
		if c.GetId() == preferred || replaced == nil && c.GetName() == p.GetName() {
			replaced = c
		}
	}

	history := replaced.LinkHistory()
	change(&history)
	link, err := newLink(p, subject, history)
	if err != nil {
		return err
	}
	link.Tenant, link.User = user.GetTenant(), user.GetId()
	return l.cfg.Propose.Commit(ctx, &command.PutCredential{
		Credential: link, Replaces: replaced.GetId(), UserGeneration: user.GetGeneration(), Moves: true,
	})
}

// isOvertaken reports whether moveLink has failed because the user or the key has changed meanwhile.
func isOvertaken(err error) bool {
	return errors.Is(err, command.Stale) || errors.Is(err, command.Conflict) || errors.Is(err, command.NotFound)
}

// findOtherAccount returns an account that a person has at p beside the one whose folded name is key, or nil. That includes the user of
// a SCIM source who waits for her first login. A new link would give the person two.
func (l *Broker) findOtherAccount(
	v *state.View, p *state.IdentityProvider, person *identity.ExternalUser, key string,
) (*state.User, error) {
	accounts, err := l.AccountsOf(v, p, person.ID)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(accounts, func(u *state.User) bool { return u.GetKey() == key }) {
		return nil, nil
	}
	accounts = slices.DeleteFunc(accounts, func(u *state.User) bool { return u.GetStore() == p.GetId() && isOnlyNotJoined(u) })
	if len(accounts) > 0 {
		return accounts[0], nil
	}

	sources, err := sourcesOf(v, p)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		users, err := identity.FindSCIMUsers(v, source, person.SCIMKeyTerm(source))
		if err != nil {
			return nil, err
		}
		for _, user := range users {
			subjects, err := l.SubjectsAt(v, user, p.GetId())
			if err != nil || len(subjects) == 0 && user.GetKey() != key && user.GetScim().GetProvider() != "" {
				return user, err
			}
		}
	}
	return nil, nil
}
