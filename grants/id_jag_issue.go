package grants

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// This file is the identity provider's half of the Identity Assertion JWT Authorization Grant
// (draft-ietf-oauth-identity-assertion-authz-grant §4.3, ADR 34).

// asksForIDJAG reports whether a token request is a token exchange for an ID-JAG.
func asksForIDJAG(grant Grant, form Form) bool {
	return grant.Type() == oauth.GrantTokenExchange && form.Get("requested_token_type") == string(oauth.TypeIDJAG)
}

const idJAGIsOff = "ID-JAGs are a preview that is off in this tenant; an administrator can turn on its setting id_jag"

// idJAGExchange replaces tokenExchange for a request that asks for an ID-JAG. It only identifies the user's
// login. The pipeline checks that login as for any grant, and then calls issueIDJAG.
type idJAGExchange struct{ cfg *Config }

func (idJAGExchange) Type() oauth.GrantType { return oauth.GrantTokenExchange }

// Freshness returns Linearizable, as for every token exchange.
func (idJAGExchange) Freshness() state.Freshness { return state.Linearizable }

// Authorize validates the subject token, which is the client's own ID token or refresh token. It returns
// invalid_request for an invalid subject token (RFC 8693 §2.2.2), or unauthorized_client.
func (g idJAGExchange) Authorize(ctx context.Context, in *Input, out *Decision) (err error) {
	if !in.Tenant.GetSettings().GetIdJag() {
		return oauth.InvalidRequest.With(idJAGIsOff)
	}
	if in.Form.Get("actor_token") != "" || in.Form.Get("actor_token_type") != "" {
		return oauth.InvalidRequest.With("a request for an ID-JAG takes no actor_token; leave it out")
	}

	text, kind := in.Form.Get("subject_token"), oauth.TokenType(in.Form.Get("subject_token_type"))
	switch {
	case text == "":
		return oauth.InvalidRequest.With("subject_token is missing; send the user's ID token or refresh token")
	case kind == oauth.TypeIDToken:
		err = g.readIDToken(in, text, out)
	case kind == oauth.TypeRefreshToken:
		err = g.readRefreshToken(ctx, in, text, out)
	default:
		return oauth.InvalidRequest.With("for an ID-JAG, subject_token_type must be that of an id_token or a refresh_token")
	}
	if err != nil {
		return err
	}

	// Without a secret or a key, whoever has seen the subject token could act as the client (draft §9.1).
	if in.withoutClient || in.isPublic() && out.Authorization.GetJkt() == "" {
		return oauth.UnauthorizedClient.With("a public client gets an ID-JAG only for a refresh token that is bound to a DPoP key; otherwise register the client with a secret or a key")
	}

	out.PreAuthenticated = true
	out.IssuedTokenType = oauth.TypeIDJAG
	return nil
}

func (g idJAGExchange) readIDToken(in *Input, text string, out *Decision) error {
	s, err := readOwnIDToken(g.cfg.Introspector, in, "subject", text)
	if err != nil {
		return err
	}
	user, _, err := tokenExchange{}.resolvePrincipal(in, s, "subject")
	if err != nil {
		return err
	}
	found := s.local
	out.Authorization = &state.Authorization{
		User: user.GetId(), Subject: found.Subject, Session: found.SessionID, AuthTime: found.AuthTime,
		Acr: found.ACR, Amr: found.AMR, Act: found.Act, SkippedConsent: found.SkippedConsent,
	}
	out.Subject = found.Subject
	out.Grant = found.Grant
	out.Until = found.Expires
	out.head = found.Head
	out.parents = append(out.parents, &found.Claims)
	return nil
}

// refreshForm presents a subject token as the only parameter of a refresh request.
type refreshForm string

func (f refreshForm) Get(name string) string {
	if name == "refresh_token" {
		return string(f)
	}
	return ""
}

func (refreshForm) All(string) []string { return nil }

// readRefreshToken validates a refresh token as the refresh grant does, and issueIDJAG makes that grant's remaining checks.
// Neither rotates the token or restarts its idle lifetime.
func (g idJAGExchange) readRefreshToken(ctx context.Context, in *Input, text string, out *Decision) error {
	if err := checkAllowed(in.Tenant, in.Client, oauth.GrantRefreshToken); err != nil {
		return err
	}
	refresh := *in
	refresh.Form = refreshForm(text)
	refresh.Scope = ""
	err := refreshToken{g.cfg.Refresh}.Authorize(ctx, &refresh, out)
	if errors.Is(err, oauth.InvalidGrant) {
		return errNotExchangeable("subject", "is no active refresh token of this client")
	}
	if err != nil {
		return err
	}
	if out.Authorization.GetUser() == "" || !hasScope(out.Scope, "openid") {
		return oauth.InvalidRequest.With("the refresh token is not from a login with the scope openid; sign the user in with that scope")
	}
	if len(out.Authorization.GetDetails()) > 0 {
		return errLimitedLogin
	}
	out.Scope = "openid" // the client and the user's consent must still have it
	out.Until = out.Rotated.family.GetExpiresAt()
	return nil
}

