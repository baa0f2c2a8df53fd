package gatewayform

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// Subscription converts a subscription to the form sent to gateways.
func Subscription(s *state.Subscription) *match.Subscription {
	return &match.Subscription{
		Tenant: s.GetTenant(), Name: s.Name(), Access: s.Access(), SubscriptionScopes: s.ScopeRule(),
		Plan: s.GetPlan(), ResetAt: s.GetResetAt(), ByOwner: s.IsActive() && !s.HasOwnCount(),
		Inactive: !s.IsActive() && !s.IsBlock(),
	}
}

// Subscriber returns the form that gateways get, which says for which scopes a client's tokens count. s may be nil.
func Subscriber(s *state.Subscriber) *match.Subscriber {
	return &match.Subscriber{
		Tenant: s.GetTenant(), Name: s.GetName(), Holder: s.GetHolder(), Sandbox: s.GetSandbox(), Suspended: s.GetSuspended(),
		Limited: s.GetLimited(), Scopes: s.GetScopes(), Withheld: s.GetWithheld(), ForUsers: s.GetForUsers(), Owner: s.GetOwner(),
		OfPartner: s.GetOfPartner(),
	}
}
