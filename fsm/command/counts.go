package command

import "github.com/keyraft/keyraft/fsm/state"

// LoggedAfter returns what is logged of the gateway process of r, which is one of its ranges, once c is applied.
func (c *RecordCounts) LoggedAfter(r *ReportRange) *state.CountReporter {
	before := &state.CountReporter{Logged: r.GetAfter(), Ahead: r.GetAhead()}
	return before.Advance(state.CountLanes-int(c.GetLanesLeft()), r.GetLast())
}
