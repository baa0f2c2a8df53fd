package identity

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxNamesInWarning limits the group or role names that one warning lists.
const maxNamesInWarning = 5

// UserWarnings returns warnings about user data that is valid but can make logins to applications fail. It
// reports withheld roles, an unverified email address, and unregistered groups and roles, which tokens omit.
func UserWarnings(v *state.View, u *state.User) (warnings []string) {
	if u.HasPasswordOfSource() && v.IsAdministrator(u) {
		warnings = append(warnings, "roles: the user cannot administer, because her SCIM source can set her password; let the source name an identity provider, or give her a built-in account for that")
	}
	if u.GetEmail() != "" && !u.GetEmailVerified() {
		warnings = append(warnings, "email: the address is not verified, and applications such as oauth2-proxy refuse such users; turn email_verified on if the address belongs to the user")
	}
	groups := joinUnregistered(u.GetGroups(), func(name string) bool {
		_, ok := v.Group(u.GetTenant(), name)
		return ok
	})
	if groups != "" {
		warnings = append(warnings, fmt.Sprintf("groups: tokens omit groups that are not registered (%s); create these groups", groups))
	}
	roles := joinUnregistered(u.GetRoles(), func(name string) bool {
		_, ok := v.Role(u.GetTenant(), name)
		return ok
	})
	if roles != "" {
		warnings = append(warnings, fmt.Sprintf("roles: tokens omit roles that are not registered (%s); create these roles", roles))
	}
	return warnings
}

// joinUnregistered lists the names for which isRegistered is false, separated by commas. It shortens the list
// to maxNamesInWarning names.
func joinUnregistered(names []string, isRegistered func(name string) bool) string {
	missing := slices.DeleteFunc(slices.Clone(names), isRegistered)
	if len(missing) > maxNamesInWarning {
		missing = append(missing[:maxNamesInWarning], "…")
	}
	return strings.Join(missing, ", ")
}
