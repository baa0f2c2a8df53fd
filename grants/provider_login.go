package grants

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A grant from a login at an identity provider has that login's claims, and lasts as long as the provider says (ADR 33).

// takeLoginClaims gives d.user the claims of the login behind the grant, or behind the token that it exchanges.
func takeLoginClaims(in *Input, d *Decision) (err error) {
	switch {
	case d.login != nil:
		d.user = identity.UserOfLogin(in.View, d.user, d.login)
	case len(d.parents) > 0:
		d.user, err = identity.UserOfToken(in.View, d.user, d.DerivedFrom)
	}
	return err
}

// withoutLapse returns the user as the refresh of a login at a provider sees her. That provider's roles have not lapsed, since it is
// about to be asked, and the refresh would otherwise be refused before it could confirm them.
func withoutLapse(user *state.User, provider string) *state.User {
	if !user.RolesLinkedAt(provider).GetHasOtherWayIn() {
		return user
	}
	user = proto.CloneOf(user)
	user.RolesLinkedAt(provider).HasOtherWayIn = false
	return user
}

// checkPresentedRefreshToken notices the reuse of a refresh token, and asks its user's provider if that is due.
func (p *Pipeline) checkPresentedRefreshToken(ctx context.Context, x *tokenRequest) error {
	d, a := &x.out, x.out.Authorization
	// In outage mode, the provider's next refresh token could not be stored.
	if err := p.checkRefreshToken(ctx, x.in.View, x); err != nil || x.in.inOutage || a.GetProvider() == "" {
		return err
	}

	g := federation.Grant{
		Tenant: a.GetTenant(), User: a.GetUser(), Provider: a.GetProvider(), Login: d.login, IsOffline: d.Offline || a.GetSession() == "",
	}
	if d.login == nil {
		g.ConfirmedAt = cmp.Or(a.GetConfirmedAt(), d.Rotated.family.GetCreatedAt()/1000)
	}
	lifetime, err := p.cfg.Recheck(ctx, x.in.View, g)
	p.limitLifetime(d, lifetime)
	return err
}

// limitNewGrant makes a client come back in time with its first refresh token. One that gets none could not.
func (p *Pipeline) limitNewGrant(x *tokenRequest) {
	d := &x.out
	if d.login != nil && d.Refresh && slices.Contains(x.in.Client.GetGrantTypes(), string(oauth.GrantRefreshToken)) {
		p.limitLifetime(d, federation.FirstLifetime(x.in.View, d.login, p.nowUnix(x.in.View)))
	}
}

// limitLifetime lets the access token and the ID token last at most so many seconds. 0 is no limit.
func (p *Pipeline) limitLifetime(d *Decision, seconds int64) {
	if seconds > 0 {
		d.Until = d.limitExpiry(p.cfg.Now().Unix() + seconds)
	}
}

// portalRecheckInterval returns the recheck_after of the user's identity provider if the request is the portal's, and otherwise 0.
// The portal refreshes only when its access token has expired, so that token must not outlast the interval.
func portalRecheckInterval(x *tokenRequest) (seconds int64) {
	if x.in.Client.GetId() != oauth.PortalClient {
		return 0
	}
	provider := x.in.View.IdentityProviderByID(x.in.Tenant.GetId(), x.out.Authorization.GetProvider())
	return provider.GetRecheckAfter()
}
