package grants

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// renewal is a token exchange in which an authenticated client presents its own client credentials token, as
// Apache Iceberg's Java client does. Nothing is delegated, so it counts as a client credentials request: the new
// token has a full lifetime and does not descend from the old one, which only limits what it may hold.
type renewal struct {
	clientCredentials
	old *tokens.TokenInfo
}

// detectRenewal returns a renewal if the request is one, and otherwise grant.
func (p *Pipeline) detectRenewal(v *state.View, tenant *state.Tenant, grant Grant, form Form, x *tokenRequest) (Grant, error) {
	x.subjectToken = nil // a retry has another view
	if grant.Type() != oauth.GrantTokenExchange || !tenantAllows(tenant, grant.Type()) {
		return grant, nil
	}

	client := x.auth.Client
	kind := oauth.TokenType(form.Get("subject_token_type"))
	hasActor := form.Get("actor_token") != "" || form.Get("actor_token_type") != ""
	plain := (kind == oauth.TypeAccessToken || kind == oauth.TypeJWT) && !hasActor
	// An agent's exchanges form a tree that its owner can stop (ADR 26).
	mayRenew := !x.withoutClient && client.GetAgent() == nil && mayActForItself(tenant, client)
	if !plain || !mayRenew || asksForIDJAG(grant, form) {
		return grant, nil
	}

	old, err := p.cfg.Introspector.AccessToken(v, form.Get("subject_token"))
	if x.subjectToken = old; old == nil && err == nil && checkAllowed(tenant, client, grant.Type()) != nil {
		// Such a client can mean nothing but a renewal, and it may have slept or waited for an outage to end.
		old, err = p.cfg.Introspector.ExpiredJWT(v, form.Get("subject_token"))
	}
	if err != nil || old == nil {
		return grant, err
	}

	own := old.Tenant == tenant.GetId() && old.ClientID == client.GetId()
	original := old.Grant == old.JTI && old.Act == nil // see verify.Claims.Principal
	if !own || !original {
		return grant, nil
	}
	targets, err := readTargets(form)
	addsAudience := slices.ContainsFunc(targets, func(target string) bool { return !oauth.HasAudience(old.Audience, target) })
	if addsAudience {
		return grant, err
	}
	return renewal{old: old}, err
}

// mayActForItself reports whether the client may use the client credentials grant.
func mayActForItself(tenant *state.Tenant, client *state.Client) bool {
	return client.GetAuthMethod() != string(oauth.AuthNone) && checkAllowed(tenant, client, oauth.GrantClientCredentials) == nil
}

// Authorize grants what both the client credentials grant and the old token allow.
func (g renewal) Authorize(_ context.Context, in *Input, out *Decision) (err error) {
	if out.IssuedTokenType, err = requestedType(in); err != nil {
		return err
	}
	if err := checkPossession(g.old.Bound, g.old.JKT, g.old.X5T, in, oauth.InvalidRequest); err != nil {
		return err
	}
	if err := authorizeClient(in, func(scope string) bool { return coversScope(g.old.Scope, scope, in) }, out); err != nil {
		return err
	}
	if out.Audience == nil {
		out.Audience = g.old.Audience
	}
	out.Details, err = narrowDetails(in, g.old.Details)
	return err
}
