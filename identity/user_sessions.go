package identity

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
)

// MaxSessions is the maximum number of a user's sessions read in one call.
const MaxSessions = 1000

// SessionPage is one page of a user's sessions.
type SessionPage struct {
	Sessions []*state.Session
	Next     string // the next cursor, or "" on the last page
}

// ListActive returns a page of the user's active sessions, ordered by ID. It scans at most limit records
// after the cursor.
func (s *Sessions) ListActive(v *state.View, user *state.User, after string, limit int) (page SessionPage, err error) {
	limit = min(limit, MaxSessions)
	ids, err := v.SessionsOf(user.GetTenant(), user.GetId(), after, limit+1)
	if err != nil {
		return SessionPage{}, err
	}
	if len(ids) > limit {
		ids, page.Next = ids[:limit], ids[limit-1]
	}
	for _, id := range ids {
		row, err := v.Session(user.GetTenant(), id)
		if err != nil {
			return SessionPage{}, err
		}
		if row != nil && s.IsActive(v, row, user) { // it may have ended since the list was read
			page.Sessions = append(page.Sessions, row)
		}
	}
	return page, nil
}

// HasActive reports whether the user has an active session with the given ID.
func (s *Sessions) HasActive(v *state.View, user *state.User, id string) (bool, error) {
	if id == "" {
		return false, nil
	}
	row, err := v.Session(user.GetTenant(), id)
	if row == nil {
		return false, err
	}
	return s.IsActive(v, row, user), nil
}

// IsActive reports whether the session belongs to user and is neither expired nor revoked.
func (s *Sessions) IsActive(v *state.View, row *state.Session, user *state.User) bool {
	return row.GetExpiresAt() > s.nowSeconds(v) && !v.HasSessionEnded(row, user)
}

// EndOthers ends all of the user's sessions except the session with the given ID, which may be empty.
func (s *Sessions) EndOthers(ctx context.Context, v *state.View, user *state.User, keep string) error {
	for after := ""; ; {
		ids, err := v.SessionsOf(user.GetTenant(), user.GetId(), after, MaxSessions)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if id == keep {
				continue
			}
			if err := s.EndSession(ctx, user.GetTenant(), id); err != nil {
				return err
			}
		}
		if len(ids) < MaxSessions {
			return nil
		}
		after = ids[len(ids)-1]
	}
}
