package federation

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// This file keeps a provider's refresh tokens, and gives them back.

const maxRefreshToken = 16 << 10 // bytes

func hasToken(login *state.ProviderLogin) bool { return login.GetRefreshToken() != "" }

// hasLapsed reports whether the provider has refused the token of a login after it had said when that would end.
func hasLapsed(login *state.ProviderLogin) bool {
	return !hasToken(login) && login.GetRefreshUntil() != 0
}

// hasExpired reports whether the provider had said that the token of a login would end by now, in Unix seconds.
func hasExpired(login *state.ProviderLogin, now int64) bool {
	return login.GetRefreshUntil() != 0 && now >= login.GetRefreshUntil()-providerClockSkew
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

// LoginsEndedBy returns the logins of a user whom c deletes or disables, for RevokeAtProviders. Call it before c is applied.
func LoginsEndedBy(v *state.View, c command.Command) (logins []*state.ProviderLogin) {
	switch c := c.(type) { // a failed read fails the command too
	case *command.DeleteUser:
		logins, _ = v.ProviderLogins(c.GetTenant(), c.GetId())
	case *command.PutUser:
		next := c.GetUser()
		if !next.GetDisabled() || c.GetPauseAgents() {
			return nil
		}
		if old, _ := v.User(next.GetTenant(), next.GetId()); !old.GetDisabled() {
			logins, _ = v.ProviderLogins(next.GetTenant(), next.GetId())
		}
	}
	return logins
}

// RevokeAtProviders gives the refresh tokens of ended logins back (RFC 7009). It does not wait, and tries each once. They must be
// the person's last logins there, since Google and others end all her tokens with one.
func (l *Logins) RevokeAtProviders(logins []*state.ProviderLogin) {
	if !slices.ContainsFunc(logins, hasToken) {
		return
	}
	l.background.start(func(ctx context.Context) {
		for _, login := range logins {
			if err := l.revokeAtProvider(ctx, login); err != nil {
				l.cfg.Failed(login.GetProvider(), fmt.Errorf("revoke a refresh token: %w", err))
			}
		}
	})
}

func (l *Logins) revokeAtProvider(ctx context.Context, login *state.ProviderLogin) error {
	v, err := l.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	p := v.IdentityProviderByID(login.GetTenant(), login.GetProvider())
	if p == nil || !hasToken(login) {
		return nil
	}

	leave, err := l.rechecks.AcquireSlot(ctx, "revocations at "+p.GetId(), 1)
	if err != nil {
		return err
	}
	defer leave()

	d, err := l.loadDiscovery(ctx, p)
	if err != nil || d.Revocation == "" {
		return err
	}
	token, err := l.boundSecrets().Open(v, refreshLabel(p, login), secretDestination(p, d.Revocation), login.GetRefreshToken())
	if err != nil {
		return err
	}

	if err := l.forgetLogin(l.AsProvider(ctx, p), v, login); err != nil {
		return err
	}
	d.Token = d.Revocation // the client authenticates in the same way
	got, err := l.requestTokens(ctx, v, p, d, url.Values{"token": {string(token)}, "token_type_hint": {"refresh_token"}})
	if err == nil && got.status != http.StatusOK {
		err = fmt.Errorf("its revocation endpoint answers %d %.60q", got.status, got.Error)
	}
	return err
}

// forgetLogin deletes the record of a disabled user's login, if it is still there. Once she is enabled, a recheck would take the
// revoked token for a refusal.
func (l *Logins) forgetLogin(ctx context.Context, v *state.View, login *state.ProviderLogin) error {
	login, err := v.ProviderLogin(login.GetTenant(), login.GetUser(), login.GetId())
	if login == nil {
		return err
	}
	return l.cfg.Propose.Commit(ctx, &command.EndProviderLogin{
		Tenant: login.GetTenant(), User: login.GetUser(), Id: login.GetId(), Offline: true, EndedSessions: uint32(len(login.GetSessions())),
	})
}