// issueIDJAG applies the tenant's cross-app rules and writes the ID-JAG to out. It takes the place of the
// pipeline's last steps, after checkAuthorization has accepted the user's login.
func (p *Pipeline) issueIDJAG(ctx context.Context, x *tokenRequest, out *Response) error {
	in, d := &x.in, &x.out
	if r := d.Rotated; r != nil {
		x.arrivedAt = max(p.cfg.Now().UnixMilli(), in.View.Clock())
		err := p.checkPresentedRefreshToken(ctx, x)
		replaced := err == nil && string(r.hash[:]) != string(r.family.GetHash()) // only a refresh may be repeated
		if replaced || errors.Is(err, oauth.InvalidGrant) {
			return errNotExchangeable("subject", "was replaced or has expired, or its login has ended")
		} else if err != nil {
			return err
		}
	}

	access, err := decideCrossAppAccess(in, d.user)
	if err != nil {
		return err
	}
	d.crossAppRules = access.rules
	if err := p.markRoles(x); err != nil {
		return err
	}

	claims, err := p.buildIDJAGClaims(in, d, access)
	if err != nil {
		return err
	}
	if err := p.cfg.Minter.EnsureSigner(ctx, in.View, claims.Tenant, claims.Alg); err != nil {
		return err
	}

	if err := p.useProof(ctx, x); err != nil {
		return err
	}
	if err := p.cfg.Clients.ConsumeAssertion(ctx, &x.auth); err != nil {
		return err
	}

	// Without a session and a refresh token, commitGrant only records a pairwise subject.
	d.Rotated = nil
	d.Authorization.Session = ""
	if err := p.prepareGrant(ctx, x, out); err != nil {
		return err
	}
	if err := p.commitGrant(ctx, x, out); err != nil {
		return err
	}
	if err := p.routeIDJAG(ctx, in, d, claims); err != nil {
		return err
	}
	if err := p.markClientUsed(ctx, in, d); err != nil {
		return err
	}

	if out.Token, err = p.cfg.Minter.AppendIDJAG(ctx, out.Token[:0], in.View, claims); err != nil {
		return err
	}
	// Check freshness again: a node that was paused while signing must not return the ID-JAG.
	if _, err := p.cfg.View(ctx, state.Local); err != nil {
		return clients.WrapViewError(err)
	}

	p.cfg.Activity.recordIDJAG(d.agent, claims, p.cfg.Now())
	*out = Response{
		Token: out.Token, Refresh: out.Refresh, ID: out.ID, IssuedTokenType: oauth.TypeIDJAG,
		ExpiresIn: claims.Expires - claims.IssuedAt, Scope: claims.Scope, Details: claims.Details, Resources: claims.Resources,
	}
	return nil
}

// buildIDJAGClaims returns the claims of the ID-JAG. It sets the subject in d.Authorization to the one that the
// other server knows.
func (p *Pipeline) buildIDJAGClaims(in *Input, d *Decision, access *crossAppAccess) (*tokens.IDJAGClaims, error) {
	a, rule := d.Authorization, access.rules[0]
	server, err := findSSOClient(in.View, in.Client, rule)
	if err != nil {
		return nil, oauth.InvalidTarget.With("the cross-app rule for this request cannot be used; ask the tenant's administrator to correct its sso_client_id")
	}
	if err := p.cfg.Subject.setSubject(a, &Input{View: in.View, Client: server}, a.GetUser()); err != nil {
		return nil, err
	}

	alg, err := p.cfg.Minter.ChooseAlg(in.View, server, state.ForIDToken)
	if err != nil {
		return nil, err
	}

	now := p.cfg.Now().Unix()
	c := &tokens.IDJAGClaims{
		Tenant: in.Tenant.GetId(), Subject: a.GetSubject(), Audience: rule.GetAudience(), ClientID: audienceClientID(rule), ID: rand.Text(),
		IssuedAt: now, Expires: d.limitExpiry(now + state.IDJAGLifetime), Resources: access.resources, Scope: access.scope,
		JKT: in.Binding.JKT, Alg: alg,
		Login: tokens.Login{AuthTime: a.GetAuthTime(), ACR: a.GetAcr(), AMR: a.GetAmr(), Act: a.GetAct(), Details: access.details},
	}
	if c.Expires <= now {
		return nil, errNotExchangeable("subject", "has expired")
	}
	if access.includeEmail {
		c.Email = identity.FieldJSON(in.View, d.user, "email") // nil unless it is verified
	}
	return c, nil
}

// routeIDJAG prepares an ID-JAG for another tenant of this cluster, so that the end of its origin
// also ends the tokens made from it. It replaces c.ID. It costs one write an hour for each route.
func (p *Pipeline) routeIDJAG(ctx context.Context, in *Input, d *Decision, c *tokens.IDJAGClaims) (err error) {
	receiver, isOwn := tokens.TenantOf(in.View, c.Audience)
	if !isOwn {
		return nil
	}
	// A tenant must not cause events in a tenant that does not trust it.
	if !in.View.HasTrustedIssuer(receiver, in.Issuer) {
		return nil
	}
	origin := tokens.IDJAGOrigin{
		Head: in.View.Head(), User: d.user.GetId(), Client: in.Client.GetId(), Grant: d.Grant, DerivedFrom: d.accessOrigin,
	}
	if c.ID, err = tokens.SealIDJAGOrigin(p.cfg.Sealer, in.View, c.Tenant, origin); err != nil {
		return err
	}
	return p.storeIDJAGRoute(ctx, in.View, state.IDJAGRoute{Provider: c.Tenant, Receiver: receiver}, c.Expires)
}

// storeIDJAGRoute writes the row that covers an ID-JAG with the given exp, unless it exists.
func (p *Pipeline) storeIDJAGRoute(ctx context.Context, v *state.View, route state.IDJAGRoute, exp int64) error {
	kind, id, end := route.Row(exp)
	if known, err := v.IsConsumed(route.Provider, kind, id); known || err != nil {
		return err
	}

	result, err := p.cfg.Propose(ctx, &command.Consume{Tenant: route.Provider, ValueKind: kind, Id: id, ExpiresAt: end})
	if err != nil {
		return fmt.Errorf("route an ID-JAG to its origin: %w", err)
	}
	if result.Reject != command.Accepted && result.Reject != command.AlreadyUsed {
		return fmt.Errorf("route an ID-JAG to its origin: %w", result.Reject)
	}
	return nil
}
