package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// applyDraftRule returns the API that c stores, with what an administrator must confirm first kept out of force. old may be nil.
func (s step) applyDraftRule(old *state.API, c *command.PutAPI) *state.API {
	next, rule := c.GetApi(), s.Counters().DraftRule(c.GetHasCredential())
	isHerOwnChange := false
	next.Unconfirmed = false
	next.Draft = nil

	switch {
	case c.GetConfirm():
	case old == nil:
		next.Unconfirmed = c.GetByDeveloper()
	case old.GetUnconfirmed(): // nothing of it is in force, so it needs no draft
		next.Unconfirmed = true
	case c.GetByDeveloper():
		next = old.WithDraft(next, rule)
		isHerOwnChange = true
	case !c.GetDiscardDraft():
		next.Draft = old.DraftAfter(next, rule)
	}

	if rule != state.DraftInParts {
		next.ClosedByDeveloper = old.ListClosedByDeveloper(next, isHerOwnChange)
	}
	return next
}

// isDisabledByAdmin reports whether only an administrator may enable the API after c. Her other edits of an API that its developer
// has disabled leave that to the developer.
func isDisabledByAdmin(old *state.API, c *command.PutAPI) bool {
	if !c.GetApi().GetDisabled() {
		return false
	}
	disables := c.GetDisables() || !old.GetDisabled()
	return old.GetDisabledByAdmin() || disables && !c.GetByDeveloper()
}

// listConfirmedFor returns the global key managers for which next is confirmed. A confirmation is for the audiences and scopes that
// the operator has seen, so a further one ends it. old may be nil.
func listConfirmedFor(old, next *state.API, c *command.PutAPI) []uint64 {
	managers := slices.Clone(c.GetConfirmFor())
	if !next.HasNamesBeyond(old) {
		managers = append(managers, old.GetConfirmedFor()...)
	}
	slices.Sort(managers)
	return slices.Compact(managers)
}
