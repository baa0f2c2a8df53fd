package federation

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// An offline grant rests on an offline token. If a login has brought none, the browser visits the provider once more. What comes
// of that is an offline login: a record of its own, which no session names. Its ID begins with that of the first login.

const offlineMark = "." // no random ID has it

func isOfflineLogin(login *state.ProviderLogin) bool {
	return strings.Contains(login.GetId(), offlineMark)
}

// findOfflineLogin returns the offline login that goes with a first one, or nil. One with a token comes first.
func findOfflineLogin(v *state.View, first *state.ProviderLogin) (found *state.ProviderLogin, err error) {
	logins, err := v.ProviderLogins(first.GetTenant(), first.GetUser())
	for _, login := range logins {
		if strings.HasPrefix(login.GetId(), first.GetId()+offlineMark) && !hasLapsed(login) && !hasToken(found) {
			found = login
		}
	}
	return found, err
}

// LoginFor returns the login on which a session rests, or with isOffline a grant that outlives it. It returns nil if the session
// names none, or if that has ended.
func LoginFor(v *state.View, s *state.Session, isOffline bool) (*state.ProviderLogin, error) {
	if s.GetProviderLogin() == "" {
		return nil, nil //nolint:nilnil // as it says
	}
	first, err := v.ProviderLogin(s.GetTenant(), s.GetUser(), s.GetProviderLogin())
	if first == nil || !isOffline && (hasToken(first) || hasLapsed(first)) {
		return first, err
	}

	second, err := findOfflineLogin(v, first)
	if hasToken(second) || isOffline && second != nil {
		return second, err
	}
	return first, err
}

// NeedsOfflineLogin reports whether the browser should visit the provider once more, for a grant that must be rechecked: an offline
// one, or else an administrator's. If so, it returns the options for that visit.
func (l *Logins) NeedsOfflineLogin(ctx context.Context, v *state.View, s *state.Session, isOffline bool) (*LoginOptions, error) {
	p := v.IdentityProviderByID(s.GetTenant(), s.GetIdentityProvider())
	if p.GetKind() != KindOIDC || !asksForTokens(p) || l.isSilent(p) {
		return nil, nil //nolint:nilnil // as it says
	}
	login, err := LoginFor(v, s, true)
	isFailing := login.GetClaimedUntil() != 0 // nobody would return from there
	if login == nil || isOfflineLogin(login) || isFailing || hasToken(login) && !isOffline {
		return nil, err
	}

	d, err := l.loadDiscovery(ctx, p)
	if err != nil || !l.mayGetOfflineToken(ctx, v, p, d, login) {
		return nil, nil //nolint:nilerr,nilnil // no authorization fails for the lack of a token
	}
	account, err := accountOf(v, login)
	return &LoginOptions{IsOffline: true, MaxAge: -1, Hint: account.GetEmail()}, err
}

// mayGetOfflineToken reports whether a second authorization can bring more than the first login has.
func (l *Broker) mayGetOfflineToken(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, first *state.ProviderLogin,
) bool {
	switch {
	case isKeycloak(d):
		return !hasOfflineScope(p)
	case hasToken(first):
		return false
	case isGoogle(d) || hasOfflineScope(p):
		return true
	case !slices.Contains(d.Scopes, offlineAccess):
		return false
	}

	again, err := l.beginOIDCLogin(ctx, v, p, new(loginState), LoginOptions{MaxAge: -1})
	if err != nil {
		return false
	}
	u, err := url.Parse(again.URL)
	return err == nil && strings.Contains(u.Query().Get("scope"), offlineAccess) // the provider has not refused it at a trial
}

// AdmitOffline records what has come of the visit that NeedsOfflineLogin has asked for. firstID names the session's login. If the
// provider has refused, or somebody else has signed in there, the record has no token, and spares the session further visits.
func (l *Logins) AdmitOffline(ctx context.Context, v *state.View, a *ExternalLogin, user, firstID string) error {
	first, err := v.ProviderLogin(a.Provider.GetTenant(), user, firstID)
	if first == nil {
		return err
	}
	account, err := accountOf(v, first)
	if account == nil {
		return err
	}

	login := &state.ProviderLogin{
		Tenant: first.GetTenant(), User: user, Id: firstID + offlineMark + randomToken(), Provider: first.GetProvider(),
		Subject: first.GetSubject(), ProviderSession: first.GetProviderSession(), IssuedAt: first.GetIssuedAt(), Claims: first.GetClaims(),
	}
	if a.issued != nil && a.Subject == first.GetSubject() && a.checkConditions() == nil {
		if login, err = l.newLogin(v, a, user, login.GetId()); err != nil {
			return err
		}
	}
	l.noteToken(v, a.Provider, login)

	err = l.commit(ctx, v, &command.PutProviderLogin{
		Login: login, ExternalId: account.GetExternalId(), Email: account.GetEmail(), Answer: account.GetAnswer(), Began: v.Index(),
	})
	if errors.Is(err, command.Disabled) {
		return command.Stale
	}
	return err
}

// endFirstLogin ends the first login of an offline one that the provider has refused, if nothing else could be asked about it.
func (l *Logins) endFirstLogin(ctx context.Context, refused *state.ProviderLogin) error {
	id, _, isOffline := strings.Cut(refused.GetId(), offlineMark)
	if !isOffline {
		return nil
	}
	first, err := l.readLogin(ctx, &state.ProviderLogin{Tenant: refused.GetTenant(), User: refused.GetUser(), Id: id})
	if err != nil || hasToken(first) || hasLapsed(first) {
		return err
	}
	return l.endLogin(ctx, first, true, restingSessions)
}
