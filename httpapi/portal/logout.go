package portal

import (
	"context"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/audit"
)

// logoutURL returns the URL that ends the login of the session's user without a question, and then leads back
// to the portal.
func (p *Portal) logoutURL(v *state.View, tenant, issuer string, s *session) (string, error) {
	tickets := identity.LogoutTickets{Seal: p.Sealer.Seal, Now: p.Now}
	ticket, err := tickets.New(v, tenant, s.userID())
	return oauth.EndpointURL(issuer, "/oauth2/logout") + "?" + url.Values{"portal": {ticket}}.Encode(), err
}

// userID returns the ID of the session's user, or "" if the session has no user.
func (s *session) userID() string {
	t, err := verify.Parse(s.Access) // no signature check: the token comes from our sealed cookie
	if err != nil {
		return ""
	}
	return t.Claims.Subject
}

// signOutContext returns the request's context, with the session's user as the actor for the audit log. The
// sign-out is a counted event, so one account cannot flood the log.
func signOutContext(c *fasthttp.RequestCtx, v *state.View, s *session) context.Context {
	user, _ := v.User(httpapi.TenantID(c), s.userID())
	if user == nil { // a deleted user can still sign out
		return httpapi.Context(c)
	}
	return audit.WithOrigin(httpapi.Context(c), audit.Origin{Tenant: user.GetTenant(), Actor: "user " + user.GetUsername(), Counted: true})
}
