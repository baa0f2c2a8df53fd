package grants

import (
	"cmp"
	"context"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/tokens"
)

// prepareIDTokenKeys ensures that the keys to sign and encrypt the ID token are available. It runs early, so
// that a missing key does not use up a single-use code.
func (p *Pipeline) prepareIDTokenKeys(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest,
) error {
	d := &x.out
	if d.Authorization == nil || !hasScope(d.Scope, "openid") {
		return nil
	}
	if alg := client.GetIdTokenEncryptedAlg(); alg != "" {
		var err error
		if x.clientKeys, err = p.cfg.Clients.EncryptionKeys(ctx, client, alg); err != nil {
			return err
		}
	}
	alg, err := p.cfg.Minter.ChooseAlg(v, client, state.ForIDToken)
	if err != nil {
		return err
	}
	return p.cfg.Minter.EnsureSigner(ctx, v, tenant.GetId(), alg)
}

// mintIDToken adds an ID token to out if the grant has the openid scope (OpenID Connect Core §3.1.3.3). A refreshed
// ID token describes the original login (§12.2).
func (p *Pipeline) mintIDToken(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest, out *Response,
) error {
	d := &x.out
	a := d.Authorization
	if !d.isLogin() {
		return nil
	}

	c, grant := x.describeIDToken(), x.describeGrant()
	c.AccessToken = string(out.Token)
	grant.Expires = c.Expires
	// A shared client can have a logout URI in one tenant, and id_token_omit_sid from its owner.
	if client.GetIdTokenOmitSid() && client.GetFrontchannelLogoutUri() == "" && client.GetBackchannelLogoutUri() == "" {
		grant.Session = a.GetSession() // a token exchange must still end with the session
	} else {
		c.SessionID = a.GetSession()
	}

	var err error
	if c.ID, err = tokens.SealLogin(p.cfg.Sealer, v, tenant.GetId(), grant); err != nil {
		return err
	}
	if c.Alg, err = p.cfg.Minter.ChooseAlg(v, client, state.ForIDToken); err != nil {
		return err
	}

	v = tokens.AtLoginIssuer(v, tenant.GetId(), a.GetLoginIssuer())
	if client.GetIdTokenEncryptedAlg() == "" {
		out.ID, err = p.cfg.Minter.AppendIDToken(ctx, out.ID[:0], v, c)
		return err
	}

	signed, err := p.cfg.Minter.AppendIDToken(ctx, nil, v, c)
	if err != nil {
		return err
	}
	out.ID, err = tokens.EncryptJWE(out.ID[:0], x.clientKeys, client.GetIdTokenEncryptedAlg(), client.GetIdTokenEncryptedEnc(), "JWT", signed)
	return err
}

// describeGrant returns the limits that an exchange of the ID token must keep. Those of authorization_details and of an
// assertion's scopes do not fit into it, so such an ID token gets no scope, not even openid, and cannot be exchanged.
func (x *tokenRequest) describeGrant() tokens.IDTokenGrant {
	d, a := &x.out, x.out.Authorization
	grant := tokens.IDTokenGrant{Grant: d.Grant, DerivedFrom: d.DerivedFrom, SkippedConsent: a.GetSkippedConsent()}
	switch {
	case len(d.Details) > 0 || d.isLimited:
	case d.AssertedBy != nil: // its other scopes may rest on the roles that the assertion has named
		grant.Scope = "openid"
	default:
		grant.Scope = d.Scope
	}

	grant.JKT = cmp.Or(x.in.Binding.JKT, a.GetJkt()) // the authorization endpoint has only dpop_jkt
	grant.X5T = x.in.Binding.X5T
	if len(a.GetResources()) > 0 {
		grant.Resources = d.Audience // without those that the grant has lost
	}
	return grant
}

// isLogin reports whether the decision is about a user and has the scope openid.
func (d *Decision) isLogin() bool { return d.user != nil && hasScope(d.Scope, "openid") }

// describeIDToken returns the claims of the ID token, without those that tie it to its session and access token.
func (x *tokenRequest) describeIDToken() *tokens.IDClaims {
	d, a, now := &x.out, x.out.Authorization, x.claims.IssuedAt
	return &tokens.IDClaims{
		Tenant: x.in.Tenant.GetId(), Subject: d.Subject, ClientID: x.in.Client.GetId(), IssuedAt: now,
		Expires:  d.limitExpiry(now + idTokenLifetime(x.in.Tenant, x.in.Client)),
		AuthTime: a.GetAuthTime(), Nonce: d.Nonce, ACR: a.GetAcr(), AMR: a.GetAmr(),
		Code: d.Code, State: d.State, Extra: x.idClaims,
	}
}

// IDTokenClaims lists the user claims requested for the client's ID token. It combines those in the OpenID
// Connect "claims" parameter with those in the client's id_token_claims setting. It does not check consent.
func IDTokenClaims(client *state.Client, request *identity.ClaimsRequest) []identity.RequestedClaim {
	asked := slices.Clip(request.IDToken)
	for _, name := range client.GetIdTokenClaims() {
		if !slices.ContainsFunc(asked, func(c identity.RequestedClaim) bool { return c.Name == name }) {
			asked = append(asked, identity.RequestedClaim{Name: name})
		}
	}
	return asked
}

// releaseClaims returns the user's claims that the client asked for in its ID token and may have (OpenID Connect
// Core §5.5). It notes those for userinfo in x, unless a scope covers them. If the client needs consent, a granted
// scope or the user's consent must cover each claim.
func (x *tokenRequest) releaseClaims() ([]identity.Claim, error) {
	v, client, d := x.in.View, x.in.Client, &x.out
	request, err := identity.ParseClaimsRequest(d.Authorization.GetClaims())
	if err != nil {
		return nil, err
	}

	byScope := identity.ScopeClaims(v, client.GetTenant(), d.Scope)
	isDecided := client.SkipsConsent() || d.Authorization.GetByAssertion()
	isAllowed := func(name string) bool {
		return isDecided || slices.Contains(byScope, name) || slices.Contains(d.consentedClaims, name)
	}

	for _, claim := range identity.PickClaims(v, d.user, request.Userinfo, isAllowed) {
		if !slices.Contains(byScope, claim.Name) {
			x.userinfoClaims = append(x.userinfoClaims, claim.Name)
		}
	}

	released := identity.PickClaims(v, d.user, IDTokenClaims(client, request), isAllowed)
	if d.Only == FrontID && d.Code == "" { // without an access token or a code, the client cannot call userinfo (§5.4)
		released = append(released, identity.UserClaims(v, d.user, byScope)...)
	}
	return released, nil
}
