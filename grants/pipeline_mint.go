package grants

import (
	"context"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// prepareMint decides the audience, and loads the keys and custom claims needed to create the tokens. It runs
// early, so that a failure does not use up a DPoP proof or a client assertion.
func (p *Pipeline) prepareMint(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest,
) (err error) {
	if err := p.prepareClaims(x); err != nil {
		return err
	}
	if err := p.prepareIDTokenKeys(ctx, v, tenant, client, x); err != nil || x.out.Only == FrontID {
		return err
	}
	if client.GetAccessTokenEncryptedAlg() == "" {
		return nil
	}
	x.recipientKey, err = p.recipientKey(ctx, v, client, x.out.Audience)
	return err
}

// prepareClaims decides the actor, the audience and the custom claims. It changes no state.
func (p *Pipeline) prepareClaims(x *tokenRequest) error {
	if err := p.applyAgentRules(x.in.View, x.in.Client, &x.out); err != nil {
		return err
	}
	if x.out.Only != FrontID {
		if err := p.decideAndMarkAudience(x); err != nil {
			return err
		}
	}
	return x.decideClaims()
}

// fillClaims sets the claims of the access token from the decision.
func (p *Pipeline) fillClaims(tenant *state.Tenant, client *state.Client, x *tokenRequest) error {
	d, now := &x.out, p.cfg.Now().Unix()
	lifetime := tokens.AccessLifetime(tenant, client)
	if d.Authorization != nil && d.SubjectClient != client.GetId() {
		lifetime = tokens.UserLifetime(tenant, client)
	}
	if interval := portalRecheckInterval(x); interval > 0 {
		lifetime = min(lifetime, interval+1) // exp is rounded down, and the recheck must be due by then
	}
	if d.Until != 0 {
		if lifetime = min(lifetime, d.Until-now); lifetime < 1 {
			return oauth.InvalidRequest.With("the presented token has expired in the meantime; get a new one")
		}
	}
	alg, err := p.cfg.Minter.ChooseAlg(x.in.View, client, state.ForAccessToken)
	if err != nil {
		return err
	}
	x.claims = tokens.Claims{
		Tenant: tenant.GetId(), Subject: d.Subject, ClientID: client.GetId(), Scope: d.Scope, Audience: d.Audience,
		Grant: d.Grant, Root: d.Root, RootClient: d.RootClient, DerivedFrom: d.accessOrigin, Application: client.GetApplication(),
		IssuedAt: now, Expires: now + lifetime, Alg: alg,
	}
	x.claims.JKT = x.in.Binding.JKT
	x.claims.X5T = x.in.Binding.X5T
	x.claims.PlainTyp = usesPlainTyp(&x.in, d.Audience)
	x.claims.WSO2 = client.GetAccessTokenProfile() == clients.ProfileWSO2
	if a := d.Authorization; a != nil {
		x.claims.AuthTime = a.GetAuthTime()
		x.claims.ACR = a.GetAcr()
		x.claims.AMR = a.GetAmr()
		x.claims.Act = a.GetAct()
	}
	x.claims.Details = d.Details
	x.claims.Outage = x.in.inOutage
	x.claims.Extra = x.customClaims
	x.claims.Userinfo = x.userinfoClaims
	if d.agent != nil || d.actingPerson != nil {
		x.claims.IssuedID = &x.issuedID
	}
	return nil
}

// mintTokens writes the access token and the ID token to out, as far as the decision asks for them.
func (p *Pipeline) mintTokens(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest, out *Response,
) error {
	d := &x.out
	if err := p.markClientUsed(ctx, &x.in, d); err != nil {
		return err
	}
	err := p.fillClaims(tenant, client, x)
	if err != nil {
		return err
	}
	out.Details = d.Details
	out.Resources = d.reportedResources()
	err = p.reuseOrMint(ctx, x, out)
	if err == nil && d.Authorization != nil && d.Only != FrontToken {
		err = p.mintIDToken(ctx, v, tenant, client, x, out)
	}
	if err != nil {
		return err
	}
	// Check freshness again: a node that was paused while signing must not return the token.
	if _, err := p.cfg.View(ctx, state.Local); err != nil {
		return clients.WrapViewError(err)
	}
	out.ExpiresIn = x.claims.Expires - x.claims.IssuedAt
	out.Scope = d.Scope
	out.DPoP = x.claims.JKT != ""
	out.IssuedTokenType = d.IssuedTokenType
	return nil
}

// mintAccessToken writes a new access token for x.claims to out, if the decision asks for one.
func (p *Pipeline) mintAccessToken(ctx context.Context, x *tokenRequest, out *Response) (err error) {
	v, client := x.in.View, x.in.Client
	switch {
	case x.out.Only == FrontID:
		out.Token = out.Token[:0]
	case client.GetAccessTokenFormat() == formatOpaque:
		out.Token, err = p.cfg.Opaque.AppendToken(ctx, out.Token[:0], v, x.in.Tenant, client, &x.claims)
	case client.GetAccessTokenEncryptedAlg() != "":
		err = p.mintEncrypted(ctx, v, client, x, out)
	default:
		out.Token, err = p.cfg.Minter.AppendJWT(ctx, out.Token[:0], v, &x.claims)
	}
	return err
}

const formatOpaque = "opaque"
