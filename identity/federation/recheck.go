package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/tokens/destination"
)

const (
	// askTimeout limits the request to a provider, and storeTimeout the write of its answer. Together they are shorter
	// than a claim.
	askTimeout   = 8 * time.Second
	storeTimeout = 15 * time.Second
	claimPause   = 50 * time.Millisecond
	// silencePause is how long a node leaves a provider alone that has not answered, so that refreshes need not wait for it.
	silencePause = 30 * time.Second

	maxRefreshToken = 16 << 10 // bytes
	maxRechecks     = 64       // of one provider at a time
)

var (
	errNoRefreshToken = errors.New("it sends no refresh token, so its users must sign in again after recheck_after; add offline_access to scope")
	errLoginEnded     = oauth.InvalidGrant.With("the user's identity provider no longer confirms this login; take the user through the login again")
	errNotAsked       = oauth.TemporarilyUnavailable.With("the user's identity provider must confirm this login, and cannot be asked now; try again with the same refresh token").WithRetryAfter(5)
)

// goneMarks are the parts of an error_description, in lower case, by which Keycloak, Entra ID, Google and Auth0 say
// that an account is disabled or deleted. Any other invalid_grant may only mean that a session has ended.
var goneMarks = []string{"user disabled", "unknown user", "aadsts50057:", "aadsts50034:", "account has been deleted", "user is blocked"}

// Recheck asks the provider whether the login behind a grant still holds, if it has not said so within recheck_after. If it refuses
// the user, or the login has gone unconfirmed for too long, Recheck ends the login and returns invalid_grant. A provider that does
// not answer causes temporarily_unavailable only if it has no max_unconfirmed. The error is command.Stale if the user has lost a
// role since v.
func (l *Logins) Recheck(ctx context.Context, v *state.View, a *state.Authorization) error {
	p := v.IdentityProviderByID(a.GetTenant(), a.GetProvider())
	if p.GetRecheckAfter() == 0 && isStrict(p) {
		return nil
	}
	before, err := v.User(a.GetTenant(), a.GetUser())
	if err != nil {
		return err
	}

	err = l.confirmLogin(ctx, v, a)
	if isExcused := !isStrict(p) && errors.Is(err, oauth.TemporarilyUnavailable); err != nil && !isExcused {
		return err
	}

	v, err = l.cfg.View(ctx, state.Stale) // this node has seen the outcome
	if err != nil {
		return err
	}
	after, err := v.User(a.GetTenant(), a.GetUser())
	if err != nil {
		return err
	}
	if !slices.Equal(before.GetRoles(), after.GetRoles()) {
		return command.Stale
	}
	return nil
}

// confirmLogin is Recheck for a caller who has decided nothing by the user's roles, and wants to know if the provider is down.
func (l *Logins) confirmLogin(ctx context.Context, v *state.View, a *state.Authorization) error {
	p := v.IdentityProviderByID(a.GetTenant(), a.GetProvider())
	if a.GetProviderLogin() == "" && !isStrict(p) {
		isOverdue, err := l.isOverdue(v, p, a.GetUser(), a.GetConfirmedAt())
		if isOverdue {
			return errOverdue
		}
		return err
	}

	login, err := v.ProviderLogin(a.GetTenant(), a.GetUser(), a.GetProviderLogin())
	switch {
	case err != nil:
		return err
	case login == nil:
		return errLoginEnded.Because("the login at the provider is not on record")
	case !isStrict(p) && (login.GetRefreshToken() == "" || p.GetRecheckAfter() == 0):
		return l.endIfOverdue(ctx, v, p, login)
	case !l.isRecheckDue(v, p, login):
		return nil
	case !isStrict(p) && l.isSilent(p):
		return errNotAsked
	}
	return l.claimAndAsk(ctx, v, p, login)
}

// isRecheckDue reports whether recheck_after has passed since the last confirmation. Unless p is strict, a failed attempt counts too.
func (l *Logins) isRecheckDue(v *state.View, p *state.IdentityProvider, login *state.ProviderLogin) bool {
	now, last := max(l.cfg.Now().UnixMilli(), v.Clock()), login.GetCheckedAt()
	if !isStrict(p) && login.GetClaimedUntil() <= now {
		last = max(last, login.GetClaimedUntil())
	}
	return p.GetRecheckAfter() > 0 && now >= last+1000*p.GetRecheckAfter()
}

