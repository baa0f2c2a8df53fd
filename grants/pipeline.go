package grants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/tokens"
)

// Pipeline processes token requests, from client authentication to minting. It is safe for concurrent use.
type Pipeline struct {
	cfg    Config
	grants map[string]Grant
	pool   *sync.Pool // *tokenRequest
	used   usedIssuers

	clientMarkers clientMarkers

	reusable    *tokens.Reusable
	unconfirmed confirmations
}

// tokenRequest holds the working state of one token request. Values are pooled.
type tokenRequest struct {
	in              Input    // what the grant is given
	out             Decision // what the grant has decided
	claims          tokens.Claims
	isSandbox       bool // the token is a sandbox key's, or was exchanged from one
	customClaims    []tokens.Claim
	idClaims        []tokens.Claim       // custom claims of the ID token
	userinfoClaims  []string             // see tokens.Claims.Userinfo
	recipientKey    verify.EncryptionKey // key for encrypting the access token, if any
	defaultAudience [1]string            // backs out.Audience without an allocation
	hasUnasked      bool                 // out.Audience may have more than the request has asked for
	isSparing       bool                 // the token has no room for these
	caller          *policy.Caller       // see findCaller
	auth            clients.Authenticated
	withoutClient   bool                  // auth.Client was derived from the grant's assertion
	namedBy         *assertion            // that assertion
	mayReuse        bool                  // see prepareReuse
	dpopProof       tokens.PresentedProof // JKT is empty until the proof has been verified
	proofConsumed   bool                  // so that a retry does not take dpopProof for a replay
	basis           command.Decided       // the state that out relies on; a write fails if it has changed
	issuedID        string                // jti of the new token; set only if an agent takes part
	arrivedAt       int64                 // Unix milliseconds of a refresh; slow writes do not shorten its grace period
	rotatedTo       uint64                // number of the refresh token that this request has created; 0: none
	clientKeys      []byte                // key set of the client, for encrypting its ID token
}

// New validates the configuration and returns a Pipeline.
func New(cfg Config) (*Pipeline, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if cfg.Grants == nil {
		cfg.Grants = DefaultGrants(&cfg)
	}
	cfg.Clients.AcceptWorkloads(cfg.trustedIssuers())
	p := &Pipeline{cfg: cfg, grants: make(map[string]Grant, len(cfg.Grants)), reusable: tokens.NewReusable(cfg.Opaque)}
	for _, g := range cfg.Grants {
		if g.Type() == "" || p.grants[string(g.Type())] != nil {
			return nil, fmt.Errorf("grants: the grant type %q is empty or listed twice", g.Type())
		}
		p.grants[string(g.Type())] = g
	}
	p.clientMarkers.Max = maxCachedMarkers
	p.clientMarkers.Weigh = func(key clientScope, entries []string) int {
		return len(key.client) + len(key.scope) + len(key.secret) + markerSize*(len(entries)+2)
	}
	p.unconfirmed.added = make(chan struct{}, 1)
	p.pool = &sync.Pool{New: func() any { return new(tokenRequest) }}
	return p, nil
}

// Token processes one token request and writes the response to out, overwriting out.Token. The state in v
// must be no older than the node's staleness limit (see state.Local).
func (p *Pipeline) Token(ctx context.Context, v *state.View, req *Request, out *Response) error {
	grant, err := p.findGrant(req.GrantType)
	if err == nil {
		x := p.pool.Get().(*tokenRequest)
		err = p.serve(ctx, v, grant, req, x, out)
		if err == nil && grant.Type() == oauth.GrantRefreshToken && len(out.Refresh) == 0 {
			// The client keeps its token (RFC 6749 §6), but some libraries forget one that is not sent again.
			out.Refresh = append(out.Refresh, x.out.Rotated.token...)
		}
		if err == nil && p.cfg.Issued != nil {
			p.cfg.Issued(x.in.Tenant, x.auth.Client, !x.withoutClient && x.auth.Client.GetAuthMethod() != string(oauth.AuthNone))
		}
		*x = tokenRequest{}
		p.pool.Put(x)
	}
	if p.cfg.Observe != nil {
		p.observeResult(grant, err)
	}
	return err
}

