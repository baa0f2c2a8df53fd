package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// prepareReuse decides whether the request may get an earlier token (ADR 39). Another node may have revoked that
// token a moment ago, so this needs the latest state. If the leader does not confirm it promptly, the request gets
// a new token as if the client had no token_reuse.
func (p *Pipeline) prepareReuse(ctx context.Context, grant Grant, req *Request, x *tokenRequest) error {
	if !x.auth.Client.GetTokenReuse() || grant.Type() != oauth.GrantClientCredentials {
		return nil
	}
	if w := x.auth.Workload; w != nil && w.Use != nil { // the token is tied to a JWT that never comes again
		return nil
	}

	latest, err := p.cfg.View(ctx, state.LinearizablePromptly)
	if x.mayReuse = err == nil; !x.mayReuse {
		return nil
	}
	return p.cfg.Clients.CatchUp(ctx, latest, &req.Credentials, &x.auth)
}

// reuseOrMint writes the access token for x.claims to out, and sets x.claims.Expires to its end.
func (p *Pipeline) reuseOrMint(ctx context.Context, x *tokenRequest, out *Response) error {
	in := &x.in
	if !x.mayReuse || in.inOutage || !in.Client.GetTokenReuse() {
		return p.mintAccessToken(ctx, x, out)
	}
	granted := tokens.Granted{
		View: in.View, Tenant: in.Tenant, Client: in.Client, Claims: &x.claims,
		IsOpaque: in.Client.GetAccessTokenFormat() == formatOpaque, Recipient: x.recipientKey,
	}
	token, expires, err := p.reusable.FindOrMint(ctx, &granted, func() ([]byte, error) {
		err := p.mintAccessToken(ctx, x, out)
		return out.Token, err
	})
	out.Token = append(out.Token[:0], token...)
	x.claims.Expires = expires
	return err
}

// ReusedTokens returns how many requests got an earlier token instead of a new one.
func (p *Pipeline) ReusedTokens() uint64 { return p.reusable.Count() }
