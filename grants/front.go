package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Front selects the tokens that the authorization endpoint returns, according to response_type (OAuth 2.0
// Multiple Response Types §3, §5). The zero value, used by the token endpoint, selects all tokens.
type Front uint8

// The tokens that the authorization endpoint can return.
const (
	FrontToken Front = iota + 1 // an access token
	FrontID                     // an ID token
	FrontBoth
)

// IssueImplicit issues tokens at the authorization endpoint, with the same checks as any other grant, and
// stores them in out. tokenKinds selects an access token, an ID token or both. The ID token gets hashes of the
// authorization code and of clientState, the request's state parameter.
func (p *Pipeline) IssueImplicit(
	ctx context.Context, v *state.View, a *state.Authorization, tokenKinds Front, code, clientState string, out *Response,
) error {
	tenant := v.Tenant(a.GetTenant())
	client := v.Client(a.GetTenant(), a.GetClientId())
	err := p.issueImplicit(ctx, v, tenant, client, a, tokenKinds, code, clientState, out)
	if err == nil && p.cfg.Issued != nil {
		p.cfg.Issued(tenant, client, false)
	}
	if p.cfg.Observe != nil {
		p.cfg.Observe(oauth.GrantImplicit, resultOf(err))
	}
	return err
}

func (p *Pipeline) issueImplicit(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, a *state.Authorization,
	tokenKinds Front, code, clientState string, out *Response,
) error {
	if err := checkAllowed(tenant, client, oauth.GrantImplicit); err != nil {
		return err
	}
	if err := CheckSuspension(v, client); err != nil {
		return err
	}
	if tokenKinds != FrontID && (requiresDPoP(tenant, client) || client.GetTlsBound()) {
		return oauth.UnauthorizedClient.With("the client's tokens must be bound to a key, which is not possible at the authorization endpoint; use response_type=code")
	}

	issuer, err := p.cfg.Keys.Issuer(v, tenant.GetId())
	if err != nil {
		return err
	}
	audience := a.GetResources()
	x := &tokenRequest{in: Input{View: v, Tenant: tenant, Client: client, Issuer: issuer, Audience: audience, sunsets: p.sunsets}}
	x.out = Decision{
		Subject: a.GetSubject(), Scope: a.GetScope(), Audience: audience, Grant: a.GetGrant(),
		Authorization: a, Details: a.GetDetails(), Nonce: a.GetNonce(), Code: code, State: clientState, Only: tokenKinds, head: v.Head(),
	}

	if err := p.checkAuthorization(ctx, v, tenant, client, &x.out, &x.basis); err != nil {
		return err
	}
	if err := x.checkOnlyRoles(v, client); err != nil {
		return err
	}
	if err := recordOrigin(&x.in, &x.out); err != nil {
		return err
	}

	if err := p.prepareMint(ctx, v, tenant, client, x); err != nil {
		return err
	}
	return p.mintAndCommit(ctx, x, out)
}
