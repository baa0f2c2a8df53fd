package scim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// This file ties a source's users to the accounts that existed before them, or that logins create. Giving access
// needs a sure match, while a likely one is enough to end it.

// provider returns the identity provider at which the source's users sign in, or nil.
func (s userStore) provider() *state.IdentityProvider {
	p, _ := s.View.IdentityProvider(s.Source.GetTenant(), s.Source.GetIdentityProvider())
	return p
}

// findByName returns the account with this name, or nil. If the read fails, the write that follows finds the name taken.
func (s userStore) findByName(name string) *state.User {
	u, _ := s.View.UserByName(s.Source.GetTenant(), identity.SCIMKey(name))
	return u
}

// findAtProvider returns the account that a login under this name has created, or nil.
func (s userStore) findAtProvider(name string) *state.User {
	if p := s.provider(); p != nil {
		if u := s.findByName(p.GetName() + "/" + name); u.GetStore() == p.GetId() {
			return u
		}
	}
	return nil
}

// findAdoptable returns the account that a new user of the source already has, or nil.
func (s userStore) findAdoptable(doc Object) (_ *state.User, err error) {
	var accounts []*state.User
	name, subject := textOf(doc["userName"]), textOf(doc["externalId"])
	if p := s.provider(); p != nil && subject != "" {
		accounts, err = s.cfg.Broker.AccountsOf(s.View, p, subject)
	}
	if s.Source.GetLinkUsername() {
		accounts = append(accounts, s.findAtProvider(name))
	}
	if u := s.findByName(name); s.Source.GetAdoptExisting() && u.GetStore() == "" {
		accounts = append(accounts, u)
	}
	for _, u := range accounts {
		if u != nil && u.GetScim() == nil {
			return u, err
		}
	}
	return nil, err
}

// needsOtherName reports whether the account u cannot have its userName as its name, although the source must be able
// to provision the person. Otherwise it could never end her access.
func (s userStore) needsOtherName(u *state.User, name string) bool {
	key, err := identity.FoldName(name)
	if strings.HasPrefix(key, identity.ServiceAccountPrefix) || identity.IsInDomain(s.View, u.GetTenant(), key) {
		return true // it would stand for a client, or for a user of a directory or provider
	}
	owner := s.findByName(name)
	isTaken := owner != nil && owner.GetId() != u.GetId()
	return err != nil || isTaken && s.findAtProvider(name) != nil
}

// knownAs returns the hashes by which a login or an account can be recognised as this person's, and ScimUser.FormerNames.
func (s userStore) knownAs(old *state.User, doc Object) (distinct []string, former uint32, err error) {
	name, external := textOf(doc["userName"]), textOf(doc["externalId"])
	subjects, err := s.cfg.Broker.SubjectsAt(s.View, old, s.provider().GetId())
	all := []string{identity.KnownByRecord(external, name), identity.KnownBySubject(cmp.Or(external, name)), identity.KnownByName(name)}
	for _, subject := range append(subjects, name) {
		all = append(all, identity.KnownBySubject(subject))
	}
	for _, email := range listOf(doc["emails"]) {
		all = append(all, identity.KnownByAddress(textOf(objectOf(email)["value"])))
	}
	add := func(hashes []string) {
		for _, hash := range hashes {
			if len(distinct) < identity.MaxKnownAs && !slices.Contains(distinct, hash) {
				distinct = append(distinct, hash)
			}
		}
	}
	ties, errTies := s.tiesOf(old, all)
	add(slices.Concat(all, ties))
	current := len(distinct)
	if doc["active"] == false || old.GetDisabled() { // Entra renames a user as it deactivates her, and her return must find her marks
		add(old.GetScim().GetKnownAs())
	}
	return distinct, uint32(len(distinct) - current), errors.Join(err, errTies)
}

// tiesOf returns the ties of a user who is known by the hashes in names from now on: those that she has, and one for each account
// that has matched her by another hash.
func (s userStore) tiesOf(old *state.User, names []string) (ties []string, err error) {
	var dropped []string
	for _, hash := range old.GetScim().GetKnownAs() {
		if identity.IsTie(hash) {
			ties = append(ties, hash)
		} else if !slices.Contains(names, hash) {
			dropped = append(dropped, hash)
		}
	}
	if len(dropped) == 0 || s.provider() == nil {
		return ties, nil
	}
	people, err := s.cfg.Broker.FindPeople(s.View, s.Source, old, dropped)
	for _, knownAs := range people {
		match, by, err := identity.MatchUntied(s.View, s.Source, knownAs)
		if err != nil {
			return nil, err
		}
		if match.GetId() == old.GetId() && slices.Contains(dropped, by) {
			ties = append(ties, identity.TieOf(knownAs))
		}
	}
	return ties, err
}

// takesHeldIdentity reports whether a user gets the userName or externalId of one whom an administrator has disabled.
// An older record that has them already counts when the source activates it again.
func (s userStore) takesHeldIdentity(old *state.User, next *state.ScimUser, isActive bool) (bool, error) {
	hadBefore := old.GetScim().GetKnownAs()
	if isActive && old.GetDisabled() && !old.IsHeld() {
		hadBefore = nil
	}
	name, subject := next.GetUserName(), next.GetExternalId()
	for _, hash := range []string{identity.KnownByName(name), identity.KnownBySubject(name), identity.KnownBySubject(subject)} {
		mark, err := s.View.ScimLeaver(s.Source.GetTenant(), s.Source.GetName(), hash)
		if err != nil || mark.GetHeld() && !slices.Contains(hadBefore, hash) {
			return true, err
		}
	}
	return false, nil
}

