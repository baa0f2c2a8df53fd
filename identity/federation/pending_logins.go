package federation

import (
	"context"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// A logout ends the sessions that it finds. This file makes it end the logins that are still under way too.

// maxWait is the longest that a login takes at the provider and then waits for a second factor, with a margin, in seconds.
const maxWait = providerTimeout + 900

// recordLogout keeps the logins that s is about from getting a session. It returns a view with all that have got one before.
func (l *Broker) recordLogout(ctx context.Context, p *state.IdentityProvider, s Signal) (*state.View, error) {
	v, err := l.cfg.View(ctx, state.Local)
	if err != nil {
		return nil, err
	}
	c := &command.Revoke{Tenant: p.GetTenant(), TargetKind: state.LinkKind, Signalled: true, ExpiresAt: l.nowSeconds(v) + maxWait}
	switch {
	case s.Session != "":
		c.Target, c.IssuedBefore = state.LogoutLink(p.GetId(), state.NameSession, s.Session), s.At+providerClockSkew
	case s.Subject != "":
		c.Target, c.IssuedBefore = state.LogoutLink(p.GetId(), state.NameSubject, s.Subject), s.At
	default:
		c.Target, c.IssuedBefore = state.LogoutLink(p.GetId(), state.NameEmail, strings.ToLower(s.Email)), s.At
	}
	if err := l.cfg.Propose.Commit(ctx, c); err != nil {
		return nil, err
	}
	return l.cfg.View(ctx, state.Local)
}

// checkNotSignedOut sets a.Pending and returns a, unless the provider has ended the login since it began. Its roles and profile
// must not count then. issuedAt is its time by the provider's clock, in Unix seconds.
func (l *Broker) checkNotSignedOut(v *state.View, k *loginState, a *ExternalLogin, issuedAt int64) (*ExternalLogin, error) {
	id := a.Provider.GetId()
	a.Pending = &state.PendingLogin{Head: k.Head, IssuedAt: issuedAt, Links: []string{
		state.LogoutLink(id, state.NameSubject, a.Subject),
		state.LogoutLink(id, state.NameSession, a.Session),
		state.LogoutLink(id, state.NameEmail, strings.ToLower(l.mapUser(a).Email)),
	}}
	if v.HasSignedOut(k.Tenant, a.Pending) {
		return nil, errLoginState
	}
	return a, nil
}
