package federation

import (
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// A login that its provider does not answer for lasts while somebody confirms the person (ADR 33): the provider at another login or
// recheck, or a SCIM source or a stream of events by not reporting that she has left.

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
	if isSignalled, err := signalsLeavers(v, p); isSignalled || err != nil {
		return isSignalled, err
	}

	sources, err := enabledSourcesOf(v, p)
	if len(sources) == 0 {
		return false, err
	}
	user, err := v.User(p.GetTenant(), userID)
	if user == nil {
		return false, err
	}
	return l.isJoined(v, p, sources, user)
}

// signalsLeavers reports whether p has a stream that delivers account-disabled.
func signalsLeavers(v *state.View, p *state.IdentityProvider) (bool, error) {
	if p.GetSignals().GetDelivery() == "" {
		return false, nil
	}
	stream, err := v.SignalStream(p.GetTenant(), "identity-providers/"+p.GetName())
	isByHand := p.GetSignals().GetAudience() != "" // its events are not known
	disables := func(event string) bool { return strings.HasSuffix(event, "/account-disabled") }
	return err == nil && (isByHand || slices.ContainsFunc(stream.GetEvents(), disables)), err
}

func enabledSourcesOf(v *state.View, p *state.IdentityProvider) ([]*state.ScimSource, error) {
	sources, err := v.ScimSources(p.GetTenant())
	return slices.DeleteFunc(sources, func(s *state.ScimSource) bool { return s.GetIdentityProvider() != p.GetName() || s.GetDisabled() }), err
}

// isOverdue reports whether a grant has gone unconfirmed at p for too long. Any login or recheck of the same person counts, unless
// every recheck must succeed.
func (l *Broker) isOverdue(v *state.View, p *state.IdentityProvider, g Grant) (bool, error) {
	now, confirmedAt := l.nowSeconds(v), max(g.ConfirmedAt, confirmationOf(g.Login))
	switch {
	case isStrict(p):
		return hasToken(g.Login) || now >= confirmedAt+p.GetRecheckAfter(), nil
	case now < confirmedAt+p.GetMaxUnconfirmed():
		return false, nil
	}

	confirmedAt, err := LastConfirmation(v, p, g.User, g.Login.GetSubject())
	if err != nil || now < confirmedAt+p.GetMaxUnconfirmed() {
		return false, err
	}
	limit, err := l.unconfirmedLimit(v, p, g.User)
	return limit > 0, err
}

// LastConfirmation returns when p has last vouched for a user, by a login or at a recheck, in Unix seconds. It goes by one of her
// subjects there, or with "" by all.
func LastConfirmation(v *state.View, p *state.IdentityProvider, user, subject string) (at int64, err error) {
	logins, err := loginsAt(v, p.GetTenant(), user, p.GetId(), subject)
	if err != nil {
		return 0, err
	}
	for _, login := range logins {
		at = max(at, confirmationOf(login))
	}

	accounts, err := v.ProviderAccounts(p.GetTenant(), user, p.GetId()) // they remember a login whose record is gone
	for _, account := range accounts {
		if !account.GetDisabled() && (subject == "" || account.GetSubject() == subject) {
			at = max(at, account.GetKnownAt())
		}
	}
	return at, err
}

// confirmationOf returns when the provider has last vouched for a login, which may be nil, in Unix seconds.
func confirmationOf(login *state.ProviderLogin) int64 {
	if isOfflineLogin(login) && !hasToken(login) && login.GetRound() == 0 { // it records a refusal
		return 0
	}
	return login.GetCheckedAt() / 1000
}

// endIfOverdue ends the login of a grant for which p cannot be asked, once its time is over, and then returns invalid_grant.
func (l *Logins) endIfOverdue(ctx context.Context, v *state.View, p *state.IdentityProvider, g Grant) error {
	if isOverdue, err := l.isOverdue(v, p, g); !isOverdue {
		return err
	}
	if err := l.endLogin(l.AsProvider(ctx, p), g.Login, true, restingSessions); err != nil {
		return err
	}
	return errOverdue
}
