package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/internal/subscription"
)

// An approver's grant lists its scopes, so a scope that its API gets later reaches it only if that write says so (ADR 47).

// noteNewScopes carries the answers about new scopes into next, where they wait for a confirmation or for a version's subscribers.
// old may be nil.
func noteNewScopes(old, next *state.API, c *command.PutAPI) {
	next.ListsGrants = next.GetListsGrants() || old.GetListsGrants()

	answered := state.SortedIDs(slices.Concat(next.GetScopesForSubscribers(), old.GetScopesForSubscribers(), c.GetGrantedScopes()))
	if len(answered) == 0 {
		return
	}
	written := next.AsWritten().SubscribableScopes()
	next.ScopesForSubscribers = slices.DeleteFunc(answered, func(name string) bool {
		return !slices.Contains(written, name) || slices.Contains(c.GetWithheldScopes(), name)
	})
}

// listGrant applies subscriptions.ListGrant at an API that lists its grants, and reports whether that has changed of.
func (s step) listGrant(api *state.API, of *state.Subscription) bool {
	return api.GetListsGrants() && subscriptions.ListGrant(api, of, s.findOwnClient(of))
}

// findOwnClient returns the holder of a subscription if that is a client of the built-in key manager, or else nil.
func (s step) findOwnClient(of *state.Subscription) *state.Client {
	if manager, id := subscription.ClientIn(of.GetHolder()); manager == 0 && id != "" {
		return s.Client(of.GetTenant(), id)
	}
	return nil
}

// carryGrant turns a grant at earlier into one at api, which is that API after a change, or its next version.
func (s step) carryGrant(earlier, api *state.API, of *state.Subscription) {
	if earlier != nil && api.GetListsGrants() {
		subscriptions.ListGrant(earlier, of, s.findOwnClient(of))
		subscriptions.GrantNewScopes(earlier, api, of)
		s.listGrant(api, of)
	}
}

// followScopes brings a grant in line with a change of its API's scopes.
func (s step) followScopes(old, api *state.API, found *state.Subscription) {
	next := cloneOf(found)
	if isNewer := found.GetGeneration() > api.GetGeneration(); isNewer { // it may have been given a new scope between two batches
		subscriptions.GrantNewScopes(old, api, next)
	} else {
		s.carryGrant(old, api, next)
	}
	// A request without a list now asks for other scopes, so an approval that names the generation which it has seen must fail.
	asksOtherwise := api.GetListsGrants() && found.GetAsked() != nil && !found.GetAsked().GetLimited()
	if asksOtherwise || !proto.Equal(found, next) {
		s.storeSubscription(found, next)
	}
}

// noteRegistration keeps a client that gives up the last scope of an API from gaining all the others by its subscription. old may be nil.
func (s step) noteRegistration(old, next *state.Client) {
	holder := subscription.OfClient(0, next.GetId())
	if len(without(old.GetScopes(), next.GetScopes())) == 0 || !s.HasSubscriptions(next.GetTenant(), holder) {
		return
	}

	for _, found := range s.SubscriptionsOf(next.GetTenant(), holder) {
		noted := cloneOf(found)
		if found.GetGranted().GetUnnamed() && subscriptions.ListGrant(s.API(found.GetTenant(), found.GetApi()), noted, old) {
			s.storeSubscription(found, noted)
		}
	}
}

// dropDeletedScopes takes from a grant in the bin the scopes that were deleted meanwhile, whose names may be in use again.
func (s step) dropDeletedScopes(api *state.API, of *state.Subscription) {
	if api.GetListsGrants() && of.GetGranted() != nil {
		of.Granted.Scopes = slices.DeleteFunc(of.Granted.Scopes, func(name string) bool {
			return s.deletedAt(of.GetTenant(), state.RefScope, name) > of.GetUpdatedAt()
		})
	}
}
