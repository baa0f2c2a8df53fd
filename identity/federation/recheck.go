package federation

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A login lasts as long as the provider's (ADR 33). This file decides when the provider is asked, and what its answer, or the lack
// of one, means for a grant.

// Times of rechecks, in seconds.
const (
	// shortToken is the time left below which a provider's token is used at every refresh, but only once in shortRecheck.
	shortToken   = 2 * 3600
	shortRecheck = 60
	// unconfirmedLifetime is that of the tokens for a login that the provider should have confirmed, and has not.
	unconfirmedLifetime = 5 * 60
	// redeemTime is how long after the recheck at an authorization its code may be redeemed.
	redeemTime = 60
)

const (
	defaultPatience = time.Second
	// overduePatience multiplies it for a request that fails without an answer. Clients give up after about five seconds, and a
	// refresh that succeeds after that makes their next attempt look like theft.
	overduePatience = 4
	// silencePause is how long a node leaves a provider alone that has not answered, so that refreshes need not wait for it.
	silencePause = 30 * time.Second
)

var (
	errLoginEnded = oauth.InvalidGrant.
			With("the user's identity provider no longer confirms this login; take the user through the login again")
	errLapsed   = errLoginEnded.Because("the provider's refresh token has expired")
	errNotAsked = oauth.TemporarilyUnavailable.
			With("the user's identity provider must confirm this login, and cannot be asked now; try again with the same refresh token").
			WithRetryAfter(5)
)

// Grant is a grant or a session that rests on a login at a provider.
type Grant struct {
	Tenant, User, Provider string
	Login                  *state.ProviderLogin // nil if it names none
	ConfirmedAt            int64                // without Login: when she signed in, in Unix seconds
	IsOffline              bool                 // it outlives the browser's session
}

// Recheck asks the provider whether the login behind a grant still holds, if that is due. It returns how many seconds new tokens may
// last, or 0 if the provider sets no limit.
//
// The error is invalid_grant if the login has ended, temporarily_unavailable if it needs an answer that has not come, and
// command.Stale if the user or the login's claims have changed since v.
func (l *Logins) Recheck(ctx context.Context, v *state.View, g Grant) (lifetime int64, err error) {
	p := v.IdentityProviderByID(g.Tenant, g.Provider)
	if p.GetRecheckAfter() == 0 && isStrict(p) || g.Login.GetByAssertion() {
		return 0, nil
	}
	if l.nowSeconds(v) < dueAt(p, g.Login, l.nowSeconds(v)) {
		return l.judge(ctx, v, p, g)
	}

	needsAnswer, err := l.isOverdue(v, p, g)
	if err != nil {
		return 0, err
	}
	patience := cmp.Or(l.Patience, defaultPatience)
	switch {
	case needsAnswer:
		err = l.awaitAnswer(ctx, p, g.Login, overduePatience*patience)
	case l.isSilent(p) || l.hasJustFailed(v, p, g.Login):
		err = errNotAsked
	default:
		err = l.awaitAnswer(ctx, p, g.Login, patience)
	}

	switch {
	case errors.Is(err, oauth.TemporarilyUnavailable) && !needsAnswer:
		return unconfirmedLifetime, nil
	case err != nil:
		return 0, err
	}
	return l.judgeAnswer(ctx, v, p, g)
}

// dueAt returns from when a login, which may be nil, needs a recheck. Both times are Unix seconds.
func dueAt(p *state.IdentityProvider, login *state.ProviderLogin, now int64) int64 {
	interval := p.GetRecheckAfter()
	if interval == 0 || !hasToken(login) {
		return now + state.Never
	}
	if until := login.GetRefreshUntil(); until != 0 && until-now <= shortToken {
		interval = min(interval, shortRecheck)
	}
	return login.GetCheckedAt()/1000 + interval
}

func (l *Broker) nowMillis(v *state.View) int64 { return max(l.cfg.Now().UnixMilli(), v.Clock()) }

// isSilent reports whether p has just left a recheck of this node without an answer.
func (l *Logins) isSilent(p *state.IdentityProvider) bool {
	at, ok := l.silences.Load(p.GetId())
	return ok && l.cfg.Now().Sub(at) < min(silencePause, time.Duration(p.GetRecheckAfter())*time.Second)
}

