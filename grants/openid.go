package grants

import (
	"context"
	"errors"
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
	return p.cfg.Minter.EnsureSigner(ctx, v, tenant.GetId(), client.GetIdTokenAlg())
}

// mintIDToken adds an ID token to out if the grant has the openid scope (OpenID Connect Core §3.1.3.3). A refreshed
// ID token describes the original login (§12.2). User claims named in the "claims" parameter are included. Claims
// implied by a scope, such as profile, are added only if the client cannot call userinfo (§5.4).
func (p *Pipeline) mintIDToken(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest, out *Response,
) error {
	d := &x.out
	a := d.Authorization
	if a.GetUser() == "" || !hasScope(d.Scope, "openid") {
		return nil
	}
	forIDToken := func(r *identity.ClaimsRequest) []identity.RequestedClaim { return IDTokenClaims(client, r) }
	extra, err := p.requestedClaims(v, tenant, client, d, forIDToken)
	if err != nil {
		return err
	}
	// Without an access token or a code, the client cannot call userinfo (OpenID Connect Core §5.4).
	if d.Only == FrontID && d.Code == "" {
		user, err := v.User(tenant.GetId(), a.GetUser())
		if err != nil {
			return err
		}
		for _, claim := range identity.UserClaims(v, user, identity.ScopeClaims(v, tenant.GetId(), d.Scope)) {
			if !slices.ContainsFunc(extra, func(c identity.Claim) bool { return c.Name == claim.Name }) {
				extra = append(extra, claim)
			}
		}
	}
	var sid, sealedSID string
	// A shared client can have a logout URI in one tenant, and id_token_omit_sid from its owner.
	if client.GetIdTokenOmitSid() && client.GetFrontchannelLogoutUri() == "" && client.GetBackchannelLogoutUri() == "" {
		sealedSID = a.GetSession() // a token exchange must still end with the session
	} else {
		sid = a.GetSession()
	}
	id, err := tokens.SealLogin(p.cfg.Sealer, v, tenant.GetId(), d.Grant, d.Scope, sealedSID, d.DerivedFrom...)
	if err != nil {
		return err
	}
	now := x.claims.IssuedAt
	c := &tokens.IDClaims{
		Tenant: tenant.GetId(), Subject: d.Subject, ClientID: client.GetId(), IssuedAt: now,
		Expires:  d.limitExpiry(now + idTokenLifetime(tenant, client)),
		AuthTime: a.GetAuthTime(), Nonce: d.Nonce, ACR: a.GetAcr(), AMR: a.GetAmr(), SessionID: sid,
		AccessToken: string(out.Token), Code: d.Code, State: d.State, ID: id, Alg: client.GetIdTokenAlg(),
	}
	for _, claim := range extra {
		c.Extra = append(c.Extra, tokens.Claim(claim))
	}
	if client.GetIdTokenEncryptedAlg() == "" {
		out.ID, err = p.cfg.Minter.AppendIDToken(ctx, out.ID[:0], v, c)
		return err
	}
	signed, err := p.cfg.Minter.AppendIDToken(ctx, nil, v, c)
	if err == nil {
		out.ID, err = tokens.EncryptJWE(out.ID[:0], x.clientKeys, client.GetIdTokenEncryptedAlg(), client.GetIdTokenEncryptedEnc(), "JWT", signed)
	}
	return err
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

// userinfoClaimNames returns the names of the individually requested userinfo claims that the scope does not
// cover. The access token carries these names to the userinfo endpoint.
func (p *Pipeline) userinfoClaimNames(v *state.View, tenant *state.Tenant, client *state.Client, d *Decision) ([]string, error) {
	if !hasScope(d.Scope, "openid") {
		return nil, nil
	}
	claims, err := p.requestedClaims(v, tenant, client, d, func(r *identity.ClaimsRequest) []identity.RequestedClaim { return r.Userinfo })
	if err != nil {
		return nil, err
	}
	byScope := identity.ScopeClaims(v, tenant.GetId(), d.Scope)
	var names []string
	for _, c := range claims {
		if !slices.Contains(byScope, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names, nil
}

// requestedClaims returns the user claims that the client asked for and may receive (OpenID Connect Core
// §5.5). If the client needs consent, each claim must be covered by a granted scope or the user's consent.
// The callback selectClaims selects the id_token or userinfo part of the claims parameter.
func (p *Pipeline) requestedClaims(
	v *state.View, tenant *state.Tenant, client *state.Client, d *Decision,
	selectClaims func(*identity.ClaimsRequest) []identity.RequestedClaim,
) ([]identity.Claim, error) {
	a := d.Authorization
	if a.GetUser() == "" || len(a.GetClaims())+len(client.GetIdTokenClaims()) == 0 {
		return nil, nil
	}
	request, err := identity.ParseClaimsRequest(a.GetClaims())
	if err != nil || len(selectClaims(request)) == 0 {
		return nil, err
	}
	user, err := v.User(tenant.GetId(), a.GetUser())
	if errors.Is(err, state.ErrNotFound) {
		return nil, errUserDenied
	}
	if err != nil {
		return nil, err
	}
	var consented []string
	if !client.SkipsConsent() {
		consent, err := v.ValidConsent(tenant.GetId(), a.GetUser(), client.GetId())
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return nil, err
		}
		consented = consent.GetClaims()
	}
	byScope := identity.ScopeClaims(v, tenant.GetId(), d.Scope)
	return identity.PickClaims(v, user, selectClaims(request), func(name string) bool {
		return client.SkipsConsent() || slices.Contains(byScope, name) || slices.Contains(consented, name)
	}), nil
}
