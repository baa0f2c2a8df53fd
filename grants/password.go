package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ACRPassword is the acr value of a single-factor login.
const ACRPassword = identity.ACRPassword

// password implements grant_type=password (RFC 6749 §4.3). OAuth 2.1 drops this grant because it exposes the
// password to the client, so tenant and client must both enable it. Users with a second factor are rejected.
type password struct {
	check   func(ctx context.Context, v *state.View, tenant, username, password, browser string) (*state.User, error)
	subject SubjectFunc
	now     func(v *state.View) int64
}

func (password) Type() oauth.GrantType { return oauth.GrantPassword }

// Freshness returns Linearizable, so that the lockout counters are current.
func (password) Freshness() state.Freshness { return state.Linearizable }

// Authorize verifies the user name and password and counts failures like the login page. It returns
// invalid_request for a missing parameter, one generic invalid_grant for any failed login, or
// invalid_scope.
func (g password) Authorize(ctx context.Context, in *Input, out *Decision) error {
	name, secret := in.Form.Get("username"), in.Form.Get("password")
	if name == "" || secret == "" {
		return oauth.InvalidRequest.With("username and password are needed")
	}
	if in.Tenant.GetSettings().GetWso2Compatibility() {
		var err error
		if name, err = identity.TrimWSO2Name(in.View, in.Tenant.GetId(), name); err != nil {
			return err
		}
	}
	if _, err := narrowDetails(in, nil); err != nil { // no user has approved any details
		return err
	}

	user, err := g.check(ctx, in.View, in.Tenant.GetId(), name, secret, "")
	if err != nil {
		return err
	}
	if out.Scope, err = NarrowScopeFor(in.View, in.Tenant, in.Client, user, in.Scope, nil); err != nil {
		return err
	}

	a := &state.Authorization{User: user.GetId(), AuthTime: g.now(in.View), Acr: ACRPassword, Amr: []string{identity.AMRPassword}}
	if err = g.subject.setSubject(a, in, user.GetId()); err != nil {
		return err
	}
	a.Resources = in.Audience
	out.Authorization = a
	out.Subject = a.GetSubject()
	out.Refresh = true
	out.Offline = hasScope(out.Scope, "offline_access")
	return nil
}