// UpdateOtherAccounts makes a person's other accounts follow u, whom an administrator or her provider has disabled or enabled.
// It does nothing unless u is from a source.
func (s *Service) UpdateOtherAccounts(ctx context.Context, u *state.User) error {
	if u.GetScim() == nil {
		return nil
	}
	v, err := s.cfg.View(ctx, state.Stale) // this node has applied the change
	if err != nil {
		return err
	}
	source, err := v.ScimSource(u.GetTenant(), u.GetScim().GetSource())
	if errors.Is(err, state.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	store := userStore{&Request{Service: s, View: v, Source: source}}
	return store.retry(ctx, func() error { return store.updateOtherAccounts(command.WithoutKey(ctx), u) })
}

// EndLeavers disables the accounts to which logins at a source's provider lead, if their people have left the source. Call it
// after each change of the source, which may have been given that provider by this request or by one that has failed since.
// It reads all users of the tenant.
func (s *Service) EndLeavers(ctx context.Context, tenant, name string) error {
	v, err := s.cfg.View(ctx, state.Stale) // this node has applied the change
	if err != nil {
		return err
	}
	source, err := v.ScimSource(tenant, name)
	if err != nil {
		return err
	}
	store := userStore{&Request{Service: s, View: v, Source: source}}
	return store.retry(ctx, func() error { return store.endLeavers(command.WithoutKey(ctx)) })
}

func (s userStore) endLeavers(ctx context.Context) error {
	if s.provider() == nil {
		return nil
	}
	var errLinked error
	errLinks := s.cfg.Broker.EachLink(s.View, s.provider(), func(subject string, knownAs []string) {
		if errLinked == nil {
			errLinked = s.endIfLeft(ctx, subject, knownAs)
		}
	})
	if err := cmp.Or(errLinks, errLinked); err != nil {
		return err
	}
	return s.View.EachUserOfStore(s.Source.GetTenant(), s.provider().GetId(), func(account *state.User) error {
		return s.endIfLeft(ctx, account.GetStoreUser(), identity.AccountKnownAs(account))
	})
}

// endIfLeft disables the accounts of the provider's subject, if her person has left the source.
func (s userStore) endIfLeft(ctx context.Context, subject string, knownAs []string) error {
	if hasLeft, err := s.hasLeft(subject, knownAs); err != nil || !hasLeft {
		return err
	}
	user, _, errUser := identity.MatchUntied(s.View, s.Source, knownAs)
	author := cmp.Or(user.GetId(), s.Source.GetName()) // without a user, only an administrator can enable it
	accounts, err := s.cfg.Broker.AccountsOf(s.View, s.provider(), subject)
	err = cmp.Or(errUser, err)
	for _, account := range accounts {
		if err == nil && account.GetScim().GetSource() != s.Source.GetName() && !account.IsDisabledBy(state.ByScim+author) {
			_, err = s.cfg.Users.DeactivateWith(ctx, account, author, true)
		}
	}
	return err
}

// updateOtherAccounts disables the person's other accounts together with u, or enables those again. It runs after u is
// written: a login that it misses then finds that she has left.
func (s userStore) updateOtherAccounts(ctx context.Context, u *state.User) error {
	accounts, err := s.findOtherAccounts(u)
	for _, account := range accounts {
		isDue := account.GetScim().GetSource() != u.GetScim().GetSource() && account.IsDisabledBy(state.ByScim+u.GetId()) != u.GetDisabled()
		mayChange := u.GetDisabled() || !s.View.IsAdministrator(account)
		if err == nil && isDue && mayChange {
			_, err = s.cfg.Users.DeactivateWith(ctx, account, u.GetId(), u.GetDisabled())
		}
	}
	if errors.Is(err, command.NotFound) {
		return command.Stale
	}
	return err
}

// hasLeft is identity.HasLeft for what a subject is known as, and for the verified address of the account that it has created.
func (s userStore) hasLeft(subject string, knownAs []string) (bool, error) {
	account, err := s.cfg.Users.FindProvisioned(s.View, s.Source.GetTenant(), s.provider().GetId(), subject)
	person := &identity.ExternalUser{ID: subject, Email: account.GetEmail(), EmailVerified: account.GetEmailVerified()}
	byName, errName := identity.HasLeft(s.View, s.Source, knownAs)
	byAddress, errAddress := identity.HasLeft(s.View, s.Source, person.VerifiedAs())
	return byName || byAddress, errors.Join(err, errName, errAddress)
}

// findOtherAccounts returns the accounts to which the person's logins at the provider lead, or have led.
func (s userStore) findOtherAccounts(u *state.User) (accounts []*state.User, err error) {
	p := s.provider()
	if p == nil {
		return nil, nil
	}
	candidates, err := s.cfg.Broker.FindPeople(s.View, s.Source, u, u.GetScim().GetKnownAs())
	if err != nil {
		return nil, err
	}
	subjects := []string{u.GetScim().GetExternalId(), u.GetScim().GetUserName()}
	for subject, knownAs := range candidates {
		left, err := s.hasLeft(subject, knownAs)
		if err != nil {
			return nil, err
		}
		if left || !u.GetDisabled() {
			subjects = append(subjects, subject)
		}
	}
	for _, subject := range slices.Compact(slices.Sorted(slices.Values(subjects))) {
		found, err := s.cfg.Broker.AccountsOf(s.View, p, subject)
		if err != nil {
			return nil, err
		}
		accounts = append(accounts, found...)
	}
	return accounts, nil
}
