package grants

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// loginGrants are those by which a client gets a token after a user's login.
var loginGrants = []oauth.GrantType{oauth.GrantAuthorizationCode, oauth.GrantDeviceCode, oauth.GrantPassword, oauth.GrantImplicit}

// IssueForTestUser issues the tokens that a client gets once the user has signed in and consented, without a refresh token. Neither of
// the two has authenticated, so only a development node may offer it. All other checks of the token endpoint apply.
func (p *Pipeline) IssueForTestUser(
	ctx context.Context, v *state.View, client *state.Client, user *state.User, scope string, audiences []string, out *Response,
) error {
	isOwn := func(grant oauth.GrantType) bool { return slices.Contains(client.GetGrantTypes(), string(grant)) }
	login := testLogin{
		grant: loginGrants[max(slices.IndexFunc(loginGrants, isOwn), 0)], user: user, subject: p.cfg.Subject, now: p.nowUnix(v),
	}

	x := &tokenRequest{auth: clients.Authenticated{Client: client, View: v}}
	request := &Request{Scope: scope, Form: audienceForm(audiences)}
	if err := p.authorize(ctx, v, v.Tenant(client.GetTenant()), client, login, request, x); err != nil {
		return err
	}
	return p.mintAndCommit(ctx, x, out)
}

// testLogin stands in for one of the client's grants.
type testLogin struct {
	grant   oauth.GrantType
	user    *state.User
	subject SubjectFunc
	now     int64
}

func (g testLogin) Type() oauth.GrantType { return g.grant }

func (testLogin) Freshness() state.Freshness { return state.Linearizable }

// Authorize decides as if the user had signed in with her password, and consented.
func (g testLogin) Authorize(_ context.Context, in *Input, out *Decision) (err error) {
	if out.Scope, err = NarrowScopeFor(in.View, in.Tenant, in.Client, g.user, in.Scope, nil); err != nil {
		return err
	}

	a := &state.Authorization{
		User: g.user.GetId(), AuthTime: g.now, Acr: ACRPassword, Amr: []string{identity.AMRPassword}, Resources: in.Audience,
	}
	if err := g.subject.setSubject(a, in, g.user.GetId()); err != nil {
		return err
	}
	out.skipsConsent = true
	out.Authorization = a
	out.Subject = a.GetSubject()
	return nil
}
