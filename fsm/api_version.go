package fsm

import "github.com/keyraft/keyraft/fsm/state"

// noteSuccession sets the API's CopiedFrom, and reports whether the API now comes into force as a new version. old may be nil.
func noteSuccession(old, next *state.API) bool {
	next.CopiedFrom = old.GetCopiedFrom()
	next.SkipsDeleted, next.SkipsTo = false, ""
	if next.GetSucceeds() == old.GetSucceeds() {
		next.SkipsDeleted, next.SkipsTo = old.GetSkipsDeleted(), old.GetSkipsTo()
	}
	if next.IsOffline() || !next.AwaitsSubscribers() {
		return false
	}
	next.CopiedFrom = next.GetSucceeds()
	return true
}

// awaitsBusyAPI reports whether next is to get the subscriptions of an API that is being changed. old may be nil.
func (s step) awaitsBusyAPI(old, next *state.API) bool {
	if next.GetSucceeds() == "" || next.GetSucceeds() == old.GetCopiedFrom() || next.IsOffline() {
		return false
	}

	return s.APIChange(next.GetTenant(), next.GetSucceeds()) != nil
}

// copySubscription gives a new version a subscription or a block of the one that it succeeds. What was granted at the new version
// already stays, and a block at either wins.
func (s step) copySubscription(earlier *state.Subscription, api string) {
	present := s.Subscription(earlier.GetTenant(), api, earlier.GetHolder())

	copied := cloneOf(earlier)
	copied.Api = api
	s.carryGrant(s.API(earlier.GetTenant(), earlier.GetApi()), s.API(earlier.GetTenant(), api), copied)
	switch {
	case !validIDs(copied.Name()): // the two names together are too long for any subscription
	case copied.IsBlock() && present.GetGranted() != nil:
		s.addBlock(copied)
	case copied.IsBlock(), present.GetGranted() == nil && !present.IsBlock():
		s.storeSubscription(present, copied)
	}
}
