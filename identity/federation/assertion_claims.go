package federation

import (
	"encoding/json"
	"net/mail"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
)

// claimsOfAssertion returns the claims of a SAML login. By default, Okta and Google have the user's address only in the NameID, so
// that stands in for a missing attribute. It never does for the one that identifies her.
func claimsOfAssertion(p *state.IdentityProvider, a *saml.Assertion) map[string]json.RawMessage {
	claims := a.Claims()
	hasAddress := slices.ContainsFunc(claimAliases()["email"], func(name string) bool { return claims[name] != nil })
	mayBeAddress := slices.Contains([]string{saml.NameEmail, saml.NameUnspecified, ""}, a.Subject.Format)
	if hasAddress || !mayBeAddress || p.GetSubjectClaim() == "email" {
		return claims
	}

	if parsed, err := mail.ParseAddress(a.Subject.Value); err == nil && parsed.Address == a.Subject.Value {
		claims["email"] = claims["sub"]
	}
	return claims
}
