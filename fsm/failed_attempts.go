package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxWindow limits the durations of a lockout policy to ten years, in milliseconds, to prevent overflows.
const maxWindow = 10 * 366 * 86_400_000

// recordAttempt updates an account's cluster-wide count of failed logins and locks the account at the limit. A success clears the count.
func (s step) recordAttempt(c *command.RecordAttempt) command.Result {
	validPolicy := c.GetLimit() != 0 && positiveUpTo(c.GetWindow(), maxWindow) && positiveUpTo(c.GetLock(), maxWindow)
	if !validIDs(c.GetTenant(), c.GetUser()) || !fitsKey(c.GetClass()) || !validPolicy {
		return reject(command.Invalid)
	}
	old := s.FailedAttempts(c.GetTenant(), c.GetUser(), c.GetClass())
	if c.GetOk() {
		if old != nil {
			s.DeleteAttempts(c.GetTenant(), c.GetUser(), c.GetClass())
		}
		return command.Result{}
	}
	next := &state.Attempts{WindowEndsAt: s.now + c.GetWindow()}
	if old != nil && s.now < max(old.GetWindowEndsAt(), old.GetLockedUntil()) {
		next = cloneOf(old)
	}
	next.Failed++
	if next.GetFailed() >= c.GetLimit() {
		next.LockedUntil = s.now + c.GetLock()
	}
	next.ExpiresAt = max(next.GetWindowEndsAt(), next.GetLockedUntil())/1000 + 1
	s.PutAttempts(c.GetTenant(), c.GetUser(), c.GetClass(), next)
	return command.Result{}
}