// isSilent reports whether p has just left a recheck of this node without an answer.
func (l *Logins) isSilent(p *state.IdentityProvider) bool {
	at, ok := l.silences.Load(p.GetId())
	return ok && l.cfg.Now().Sub(at) < min(silencePause, time.Duration(p.GetRecheckAfter())*time.Second)
}

// claimAndAsk rechecks a login, or waits for the request that is doing so.
func (l *Logins) claimAndAsk(ctx context.Context, v *state.View, p *state.IdentityProvider, login *state.ProviderLogin) error {
	wait, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	leave, err := l.rechecks.AcquireSlot(wait, p.GetId(), 1)
	if err != nil {
		return errNotAsked.Because("too many refreshes wait for this provider")
	}
	defer leave()

	d, err := l.loadDiscovery(wait, p)
	if err != nil {
		l.silences.Store(p.GetId(), l.cfg.Now())
		return l.notAsked(p, err)
	}
	claim := nextStep(login, 0)
	claim.Claim = true
	switch err := l.cfg.Propose.Commit(ctx, claim); {
	case errors.Is(err, command.Stale), errors.Is(err, command.Conflict), errors.Is(err, command.NotFound):
		return l.awaitRecheck(ctx, wait.Done(), login)
	case err != nil:
		return err
	}

	// The provider may replace the token, so its answer must be stored even if the request ends or enters outage mode.
	detached, stop := context.WithTimeout(context.Background(), askTimeout+storeTimeout)
	defer stop()
	return l.askProvider(detached, v, p, d, login) //nolint:contextcheck // see above
}

// nextStep returns the command for a recheck of login, of which this node has done some steps already.
func nextStep(login *state.ProviderLogin, done uint64) *command.RecheckProviderLogin {
	return &command.RecheckProviderLogin{Tenant: login.GetTenant(), User: login.GetUser(), Id: login.GetId(), Round: login.GetRound() + done}
}

func (l *Logins) notAsked(p *state.IdentityProvider, err error) error {
	l.reportFailure(p, fmt.Errorf("recheck a login: %w", err))
	return errNotAsked.Because("the recheck has failed; check the identity provider")
}

// awaitRecheck returns the outcome of the recheck that another request has begun.
func (l *Logins) awaitRecheck(ctx context.Context, timeout <-chan struct{}, seen *state.ProviderLogin) error {
	for {
		login, err := l.readLogin(ctx, seen)
		switch {
		case err != nil:
			return err
		case login == nil:
			return errLoginEnded
		case login.GetClaimedUntil() == 0:
			return nil
		case login.GetClaimedUntil() <= l.cfg.Now().UnixMilli():
			return errNotAsked
		}
		select {
		case <-timeout:
			return errNotAsked
		case <-time.After(claimPause):
		}
	}
}

// askProvider uses the refresh token of a login that this node has claimed (RFC 6749 §6).
func (l *Logins) askProvider(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, login *state.ProviderLogin,
) error {
	if login.GetRefreshToken() == "" {
		return l.settleRefused(ctx, v, p, login, nil)
	}
	token, err := l.boundSecrets().Open(v, refreshLabel(p, login), secretDestination(p, d.Token), login.GetRefreshToken())
	if errors.Is(err, destination.ErrMoved) || errors.Is(err, destination.ErrKeys) {
		return l.settleRefused(ctx, v, p, login, nil)
	}

	var got *tokenResponse
	brief, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err == nil {
		got, err = l.requestTokens(brief, v, p, d, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {string(token)}})
	}

	outcome := nextStep(login, 1)
	switch {
	case err != nil:
		l.silences.Store(p.GetId(), l.cfg.Now())
	case got.status == http.StatusOK && got.Access != "":
		outcome.RefreshToken, err = l.sealRefreshToken(v, p, login, got)
		outcome.Renewed = err == nil
		err = cmp.Or(err, l.dropLostRoles(brief, v, p, d, login, got))
		outcome.Confirm = err == nil
		outcome.RefreshUntil = got.refreshUntil(l.nowSeconds(v))
	case got.refusesToken(p):
		return l.settleRefused(ctx, v, p, login, got)
	default: // a wrong client secret must not sign everybody out
		outcome.Renewed = got.status/100 == 4 && !lacksAnswer(login)
		err = fmt.Errorf("its token endpoint answers %d %.60q", got.status, got.Error)
	}

	storeErr := insist(ctx, func() error { return l.cfg.Propose.Commit(ctx, outcome) })
	switch {
	case errors.Is(storeErr, command.NotFound):
		return errLoginEnded
	case err != nil:
		return l.notAsked(p, err)
	case errors.Is(storeErr, command.Stale): // an earlier attempt was committed after all
		return nil
	}
	return storeErr
}

