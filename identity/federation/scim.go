package federation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// A SCIM source joins its users with the provider's people by one key (ADR 32). A subject is joined once the source manages one of
// its accounts. From then on the key is not looked at, so a rename on either side changes nothing.

var (
	errLeft           = fmt.Errorf("%w: a SCIM source has deactivated or deleted the user with this key or subject", ErrDisabled)
	errNotProvisioned = fmt.Errorf("%w: a SCIM source admits only provisioned people, and has not joined this subject", ErrUnknown)
	errReplaced       = fmt.Errorf("%w: the user of a SCIM source with this key is linked to an earlier provider, whose subjects may differ", ErrUnknown)
)

// resolveWithSCIM is ResolveUser for a provider whose users the sources provision.
func (l *Broker) resolveWithSCIM(ctx context.Context, a *ExternalLogin, sources []*state.ScimSource) (*state.User, error) {
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
	if err != nil {
		return nil, err
	}
	user, err := l.findSCIMUser(v, a, sources, accounts)
	if err != nil {
		return nil, err
	}

	if user != nil {
		if err := l.checkAdmitted(ctx, a, sources, user); err != nil {
			return nil, err
		}
		if user, err = l.linkAndUpdate(ctx, user, a); err != nil {
			return nil, err
		}
	} else {
		if err := l.checkAdmitted(ctx, a, sources, cmp.Or(accounts...)); err != nil {
			return nil, err
		}
		adopted := slices.ContainsFunc(accounts, func(u *state.User) bool { return u.GetScim() != nil })
		if user, err = l.resolveAccount(ctx, v, a, adopted || a.Provider.GetProvision()); err != nil {
			return nil, err
		}
	}

	// A deactivation in the meantime could not see a new account, and the login may have taken an administrator's role.
	return user, l.checkAdmitted(ctx, a, sources, user)
}

// mayJoin reports whether a login at p, whose subject has these accounts, may be linked to a source's user. Somebody who has an
// account keeps it, unless it was disabled for not being joined.
func mayJoin(p *state.IdentityProvider, accounts []*state.User) bool {
	if len(accounts) != 1 {
		return len(accounts) == 0
	}
	return accounts[0].GetStore() == p.GetId() && isOnlyNotJoined(accounts[0])
}

// isOnlyNotJoined reports whether an account is disabled, and only because no source had joined it.
func isOnlyNotJoined(u *state.User) bool {
	return slices.Equal(u.GetDisabledBy(), []string{state.ByNotJoined})
}

// isManaged reports whether one of the sources manages one of the accounts.
func isManaged(accounts []*state.User, sources ...*state.ScimSource) bool {
	return slices.ContainsFunc(accounts, func(u *state.User) bool {
		return slices.ContainsFunc(sources, func(source *state.ScimSource) bool { return source.GetName() == u.GetScim().GetSource() })
	})
}

// findSCIMUser returns the user of a source who has the login's key and waits for her first login, or nil. accounts are those of
// the login's subject.
func (l *Broker) findSCIMUser(v *state.View, a *ExternalLogin, sources []*state.ScimSource, accounts []*state.User) (*state.User, error) {
	if !mayJoin(a.Provider, accounts) {
		return nil, nil
	}
	for _, source := range sources {
		users, err := identity.FindSCIMUsers(v, source, l.mapUser(a).SCIMKeyTerm(source))
		if err != nil {
			return nil, err
		}
		if users = slices.DeleteFunc(users, (*state.User).GetDisabled); len(users) != 1 {
			continue
		}
		subjects, errSubjects := l.SubjectsAt(v, users[0], a.Provider.GetId())
		links, errLinks := l.LinkedAccounts(v, users[0])
		switch err := errors.Join(errSubjects, errLinks); {
		case err != nil:
			return nil, err
		case users[0].GetScim().GetProvider() == "" || len(subjects) > 0:
		case len(links) > 0:
			return nil, errReplaced
		default:
			return users[0], nil
		}
	}
	return nil, nil
}

