package grants

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// checkSecondFactor lowers a grant to one factor if it has lost its second, and rejects it if the user needs a second factor that
// it lacks. Refresh tokens issued before the user set up the factor stay valid, unless an administrator made a second
// factor mandatory for the user.
func checkSecondFactor(v *state.View, user *state.User, d *Decision) (err error) {
	a := d.Authorization
	if len(d.parents) > 0 && slices.Contains(a.GetAmr(), identity.AMRFactors) {
		subjectToken := d.parents[0]
		if a.Factors, err = identity.FindMarks(v, user, subjectToken.Subject, subjectToken.DerivedFrom); err != nil {
			return err
		}
	}
	hasLost, err := identity.HasLostFactor(v, user, a.GetAmr(), a.GetFactors())
	if err != nil {
		return err
	}
	if hasLost {
		a.Acr, a.Amr = identity.WithOneFactor(a.GetAmr())
	}
	needed, err := identity.FactorNeeded(v, user, a.GetAmr())
	if err != nil || !needed {
		return err
	}
	if d.Rotated != nil && !user.GetSecondFactor() {
		since, err := identity.FactorSince(v, user)
		if err != nil || hasLost || d.Rotated.family.GetCreatedAt() < since {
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
