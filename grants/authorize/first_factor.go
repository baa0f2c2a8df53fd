package authorize

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// FirstFactorLifetime is the time in seconds that a user has to provide the second factor after the first.
const FirstFactorLifetime = 600

// RecordFirstFactor records in the authorization request r that the user passed the first login factor. No
// session is created until the second factor passes. The browser holds r only in encrypted form, so it cannot
// forge this record. If r has one already, only amr changes, so that no later step makes the proof last longer.
func (e *Engine) RecordFirstFactor(v *state.View, r *state.AuthorizationRequest, user *state.User, amr []string) {
	if len(r.GetAmr()) == 0 {
		r.User = user.GetId()
		r.AuthenticatedAt = e.nowUnix(v)
		r.SessionsAfter = v.SessionsAfter(user)
		r.FirstFactorHead = v.Head()
	}
	r.Amr = amr
}

// ForgetFirstFactor removes from r a first factor and all that says where it came from. Call it before another proof takes
// its place, or one user's proof could go on with the provider of another's.
func ForgetFirstFactor(r *state.AuthorizationRequest) {
	r.Amr = nil
	r.Vouched = false
	r.ProvedAt = 0
	r.Factors = nil
	r.Remember = false
	r.Provider = ""
	r.ProviderLogin = ""
	r.ProviderEnds = 0
	r.Pending = nil
	r.ProviderSubject = ""
	r.ProviderSession = ""
	r.ProviderName = ""
}

// FirstFactorUser returns the user who passed the first factor in this request. It returns nil if there is
// none, the user may no longer sign in, her provider has ended the login, or too much time has passed.
func (e *Engine) FirstFactorUser(v *state.View, r *state.AuthorizationRequest) (*state.User, error) {
	if len(r.GetAmr()) == 0 || r.GetEpoch() != v.Epoch() || e.nowUnix(v)-r.GetAuthenticatedAt() >= FirstFactorLifetime {
		return nil, nil
	}
	user, err := v.User(r.GetTenant(), r.GetUser())
	if user == nil {
		return nil, err
	}
	wereRevoked := v.SessionsAfter(user) != r.GetSessionsAfter() || v.HaveLoginsEnded(user, r.GetFirstFactorHead())
	if user.GetDisabled() || wereRevoked {
		return nil, nil
	}
	if hasLost, err := identity.HasLostFactor(v, user, r.GetAmr(), r.GetFactors()); hasLost || err != nil {
		return nil, err // it was removed while she was choosing a password
	}
	if hasEnded, err := e.hasEndedAtSource(v, r, user); hasEnded || err != nil {
		return nil, err
	}
	return user, nil
}

// DescribeFirstFactor returns the first factor of r as the state machine checks it.
func DescribeFirstFactor(r *state.AuthorizationRequest) *command.Login {
	return &command.Login{
		Tenant: r.GetTenant(), User: r.GetUser(), Head: r.GetFirstFactorHead(),
		Provider: r.GetProvider(), ProviderLogin: r.GetProviderLogin(), Pending: r.GetPending(),
	}
}

// hasEndedAtSource reports whether the provider, directory or realm no longer stands behind the first factor. The state machine
// would refuse the session too, but by then the user may have enrolled a passkey.
func (e *Engine) hasEndedAtSource(v *state.View, r *state.AuthorizationRequest, user *state.User) (bool, error) {
	tenant, origin := r.GetTenant(), &state.Origin{Store: v.IdentitySourceOf(user), Provider: r.GetProvider()}
	switch {
	case v.HasEnded(tenant, origin, r.GetFirstFactorHead()),
		v.HasSignedOut(tenant, r.GetPending()),
		r.GetProviderEnds() != 0 && r.GetProviderEnds() <= e.nowUnix(v):
		return true, nil
	case r.GetProviderLogin() == "":
		return false, nil
	}
	login, err := v.ProviderLogin(tenant, user.GetId(), r.GetProviderLogin())
	return login == nil || login.GetSignedOut(), err
}

// IsFirstFactorRecent reports whether the user passed the first login factor of r recently. It is false only
// if that factor was a login at an external identity provider, more than FirstFactorLifetime seconds ago.
func (e *Engine) IsFirstFactorRecent(v *state.View, r *state.AuthorizationRequest) bool {
	return !r.GetVouched() || e.nowUnix(v)-r.GetProvedAt() < FirstFactorLifetime
}

// IsLoginRecent reports whether the session's user authenticated in the last FirstFactorLifetime seconds.
// Enrolling a second factor requires such a recent login.
func (e *Engine) IsLoginRecent(v *state.View, s *state.Session) bool {
	return s != nil && e.nowUnix(v)-s.GetAuthTime() < FirstFactorLifetime
}
