package federation

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// The attributes in which Entra ID sends a user's groups by SAML, and the link that it sends instead if they are too many.
const (
	entraGroups     = "http://schemas.microsoft.com/ws/2008/06/identity/claims/groups"
	entraGroupsLink = "http://schemas.microsoft.com/claims/groups.link"
)

var errWithheldGroups = errors.New("the user is in too many groups, so it has sent a link in their place, as Entra ID does above 200 " +
	"(150 with SAML); there, limit the groups claim to \"Groups assigned to the application\", or use app roles")

// checkGroupsSent refuses a login whose groups are withheld. Otherwise the user would lose all her roles, and nobody would learn why.
func (l *Broker) checkGroupsSent(p *state.IdentityProvider, claims map[string]json.RawMessage) error {
	if !areGroupsWithheld(p, claims) {
		return nil
	}
	l.reportFailedLogin(p, errWithheldGroups)
	return oauth.AccessDenied.Withf("the provider's response is not accepted: %v", errWithheldGroups).ShownAs("refusal.provider_groups")
}

// areGroupsWithheld reports whether the provider says that it has left out a claim on which roles or admission depend (OpenID Connect
// Core §5.6.2).
func areGroupsWithheld(p *state.IdentityProvider, claims map[string]json.RawMessage) bool {
	var elsewhere map[string]json.RawMessage
	_ = json.Unmarshal(claims["_claim_names"], &elsewhere) // most tokens have none
	isWithheld := func(name string) bool {
		isAnnounced := elsewhere[name] != nil || name == entraGroups && claims[entraGroupsLink] != nil
		return isAnnounced && oauth.FindClaim(claims, name) == nil
	}

	givesRoles := len(p.GetRoleMapping()) > 0 || p.GivesRolesByName()
	decidesAdmission := slices.ContainsFunc(p.GetBoundClaims(), func(b *state.BoundClaim) bool { return isWithheld(b.GetName()) })
	return decidesAdmission || givesRoles && isWithheld(p.GetRolesClaim())
}
