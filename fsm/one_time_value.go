package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// consumeValue marks a one-time value, such as a jti, as used, and rejects used or expired values (I3). It
// checks expiry against the shared cluster time, so a node with a slow clock cannot accept a replay.
func (s step) consumeValue(c *command.Consume) command.Result {
	if !fitsKey(c.GetTenant(), c.GetValueKind(), c.GetId()) {
		return reject(command.Invalid)
	}
	if s.hasExpired(c.GetExpiresAt()) {
		return reject(command.AlreadyExpired)
	}
	old := s.ConsumedValue(c.GetTenant(), c.GetValueKind(), c.GetId())
	if old != nil {
		if string(old.GetProposal()) == string(s.key[:]) {
			return command.Result{}
		}
		return reject(command.AlreadyUsed)
	}
	s.PutConsumed(c.GetTenant(), c.GetValueKind(), c.GetId(), &state.Consumed{
		ExpiresAt: c.GetExpiresAt(), Proposal: s.key[:],
	})
	return command.Result{}
}
