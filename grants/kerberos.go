package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/anybase64"
	"github.com/keyraft/keyraft/internal/oauth"
)

// kerberosTicket implements grant_type=kerberos with WSO2's parameters. The client sends a GSS-API token with
// a Kerberos ticket for this service. Each such token works only once.
type kerberosTicket struct {
	accept  func(ctx context.Context, v *state.View, tenant, realm string, token []byte) (*identity.TicketLogin, error)
	subject SubjectFunc
}

func (kerberosTicket) Type() oauth.GrantType { return oauth.GrantKerberos }

// Freshness makes the Kerberos grant read the cluster's latest state, so that disabling a Kerberos realm
// takes effect immediately.
func (kerberosTicket) Freshness() state.Freshness { return state.Linearizable }

// Authorize validates the Kerberos token, which becomes unusable once OAuth tokens are issued for it. Errors:
// invalid_request for a missing parameter, one generic invalid_grant for any bad ticket, invalid_scope, or
// temporarily_unavailable if the realm's directory is unreachable.
func (g kerberosTicket) Authorize(ctx context.Context, in *Input, out *Decision) error {
	realm, token := in.Form.Get("kerberos_realm"), in.Form.Get("kerberos_token")
	if realm == "" || token == "" {
		return oauth.InvalidRequest.With("kerberos_realm and kerberos_token are needed")
	}
	if _, err := narrowDetails(in, nil); err != nil { // no user has approved any details
		return err
	}
	raw, err := anybase64.Decode(token)
	if err != nil {
		return oauth.InvalidRequest.With("kerberos_token is not valid base64")
	}
	login, err := g.accept(ctx, in.View, in.Tenant.GetId(), realm, raw)
	if err != nil {
		return err
	}
	out.Use = OneTime{Kind: login.Kind, ID: login.ID, ExpiresAt: login.Until}
	return authorizeWindowsLogin(in, out, login, g.subject)
}

// authorizeWindowsLogin fills out with the subject and scope of the tokens for a user authenticated by
// Kerberos or NTLM. A lockout after wrong passwords does not apply to such logins.
func authorizeWindowsLogin(in *Input, out *Decision, login *identity.TicketLogin, subject SubjectFunc) (err error) {
	user := login.User
	if out.Scope, err = NarrowScopeFor(in.View, in.Tenant, in.Client, user, in.Scope, nil); err != nil {
		return err
	}
	a := &state.Authorization{User: user.GetId(), AuthTime: login.AuthTime, Acr: ACRPassword, Amr: []string{identity.AMRWindows}}
	if err = subject.setSubject(a, in, user.GetId()); err != nil {
		return err
	}
	a.Provider = login.Realm
	a.Resources = in.Audience
	out.Authorization = a
	out.Subject = a.GetSubject()
	out.PreAuthenticated = true
	out.Refresh = true
	out.Offline = hasScope(out.Scope, "offline_access")
	return nil
}
