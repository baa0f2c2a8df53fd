package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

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

// closesCircle reports whether api names one of its own later versions in succeeds.
func (s step) closesCircle(api *state.API) bool {
	earlier := api.GetSucceeds()
	for n := 0; earlier != "" && earlier != api.GetName() && n < subscription.MaxVersions; n++ {
		earlier, _ = s.PredecessorOf(api.GetTenant(), earlier)
	}
	return earlier == api.GetName()
}

// planCopies makes change copy the subscriptions of the version before api. If that one has yet to get its own, it lacks the blocks of
// the line, so with copiesDecisions these come first, from further back.
func (s step) planCopies(change *state.APIChange, api *state.API, copiesDecisions bool) {
	if !copiesDecisions {
		change.Stage, change.CopiesFrom = state.APIChange_COPY, api.GetSucceeds()
		return
	}

	var sources []string
	for later := api; later.EarlierVersion() != "" && len(sources) < subscription.MaxVersions; {
		sources = slices.Insert(sources, 0, later.EarlierVersion())
		if later = s.API(api.GetTenant(), sources[0]); !later.AwaitsSubscribers() && !later.GetCopying() {
			break
		}
	}
	if len(sources) > 0 {
		change.Stage, change.CopiesDecisions = state.APIChange_COPY, true
		change.CopiesFrom, change.NextSources = sources[0], sources[1:]
	}
}

// listAwaitingVersions returns the names of the versions right after an API that have yet to get their subscribers.
func (s step) listAwaitingVersions(api *state.API) (names []string) {
	for _, later := range s.APIsLinkedTo(api.GetTenant(), api.GetName()) {
		if later.EarlierVersion() == api.GetName() && later.AwaitsSubscribers() {
			names = append(names, later.GetName())
		}
	}
	return names
}

// copyForChange gives the new version api what change takes of a subscription to an earlier one.
func (s step) copyForChange(change *state.APIChange, api *state.API, earlier *state.Subscription) {
	if !change.GetCopiesDecisions() {
		s.copySubscription(earlier, api.GetName())
		return
	}

	_, isLeftOut := slices.BinarySearch(api.GetLeftOut(), earlier.GetHolder())
	passesTerms := earlier.GetApi() == api.GetSucceeds() && !isLeftOut
	if !passesTerms || earlier.GetGranted() == nil && !s.countsAsGrant(earlier, api) {
		s.copyBlock(earlier, api.GetName())
		return
	}

	// A request, and the answer to it, stay with the version whose approver was asked.
	decided := cloneOf(earlier)
	decided.Reason = ""
	if decided.GetGranted() != nil {
		decided.Asked, decided.Revised = nil, false
	}
	if present := s.Subscription(api.GetTenant(), api.GetName(), earlier.GetHolder()); present.IsBlock() && present.Terms() == nil {
		decided.Blocked, decided.PassedFrom = true, present.GetPassedFrom() // so that she has her terms once it is lifted
	}
	s.copySubscription(decided, api.GetName())
}

// countsAsGrant reports whether a request needs no answer at its API, nor at the new version. It gives its scopes as it is.
func (s step) countsAsGrant(request *state.Subscription, version *state.API) bool {
	isOpen := func(api *state.API) bool {
		return !s.RuleFor(api.GetTenant(), request.GetHolder(), api.Rule()).Required
	}
	return request.GetAsked() != nil && isOpen(version) && isOpen(s.API(request.GetTenant(), request.GetApi()))
}

// copyBlock blocks at api whom earlier blocks, and grants nothing.
func (s step) copyBlock(earlier *state.Subscription, api string) {
	block := &state.Subscription{Tenant: earlier.GetTenant(), Api: api, Holder: earlier.GetHolder(), PassedFrom: earlier.GetPassedFrom()}
	if earlier.IsBlock() && validIDs(block.Name()) {
		s.addBlock(block)
	}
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
