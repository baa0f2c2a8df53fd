// Package subscriptions holds the rules by which a subscription changes (ADR 47): what a developer's request does, what an approver
// may decide, and what the API's rule takes back. They change the record that they are given, and neither read nor write the state.
// Package internal/subscription says what a stored subscription gives.
//
// The state machine applies all of it but Decision and Approval, so changing a result requires a new feature level.
package subscriptions

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Request is an application's request for a subscription. Its functions read the state, and are called only where the answer matters.
type Request struct {
	*command.RequestSubscription
	Owner string // of the application, or ""

	OwnerHasRole           func(role string) bool
	OwnsBlockedApplication func(person string) bool // at this API
	HasWithdrawnRequest    func() bool
	HasLeftChosenTerms     func() bool // see HasChosenTerms
}

// ApplyTo grants what the API's own rule allows of r, and lets the rest wait. next is a copy of old, or empty if old is nil.
// It reports whether next has changed.
func (r *Request) ApplyTo(api *state.API, old, next *state.Subscription) bool {
	next.Asked = r.askedTerms(old)
	r.grantBySelfService(api, next)

	switch {
	case next.GetGranted().Covers(api, next.GetAsked()):
		closeRequest(next)
	case old.GetAsked() == nil:
		next.Revised = r.HasWithdrawnRequest()
	case !old.GetGranted().With(api, old.GetAsked()).Covers(api, next.GetAsked()):
		next.Revised = true
	}
	if proto.Equal(old, next) {
		return false
	}

	next.Requester = r.GetRequester()
	next.Message = r.GetMessage()
	next.Reason = ""
	return true
}

// askedTerms returns what a subscriber asks for after the request. old may be nil.
func (r *Request) askedTerms(old *state.Subscription) *state.Terms {
	asked := &state.Terms{SandboxOnly: r.GetSandboxOnly() && !old.GetAsked().HasProduction()}
	switch {
	case r.GetNamesScopes():
		asked.Limited = true
		asked.Scopes = r.GetScopes()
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
func (r *Request) grantBySelfService(api *state.API, next *state.Subscription) {
	free := proto.CloneOf(next.GetAsked())
	free.Scopes = withoutAssignedScopes(api, free)
	if api.GetSubscription() != state.SelfService || next.GetGranted().Covers(api, free) {
		return
	}

	// An application without an owner has no roles, so an administrator's request counts as the decision.
	if r.Owner == "" && !r.GetByDeveloper() {
		next.Granted = next.GetGranted().With(api, free)
		restOnApprover(next)
		return
	}

	if !r.OwnerHasRole(api.GetSubscriptionRole()) {
		return
	}
	if next.GetByApprover() || r.HasLeftChosenTerms() {
		return
	}
	if slices.ContainsFunc(slices.Compact([]string{r.Owner, r.GetRequester()}), r.OwnsBlockedApplication) {
		return
	}

	next.Granted = next.GetGranted().With(api, free)
	next.Role = api.GetSubscriptionRole()
}

// withoutAssignedScopes returns the scopes that terms name, apart from those that only an approver gives.
func withoutAssignedScopes(api *state.API, terms *state.Terms) []string {
	return slices.DeleteFunc(slices.Clone(terms.GetScopes()), func(name string) bool { return slices.Contains(api.GetAssignedScopes(), name) })
}

// closeRequest leaves s without anything that waits for an approver.
func closeRequest(s *state.Subscription) {
	s.Asked = nil
	s.Revised = false
}
