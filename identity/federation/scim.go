package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

var errLeft = fmt.Errorf("%w: the user of a SCIM source with this subject, name or address is disabled or deleted", ErrUnknown)

var errReplaced = fmt.Errorf("%w: the user of a SCIM source with this subject is linked to an earlier provider, whose subjects may differ", ErrUnknown)

// resolveWithSCIM is ResolveUser for a provider whose users the sources provision (ADR 32).
func (l *Broker) resolveWithSCIM(ctx context.Context, a *ExternalLogin, sources []*state.ScimSource) (*state.User, error) {
	person := l.mapUser(a)
	v, err := l.refuseLeaver(ctx, a, sources)
	if err != nil {
		return nil, err
	}
	accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
	var user *state.User
	for _, source := range sources {
		if err == nil && len(accounts) == 0 && user == nil {
			user, err = l.findSCIMUser(v, source, person)
		}
		if err == nil {
			err = l.tieLogin(ctx, v, source, cmp.Or(user, cmp.Or(accounts...)), person)
		}
	}
	switch {
	case err != nil:
	case user != nil:
		err = l.storeLink(ctx, user, a, "")
	default:
		isAdopted := slices.ContainsFunc(accounts, func(u *state.User) bool { return u.GetScim() != nil })
		user, err = l.resolveAccount(ctx, v, a, isAdopted || a.Provider.GetProvision())
	}
	if err == nil { // a deactivation in the meantime could not see a new account, or a link's new names
		_, err = l.refuseLeaver(ctx, a, sources)
	}
	return user, err
}

// tieLogin keeps a person within the reach of a source, before a login renames her account, which may be nil.
func (l *Broker) tieLogin(
	ctx context.Context, v *state.View, source *state.ScimSource, account *state.User, person *identity.ExternalUser,
) error {
	if account.GetScim().GetSource() == source.GetName() {
		return nil
	}
	before := linkedAccount{KnownAs: person.KnownAs()}
	if account.GetStore() == person.Store {
		before.KnownAs = identity.AccountKnownAs(account)
	}
	c, err := v.Credential(person.Tenant, account.GetId(), state.LinkedAccountID(person.Store, person.ID))
	if err == nil {
		err = json.Unmarshal(c.GetPublic(), &before)
	}
	if ignoreMissing(err) == nil {
		err = l.cfg.Users.TieLogin(ctx, v, source, person, before.KnownAs)
	}
	if errors.Is(err, identity.ErrTooManyTies) {
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	if errors.Is(err, command.Stale) || errors.Is(err, command.NotFound) {
		return errLoginState
	}
	return err
}

// refuseLeaver returns the latest state, or errLeft if one of the sources no longer has the person.
func (l *Broker) refuseLeaver(ctx context.Context, a *ExternalLogin, sources []*state.ScimSource) (*state.View, error) {
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	linked, err := l.linkedUser(v, a.Provider, a.externalID)
	if err != nil {
		return nil, err
	}
	person := l.mapUser(a)
	for _, source := range sources {
		for _, knownAs := range [][]string{person.KnownAs(), person.VerifiedAs()} {
			if linked.GetScim().GetSource() == source.GetName() { // the source knows who she is, so no name needs to tell
				knownAs = knownAs[:1]
			}
			if left, err := identity.HasLeft(v, source, knownAs); err != nil || left {
				return nil, cmp.Or(err, errLeft)
			}
		}
	}
	return v, nil
}

// findSCIMUser returns the source's user to whom the person's first login may be linked, or nil.
func (l *Broker) findSCIMUser(v *state.View, source *state.ScimSource, person *identity.ExternalUser) (*state.User, error) {
	users, err := identity.FindSCIMUsers(v, source, identity.KnownBySubject(person.ID))
	users = slices.DeleteFunc(users, func(u *state.User) bool { return u.GetScim().GetExternalId() != person.ID || u.GetDisabled() })
	if err == nil && len(users) == 0 && source.GetLinkUsername() {
		_, name, _ := strings.Cut(person.Username, "/")
		users, err = identity.FindSCIMUsers(v, source, state.ScimNamed(identity.SCIMKey(name)))
	}
	if err != nil || len(users) != 1 {
		return nil, err
	}
	user := users[0]
	subjects, err := l.SubjectsAt(v, user, person.Store)
	isFree := user.GetScim().GetProvider() != "" && len(subjects) == 0 && !user.GetDisabled()
	if err != nil || !isFree {
		return nil, err
	}
	if links, err := l.LinkedAccounts(v, user); err != nil || len(links) > 0 {
		return nil, cmp.Or(err, errReplaced)
	}
	return user, nil
}

// AccountsOf returns the accounts of a provider's subject: the linked one, and then the one that a login created.
func (l *Broker) AccountsOf(v *state.View, p *state.IdentityProvider, subject string) ([]*state.User, error) {
	linked, errLinked := l.linkedUser(v, p, subject)
	created, errCreated := l.cfg.Users.FindProvisioned(v, p.GetTenant(), p.GetId(), subject)
	return slices.DeleteFunc([]*state.User{linked, created}, func(u *state.User) bool { return u == nil }), errors.Join(errLinked, errCreated)
}

// SubjectsAt returns the subjects with which a user signs in at the provider with this ID.
func (l *Broker) SubjectsAt(v *state.View, user *state.User, provider string) (subjects []string, err error) {
	if user.GetStore() == provider && provider != "" {
		subjects = append(subjects, user.GetStoreUser())
	}
	links, err := l.LinkedAccounts(v, user)
	for _, c := range links {
		var link linkedAccount
		if json.Unmarshal(c.GetPublic(), &link) == nil && link.Provider == provider {
			subjects = append(subjects, link.Subject)
		}
	}
	return subjects, err
}
