package scim

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// disablingBatch is how many accounts are disabled at the same time, so that they share a write to the Raft log.
const disablingBatch = 32

// Unjoined is an account of a source's provider that no source has joined.
type Unjoined struct {
	Account *state.User
	Subject string // at the provider
	// Duplicate is the source's user who has the account's key but is a separate account, because one of them got that key later.
	// It is usually nil.
	Duplicate *state.User
}

// FindUnjoined returns up to limit unjoined accounts, in the order of their IDs and after the given one. A source without a
// provider has none.
func (s *Service) FindUnjoined(v *state.View, source *state.ScimSource, after string, limit int) (found []Unjoined, _ error) {
	p := v.IdentityProvider(source.GetTenant(), source.GetIdentityProvider())
	if p == nil {
		return nil, nil
	}
	accounts, err := s.cfg.Broker.FindUnjoined(v, p, after, limit)
	for _, account := range accounts {
		subjects, errSubjects := s.cfg.Broker.SubjectsAt(v, account, p.GetId())
		person := &identity.ExternalUser{ID: cmp.Or(subjects...), Username: account.GetUsername()}
		users, errUsers := identity.FindSCIMUsers(v, source, person.SCIMKeyTerm(source))
		if err := errors.Join(errSubjects, errUsers); err != nil {
			return nil, err
		}
		found = append(found, Unjoined{Account: account, Subject: person.ID, Duplicate: cmp.Or(users...)})
	}
	return found, err
}

// DisableUnjoined disables the accounts that FindUnjoined returns, except those of administrators, and sets the source's
// ProvisionedOnly. It returns how many it has disabled, or command.Stale if the source has been changed since it was read. After a
// failure, a second call does the rest.
func (s *Service) DisableUnjoined(ctx context.Context, source *state.ScimSource) (int, error) {
	// The setting ends the source's warning, so it waits for the accounts. The second round finds those that logins created meanwhile.
	first, err := s.disableAccounts(ctx, source)
	if err != nil || source.GetProvisionedOnly() {
		return first, err
	}
	source.ProvisionedOnly = true
	if err := s.cfg.Propose.Commit(ctx, &command.PutScimSource{Source: source, Expect: source.GetGeneration()}); err != nil {
		return first, err
	}
	second, err := s.disableAccounts(ctx, source)
	return first + second, err
}

func (s *Service) disableAccounts(ctx context.Context, source *state.ScimSource) (count int, _ error) {
	for after := ""; ; {
		v, err := s.cfg.View(ctx, state.Linearizable)
		if err != nil {
			return count, err
		}
		accounts, err := s.FindUnjoined(v, source, after, disablingBatch)
		if err != nil || len(accounts) == 0 {
			return count, err
		}
		disabled, err := s.disableAtOnce(ctx, v, accounts)
		count += disabled
		switch {
		case err == nil:
			after = accounts[len(accounts)-1].Account.GetId()
		case !errors.Is(err, command.Stale) && !errors.Is(err, command.NotFound): // otherwise the batch is read again
			return count, err
		}
	}
}

// disableAtOnce returns how many of the accounts it has disabled.
func (s *Service) disableAtOnce(ctx context.Context, v *state.View, accounts []Unjoined) (count int, err error) {
	var writers sync.WaitGroup
	var mu sync.Mutex
	for _, unjoined := range accounts {
		account := unjoined.Account
		if v.IsAdministrator(account) || account.IsDisabledBy(state.ByNotJoined) {
			continue
		}
		writers.Go(func() {
			_, errWrite := s.cfg.Users.SetDisabledBy(ctx, account, state.ByNotJoined, true)
			mu.Lock()
			defer mu.Unlock()
			if errWrite != nil {
				err = errWrite
			} else if !account.GetDisabled() {
				count++
			}
		})
	}
	writers.Wait()
	return count, err
}
