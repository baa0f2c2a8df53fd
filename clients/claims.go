package clients

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ClaimRule maps a user field or attribute to an access token claim.
type ClaimRule struct {
	Claim  string `json:"claim"`
	Source string `json:"source"` // a user field, or AttributeSource followed by a name
}

// AttributeSource is the prefix of a ClaimRule source that names a user attribute.
const AttributeSource = "attribute:"

const (
	maxClaimRules = 30
	maxClaimName  = 100 // bytes
)

// validClaimSource reports whether source is allowed as the source of a ClaimRule.
func validClaimSource(source string) bool {
	switch source {
	case "roles", "groups", "entitlements", "username", "email", "email_verified", "name", "given_name", "family_name",
		"phone_number", "phone_number_verified", "locale":
		return true
	}
	name, ok := strings.CutPrefix(source, AttributeSource)
	return ok && ValidClaimName(name)
}

// ValidClaimName reports whether name is valid for a custom token claim: 1 to maxClaimName printable ASCII
// characters, without spaces, double quotes or backslashes.
func ValidClaimName(name string) bool {
	return name != "" && len(name) <= maxClaimName && !strings.ContainsFunc(name, isUnsafeInName)
}

// isUnsafeInName reports whether c is a space, a quote, a backslash or not printable ASCII.
func isUnsafeInName(c rune) bool {
	return c <= ' ' || c >= 0x7f || strings.ContainsRune(`"\`, c)
}

// CheckClaims validates all claim rules of a client or tenant. The error is a *validation.FieldError.
func CheckClaims(rules []ClaimRule) error {
	const field = "access_token_claims"
	if len(rules) > maxClaimRules {
		return fieldErrorf(field, "at most %d claims", maxClaimRules)
	}
	for i, r := range rules {
		switch {
		case !ValidClaimName(r.Claim):
			return fieldErrorf(field, "a claim name must have 1 to %d printable ASCII characters without spaces, quotes or backslashes", maxClaimName)
		case oauth.ReservedClaim(strings.ToLower(r.Claim)):
			return fieldErrorf(field, "the claim %s is reserved and can't be set; choose another name", r.Claim)
		case !validClaimSource(r.Source):
			return fieldErrorf(field, "the source of a claim is roles, groups, entitlements, username, email, email_verified, name, given_name, family_name, phone_number, phone_number_verified, locale, or %sNAME", AttributeSource)
		case slices.ContainsFunc(rules[:i], func(other ClaimRule) bool { return other.Claim == r.Claim }):
			return fieldErrorf(field, "the claim %s is listed twice", r.Claim)
		}
	}
	return nil
}

// ClaimRulesTo converts claim rules to their stored form.
func ClaimRulesTo(rules []ClaimRule) []*state.ClaimRule {
	var out []*state.ClaimRule
	for _, r := range rules {
		out = append(out, &state.ClaimRule{Claim: r.Claim, Source: r.Source})
	}
	return out
}

// ClaimRulesFrom converts stored claim rules to their API form.
func ClaimRulesFrom(rules []*state.ClaimRule) []ClaimRule {
	var out []ClaimRule
	for _, r := range rules {
		out = append(out, ClaimRule{Claim: r.GetClaim(), Source: r.GetSource()})
	}
	return out
}