// checkAdmitted returns errLeft or errNotProvisioned if, by the latest state, a source keeps a login from leading to user. user is
// nil if the login would create an account.
func (l *Broker) checkAdmitted(ctx context.Context, a *ExternalLogin, sources []*state.ScimSource, user *state.User) error {
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
	if err != nil {
		return err
	}

	hasPresentSource := isManaged(append(accounts, user), slices.DeleteFunc(slices.Clone(sources), isDeleted)...)
	for _, source := range sources {
		if isManaged(accounts, source) { // she has left if that account is disabled
			continue
		}
		if isDeleted(source) && hasPresentSource { // which knows better
			continue
		}
		left, err := hasLeft(v, source, l.mapUser(a), isManaged([]*state.User{user}, source))
		if err != nil {
			return err
		}
		if left {
			return errLeft
		}
	}

	provisioned := isManaged(append(accounts, user), sources...)
	if slices.ContainsFunc(sources, (*state.ScimSource).GetProvisionedOnly) && !provisioned && !v.IsAdministrator(user) {
		return errNotProvisioned
	}
	return nil
}

// hasLeft reports whether the source has deactivated or deleted a person whose subject it has not joined. isBack says that the login
// is about to be joined with a user of the source, which ends a deletion, but not a disabling by somebody else.
func hasLeft(v *state.View, source *state.ScimSource, person *identity.ExternalUser, isBack bool) (bool, error) {
	tenant, name, key := source.GetTenant(), source.GetName(), person.SCIMKeyTerm(source)
	users, err := identity.FindSCIMUsers(v, source, key)
	if err != nil {
		return false, err
	}
	ofKey, err := v.ScimLeaver(tenant, name, key)
	if err != nil {
		return false, err
	}
	ofSubject, err := v.ScimLeaver(tenant, name, state.ScimExternalID(person.ID))
	if err != nil {
		return false, err
	}

	if !isBack {
		inactive := len(users) > 0 && len(slices.DeleteFunc(users, (*state.User).GetDisabled)) == 0
		return inactive || ofKey != nil || ofSubject != nil, nil
	}
	if ofSubject.GetHeld() && ofSubject.GetNameTerm() != "" {
		ofName, err := v.ScimLeaver(tenant, name, ofSubject.GetNameTerm())
		return ofName.GetHeld(), err
	}
	return ofKey.GetHeld() || ofSubject.GetHeld(), nil
}

// indexPage is how many rows of an index are read at a time.
const indexPage = 256

// FindUnjoined returns up to limit accounts of the provider p that none of its SCIM sources has joined, in the order of their IDs
// and after the given one. These are accounts that logins at p have created, or that are linked to p. It reads the provider's
// accounts until it has enough.
func (l *Broker) FindUnjoined(v *state.View, p *state.IdentityProvider, after string, limit int) (found []*state.User, err error) {
	sources, err := sourcesOf(v, p)
	if err != nil {
		return nil, err
	}

	for {
		ids, err := v.UsersOfStore(p.GetTenant(), p.GetId(), after, indexPage)
		if err != nil || len(ids) == 0 {
			return found, err
		}
		for _, after = range ids {
			account, err := v.User(p.GetTenant(), after)
			joined := false
			if account != nil {
				joined, err = l.isJoined(v, p, sources, account)
			}
			if err != nil {
				return nil, err
			}

			if account != nil && !joined {
				found = append(found, account)
			}
			if len(found) == limit {
				return found, nil
			}
		}
	}
}

// isJoined reports whether one of the sources manages the account, or another account of one of its subjects at p.
func (l *Broker) isJoined(v *state.View, p *state.IdentityProvider, sources []*state.ScimSource, account *state.User) (bool, error) {
	if isManaged([]*state.User{account}, sources...) {
		return true, nil
	}
	subjects, err := l.SubjectsAt(v, account, p.GetId())
	for _, subject := range subjects {
		if accounts, err := l.AccountsOf(v, p, subject); err != nil || isManaged(accounts, sources...) {
			return err == nil, err
		}
	}
	return false, err
}

// SubjectsAt returns the subjects with which a user signs in at the provider with this ID.
func (l *Broker) SubjectsAt(v *state.View, user *state.User, provider string) (subjects []string, err error) {
	if user.GetStore() == provider && provider != "" {
		subjects = append(subjects, user.GetStoreUser())
	}
	links, err := l.LinkedAccounts(v, user)
	for _, c := range links {
		if link := c.LinkedAccount(); link.Provider == provider && !slices.Contains(subjects, link.Subject) {
			subjects = append(subjects, link.Subject)
		}
	}
	return subjects, err
}
