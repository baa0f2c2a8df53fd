package fsm

import (
	"errors"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// checkReferences returns Invalid if c stores a rule that names a missing record, and Conflict if it deletes a
// record that others depend on (ADR 25).
func (s step) checkReferences(c command.Command) command.Reject {
	change, ok := command.RuleChangeOf(c)
	if !ok || !fitsKey(change.Tenant) {
		return command.Accepted
	}
	err := change.Check(s.Rules(change.Tenant))
	if errors.As(err, new(*state.MissingError)) {
		return command.Invalid
	}
	if errors.As(err, new(*state.InUseError)) || errors.As(err, new(*state.OthersAudienceError)) ||
		errors.As(err, new(*state.RouteTakenError)) {
		return command.Conflict
	}
	abortOn(err)
	return command.Accepted
}
