package fsm

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/internal/subscription"
)

// The kinds of deletion that a subscriber leaves.
const (
	withdrawnRequest = "request"
	leftTerms        = "terms" // an approver had chosen them, so she comes back only by an approval
)

// requestSubscription grants what the API's own rule allows of an application's request, and lets the rest wait.
func (s step) requestSubscription(c *command.RequestSubscription) command.Result {
	tenant, holder := c.GetTenant(), subscription.OfApplication("", c.GetApplication())
	name := subscription.Name(c.GetApi(), holder)
	if !validIDs(tenant, c.GetApi(), name) || !validScopes(c.GetScopes()) {
		return reject(command.Invalid)
	}
	if !fitsKey(c.GetRequester(), c.GetActor()) || len(c.GetMessage()) > state.MaxSubscriptionText {
		return reject(command.Invalid)
	}

	api := s.API(tenant, c.GetApi())
	app := s.Application(tenant, c.GetApplication())
	old := s.Subscription(tenant, c.GetApi(), holder)
	switch {
	case api == nil, app == nil:
		return reject(command.NotFound)
	case old.IsBlock():
		return reject(command.Disabled)
	case old == nil && s.isMovingSubscriptions(api):
		return reject(command.Busy)
	case api.IsDeprecated() && old.GetGranted() == nil:
		return reject(command.Conflict)
	}

	next := &state.Subscription{Tenant: tenant, Api: c.GetApi(), Holder: holder}
	if old != nil {
		next = cloneOf(old)
	}
	request := subscriptions.Request{
		RequestSubscription:    c,
		Owner:                  app.GetOwner(),
		OwnerHasRole:           func(role string) bool { return s.ownerHasRole(app, role) },
		OwnsBlockedApplication: func(person string) bool { return s.ownsBlockedApplication(api, person) },
		HasWithdrawnRequest:    func() bool { return s.deletedAt(tenant, withdrawnRequest, name) != 0 },
		HasLeftChosenTerms:     func() bool { return s.deletedAt(tenant, leftTerms, name) != 0 },
	}

	// A repetition writes nothing, or a flood of them could keep overtaking a block.
	if !request.ApplyTo(api, old, next) {
		return command.Result{Generation: old.GetGeneration()}
	}

	subscriptions.NoteGrant(api, old, next, c.GetActor(), s.now)
	s.ForgetDeletion(tenant, withdrawnRequest, name)
	return command.Result{Generation: s.index, Seq: s.storeSubscription(old, next)}
}

// ownerHasRole reports whether an application, which may be nil, has a role by its owner. Everybody has the role "".
func (s step) ownerHasRole(app *state.Application, role string) bool {
	if role == "" {
		return true
	}
	owner, isActive := s.findOwner(app)
	return owner != nil && isActive && s.HasRole(app.GetTenant(), owner, role)
}

// ownsBlockedApplication reports whether the API has blocked an application of this owner.
func (s step) ownsBlockedApplication(api *state.API, owner string) bool {
	ids := s.ApplicationsHeldBy(api.GetTenant(), state.HeldByOwner(owner), math.MaxInt)
	return slices.ContainsFunc(ids, func(id string) bool {
		return s.SubscriptionRule(api.GetTenant(), api.GetName(), subscription.OfApplication("", id)).IsBlock()
	})
}

// putSubscription stores an approver's decision. The API must exist, and so must the holder of a new subscription.
func (s step) putSubscription(c *command.PutSubscription) command.Result {
	next := c.GetSubscription()
	if !validSubscription(next) || !fitsKey(c.GetActor()) {
		return reject(command.Invalid)
	}

	api := s.API(next.GetTenant(), next.GetApi())
	old := s.Subscription(next.GetTenant(), next.GetApi(), next.GetHolder())
	if api == nil || old == nil && !s.hasHolder(next.GetTenant(), next.GetHolder()) {
		return reject(command.NotFound)
	}
	if old == nil && !next.IsBlock() && s.isMovingSubscriptions(api) {
		return reject(command.Busy)
	}

	// A block needs no generation, because its holder can withdraw and repeat a request at will.
	if c.GetExpect() == 0 && next.IsBlock() && old != nil && !old.IsBlock() {
		next = cloneOf(old)
		next.Blocked = true
	} else if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}

	if api.IsDeprecated() && subscriptions.IsNewSubscriber(old, next) && !c.GetIgnoreDeprecation() {
		return reject(command.Conflict)
	}

	s.sparesOtherAPIs = c.GetSparesOtherApis()
	subscriptions.SettleDecision(api, old, next)
	subscriptions.NoteGrant(api, old, next, c.GetActor(), s.now)

	s.ForgetDeletion(next.GetTenant(), withdrawnRequest, next.Name())
	if next.GetGranted() != nil {
		s.ForgetDeletion(next.GetTenant(), leftTerms, next.Name())
	}
	return command.Result{Generation: s.index, Seq: s.storeSubscription(old, next)}
}

func validSubscription(s *state.Subscription) bool {
	if len(s.GetMessage()) > state.MaxSubscriptionText || len(s.GetReason()) > state.MaxSubscriptionText {
		return false
	}
	for _, terms := range [...]*state.Terms{s.GetGranted(), s.GetAsked()} {
		if !validIDs(terms.GetScopes()...) || !terms.GetUnnamed() && !validScopes(terms.GetScopes()) { // an API may have more
			return false
		}
	}
	return validIDs(s.GetTenant(), s.GetApi(), s.GetHolder(), s.Name()) && fitsKey(s.GetPlan(), s.GetRole())
}

func validScopes(names []string) bool {
	return len(names) <= state.MaxSubscribedScopes && validIDs(names...)
}

func (s step) deleteSubscription(c *command.DeleteSubscription) command.Result {
	if !fitsKey(c.GetTenant(), c.GetApi(), c.GetHolder()) {
		return reject(command.Invalid)
	}

	old := s.Subscription(c.GetTenant(), c.GetApi(), c.GetHolder())
	api := s.API(c.GetTenant(), c.GetApi())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if c.GetBySubscriber() && subscriptions.HoldsSubscriberBack(api, old) {
		return reject(command.Disabled)
	}

	if c.GetBySubscriber() && old.IsWaiting() { // an approver may have seen it, and take the next request for this one
		s.noteDeletion(c.GetTenant(), withdrawnRequest, old.Name(), &state.Deletion{})
	}
	if c.GetBySubscriber() && api.GetSubscription() == state.SelfService && subscriptions.HasChosenTerms(api, old) {
		s.noteDeletion(c.GetTenant(), leftTerms, old.Name(), &state.Deletion{})
	}
	s.revokeUncovered(old, nil)
	s.updateMappedClients(old, nil)
	return command.Result{Seq: s.dropSubscription(old)}
}
