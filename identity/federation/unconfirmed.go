package federation

import (
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// A login through a provider lasts while somebody can confirm it (ADR 33): the provider at a recheck, or a SCIM source or a stream
// of events by not reporting that the user has left.

// The defaults of a provider's recheck_after and max_unconfirmed, in seconds.
const (
	DefaultRecheckAfter   = 15 * 60
	DefaultMaxUnconfirmed = 24 * 3600
)

var errOverdue = errLoginEnded.Because("nobody has confirmed the login within the provider's max_unconfirmed")

// isStrict reports whether every recheck at p must succeed.
func isStrict(p *state.IdentityProvider) bool { return p.GetMaxUnconfirmed() == 0 }

// unconfirmedLimit returns for how many seconds a user's login at p lasts that p cannot confirm, or 0 if there is no limit.
func (l *Broker) unconfirmedLimit(v *state.View, p *state.IdentityProvider, userID string) (int64, error) {
	limit := p.GetMaxUnconfirmed()
	if limit < DefaultMaxUnconfirmed { // whoever has chosen that wants more than to keep leavers out
		return limit, nil
	}

	isReported, err := l.wouldReportLeaving(v, p, userID)
	if err != nil {
		return 0, err
	}
	if isReported {
		return 0, nil
	}
	return limit, nil
}

// wouldReportLeaving reports whether an event of p, or one of its SCIM sources, would disable the user here if she left.
func (l *Broker) wouldReportLeaving(v *state.View, p *state.IdentityProvider, userID string) (bool, error) {
	if signals := p.GetSignals(); signals.GetDelivery() != "" {
		stream, err := v.SignalStream(p.GetTenant(), "identity-providers/"+p.GetName())
		if err != nil {
			return false, err
		}
		isByHand := signals.GetAudience() != "" // its events are not known
		disables := func(event string) bool { return strings.HasSuffix(event, "/account-disabled") }
		if isByHand || slices.ContainsFunc(stream.GetEvents(), disables) {
			return true, nil
		}
	}

	sources, err := v.ScimSources(p.GetTenant())
	if err != nil {
		return false, err
	}
	sources = slices.DeleteFunc(sources, func(s *state.ScimSource) bool { return s.GetIdentityProvider() != p.GetName() || s.GetDisabled() })
	if len(sources) == 0 {
		return false, nil
	}
	user, err := v.User(p.GetTenant(), userID)
	if user == nil {
		return false, err
	}
	return l.isJoined(v, p, sources, user)
}

// isOverdue reports whether a user's login at p has gone unconfirmed for too long. confirmedAt is in Unix seconds.
func (l *Broker) isOverdue(v *state.View, p *state.IdentityProvider, userID string, confirmedAt int64) (bool, error) {
	if l.nowSeconds(v) < confirmedAt+p.GetMaxUnconfirmed() {
		return false, nil
	}
	limit, err := l.unconfirmedLimit(v, p, userID)
	return limit > 0, err
}

// endIfOverdue ends a login that p cannot confirm, once its time is over, and then returns invalid_grant.
func (l *Logins) endIfOverdue(ctx context.Context, v *state.View, p *state.IdentityProvider, login *state.ProviderLogin) error {
	isOverdue, err := l.isOverdue(v, p, login.GetUser(), login.GetCheckedAt()/1000)
	if err != nil {
		return err
	}
	if !isOverdue {
		return nil
	}

	if err := l.endLogin(l.AsProvider(ctx, p), login, true); err != nil {
		return err
	}
	return errOverdue
}

// limitSession keeps the session of a login that its provider cannot confirm from outlasting the login.
func (l *Broker) limitSession(v *state.View, a *ExternalLogin, user *state.User) error {
	limit, err := l.unconfirmedLimit(v, a.Provider, user.GetId())
	if end := l.nowSeconds(v) + limit; limit > 0 && (a.Ends == 0 || end < a.Ends) {
		a.Ends = end
	}
	return err
}