func (p *Pipeline) findGrant(name string) (Grant, error) {
	if name == "" {
		return nil, oauth.InvalidRequest.With("grant_type is missing")
	}
	grant := p.grants[name]
	if grant == nil {
		return nil, oauth.UnsupportedGrantType.With("this grant_type is not supported; see the discovery document")
	}
	return grant, nil
}

// serve authenticates the client and processes its token request. It retries once with up-to-date state after
// a concurrent change, or if outdated state may have caused a rejection.
func (p *Pipeline) serve(ctx context.Context, v *state.View, grant Grant, req *Request, x *tokenRequest, out *Response) error {
	if err := confineGrant(ctx, grant); err != nil {
		return err
	}
	freshness := grant.Freshness()
	if freshness != state.Local {
		fresh, err := p.cfg.View(ctx, freshness)
		if err != nil {
			return clients.WrapViewError(err)
		}
		v = fresh
		req.Credentials.Linearizable = freshness.IsLinearizable()
	}
	var err error
	if x.auth, err = p.cfg.Clients.Authenticate(ctx, v, &req.Credentials); err != nil {
		if err := findClientOfAssertion(ctx, v, grant, req, x, err); err != nil {
			return err
		}
	}
	if grant.Type() == oauth.GrantRefreshToken {
		if err := p.rotateEarly(ctx, grant, req, x); err != nil {
			return err
		}
		freshness = state.Linearizable
	}
	if err := p.prepareReuse(ctx, grant, req, x); err != nil {
		return err
	}
	client, v := x.auth.Client, x.auth.View
	tenant := v.Tenant(client.GetTenant())
	err = p.decide(ctx, v, tenant, client, grant, req, x, out)
	changed := isStaleDecision(err)
	mayBeOutdated := err != nil && dependsOnRecord(err) && !freshness.IsLinearizable()
	if !changed && !mayBeOutdated {
		return err
	}
	fresh, viewErr := p.cfg.View(ctx, state.Linearizable)
	if viewErr != nil {
		return clients.WrapViewError(viewErr)
	}
	freshTenant := fresh.Tenant(client.GetTenant())
	freshClient := fresh.Client(client.GetTenant(), client.GetId())
	changed = changed || isRefusal(err) && fresh.Index() != v.Index() // an API may have been registered
	changed = changed || v.IsSuspended(client) != fresh.IsSuspended(client)
	if !changed && freshTenant == tenant && freshClient.GetGeneration() == client.GetGeneration() {
		return err
	}
	// The client may have lost its credentials in the newer state, so it is authenticated again.
	if x.withoutClient {
		err = findClientOfAssertion(ctx, fresh, grant, req, x, errNoClient)
	} else {
		err = p.cfg.Clients.Reauthenticate(ctx, fresh, &req.Credentials, &x.auth)
	}
	if err != nil {
		return err
	}
	err = p.decide(ctx, fresh, freshTenant, x.auth.Client, grant, req, x, out)
	if isStaleDecision(err) {
		return oauth.TemporarilyUnavailable.With("the client is being changed at the same time; try again").WithRetryAfter(1)
	}
	return err
}

// isStaleDecision reports whether a write failed because the state that it was based on has changed.
func isStaleDecision(err error) bool {
	return errors.Is(err, command.Stale) || errors.Is(err, command.EpochChanged)
}

// dependsOnRecord reports whether the OAuth error err could be caused by an outdated copy of the client or
// tenant record. If so, a retry with the latest state may succeed.
func dependsOnRecord(err error) bool {
	return errors.Is(err, oauth.InvalidClient) || errors.Is(err, oauth.UnauthorizedClient) ||
		errors.Is(err, oauth.InvalidScope) || errors.Is(err, oauth.InvalidTarget)
}

