package grants

import (
	"cmp"
	"context"
	"errors"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/outage"
)

// authorize runs the checks common to all grant types and grant.Authorize, and leaves the decision in x.
func (p *Pipeline) authorize(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, grant Grant, req *Request, x *tokenRequest,
) error {
	if err := refuseForeignParameters(grant.Type(), req.Form); err != nil {
		return err
	}
	grant, err := p.detectRenewal(v, tenant, grant, req.Form, x)
	if err != nil {
		return err
	}

	var notRegistered error
	err = checkAllowed(tenant, client, grant.Type())
	if errors.Is(err, oauth.UnauthorizedClient) && tenantAllows(tenant, grant.Type()) {
		if mayPresentLogins(v, client, grant.Type()) || mayExchangeByHop(client, grant, req.Form) {
			notRegistered, err = err, nil
		} else {
			err = explainUnlisted(client, grant.Type(), req.Form, err)
		}
	}
	if err := cmp.Or(err, CheckSuspension(v, client)); err != nil {
		return err
	}

	if err := p.readInput(ctx, v, tenant, client, grant, req, x); err != nil {
		return err
	}
	x.in.notRegistered = notRegistered
	x.in.subjectToken = x.subjectToken
	if asksForIDJAG(grant, req.Form) {
		grant = idJAGExchange{&p.cfg}
	}
	if err := askGrant(ctx, grant, req, x); err != nil {
		return err
	}
	v = x.in.View // a login assertion may have created its user
	if err := p.applyCommonRules(ctx, v, tenant, client, grant, x); err != nil {
		return err
	}

	if x.out.IssuedTokenType == oauth.TypeIDJAG {
		return p.applyAgentRules(v, client, &x.out)
	}
	return p.prepareMint(ctx, v, tenant, client, x)
}

// readInput sets x.in: the request's targets and binding, and who asks.
func (p *Pipeline) readInput(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, grant Grant, req *Request, x *tokenRequest,
) error {
	issuer, err := p.cfg.Keys.Issuer(v, tenant.GetId())
	if err != nil {
		return err
	}

	policy := audiencePolicy{v: v, tenant: tenant, client: client, issuer: issuer, sunsets: p.sunsets}
	policy.mayHaveRoot = grant.Type() == oauth.GrantTokenExchange
	var audience []string
	if !asksForIDJAG(grant, req.Form) { // its targets belong to another server
		if audience, err = policy.parseTargets(req.Form); err != nil {
			return err
		}
	}

	x.in = Input{
		View: v, Tenant: tenant, Client: client, Issuer: issuer, Scope: req.Scope, Audience: audience, Form: req.Form,
		workload: x.auth.Workload, withoutClient: x.withoutClient, namedBy: x.namedBy,
		inOutage: outage.IsActive(ctx), isAdmitted: !policy.mayHaveRoot, sunsets: p.sunsets,
	}
	x.in.Binding, err = p.tokenBinding(v, tenant, client, issuer, req, x)
	return err
}

// askGrant sets x.out to what the grant decides for x.in.
func askGrant(ctx context.Context, grant Grant, req *Request, x *tokenRequest) error {
	x.out = Decision{Audience: x.in.Audience, head: x.in.View.Head()}
	if err := grant.Authorize(ctx, &x.in, &x.out); err != nil {
		return err
	}

	if a := x.out.Authorization; a != nil && req.Scope != "" && x.out.Rotated == nil { // so that its refreshes get the same audiences
		a.ScopeGiven = true
	}
	return nil
}

// applyCommonRules applies what holds whatever the grant has decided, so that no grant can forget a rule.
func (p *Pipeline) applyCommonRules(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, grant Grant, x *tokenRequest,
) error {
	if err := p.confineDecision(ctx, x); err != nil {
		return err
	}
	// Both steps run, because each may ask for the request's only retry.
	if err := cmp.Or(p.storeDocumentClient(ctx, &x.in, &x.out), p.markOutsiders(ctx, &x.in, &x.out, grant.Type())); err != nil {
		return err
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
	p.recordSecret(x)
	return nil
}
