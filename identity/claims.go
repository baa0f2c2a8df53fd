package identity

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// Claim is a claim about a user, with its value as JSON.
type Claim struct {
	Name string
	JSON []byte
}

// scopeClaims returns the claim names of a standard scope (OpenID Connect Core §5.4).
func scopeClaims(scope string) []string {
	switch scope {
	case "profile":
		return []string{"name", "family_name", "given_name", "middle_name", "nickname", "preferred_username", "profile", "picture", "website",
			"gender", "birthdate", "zoneinfo", "locale", "updated_at"}
	case "email":
		return []string{"email", "email_verified"}
	case "phone":
		return []string{"phone_number", "phone_number_verified"}
	case "address":
		return []string{"address"}
	}
	return nil
}

// StandardScopes returns the built-in OpenID Connect scopes and their claims, for the discovery document.
func StandardScopes() (scopes, claims []string) {
	scopes = []string{"profile", "email", "phone", "address"}
	for _, s := range scopes {
		claims = append(claims, scopeClaims(s)...)
	}
	return scopes, claims
}

// ScopeClaims returns the distinct claim names granted by a space-separated list of scopes. It covers the
// standard scopes (OpenID Connect Core §5.4) and the tenant's registered scopes.
func ScopeClaims(v *state.View, tenant, scope string) []string {
	var names []string
	for item := range strings.FieldsSeq(scope) {
		names = append(names, scopeClaims(item)...)
		if s := v.Scope(tenant, item); s != nil {
			names = append(names, s.GetClaims()...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// UserClaims returns the user's values for the named claims, in order. It omits claims without a value and
// reserved claims.
func UserClaims(v *state.View, u *state.User, names []string) []Claim {
	var out []Claim
	for _, name := range names {
		if value := claimValue(v, u, name); value != nil {
			out = append(out, Claim{name, value})
		}
	}
	return markUnverifiedEmail(u, out)
}

// markUnverifiedEmail adds email_verified=false if claims contains an unverified email address. Clients must
// not treat that address as the user's identity (OpenID Connect Core §5.7).
func markUnverifiedEmail(u *state.User, claims []Claim) []Claim {
	hasClaim := func(name string) bool {
		return slices.ContainsFunc(claims, func(c Claim) bool { return c.Name == name })
	}
	if u.GetEmailVerified() || !hasClaim("email") || hasClaim("email_verified") {
		return claims
	}
	return append(claims, Claim{"email_verified", jsonOf(false)})
}

// PickClaims returns the user's values for the requested claims. It omits a claim if isAllowed(name) is false, or
// if the user's value is missing or is not among the requested values.
func PickClaims(v *state.View, u *state.User, asked []RequestedClaim, isAllowed func(name string) bool) []Claim {
	var out []Claim
	for i := range asked {
		if !isAllowed(asked[i].Name) {
			continue
		}
		if value := claimValue(v, u, asked[i].Name); value != nil && asked[i].acceptsValue(value) {
			out = append(out, Claim{asked[i].Name, value})
		}
	}
	return markUnverifiedEmail(u, out)
}

// ClaimsOf filters names to the claims for which the user has a value.
func ClaimsOf(v *state.View, u *state.User, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return claimValue(v, u, name) == nil })
}

// claimValue returns the JSON value of a standard (OpenID Connect Core §5.1) or custom claim, or nil if the
// user has none.
func claimValue(v *state.View, u *state.User, name string) []byte {
	switch name {
	case "preferred_username":
		return FieldJSON(v, u, "username")
	case "updated_at":
		if u.GetUpdatedAt() <= 0 {
			return nil
		}
		return jsonOf(u.GetUpdatedAt() / 1000)
	case "email": // may be unverified, because email_verified accompanies it
		return jsonText(u.GetEmail())
	case "roles", "groups", "entitlements", "name", "given_name", "family_name", "locale", "email_verified",
		"phone_number", "phone_number_verified":
		return FieldJSON(v, u, name)
	}
	if slices.Contains(reservedClaims, name) {
		return nil
	}
	return AttributeJSON(u, name)
}

// FieldJSON returns a field of the user record as JSON, or nil if it is empty. It includes only registered
// roles and groups. It returns an email address only if verified, because SAML applications and APIs use it
// as the user's identity.
func FieldJSON(v *state.View, u *state.User, name string) []byte {
	switch name {
	case "roles":
		return jsonList(rolesOf(v, u))
	case "groups":
		return jsonList(groupsOf(v, u))
	case "entitlements":
		return jsonList(u.GetEntitlements())
	case "username":
		return jsonText(u.GetUsername())
	case "name":
		return jsonText(u.GetName())
	case "given_name":
		return jsonText(u.GetGivenName())
	case "family_name":
		return jsonText(u.GetFamilyName())
	case "locale":
		return jsonText(u.GetLocale())
	case "email":
		return jsonText(VerifiedEmail(u))
	case "phone_number":
		return jsonText(u.GetPhoneNumber())
	case "email_verified":
		return jsonFlag(u.GetEmail() != "", u.GetEmailVerified())
	case "phone_number_verified":
		return jsonFlag(u.GetPhoneNumber() != "", u.GetPhoneNumberVerified())
	}
	return nil
}

// VerifiedEmail returns the user's email address if it is verified, and "" otherwise. Use it wherever an
// address identifies a user (OpenID Connect Core §5.7).
func VerifiedEmail(u *state.User) string {
	if !u.GetEmailVerified() {
		return ""
	}
	return u.GetEmail()
}

// AttributeJSON returns a custom claim of the user as JSON, or nil if there is none.
func AttributeJSON(u *state.User, name string) []byte {
	for _, a := range u.GetAttributes() {
		if a.GetName() == name && json.Valid(a.GetJson()) {
			return a.GetJson()
		}
	}
	return nil
}

// rolesOf returns the sorted registered roles that a user has directly or through a group.
func rolesOf(v *state.View, u *state.User) []string {
	all := v.RolesOf(u)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { ; return v.Role(u.GetTenant(), name) == nil })
}

// groupsOf returns the registered groups that a user belongs to.
func groupsOf(v *state.View, u *state.User) []string {
	return slices.DeleteFunc(slices.Clone(u.GetGroups()), func(name string) bool { ; return v.Group(u.GetTenant(), name) == nil })
}

func jsonList(names []string) []byte {
	if len(names) == 0 {
		return nil
	}
	return jsonOf(names)
}

func jsonText(text string) []byte {
	if text == "" {
		return nil
	}
	return jsonOf(text)
}

func jsonFlag(known, isSet bool) []byte {
	if !known {
		return nil
	}
	return jsonOf(isSet)
}

// jsonOf returns the JSON encoding of a value whose encoding cannot fail.
func jsonOf[T string | []string | int64 | bool](v T) []byte {
	out, err := json.Marshal(v)
	if err != nil {
		return nil
	}
	return out
}
