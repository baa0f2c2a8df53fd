package applications

import (
	"fmt"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// WarnOfPlainToken says what to ask for if a token request that names nothing is not for the API of an active subscription. That is so
// if the token is full, or has a scope of the API that only another subscription gives. A failed read counts as no reason.
func WarnOfPlainToken(v *state.View, s *state.Subscription) []string {
	api, _ := v.API(s.GetTenant(), s.GetApi())
	if !s.IsActive() || len(api.GetAudience()) == 0 || !api.AcceptsOwnTokens() {
		return nil
	}

	isSandbox := s.GetGranted().GetSandboxOnly()
	holder := findTokenHolder(v, s, isSandbox)
	if holder == nil {
		return nil
	}
	_, audiences, err := policy.CallerOfHolder(v, s.GetTenant(), s.GetHolder(), isSandbox).FindPlainToken(holder)
	if err != nil || len(audiences) == 0 || oauth.ShareAudience(audiences, api.GetAudience()) {
		return nil
	}

	const text = "a token request that names nothing is for the subscriber's other APIs, but not for this one; to call it, add audience=%s"
	return []string{fmt.Sprintf(text, api.GetAudience()[0])}
}

// findTokenHolder returns the subscriber's client, or a key of its application that names no scopes. It returns nil for a client of
// another key manager, and for another tenant's application.
func findTokenHolder(v *state.View, s *state.Subscription, isSandbox bool) *policy.Holder {
	if manager, id := subscription.ClientIn(s.GetHolder()); id != "" {
		client := v.Client(s.GetTenant(), id)
		if manager != 0 || client == nil {
			return nil
		}
		return new(policy.ForClient(v, v.Tenant(s.GetTenant()), client))
	}

	sharedBy, id := subscription.ApplicationIn(s.GetHolder())
	app, _ := v.Application(s.GetTenant(), id)
	if app == nil || sharedBy != "" {
		return nil
	}
	holder, _ := holderOf(v, app, policy.Key{IsSandbox: isSandbox})
	return holder
}
