package identity

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// NotifyEndedSessions sends logout notifications to clients after a change to a user has ended the user's
// sessions. user must be the record from before that change.
func (u *Users) NotifyEndedSessions(ctx context.Context, user *state.User) error {
	if u.cfg.Ended == nil {
		return nil
	}
	v, err := u.cfg.View(ctx, state.Stale) // the local view includes the commit
	if err != nil {
		return fmt.Errorf("read the ended sessions of %q: %w", user.GetId(), err)
	}
	now, err := u.getUser(v, user.GetTenant(), user.GetId())
	if errors.Is(err, command.NotFound) {
		return nil // deleted meanwhile, which notified the clients
	}
	if err != nil {
		return err
	}
	return u.notifyEndedBetween(v, user.GetTenant(), user.GetId(), user.GetSessionsAfter(), now.GetSessionsAfter())
}

// notifyEndedBetween calls the Ended hook for the sessions that a change to a user has ended. These are the
// unexpired sessions with since < creation time <= until, in Unix milliseconds. v must already include the
// change.
func (u *Users) notifyEndedBetween(v *state.View, tenant, user string, since, until int64) error {
	if u.cfg.Ended == nil || until <= since {
		return nil
	}

	now := max(u.cfg.Now().Unix(), v.Clock()/1000)
	for after := ""; ; {
		ids, err := v.SessionsOf(tenant, user, after, MaxSessions)
		if err != nil {
			return err
		}

		for _, id := range ids {
			session, err := v.Session(tenant, id)
			if err != nil {
				return err
			}
			if session == nil {
				continue // ended separately meanwhile, which notified the clients
			}
			if at := session.GetCreatedAt(); at <= since || at > until || session.GetExpiresAt() <= now {
				continue
			}

			clients, err := v.ClientsOfSession(tenant, id, "", math.MaxInt)
			if err != nil {
				return err
			}
			u.cfg.Ended(v, session, clients)
		}

		if len(ids) < MaxSessions {
			return nil
		}
		after = ids[len(ids)-1]
	}
}
