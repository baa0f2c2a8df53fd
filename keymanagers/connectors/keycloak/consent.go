package keycloak

import (
	"slices"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// skipConsent is the setting with which an administrator lets a client get users' tokens without asking them.
const skipConsent = "skip_consent"

// consentGrants are the grant types in which Keycloak asks the user, or checks her earlier consent.
var consentGrants = []string{"authorization_code", "implicit", deviceGrant, cibaGrant, exchangeGrant}

func privilegedField(_, client keymanagers.Settings) string {
	if client.Get(skipConsent) == "true" {
		return skipConsent
	}
	return ""
}

// protectUsers decides whether the client r asks for consent, and whether its tokens have all roles of their user, which may
// open Keycloak's admin API. current is the client as Keycloak has it, or empty for a new one.
func (r *representation) protectUsers(want keymanagers.Client, current *representation) error {
	keepsOwn := want.Mapped && !widensAccessToUsers(current.toClient(), want)
	r.FullScope = keepsOwn && current.FullScope
	switch _, isChosen := want.Settings[skipConsent]; {
	case want.Settings.Get(skipConsent) == "true":
		r.Consent = false
	case !isChosen && keepsOwn:
		r.Consent = current.Consent
	default:
		// Refresh tokens and logins under way outlast the grant type that they came from.
		both := slices.Concat(want.GrantTypes, current.toClient().GrantTypes)
		r.Consent = current.Consent || slices.ContainsFunc(both, func(grant string) bool { return slices.Contains(consentGrants, grant) })
		if r.Consent && r.Password {
			return validation.Errorf("grant_types", "Keycloak refuses the password grant to a client that asks users for consent; use a separate key for it, or ask an administrator to set %s", skipConsent)
		}
		if r.Consent { // Keycloak skips a page that lists nothing, so the client itself is listed
			r.Attributes["display.on.consent.screen"] = "true"
		}
	}
	return nil
}

// widensAccessToUsers reports whether want has a way to users' tokens, or a scope in them, that old lacks.
func widensAccessToUsers(old, want keymanagers.Client) bool {
	forUsers := subtract(want.GrantTypes, []string{"client_credentials", "refresh_token"})
	added := slices.Concat(
		subtract(forUsers, old.GrantTypes), subtract(want.RedirectURIs, old.RedirectURIs), subtract(want.Scopes, old.Scopes))
	becomesPublic := isPublic(want) && !isPublic(old)
	return len(forUsers) > 0 && (len(added) > 0 || becomesPublic)
}

func isPublic(c keymanagers.Client) bool {
	return c.Settings.Get("token_endpoint_auth_method") == "none"
}

func subtract(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(others, item) })
}
