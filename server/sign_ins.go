package server

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/tenants/audit"
)

// checkPassword checks a password that a client sends instead of a browser, and audits a success. Such a
// sign-in has no session, whose command could carry the audit row.
func (s *Services) checkPassword(ctx context.Context, v *state.View, tenant, username, password, browser string) (*state.User, error) {
	user, err := s.Users.Check(ctx, v, tenant, username, password, browser)
	if err != nil {
		return user, err
	}
	if grants.IsSignInComplete(v, user, identity.AMRPassword) {
		s.Events.QueueSignIn(audit.SignInOf(user, httpapi.ClientIPFrom(ctx), "password"))
	}
	return user, nil
}

// acceptTicket checks a Kerberos ticket at the token endpoint, and audits a success.
func (s *Services) acceptTicket(ctx context.Context, v *state.View, tenant, realm string, token []byte) (*identity.TicketLogin, error) {
	login, err := s.realms.Accept(ctx, v, tenant, realm, token)
	if err != nil {
		return login, err
	}
	if grants.IsSignInComplete(v, login.User, identity.AMRWindows) {
		s.Events.QueueSignIn(audit.SignInOf(login.User, httpapi.ClientIPFrom(ctx), "kerberos"))
	}
	return login, nil
}

// auditTokenSignIn audits that somebody has signed in to a tenant's portal with an admin token.
func (s *Services) auditTokenSignIn(tenant string, token *state.AdminToken, address string) {
	s.Events.QueueSignIn(audit.SignIn{
		Tenant: tenant, Actor: "token " + token.GetId(), ActorName: token.GetName(), Address: address, Via: "portal",
	})
}