// hasJustFailed reports whether a recheck of the login has confirmed nothing a moment ago.
func (l *Logins) hasJustFailed(v *state.View, p *state.IdentityProvider, login *state.ProviderLogin) bool {
	age := l.nowMillis(v) - login.GetClaimedUntil()
	return age >= 0 && age < 1000*min(p.GetRecheckAfter(), shortRecheck)
}

// judge is Recheck for a login about which there is nothing to ask now.
func (l *Logins) judge(ctx context.Context, v *state.View, p *state.IdentityProvider, g Grant) (lifetime int64, err error) {
	// A token that ends with the provider's session cannot carry an offline grant, which then counts as having none.
	hadNoOfflineToken := g.IsOffline && !isOfflineLogin(g.Login) && !isStrict(p)
	switch {
	case hasLapsed(g.Login) && !hadNoOfflineToken:
		return 0, errLapsed
	case !hasToken(g.Login) || p.GetRecheckAfter() == 0:
		return 0, l.endIfOverdue(ctx, v, p, g)
	}
	return halfOfRest(g.Login, l.nowSeconds(v)), nil
}

// judgeAnswer is judge after a recheck. before is the view on which the caller has decided.
func (l *Logins) judgeAnswer(ctx context.Context, before *state.View, p *state.IdentityProvider, g Grant) (lifetime int64, err error) {
	v, err := l.cfg.View(ctx, state.Stale) // this node has seen the outcome
	if err != nil {
		return 0, err
	}
	claims := g.Login.GetClaims()
	if g.Login, err = v.ProviderLogin(g.Tenant, g.User, g.Login.GetId()); g.Login == nil {
		return 0, cmp.Or[error](err, errLoginEnded)
	}
	if lifetime, err = l.judge(ctx, v, p, g); err != nil {
		return 0, err
	}
	if !proto.Equal(claims, g.Login.GetClaims()) {
		return 0, command.Stale
	}

	user, err := v.User(g.Tenant, g.User)
	if err != nil {
		return 0, err
	}
	if state.WasWrittenBetween(user.GetGeneration(), before.Index(), v.Index()) {
		return 0, command.Stale
	}
	return lifetime, nil
}

// halfOfRest returns a lifetime after which a client refreshes while the provider's token is still good, or 0 if that has no known end.
func halfOfRest(login *state.ProviderLogin, now int64) (seconds int64) {
	if login.GetRefreshUntil() == 0 {
		return 0
	}
	return max((login.GetRefreshUntil()-now)/2, shortRecheck)
}

// FirstLifetime is the result of Recheck for a new grant, whose login was rechecked at the authorization. now is in Unix seconds.
func FirstLifetime(v *state.View, login *state.ProviderLogin, now int64) (seconds int64) {
	p := v.IdentityProviderByID(login.GetTenant(), login.GetProvider())
	switch {
	case !hasToken(login) || p.GetRecheckAfter() == 0:
		return 0
	case login.GetClaimedUntil() != 0 || now > dueAt(p, login, now)+redeemTime:
		return unconfirmedLifetime
	}
	return halfOfRest(login, now)
}

// RecheckSession is Recheck for a browser's session. With isOffline, it also asks about the login on which an offline grant would
// rest. If that has ended, the error is only command.Stale.
func (l *Logins) RecheckSession(ctx context.Context, v *state.View, s *state.Session, isOffline bool) error {
	if s.GetIdentityProvider() == "" {
		return nil
	}

	login, err := LoginFor(v, s, false)
	if err != nil {
		return err
	}
	g := Grant{Tenant: s.GetTenant(), User: s.GetUser(), Provider: s.GetIdentityProvider(), Login: login}
	switch {
	case s.GetProviderLogin() == "":
		g.ConfirmedAt = cmp.Or(s.GetConfirmedAt(), s.GetCreatedAt()/1000)
	case login == nil:
		return errLoginEnded
	}
	_, errOwn := l.Recheck(ctx, v, g)
	if !isOffline || errOwn != nil && !errors.Is(errOwn, command.Stale) {
		return errOwn
	}

	if g.Login, err = LoginFor(v, s, true); err != nil || !hasToken(g.Login) || g.Login.GetId() == login.GetId() {
		return cmp.Or(err, errOwn)
	}
	g.IsOffline = true
	if _, err = l.Recheck(ctx, v, g); errors.Is(err, oauth.InvalidGrant) {
		return command.Stale
	}
	return cmp.Or(err, errOwn)
}
