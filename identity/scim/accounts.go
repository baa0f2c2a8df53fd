package scim

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
)

// This file joins a source's users with the accounts that existed before them. Package federation does it for a login that
// comes later.

// provider returns the identity provider at which the source's users sign in, or nil.
func (s userStore) provider() *state.IdentityProvider {
	p := s.View.IdentityProvider(s.Source.GetTenant(), s.Source.GetIdentityProvider())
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

// findByKey returns the provider's accounts that have the source's key of a user with these names.
func (s userStore) findByKey(userName, externalID string) ([]*state.User, error) {
	p, subject := s.provider(), externalID
	if s.Source.JoinsByUserName() {
		subject = s.findAtProvider(userName).GetStoreUser()
	}
	if p == nil || subject == "" {
		return nil, nil
	}
	return s.cfg.Broker.AccountsOf(s.View, p, subject)
}

// findAdoptable returns the account that a new user of the source already has, or nil. It fails while that cannot be told.
func (s userStore) findAdoptable(doc Object) (*state.User, error) {
	name := textOf(doc["userName"])
	accounts, err := s.findByKey(name, textOf(doc["externalId"]))
	named := s.findByName(name)
	if s.Source.GetAdoptExisting() && named != nil && named.GetStore() == "" && !named.GetSignedUp() {
		accounts = append(accounts, named)
	}

	for _, u := range accounts {
		if u.GetScim() == nil {
			return u, err
		}
	}
	if err != nil {
		return nil, err
	}

	waiting, err := s.cfg.Broker.FindWaiting(s.View, s.provider(), name, primaryOf(doc["emails"]))
	if waiting != nil {
		return nil, uniqueness.Withf("the account %s %s", waiting.GetUsername(), federation.WaitingAdvice).WithStatus(http.StatusConflict)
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
	if err != nil {
		return true
	}

	owner := s.findByName(name)
	if owner == nil || owner.GetId() == u.GetId() {
		return false
	}
	return owner.GetSignedUp() || s.findAtProvider(name) != nil
}

// takesHeldIdentity reports whether a user gets the userName or externalId of one whom an administrator has disabled.
// An older record that has them already counts when the source activates it again.
func (s userStore) takesHeldIdentity(old *state.User, next *state.ScimUser, isActive bool) (bool, error) {
	var hadBefore []string
	if reactivated := isActive && old.GetDisabled() && !old.IsHeld(); old.GetScim() != nil && !reactivated {
		hadBefore = old.GetScim().KeyTerms()
	}
	for _, term := range next.KeyTerms() {
		mark, err := s.View.ScimLeaver(s.Source.GetTenant(), s.Source.GetName(), term)
		if err != nil || mark.GetHeld() && !slices.Contains(hadBefore, term) {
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
	if err != nil {
		return err
	}
	if source == nil {
		return nil
	}
	store := userStore{&Request{Service: s, View: v, Source: source}}
	return store.retry(ctx, func() error { return store.updateOtherAccounts(command.WithoutKey(ctx), u) })
}

// updateOtherAccounts disables the person's other accounts together with u, or enables those again. It runs after u is
// written: a login that it misses then finds that she has left.
func (s userStore) updateOtherAccounts(ctx context.Context, u *state.User) error {
	accounts, err := s.findOtherAccounts(u)
	for _, account := range accounts {
		due := account.GetScim().GetSource() != u.GetScim().GetSource() && account.IsDisabledBy(state.ByScim+u.GetId()) != u.GetDisabled()
		mayChange := u.GetDisabled() || !s.View.IsAdministrator(account)
		if err == nil && due && mayChange {
			_, err = s.cfg.Users.SetDisabledBy(ctx, account, state.ByScim+u.GetId(), u.GetDisabled())
		}
	}
	if errors.Is(err, command.NotFound) {
		return command.Stale
	}
	return err
}

// findOtherAccounts returns the accounts of the subjects that u signs in with. Until she has one, it returns those with her key:
// another source may manage them, or they have got that key only after she was created.
func (s userStore) findOtherAccounts(u *state.User) (accounts []*state.User, err error) {
	subjects, err := s.cfg.Broker.SubjectsAt(s.View, u, s.provider().GetId())
	if err != nil {
		return nil, err
	}
	if len(subjects) == 0 {
		return s.findByKey(u.GetScim().GetUserName(), u.GetScim().GetExternalId())
	}
	for _, subject := range subjects {
		found, err := s.cfg.Broker.AccountsOf(s.View, s.provider(), subject)
		if err != nil {
			return nil, err
		}
		accounts = append(accounts, found...)
	}
	return accounts, nil
}
