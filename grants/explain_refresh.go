package grants

import (
	"bytes"
	"cmp"
	"context"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// tokenOnlyForm is a request with only a refresh token.
type tokenOnlyForm string

func (f tokenOnlyForm) All(string) []string { return nil }

func (f tokenOnlyForm) Get(name string) string {
	if name == "refresh_token" {
		return string(f)
	}
	return ""
}

// JudgeRefreshToken returns the grant of a refresh token, and the scope that its own client would get for it now, with the key that
// it is bound to. It uses nothing up, revokes nothing, and asks no provider or directory.
//
// A refusal is an *oauth.Error, as at the token endpoint. The grant is nil if it is not known.
func (p *Pipeline) JudgeRefreshToken(ctx context.Context, v *state.View, tenantID, token string) (*state.RefreshFamily, string, error) {
	id, err := p.cfg.Refresh.FamilyID(v, token)
	if err != nil {
		return nil, "", err
	}
	in := &Input{View: v, Tenant: v.Tenant(tenantID), Form: tokenOnlyForm(token)}
	family, err := v.RefreshFamily(tenantID, id)
	if err != nil {
		return nil, "", err
	}

	a := family.GetAuthorization()
	in.Client, in.Binding = v.Client(tenantID, a.GetClientId()), Binding{JKT: a.GetJkt(), X5T: a.GetX5T()}
	grant := refreshToken{p.cfg.Refresh}
	if family != nil {
		if err := cmp.Or(checkAllowed(in.Tenant, in.Client, grant.Type()), CheckSuspension(v, in.Client)); err != nil {
			return family, "", err
		}
	}
	if in.Issuer, err = p.cfg.Keys.Issuer(v, tenantID); err != nil {
		return nil, "", err
	}

	x := &tokenRequest{in: *in}
	if err := grant.Authorize(ctx, &x.in, &x.out); err != nil {
		return family, "", err
	}
	if err := p.checkNotReplaced(v, x.out.Rotated); err != nil {
		return family, "", err
	}

	offline := &Pipeline{cfg: p.cfg}
	offline.cfg.RefreshUser = func(_ context.Context, _ *state.View, user *state.User) (*state.User, error) { return user, nil }
	if err := offline.checkAuthorization(ctx, v, in.Tenant, in.Client, &x.out, new(command.Decided)); err != nil {
		return family, "", err
	}
	return family, x.out.Scope, cmp.Or(x.checkOnlyRoles(v, in.Client), recordOrigin(&x.in, &x.out))
}

// checkNotReplaced is checkRefreshToken without its consequences.
func (p *Pipeline) checkNotReplaced(v *state.View, r *rotation) error {
	now := max(p.cfg.Now().UnixMilli(), v.Clock())
	switch {
	case now/1000 >= r.family.GetExpiresAt():
		return errRefresh.Because("the refresh token has expired")
	case bytes.Equal(r.hash[:], r.family.GetHash()):
		return nil
	case p.isUnanswered(r.family) && bytes.Equal(r.hash[:], r.family.GetPrevious()):
		return nil
	}

	sealed, graceUntil, err := v.RefreshSuccessor(r.family, tokens.RefreshNumber(r.token))
	if err != nil || sealed != nil && now < graceUntil {
		return err
	}
	return errRefresh.Because("a newer refresh token has replaced it, so using it would revoke its grant")
}
