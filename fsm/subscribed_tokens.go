package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// Gateways know the subscriptions, but a service that checks tokens by itself knows only revocations. This file ends the tokens that
// rest on a subscription (ADR 25).

// revokeUncovered ends the tokens that the subscription old covers, but next does not. One of them may be nil. A block or a narrowing
// ends all tokens for the API's audiences unless its command spares other APIs, as the end of a subscription always does.
func (s step) revokeUncovered(old, next *state.Subscription) {
	changed := cmp.Or(next, old)
	api := s.API(changed.GetTenant(), changed.GetApi())
	s.revokeAssignedScopes(api, old, next)

	// The tokens may be from before the API's last change, so its present rule tells only who keeps them.
	rule := s.RuleFor(changed.GetTenant(), changed.GetHolder(), api.Rule())
	for _, isSandbox := range [...]bool{false, true} {
		wasCovered := old.Access().Covers(isSandbox)
		covered := next.Access().Covers(isSandbox) && !losesScopes(api, old, next)
		switch {
		case next.IsBlock() && !old.IsBlock():
			s.revokeRestricted(api, old, next, isSandbox)
		case !wasCovered, covered, rule.Decide(subscription.None, isSandbox) == subscription.Admitted:
		case next.Access() == subscription.None:
			s.revokeEnded(api, api.AudiencesInForce(), old, isSandbox)
		default:
			s.revokeRestricted(api, old, next, isSandbox)
		}
	}
}

// revokeRestricted ends the tokens of one key type after a block or a narrowing. old may be nil.
func (s step) revokeRestricted(api *state.API, old, next *state.Subscription, isSandbox bool) {
	if !s.sparesOtherAPIs {
		s.revokeAudiences(next, api.AudiencesInForce(), isSandbox)
		return
	}

	lost := old.ScopesAt(api)
	if next.Access().Covers(isSandbox) {
		lost = without(lost, next.ScopesAt(api))
	}
	s.revokeUnlessGiven(api, api.AudiencesInForce(), next, lost, isSandbox)
}

// revokeHolder ends all tokens that a holder has for the API's audiences.
func (s step) revokeHolder(api *state.API, holder string) {
	of := &state.Subscription{Tenant: api.GetTenant(), Holder: holder}
	s.revokeAudiences(of, api.AudiencesInForce(), false)
	s.revokeAudiences(of, api.AudiencesInForce(), true)
}

// revokeGivenUp ends the tokens that a subscriber has for the audiences which an API gives up, since no later block would reach them.
func (s step) revokeGivenUp(api *state.API, audiences []string, of *state.Subscription) {
	for _, isSandbox := range [...]bool{false, true} {
		if of.Access().Covers(isSandbox) {
			s.revokeEnded(api, audiences, of, isSandbox)
		}
	}
}

// revokeEnded ends the tokens of one key type that have one of the audiences, or a scope there, by no other API than this one.
func (s step) revokeEnded(api *state.API, audiences []string, ended *state.Subscription, isSandbox bool) {
	s.revokeUnlessGiven(api, audiences, ended, ended.ScopesAt(api), isSandbox)
}

// revokeUnlessGiven is revokeEnded for some scopes.
func (s step) revokeUnlessGiven(api *state.API, audiences []string, ended *state.Subscription, scopes []string, isSandbox bool) {
	caller := policy.CallerOfHolder(&s.View, ended.GetTenant(), ended.GetHolder(), isSandbox)
	for _, audience := range audiences {
		if keeps, lost := caller.KeepsAudience(audience, api.GetName(), scopes); keeps {
			s.revokeSubscribedScopes(ended, lost)
		} else {
			s.revokeAudiences(ended, []string{audience}, isSandbox)
		}
	}
}

// revokeAssignedScopes ends a subscriber's tokens with an assigned_only scope that its subscription to api has lost, because
// gateways count every scope at an open API. old and next may be nil.
func (s step) revokeAssignedScopes(api *state.API, old, next *state.Subscription) {
	if !old.IsActive() || api.GetUnconfirmed() {
		return
	}

	lost := slices.DeleteFunc(old.ScopesAt(api), func(scope string) bool { return !slices.Contains(api.GetAssignedScopes(), scope) })
	if next.IsActive() {
		lost = without(lost, next.ScopesAt(api))
	}
	if s.sparesOtherAPIs || !next.IsActive() && !next.IsBlock() {
		caller := policy.CallerOfHolder(&s.View, old.GetTenant(), old.GetHolder(), !old.Access().Covers(false))
		lost = slices.DeleteFunc(lost, func(scope string) bool { return caller.HasScopeBeside(api.GetName(), scope) })
	}
	s.revokeSubscribedScopes(old, s.WithIncluded(old.GetTenant(), lost))
}

// revokeAudiences ends the tokens of one key type that the holder of a subscription has for these normalized audiences.
func (s step) revokeAudiences(of *state.Subscription, audiences []string, isSandbox bool) {
	var markers []string
	for _, audience := range audiences {
		markers = append(markers, state.SubscriptionMarker(audience, of.GetHolder(), isSandbox))
	}
	s.revokeAccessTokens(of.GetTenant(), markers)
}

// revokeSubscribedScopes ends the tokens that the holder of a subscription has with one of these scopes.
func (s step) revokeSubscribedScopes(of *state.Subscription, scopes []string) {
	s.revokeAccessTokens(of.GetTenant(), appendMarkers(nil, state.SubscriberOf(of.GetHolder()), needsOf(nil, scopes)))
}

func (s step) revokeAccessTokens(tenant string, markers []string) {
	if len(markers) == 0 {
		return
	}
	end := s.accessTokensEnd(tenant)
	for _, marker := range markers {
		s.recordRevocation(&state.Event{Tenant: tenant, Kind: state.MarkerKind, Target: marker, ExpiresAt: end})
	}
}
