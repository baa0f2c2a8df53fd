package authorize

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// NewPageRequest creates a login request for one of Keyraft's own pages, without a client. page is the path,
// relative to the issuer, to open after login. maxAge limits the age of the last authentication in seconds;
// -1 means no limit.
func (e *Engine) NewPageRequest(v *state.View, tenant, page string, maxAge int64) *state.AuthorizationRequest {
	return &state.AuthorizationRequest{Tenant: tenant, Page: page, MaxAge: maxAge, StartedAt: e.nowUnix(v), Epoch: v.Epoch()}
}

// nextForPage returns the next login step for a user who opens one of Keyraft's own pages. If the login is
// too old, the user must authenticate again. Users with a second factor must use it.
func (e *Engine) nextForPage(v *state.View, r *state.AuthorizationRequest, login CurrentLogin) (Step, error) {
	if r.GetEpoch() != v.Epoch() || e.nowUnix(v) >= r.GetStartedAt()+FlowLifetime {
		return 0, &Failure{Err: oauth.InvalidRequest.With("this login has taken too long; open the page again").ShownAs("refusal.page_expired")}
	}

	s := login.Session
	if s == nil || identity.MustChange(login.User, s.GetAmr()) {
		return Login, nil
	}
	needed, err := identity.FactorNeeded(v, login.User, s.GetAmr())
	if err != nil {
		return 0, err
	}
	if needed {
		return Factor, nil
	}

	reference := e.nowUnix(v)
	if slices.Contains(r.GetPrompt(), "login") { // a forced login must not grow too old while it is being stored
		reference = r.GetStartedAt()
	}
	if r.GetMaxAge() < 0 || reference-s.GetAuthTime() <= r.GetMaxAge() {
		if NeedsStepUp(r, s.GetAmr()) {
			return Factor, nil
		}
		return Done, nil
	}

	if slices.Contains(s.GetAmr(), identity.AMRFactors) {
		return Factor, nil
	}
	return Login, nil
}
