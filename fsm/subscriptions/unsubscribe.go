package subscriptions

import "github.com/keyraft/keyraft/fsm/state"

// HoldsSubscriberBack reports whether a subscriber would be rid of an approver's decision at once by deleting s.
func HoldsSubscriberBack(api *state.API, s *state.Subscription) bool {
	return s.IsBlock() || api.IsOpen() && api.PlanNameOf(s) != api.GetDefaultPlan()
}

// HasChosenTerms reports whether an approver has given s another plan than self-service would, or less.
func HasChosenTerms(api *state.API, s *state.Subscription) bool {
	return api.PlanNameOf(s) != api.GetDefaultPlan() || s.GetByApprover() && !s.GetGranted().Covers(api, &state.Terms{})
}