// refusesToken reports whether the response to a refresh is about its token, and not about the provider's health or our credential.
// Not all providers say that with invalid_grant, but a strict one's users are signed out for nothing else.
func (r *tokenResponse) refusesToken(p *state.IdentityProvider) bool {
	switch {
	case r.status >= http.StatusTooManyRequests:
		return false
	case r.Error == string(oauth.InvalidGrant):
		return true
	}
	return !isStrict(p) && r.refusesRequest()
}

// refusesRequest reports whether a token endpoint knows our client, but does not give it what it has asked for.
func (r *tokenResponse) refusesRequest() bool {
	aboutClient := r.Error == string(oauth.InvalidClient) || r.Error == string(oauth.UnauthorizedClient)
	isPassing := r.Error == string(oauth.TemporarilyUnavailable) || r.Error == string(oauth.ServerError)
	return (r.status == http.StatusBadRequest || r.status == http.StatusForbidden) && r.Error != "" && !aboutClient && !isPassing
}

// dropLostRoles takes from a login's user the roles that the provider's new tokens no longer give.
func (l *Logins) dropLostRoles(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, login *state.ProviderLogin, got *tokenResponse,
) error {
	roles, isKnown, err := l.readRoles(ctx, v, p, d, login, got)
	if err != nil || !isKnown {
		return err
	}
	for {
		v, err := l.cfg.View(ctx, state.Linearizable)
		if err != nil {
			return err
		}
		user, err := l.findCreated(v, login)
		if user != nil {
			err = l.cfg.Users.LimitStoreRoles(l.AsProvider(ctx, p), v, user, roles, p)
		}
		if !errors.Is(err, command.Stale) {
			return err
		}
	}
}

// findCreated returns the account that has the roles of a login's subject, or nil. The login may have led to a linked one.
func (l *Logins) findCreated(v *state.View, login *state.ProviderLogin) (*state.User, error) {
	accounts, err := v.ProviderAccounts(login.GetTenant(), login.GetUser(), login.GetProvider())
	for _, account := range accounts {
		if account.GetSubject() == login.GetSubject() {
			return l.cfg.Users.FindProvisioned(v, login.GetTenant(), login.GetProvider(), account.GetExternalId())
		}
	}
	return nil, err
}

// readRoles returns the roles claim after a refresh, as a login would find it. It is not known if it belongs into the ID token,
// of which a refresh need not bring a new one (OpenID Connect Core §12.2).
func (l *Logins) readRoles(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, login *state.ProviderLogin, got *tokenResponse,
) (roles json.RawMessage, isKnown bool, err error) {
	user, err := l.findCreated(v, login)
	claims := map[string]json.RawMessage{}
	switch {
	case user == nil || p.GetRolesClaim() == "":
		return nil, false, err
	case got.ID != "" && outside.Hashed(got.ID) != login.GetIdTokenHash():
		t, err := l.verifyToken(ctx, p, d, got.ID, l.cfg.Now().Unix())
		if err != nil {
			return nil, false, err
		}
		if t.Claims.Subject != login.GetSubject() {
			return nil, false, errors.New("its ID token names another user")
		}
		claims = t.fields
	case !user.GetRolesInUserinfo():
		return nil, false, nil
	default:
		claims["sub"], _ = json.Marshal(login.GetSubject()) // a string always encodes
	}

	if roles = findRoles(p, claims); roles != nil {
		return roles, true, nil
	}
	err = l.mergeUserinfo(ctx, p, d, got.Access, claims)
	mergeAccessTokenRoles(p, got.Access, claims)
	return findRoles(p, claims), true, err
}

// insist repeats a write until the cluster has answered or ctx ends.
func insist(ctx context.Context, write func() error) error {
	for {
		err := write()
		if !errors.Is(err, command.ErrUnavailable) && !errors.Is(err, command.ErrOutcomeUnknown) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(claimPause):
		}
	}
}

