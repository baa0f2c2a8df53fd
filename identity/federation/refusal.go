package federation

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A provider's refusal ends a login, in whatever words. The words only decide whether its user is also disabled, until the
// provider confirms her again.

var (
	errRefused    = errLoginEnded.Because("the provider has refused its refresh token")
	errUnadmitted = errLoginEnded.Because("the user no longer meets the provider's bound_claims")
)

// goneMarks are the parts of an error_description, in lower case, by which Keycloak, Entra ID, Google and Auth0 say
// that an account is disabled or deleted.
var goneMarks = []string{
	"user disabled", "unknown user", "aadsts50057:", "aadsts50034:", "aadsts500341:", "account has been deleted", "user is blocked",
}

// passingErrors are about our client or the provider's health, and say nothing about a user.
var passingErrors = []string{
	string(oauth.InvalidClient), string(oauth.UnauthorizedClient), "unsupported_grant_type", "deleted_client", "disabled_client",
	string(oauth.TemporarilyUnavailable), string(oauth.ServerError), "slow_down",
}

// refusesToken reports whether the response to a refresh is about its token. Not all providers say that with invalid_grant.
func (r *tokenResponse) refusesToken() bool {
	return r.refusesRequest() || r.Error == string(oauth.InvalidGrant) && r.status < http.StatusTooManyRequests
}

// refusesRequest reports whether a token endpoint knows our client, but does not give it what it has asked for.
func (r *tokenResponse) refusesRequest() bool {
	isRefusal := r.status == http.StatusBadRequest || r.status == http.StatusForbidden
	isOAuthError := r.Error != "" && r.Error == strings.ToLower(r.Error) // and no proxy's "Forbidden"
	return isRefusal && isOAuthError && !slices.Contains(passingErrors, r.Error)
}

func (r *tokenResponse) saysGone() bool {
	text := strings.ToLower(textOf(r.Description))
	return slices.ContainsFunc(goneMarks, func(mark string) bool { return strings.Contains(text, mark) })
}

// settleRefused ends a claimed login whose refresh token the provider has refused.
func (l *Logins) settleRefused(
	ctx context.Context, v *state.View, p *state.IdentityProvider, login *state.ProviderLogin, refusal *tokenResponse,
) error {
	var isDisabled bool
	err := insist(ctx, func() (err error) {
		if isDisabled, err = l.disableIfGone(ctx, p, login, refusal); err != nil {
			return err
		}
		return l.endFirstLogin(ctx, login)
	})
	if err != nil {
		return err // the client tries again, and so do we
	}

	endsWithSession := login.GetSignedOut() && login.GetRefreshUntil() != 0 && !isOfflineLogin(login)
	switch {
	case isDisabled && refusal.saysGone():
		// That has ended all her grants. The token stays, because Keycloak also says so while its directory is down.
		release := nextStep(login, 1)
		release.Renewed = !lacksAnswer(login)
		err = l.storeOutcome(ctx, v, release)
	case !refusal.saysGone() && (hasExpired(login, l.nowSeconds(v)) || endsWithSession):
		return l.dropToken(ctx, v, login) // nobody has done wrong, so its access tokens may run out
	default:
		err = insist(ctx, func() error { return l.endLogin(ctx, login, true, restingSessions) })
	}
	if err != nil {
		return err
	}
	return errRefused
}

// endUnadmitted ends a claimed login whose user no longer meets bound_claims, as if the provider had refused it.
func (l *Logins) endUnadmitted(ctx context.Context, login *state.ProviderLogin) error {
	err := insist(ctx, func() error {
		if err := l.endFirstLogin(ctx, login); err != nil {
			return err
		}
		return l.endLogin(ctx, login, true, restingSessions)
	})
	return cmp.Or[error](err, errUnadmitted)
}

// disableIfGone disables the user of a login if the refusal is about her, and reports whether she is disabled by now.
func (l *Logins) disableIfGone(
	ctx context.Context, p *state.IdentityProvider, login *state.ProviderLogin, refusal *tokenResponse,
) (isDisabled bool, err error) {
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return false, err
	}
	account, err := accountOf(v, login)
	if account == nil || account.GetDisabled() {
		return account.GetDisabled(), err
	}

	now := l.nowSeconds(v)
	mayBeGone := p.GetRecheckDisables() && refusal.Error == string(oauth.InvalidGrant) && !hasHarmlessCause(login, account, now)
	if !refusal.saysGone() && !mayBeGone {
		return false, nil
	}

	// The provider's clock may be ahead of ours, so only their order tells which logins began too early to enable her again.
	if v, err = l.recordLogout(ctx, p, Signal{Subject: account.GetSubject()}); err != nil {
		return false, err
	}
	accounts, err := l.addOtherAccounts(v, p, []*state.ProviderAccount{account}, DisableAccount)
	for _, account := range accounts {
		disable := &command.SwitchProviderAccount{Disabled: true, UntilLogin: true, PauseAgents: true, At: max(now, account.GetKnownAt())}
		err = errors.Join(err, l.switchAccount(ctx, v, account, disable))
	}
	if err != nil {
		return false, err
	}

	if v, err = l.cfg.View(ctx, state.Stale); err != nil { // this node has applied the changes
		return false, err
	}
	account, err = accountOf(v, login)
	return account.GetDisabled(), err
}

// resume enables the user of a login that the provider has confirmed, if a refusal had disabled her before that, in v.
func (l *Logins) resume(ctx context.Context, v *state.View, p *state.IdentityProvider, login *state.ProviderLogin) error {
	account, err := accountOf(v, login)
	if !account.GetUntilLogin() {
		return err
	}
	_, err = l.welcomeBack(ctx, v, &ExternalLogin{Provider: p, Subject: login.GetSubject(), issuedAt: account.GetKnownAt()})
	return err
}

// accountOf returns the account with which a login was made, or nil.
func accountOf(v *state.View, login *state.ProviderLogin) (*state.ProviderAccount, error) {
	accounts, err := v.ProviderAccounts(login.GetTenant(), login.GetUser(), login.GetProvider())
	for _, account := range accounts {
		if account.GetSubject() == login.GetSubject() {
			return account, nil
		}
	}
	return nil, err
}

// hasHarmlessCause reports whether a provider would refuse the login even if its user were still there.
func hasHarmlessCause(login *state.ProviderLogin, account *state.ProviderAccount, now int64) bool {
	mayBeReplaced := lacksAnswer(login) || account.GetKnownAt() > max(login.GetIssuedAt(), login.GetCheckedAt()/1000)
	return login.GetSignedOut() || hasExpired(login, now) || mayBeReplaced
}

// lacksAnswer reports whether the provider may have replaced the login's refresh token in an answer that was lost.
func lacksAnswer(login *state.ProviderLogin) bool {
	return login.GetClaimedUntil() != 0 && !login.GetRenewed()
}
