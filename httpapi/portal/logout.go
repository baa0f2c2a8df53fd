package portal

import (
	"net/url"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens/verify"
)

// logoutURL returns the URL that ends the login of the session's user without a question, and then leads back
// to the portal.
func (p *Portal) logoutURL(v *state.View, tenant, issuer string, s *session) (string, error) {
	var user string
	if t, err := verify.Parse(s.Access); err == nil { // no signature check: the token comes from our sealed cookie
		user = t.Claims.Subject
	}
	tickets := identity.LogoutTickets{Seal: p.Sealer.Seal, Now: p.Now}
	ticket, err := tickets.New(v, tenant, user)
	return oauth.EndpointURL(issuer, "/oauth2/logout") + "?" + url.Values{"portal": {ticket}}.Encode(), err
}
