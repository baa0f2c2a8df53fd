package pages

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// portalTicket is the logout parameter that holds the portal's ticket. See identity.LogoutTickets.
const portalTicket = "portal"

// applyPortalTicket makes a logout that the portal started return to the portal. Only a valid ticket for the
// session s replaces the user's confirmation.
func (x *pageRequest) applyPortalTicket(s *state.Session, params *logoutParams) error {
	ticket := x.form.Get(portalTicket)
	if ticket == "" {
		return nil
	}
	issuer, err := x.p.Keys.Issuer(x.view, x.tenant)
	if err != nil {
		return err
	}
	*params = logoutParams{returnURL: oauth.EndpointURL(issuer, "/portal"), approved: true}
	if s != nil {
		params.hinted, err = x.p.LogoutTickets.Allows(x.view, s, ticket)
	}
	return err
}

// homeAfterLogout returns the link, and its message key, for a logout that names no place to return to. The
// link leads to the client if an administrator has approved it, and otherwise to a new login. It is only a link,
// because a redirect needs post_logout_redirect_uri (RP-Initiated Logout §3).
func (x *pageRequest) homeAfterLogout() (uri, label string) {
	if client := x.view.Client(x.tenant, x.loggedOutFor); client != nil && client.IsApproved() && registeredHome(client) != "" {
		return registeredHome(client), "logged_out.back"
	}
	return x.tenantPath(AccountPath), "logged_out.again"
}
