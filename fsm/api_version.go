package fsm

import "github.com/keyraft/keyraft/fsm/state"

// noteSuccession sets the API's CopiedFrom, and reports whether the API now comes into force as a new version. old may be nil.
func noteSuccession(old, next *state.API) bool {
	next.CopiedFrom = old.GetCopiedFrom()
	if next.IsOffline() || !next.AwaitsSubscribers() {
		return false
	}
	next.CopiedFrom = next.GetSucceeds()
	return true
}

// copySubscriptions gives a stored API the subscriptions and blocks of the one that it succeeds. What was granted at the new version
// already stays, and a block at either wins.
func (s step) copySubscriptions(api *state.API) error {
	tenant := api.GetTenant()
	holders, err := s.HoldersOf(tenant, api.GetSucceeds())
	if err != nil {
		return err
	}

	for _, holder := range holders {
		copied, err := s.Subscription(tenant, api.GetSucceeds(), holder)
		if err != nil {
			return err
		}
		present, err := s.Subscription(tenant, api.GetName(), holder)
		if err != nil {
			return err
		}

		copied.Api = api.GetName()
		switch {
		case !validIDs(copied.Name()): // the two names together are too long for any subscription
		case copied.IsBlock() && present.GetGranted() != nil:
			s.addBlock(copied)
		case copied.IsBlock(), present.GetGranted() == nil && !present.IsBlock():
			s.storeSubscription(present, copied)
		}
	}
	return nil
}