// settleRefused deals with a claimed login whose refresh token is of no more use. refusal is nil if there was none to ask with.
// The login ends, and the error is invalid_grant, if the provider refuses the user or is strict. Otherwise it goes on unconfirmed.
func (l *Logins) settleRefused(
	ctx context.Context, v *state.View, p *state.IdentityProvider, login *state.ProviderLogin, refusal *tokenResponse,
) error {
	ctx = l.AsProvider(ctx, p)
	ends := isStrict(p)
	err := insist(ctx, func() error {
		isGone, err := l.disableIfGone(ctx, p, login, refusal)
		if err != nil {
			return err
		}
		if ends = ends || isGone; ends {
			return l.endLogin(ctx, login, true)
		}

		if err := l.endIfOverdue(ctx, v, p, login); err != nil {
			return err
		}
		drop := nextStep(login, 1)
		drop.DropToken = true
		return l.cfg.Propose.Commit(ctx, drop)
	})

	switch {
	case !ends && errors.Is(err, command.NotFound):
		return errLoginEnded
	case !ends && (err == nil || errors.Is(err, command.Stale)): // an earlier attempt was committed after all
		return nil
	case err != nil:
		return err // the client tries again, and so do we
	case refusal == nil:
		return errLoginEnded.Because("no usable refresh token of the provider is stored for this login")
	}
	return errLoginEnded.Because("the provider has refused its refresh token")
}

// disableIfGone disables the user of a login if the refusal, which may be nil, is about her, and reports whether it is.
func (l *Logins) disableIfGone(
	ctx context.Context, p *state.IdentityProvider, login *state.ProviderLogin, refusal *tokenResponse,
) (isGone bool, err error) {
	if refusal == nil {
		return false, nil
	}
	v, err := l.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return false, err
	}
	accounts, err := v.ProviderAccounts(login.GetTenant(), login.GetUser(), p.GetId())
	if err != nil {
		return false, err
	}

	text := strings.ToLower(textOf(refusal.Description))
	saysGone := slices.ContainsFunc(goneMarks, func(mark string) bool { return strings.Contains(text, mark) })
	i := slices.IndexFunc(accounts, func(a *state.ProviderAccount) bool { return a.GetSubject() == login.GetSubject() })
	if i < 0 {
		return saysGone, nil
	}
	account, now := accounts[i], l.nowSeconds(v)
	mayBeGone := p.GetRecheckDisables() && refusal.Error == string(oauth.InvalidGrant) && !hasHarmlessCause(login, account, now)
	if !saysGone && !mayBeGone {
		return false, nil
	}

	// The provider's clock may be ahead of ours, so only their order tells which logins began too early to enable her again.
	if v, err = l.recordLogout(ctx, p, Signal{Subject: account.GetSubject()}); err != nil {
		return true, err
	}
	accounts, err = l.addOtherAccounts(v, p, []*state.ProviderAccount{account}, DisableAccount)
	for _, account := range accounts {
		disable := &command.SwitchProviderAccount{Disabled: true, UntilLogin: true, At: max(now, account.GetKnownAt())}
		err = errors.Join(err, l.switchAccount(ctx, v, account, disable))
	}
	return true, err
}

// hasHarmlessCause reports whether a provider would refuse the login even if its user were still there.
func hasHarmlessCause(login *state.ProviderLogin, account *state.ProviderAccount, now int64) bool {
	expired := login.GetRefreshUntil() != 0 && now >= login.GetRefreshUntil()-providerClockSkew
	mayBeReplaced := lacksAnswer(login) || account.GetKnownAt() > max(login.GetIssuedAt(), login.GetCheckedAt()/1000)
	return login.GetSignedOut() || expired || mayBeReplaced
}

// lacksAnswer reports whether the provider may have replaced the login's refresh token in an answer that was lost.
func lacksAnswer(login *state.ProviderLogin) bool {
	return login.GetClaimedUntil() != 0 && !login.GetRenewed()
}

func refreshLabel(p *state.IdentityProvider, login *state.ProviderLogin) string {
	return secretLabel(p) + "/refresh token/" + login.GetId() + "/" + p.GetClientId()
}

// sealRefreshToken returns the refresh token of a response for storage, or "" if it has none.
func (l *Logins) sealRefreshToken(
	v *state.View, p *state.IdentityProvider, login *state.ProviderLogin, got *tokenResponse,
) (string, error) {
	if got.Refresh == "" || len(got.Refresh) > maxRefreshToken {
		return "", nil
	}
	return l.boundSecrets().Seal(v, refreshLabel(p, login), secretDestination(p, got.endpoint), []byte(got.Refresh))
}

// refreshUntil returns when the refresh token expires, in Unix seconds, or 0 if the provider does not say.
func (r *tokenResponse) refreshUntil(now int64) int64 {
	if lifetime := secondsOf(r.RefreshLifetime); lifetime > 0 {
		return now + lifetime
	}
	return 0
}
