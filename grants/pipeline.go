package grants

import (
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
	sunsets       *sunsets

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
	oldest          *policy.Brought      // the audiences with which a full token is tried next
	caller          *policy.Caller       // see findCaller
	auth            clients.Authenticated
	withoutClient   bool                  // auth.Client was derived from the grant's assertion
	namedBy         *assertion            // that assertion
	mayReuse        bool                  // see prepareReuse
	dpopProof       tokens.PresentedProof // JKT is empty until the proof has been verified
	proofConsumed   bool                  // so that a retry does not take dpopProof for a replay
	basis           command.Decided       // the state that out relies on; a write fails if it has changed
	issuedID        string                // jti of the new token; set only if an agent takes part, or a person acts for another
	arrivedAt       int64                 // Unix milliseconds of a refresh; slow writes do not shorten its grace period
	rotatedTo       uint64                // number of the refresh token that this request has created; 0: none
	clientKeys      []byte                // key set of the client, for encrypting its ID token
	subjectToken    *tokens.TokenInfo     // see Input
	sender          Caller                // see checkCaller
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
	p.sunsets = &sunsets{nowUnix: p.nowUnix}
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
		x.sender = req.Caller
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

// serve takes a token request through its steps.
func (p *Pipeline) serve(ctx context.Context, v *state.View, grant Grant, req *Request, x *tokenRequest, out *Response) error {
	if err := confineGrant(ctx, grant); err != nil {
		return err
	}
	if err := p.authenticate(ctx, v, grant, req, x); err != nil {
		return err
	}

	if grant.Type() == oauth.GrantRefreshToken {
		if err := p.rotateEarly(ctx, grant, req, x); err != nil {
			return err
		}
	}
	if err := p.prepareReuse(ctx, grant, req, x); err != nil {
		return err
	}

	err := p.decide(ctx, grant, req, x, out)
	if mayBeOutdated(grant, err) {
		return p.retry(ctx, grant, req, x, out, err)
	}
	return err
}

// authenticate sets x.auth, in a view that is as fresh as the grant needs.
func (p *Pipeline) authenticate(ctx context.Context, v *state.View, grant Grant, req *Request, x *tokenRequest) (err error) {
	if freshness := grant.Freshness(); freshness != state.Local {
		if v, err = p.cfg.View(ctx, freshness); err != nil {
			return clients.WrapViewError(err)
		}
		req.Credentials.Linearizable = freshness.IsLinearizable()
	}

	if x.auth, err = p.cfg.Clients.Authenticate(ctx, v, &req.Credentials); err != nil {
		return findClientOfAssertion(ctx, v, grant, req, x, err)
	}
	return nil
}

// decide calls authorizeAndMint for the authenticated client. If the request enters outage mode on the way, it starts over, so that
// every token of that mode follows its rules.
func (p *Pipeline) decide(ctx context.Context, grant Grant, req *Request, x *tokenRequest, out *Response) error {
	v, client := x.auth.View, x.auth.Client
	tenant := v.Tenant(client.GetTenant())
	wasActive := outage.IsActive(ctx)

	err := p.authorizeAndMint(ctx, v, tenant, client, grant, req, x, out)

	rotated := err == nil && len(out.Refresh) > 0 // the cluster may count on the client having that token
	if !wasActive && outage.IsActive(ctx) && !rotated {
		return p.authorizeAndMint(ctx, v, tenant, client, grant, req, x, out)
	}
	return err
}

// authorizeAndMint decides the request and creates the tokens.
func (p *Pipeline) authorizeAndMint(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, grant Grant, req *Request, x *tokenRequest, out *Response,
) error {
	if err := p.authorize(ctx, v, tenant, client, grant, req, x); err != nil {
		return p.adviseHop(ctx, grant, req, x, err)
	}

	if x.out.IssuedTokenType == oauth.TypeIDJAG {
		return p.issueIDJAG(ctx, x, out)
	}
	if err := p.useCredentials(ctx, x); err != nil {
		return err
	}
	return p.mintAndCommit(ctx, x, out)
}

// useCredentials uses up the DPoP proof and the client assertion of a request that is granted. A second call
// does nothing.
func (p *Pipeline) useCredentials(ctx context.Context, x *tokenRequest) error {
	if err := p.useProof(ctx, x); err != nil {
		return err
	}
	return p.cfg.Clients.ConsumeAssertion(ctx, &x.auth)
}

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
