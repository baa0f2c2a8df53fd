package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// AuthenticateAdmin verifies the name and password of a tenant administrator, for WSO2-style client
// registration. Wrong passwords count towards the lockout. v must be linearizable. Besides password errors,
// it returns invalid_grant if the user needs a second factor or a new password, and insufficient_scope if the
// user is not an administrator.
func (p *Pipeline) AuthenticateAdmin(ctx context.Context, v *state.View, tenant, username, password string) (*state.User, error) {
	t := v.Tenant(tenant)
	if t == nil || t.GetDisabled() {
		return nil, oauth.InsufficientScope.With("the tenant is suspended; ask the operators of this cluster").ShownAs("refusal.suspended")
	}
	name, err := identity.TrimWSO2Name(v, tenant, username)
	if err != nil {
		return nil, err
	}
	user, err := p.cfg.Check(ctx, v, tenant, name, password, "")
	if err != nil {
		return nil, err
	}
	d := &Decision{Authorization: &state.Authorization{User: user.GetId(), Amr: []string{identity.AMRPassword}}}
	if err := checkSecondFactor(v, user, d); err != nil {
		return nil, err
	}
	if err := checkPasswordChange(user, d); err != nil {
		return nil, err
	}
	if !v.HasRoleForScope(tenant, user, oauth.ScopeAdmin) {
		return user, oauth.InsufficientScope.With("the user may not administer this tenant; ask for the role admin, or send an initial access token as the password")
	}
	return user, nil
}
