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
	if subject := findOtherSubject(v, u); subject != "" {
		warnings = append(warnings, fmt.Sprintf("roles: this administrator signs in with the subject %q, but her SCIM source has given her another externalId since; check who that is", subject))
	}
	for _, given := range u.GetLinkedRoles() {
		administers := func(rule *state.MappingRule) bool { return v.IsAdminRole(u.GetTenant(), rule.GetRole()) }
		if !given.GetMayAdminister() && slices.ContainsFunc(given.GetMappedBy(), administers) {
			warnings = append(warnings, "roles: a provider's rule would let the user administer, "+
				"but no administrator has confirmed her link there; check that it is hers, and link it again")
		}
	}
	if u.GetEmail() != "" && !u.GetEmailVerified() {
		warnings = append(warnings, "email: the address is not verified, and applications such as oauth2-proxy refuse such users; turn email_verified on if the address belongs to the user")
	}
	groups := joinUnregistered(u.GetGroups(), func(name string) bool {
		return v.Group(u.GetTenant(), name) != nil
	})
	if groups != "" {
		warnings = append(warnings, fmt.Sprintf("groups: tokens omit groups that are not registered (%s); create these groups", groups))
	}
	roles := joinUnregistered(u.GetRoles(), func(name string) bool {
		return v.Role(u.GetTenant(), name) != nil
	})
	if roles != "" {
		warnings = append(warnings, fmt.Sprintf("roles: tokens omit roles that are not registered (%s); create these roles", roles))
	}
	return warnings
}

// findOtherSubject returns the subject of an administrator whom a source has joined by an externalId that she no longer has, or "".
// The source could have disguised somebody else's account before the promotion.
func findOtherSubject(v *state.View, u *state.User) string {
	if u.GetScim().GetProvider() == "" || !v.IsAdministrator(u) {
		return ""
	}
	if source, _ := v.ScimSource(u.GetTenant(), u.GetScim().GetSource()); source.JoinsByUserName() {
		return ""
	}
	credentials, _ := v.CredentialsOf(u.GetTenant(), u.GetId()) // a warning is no reason to fail
	for _, c := range credentials {
		if subject := c.LinkedAccount().Subject; subject != "" && subject != u.GetScim().GetExternalId() {
			return subject
		}
	}
	return ""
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
