package tokens

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// PublishedSubscriber returns the form that gateways get, which says for which scopes a client's tokens count. s may be nil.
func PublishedSubscriber(s *state.Subscriber) *match.Subscriber {
	return &match.Subscriber{
		Tenant: s.GetTenant(), Name: s.GetName(), Holder: s.GetHolder(), Sandbox: s.GetSandbox(), Suspended: s.GetSuspended(),
		Limited: s.GetLimited(), Scopes: s.GetScopes(), Withheld: s.GetWithheld(), ForUsers: s.GetForUsers(), Owner: s.GetOwner(),
		OfPartner: s.GetOfPartner(),
	}
}