// authorizeAndMint decides the request and creates the tokens.
func (p *Pipeline) authorizeAndMint(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, grant Grant, req *Request, x *tokenRequest, out *Response,
) error {
	if err := p.authorize(ctx, v, tenant, client, grant, req, x); err != nil {
		return err
	}
	if x.out.IssuedTokenType == oauth.TypeIDJAG {
		return p.issueIDJAG(ctx, x, out)
	}
	if err := p.useCredentials(ctx, x); err != nil {
		return err
	}
	return p.mintAndCommit(ctx, x, out)
}

// authorize runs the checks common to all grant types and grant.Authorize, and leaves the decision in x.
func (p *Pipeline) authorize(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, grant Grant, req *Request, x *tokenRequest,
) error {
	grant, err := p.detectRenewal(v, tenant, grant, req.Form, x)
	if err != nil {
		return err
	}
	if err := cmp.Or(checkAllowed(tenant, client, grant.Type()), CheckSuspension(v, client)); err != nil {
		return err
	}
	issuer, err := p.cfg.Keys.Issuer(v, tenant.GetId())
	if err != nil {
		return err
	}
	policy := audiencePolicy{v: v, tenant: tenant, client: client, issuer: issuer}
	policy.mayHaveRoot = grant.Type() == oauth.GrantTokenExchange
	var audience []string
	if asksForIDJAG(grant, req.Form) { // its targets belong to another server
		grant = idJAGExchange{&p.cfg}
	} else if audience, err = policy.parseTargets(req.Form); err != nil {
		return err
	}
	x.in = Input{View: v, Tenant: tenant, Client: client, Issuer: issuer, Scope: req.Scope, Audience: audience, Form: req.Form}
	x.in.workload = x.auth.Workload
	x.in.withoutClient = x.withoutClient
	x.in.namedBy = x.namedBy
	x.in.inOutage = outage.IsActive(ctx)
	x.in.isAdmitted = !policy.mayHaveRoot
	if x.in.Binding, err = p.tokenBinding(v, tenant, client, issuer, req, x); err != nil {
		return err
	}
	x.out = Decision{Audience: audience, head: v.Head()}
	if err := grant.Authorize(ctx, &x.in, &x.out); err != nil {
		return err
	}
	if a := x.out.Authorization; a != nil && req.Scope != "" && x.out.Rotated == nil { // so that its refreshes get the same audiences
		a.ScopeGiven = true
	}
	if err := p.confineDecision(ctx, x); err != nil {
		return err
	}
	// Both steps run, because each may ask for the request's only retry.
	if err := cmp.Or(p.storeDocumentClient(ctx, &x.in, &x.out), p.markOutsiders(ctx, &x.in, &x.out, grant.Type())); err != nil {
		return err
	}
	// These rules hold whatever the grant has decided, so that no grant can forget one.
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
	if x.out.IssuedTokenType == oauth.TypeIDJAG {
		return p.applyAgentRules(v, client, &x.out)
	}
	return p.prepareMint(ctx, v, tenant, client, x)
}

// useCredentials uses up the DPoP proof and the client assertion of a request that is granted. A second call
// does nothing.
func (p *Pipeline) useCredentials(ctx context.Context, x *tokenRequest) error {
	if err := p.useProof(ctx, x); err != nil {
		return err
	}
	return p.cfg.Clients.ConsumeAssertion(ctx, &x.auth)
}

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
	if d.agent != nil {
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

func (p *Pipeline) observeResult(grant Grant, err error) {
	var name oauth.GrantType
	if grant != nil {
		name = grant.Type()
	}
	p.cfg.Observe(name, resultOf(err))
}

// resultOf returns the metric label for err: "ok" or an OAuth error code.
func resultOf(err error) string {
	if err == nil {
		return "ok"
	}
	var refusal *oauth.Error
	switch {
	case errors.As(err, &refusal):
		return string(refusal.Code())
	case errors.Is(err, command.ErrUnavailable):
		return string(oauth.TemporarilyUnavailable)
	case errors.Is(err, command.ErrOutcomeUnknown):
		return string(oauth.OutcomeUnknown)
	}
	return string(oauth.ServerError)
}
