package server

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	maxWaitingSignOuts = 4096
	signOutWorkers     = 4
	signOutTimeout     = 30 * time.Second // for one user
)

// findLeaver returns the accounts at other key managers of a user whom c disables or deletes. Call it before c is applied, since
// a deletion takes her links along.
func (s *Services) findLeaver(c command.Command) []*state.Principal {
	var tenant, id string
	switch c := c.(type) {
	case *command.PutUser:
		if !c.GetUser().GetDisabled() {
			return nil
		}
		tenant, id = c.GetUser().GetTenant(), c.GetUser().GetId()
	case *command.DeleteUser:
		tenant, id = c.GetTenant(), c.GetId()
	default:
		return nil
	}
	v := s.LocalView()
	u, _ := v.User(tenant, id)
	if _, isEdit := c.(*command.PutUser); u == nil || isEdit && u.GetDisabled() {
		return nil
	}
	var source *state.ScimSource
	if u.GetScim() != nil {
		source, _ = v.ScimSource(tenant, u.GetScim().GetSource()) // a failed read fails the command too
	}
	credentials, _ := v.CredentialsOf(tenant, id)
	return v.AccountsElsewhere(u, credentials, source)
}

// queueSignOuts hands accounts to runSignOuts, and never waits. All tenants share the users of a global key manager, so no tenant
// signs them out.
func (s *Services) queueSignOuts(accounts []*state.Principal) {
	for _, account := range accounts {
		if account.Manager.GetGlobal() || account.Manager.GetDisabled() {
			continue
		}
		select {
		case s.signOuts <- account:
		default:
			s.logFailedSignOut(account, errors.New("too many sign-outs are waiting"))
		}
	}
}

// runSignOuts signs the queued accounts out at their servers until ctx ends. It tries each once.
func (s *Services) runSignOuts(ctx context.Context) {
	var workers sync.WaitGroup
	for range signOutWorkers {
		workers.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case account := <-s.signOuts:
					if err := s.signOut(ctx, account); err != nil {
						s.logFailedSignOut(account, err)
					}
				}
			}
		})
	}
	workers.Wait()
}

// signOut ends a user's sessions at her server if the connector can, and then revokes what they have given her meanwhile.
func (s *Services) signOut(ctx context.Context, account *state.Principal) error {
	ctx, cancel := context.WithTimeout(authz.AsServer(ctx), signOutTimeout)
	defer cancel()
	connector, _ := s.managers.ConnectorFor(s.LocalView(), account.Manager) // a record that only verifies JWTs needs no working one
	keeper, ok := connector.(keymanagers.UserKeeper)
	if !ok {
		return nil
	}
	ids, err := keeper.FindUsers(ctx, account.Target)
	if err != nil || len(ids) == 0 {
		return err
	}
	for _, id := range ids {
		err = errors.Join(err, keeper.EndSessions(ctx, id))
	}
	for _, subject := range slices.Compact(append([]string{account.Target}, ids...)) {
		err = errors.Join(err, command.Propose(s.Propose).Commit(ctx, &command.Revoke{
			Tenant: account.Tenant, KeyManager: account.Manager.GetName(), TargetKind: account.Kind, Target: subject,
			ExpiresAt: state.KeptForGood, ByAdmin: true, OnlyHere: true,
		}))
	}
	return err
}

func (s *Services) logFailedSignOut(account *state.Principal, err error) {
	s.log.Warn("a disabled or deleted user could not be signed out at her key manager; end her sessions there",
		"tenant", account.Tenant, "key_manager", account.Manager.GetName(), "subject", account.Target, "err", err)
}
