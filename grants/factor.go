package grants

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// checkSecondFactor rejects a grant if the user needs a second factor but signed in without one.
// Refresh tokens issued before the user set up the factor stay valid, unless an administrator made a second
// factor mandatory for the user.
func checkSecondFactor(v *state.View, user *state.User, d *Decision) error {
	needed, err := identity.LacksFactor(v, user, d.Authorization.GetAmr(), d.Authorization.GetAuthTime())
	if err != nil || !needed {
		return err
	}
	if a := d.Authorization; d.Rotated != nil && !user.GetSecondFactor() {
		if slices.Contains(a.GetAmr(), identity.AMRFactors) { // that factor is gone
			a.Acr, a.Amr = ACRPassword, slices.DeleteFunc(a.Amr, func(method string) bool { return method == identity.AMRFactors })
			return nil
		}
		since, err := identity.FactorSince(v, user)
		if err != nil || d.Rotated.family.GetCreatedAt() < since {
			return err
		}
	}
	return oauth.InvalidGrant.With("the user must sign in with a second factor; use a grant that takes them through the login page")
}

// checkPasswordChange rejects a new grant based on a password that the user must change. Existing refresh
// tokens stay valid until an administrator ends the user's logins.
func checkPasswordChange(user *state.User, d *Decision) error {
	if d.Rotated == nil && identity.MustChange(user, d.Authorization.GetAmr()) {
		return oauth.InvalidGrant.With("the user must set a new password first; use a grant that takes them through the login page")
	}
	return nil
}

// IsSignInComplete reports whether the methods amr (RFC 8176) are enough to sign the user in. They are not if
// the user still needs a second factor or a new password. Grants then refuse the user.
func IsSignInComplete(v *state.View, user *state.User, amr ...string) bool {
	d := &Decision{Authorization: &state.Authorization{Amr: amr}}
	return checkSecondFactor(v, user, d) == nil && checkPasswordChange(user, d) == nil
}
