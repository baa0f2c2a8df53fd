package authz

import (
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// mayProvision reports whether c stays within what the SCIM source of this name may do (ADR 32).
func mayProvision(v *state.View, source string, c command.Command) bool {
	switch c := c.(type) {
	case *command.PutUser:
		old, _ := v.User(c.GetUser().GetTenant(), c.GetUser().GetId())
		gone := old == nil && c.GetExpect() != 0
		return gone || isStale(old, c.GetExpect()) || mayProvisionUser(v, source, old, c.GetUser())
	case *command.DeleteUser:
		old, _ := v.User(c.GetTenant(), c.GetId())
		return old == nil || old.GetScim().GetSource() == source
	case *command.PutScimGroup:
		return c.GetScim().GetSource() == source
	case *command.DeleteGroup:
		old := v.Group(c.GetTenant(), c.GetName())
		return old == nil || old.GetScim().GetSource() == source
	}
	return false
}

func mayProvisionUser(v *state.View, source string, old, next *state.User) bool {
	admin := v.IsAdministrator(old)
	for _, author := range old.GetDisabledBy() {
		lifted := !next.GetDisabled() || !next.IsDisabledBy(author)
		if lifted && (admin || !strings.HasPrefix(author, state.ByScim)) {
			return false
		}
	}

	ownsProfile := next.GetScim().GetSource() == source && (old.GetScim() == nil || old.GetScim().GetSource() == source)
	ownsSignIn := ownsProfile && !admin && !next.GetScim().GetAdopted()
	for _, f := range changedFields(old, next) {
		switch part := state.ClassOf(f).Provisioning; {
		case part == state.Provisioning_STATUS:
		case part == state.Provisioning_PROFILE && ownsProfile:
		case part == state.Provisioning_SIGN_IN && ownsSignIn:
		default:
			return false
		}
	}
	return true
}
