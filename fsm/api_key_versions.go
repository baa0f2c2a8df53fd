package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// An API key that names APIs also works at their later versions, where its application is subscribed. Its record lists these, so that
// gateways get them like the named ones.

// keysFollowVersions reports whether API keys have successors, and all of their subscriptions' scopes.
func (s step) keysFollowVersions() bool { return s.Counters().Level >= 2 }

// listSuccessors returns the later versions of a key's APIs to which its application is subscribed, sorted. A key with
// at_subscriptions gets the other subscribed APIs in the same way.
func (s step) listSuccessors(k *state.APIKey) (names []string) {
	if k.IsForAll() || !s.keysFollowVersions() {
		return nil
	}

	s.EachSubscriptionRule(k.GetTenant(), subscription.OfApplication("", k.GetApplication()), func(found *state.Subscription) {
		api := found.GetApi()
		if found.GetGranted() != nil && !slices.Contains(k.GetApis(), api) && (k.GetAtSubscriptions() || s.descendsFromAPIsOf(k, api)) {
			names = append(names, api)
		}
	})
	slices.Sort(names)
	return names
}

// descendsFromAPIsOf reports whether the key names one of an API's earlier versions. A deleted one may have been that, so
// the successors that the key has found behind it stay.
func (s step) descendsFromAPIsOf(k *state.APIKey, api string) bool {
	wasFound := false
	for range subscription.MaxVersions {
		wasFound = wasFound || slices.Contains(k.GetSuccessors(), api)
		earlier, hasGap := s.PredecessorOf(k.GetTenant(), api)
		switch {
		case hasGap && wasFound, slices.Contains(k.GetApis(), earlier):
			return true
		case earlier == "":
			return false
		}
		api = earlier
	}
	return wasFound
}

// isLaterVersion reports whether a subscription to the API can give API keys a successor.
func (s step) isLaterVersion(tenant, api string) bool {
	if !s.keysFollowVersions() {
		return false
	}
	earlier, hasGap := s.PredecessorOf(tenant, api)
	return earlier != "" || hasGap
}

// followSuccession reviews the API keys if an API has got another earlier version. old may be nil.
func (s step) followSuccession(old, next *state.API) {
	if old != nil && old.GetSucceeds() != next.GetSucceeds() && s.keysFollowVersions() {
		s.startReview(next.GetTenant())
	}
}
