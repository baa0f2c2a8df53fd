package fsm

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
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
	next.Asked = askedTerms(old, c)
	s.grantBySelfService(api, app, next, c)
	if next.GetGranted().Covers(api, next.GetAsked()) {
		next.Asked = nil
	}

	switch {
	case next.GetAsked() == nil:
		next.Revised = false
	case old.GetAsked() == nil:
		next.Revised = s.deletedAt(tenant, withdrawnRequest, name) != 0
	case !old.GetGranted().With(api, old.GetAsked()).Covers(api, next.GetAsked()):
		next.Revised = true
	}

	// A repetition writes nothing, or a flood of them could keep overtaking a block.
	if proto.Equal(old, next) {
		return command.Result{Generation: old.GetGeneration()}
	}

	next.Requester = c.GetRequester()
	next.Message = c.GetMessage()
	next.Reason = ""
	s.noteGrant(api, old, next, c.GetActor())
	s.ForgetDeletion(tenant, withdrawnRequest, name)
	return command.Result{Generation: s.index, Seq: s.storeSubscription(old, next)}
}

// askedTerms returns what a subscriber asks for after the request c. old may be nil.
func askedTerms(old *state.Subscription, c *command.RequestSubscription) *state.Terms {
	asked := &state.Terms{SandboxOnly: c.GetSandboxOnly() && !old.GetAsked().HasProduction()}
	switch {
	case c.GetNamesScopes():
		asked.Limited = true
		asked.Scopes = c.GetScopes()
	case old.GetAsked() != nil:
		asked.Limited = old.GetAsked().GetLimited()
		asked.Scopes = old.GetAsked().GetScopes()
	case old.GetGranted() != nil:
		asked.Limited = true // to no further scopes
	}
	return asked
}

// grantBySelfService adds what next asks for to what it is granted, apart from assigned_only scopes, if that needs no approver.
// An open API grants nothing, or whoever had asked would stay in when it is closed.
func (s step) grantBySelfService(api *state.API, app *state.Application, next *state.Subscription, c *command.RequestSubscription) {
	free := cloneOf(next.GetAsked())
	free.Scopes = without(free.GetScopes(), api.GetAssignedScopes())
	if api.GetSubscription() != state.SelfService || next.GetGranted().Covers(api, free) {
		return
	}

	// An application without an owner has no roles, so an administrator's request counts as the decision.
	if app.GetOwner() == "" && !c.GetByDeveloper() {
		next.Granted = next.GetGranted().With(api, free)
		next.ByApprover = true
		next.Role = ""
		return
	}

	if !s.ownerHasRole(app, api.GetSubscriptionRole()) {
		return
	}
	if next.GetByApprover() || s.deletedAt(api.GetTenant(), leftTerms, next.Name()) != 0 {
		return
	}
	for _, person := range slices.Compact([]string{app.GetOwner(), c.GetRequester()}) {
		if s.ownsBlockedApplication(api, person) {
			return
		}
	}

	next.Granted = next.GetGranted().With(api, free)
	next.Role = api.GetSubscriptionRole()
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

	if api.IsDeprecated() && isNewSubscriber(old, next) && !c.GetIgnoreDeprecation() {
		return reject(command.Conflict)
	}

	if !proto.Equal(old.GetGranted(), next.GetGranted()) {
		next.ByApprover = true
	}
	if !old.GetGranted().Covers(api, next.GetGranted()) { // it no longer rests on the API's rule
		next.Role = ""
	}
	if next.GetGranted().Covers(api, next.GetAsked()) {
		next.Asked = nil
		next.Revised = false
	}
	next.PassedFrom = ""
	s.noteGrant(api, old, next, c.GetActor())

	s.ForgetDeletion(next.GetTenant(), withdrawnRequest, next.Name())
	if next.GetGranted() != nil {
		s.ForgetDeletion(next.GetTenant(), leftTerms, next.Name())
	}
	return command.Result{Generation: s.index, Seq: s.storeSubscription(old, next)}
}

// noteGrant records who has decided, and when, if next gives more than old or no longer rests on the API's rule. old may be nil.
func (s step) noteGrant(api *state.API, old, next *state.Subscription, actor string) {
	isNew := !old.GetGranted().Covers(api, next.GetGranted()) || next.GetByApprover() != old.GetByApprover()
	if actor == "" || next.GetGranted() == nil || !isNew {
		return
	}

	next.GrantedAt = s.now
	next.Approver = ""
	if next.GetByApprover() {
		next.Approver = actor
	}
}

// isNewSubscriber reports whether next grants its holder the first terms, or makes its first request. old may be nil.
func isNewSubscriber(old, next *state.Subscription) bool {
	if old.GetGranted() != nil {
		return false
	}
	return next.GetGranted() != nil || old.GetAsked() == nil && next.GetAsked() != nil
}

func validSubscription(s *state.Subscription) bool {
	if len(s.GetMessage()) > state.MaxSubscriptionText || len(s.GetReason()) > state.MaxSubscriptionText {
		return false
	}
	if !validScopes(s.GetGranted().GetScopes()) || !validScopes(s.GetAsked().GetScopes()) {
		return false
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
	if c.GetBySubscriber() && holdsSubscriberBack(api, old) {
		return reject(command.Disabled)
	}

	if c.GetBySubscriber() && old.IsWaiting() { // an approver may have seen it, and take the next request for this one
		s.noteDeletion(c.GetTenant(), withdrawnRequest, old.Name(), &state.Deletion{})
	}
	if c.GetBySubscriber() && api.GetSubscription() == state.SelfService && hasChosenTerms(api, old) {
		s.noteDeletion(c.GetTenant(), leftTerms, old.Name(), &state.Deletion{})
	}
	s.revokeUncovered(old, nil)
	s.updateMappedClients(old, nil)
	return command.Result{Seq: s.dropSubscription(old)}
}

// holdsSubscriberBack reports whether a subscriber would be rid of an approver's decision at once by deleting s.
func holdsSubscriberBack(api *state.API, s *state.Subscription) bool {
	return s.IsBlock() || api.IsOpen() && api.PlanNameOf(s) != api.GetDefaultPlan()
}

// hasChosenTerms reports whether an approver has given s another plan than self-service would, or less.
func hasChosenTerms(api *state.API, s *state.Subscription) bool {
	return api.PlanNameOf(s) != api.GetDefaultPlan() || s.GetByApprover() && !s.GetGranted().Covers(api, &state.Terms{})
}
