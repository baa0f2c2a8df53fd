package adminapi

import (
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
)

// warnOfSharedAudience returns a warning for each audience for which an active subscription alone gives no token, because another API
// has that audience too.
func warnOfSharedAudience(v *state.View, s *state.Subscription) (warnings []string) {
	api, err := v.API(s.GetTenant(), s.GetApi())
	if err != nil || !s.IsActive() || !api.AcceptsOwnTokens() {
		return nil
	}
	caller := policy.CallerOfSubscription(v, s)
	for _, audience := range api.GetAudience() {
		_, err := caller.CheckAudience(audience)
		if refusal, ok := errors.AsType[*policy.APIRefusal](err); ok && refusal.API != api.GetName() {
			warnings = append(warnings, fmt.Sprintf("another API has the audience %s too, so Keyraft gives no token for it yet: %v", audience, err))
		}
	}
	return warnings
}
