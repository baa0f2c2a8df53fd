package grants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// Refresh token defaults in seconds, used if neither the client nor the tenant sets a value.
const (
	DefaultRefreshLifetime = 30 * 86_400 // total lifetime of a token family
	DefaultRefreshGrace    = 10          // period in which a retry returns the same successor
)

// mintAndCommit creates the tokens of a granted request, and then uses up its code or refresh token. In this
// order, a signer or a node that fails leaves the client with a grant that it can present again (ADR 5).
func (p *Pipeline) mintAndCommit(ctx context.Context, x *tokenRequest, out *Response) error {
	in := &x.in
	if err := p.prepareGrant(ctx, x, out); err != nil {
		return err
	}
	if err := p.mintTokens(ctx, in.View, in.Tenant, in.Client, x, out); err != nil {
		return err
	}
	out.Final = x.out.Rotated != nil || x.out.Use.Kind != ""
	err := p.commitGrant(ctx, x, out)
	if err == nil {
		err = p.recordActingPerson(ctx, x)
	}
	if err != nil {
		out.Token = out.Token[:0]
		out.Refresh = out.Refresh[:0]
		out.ID = out.ID[:0]
		return err
	}
	if x.issuedID != "" && x.out.agent != nil {
		p.cfg.Activity.record(in.View, x, p.cfg.Now())
	}
	return nil
}

// prepareGrant gives a new grant its ID. It also deals with a code or refresh token that is known to be used, so
// that a thief is noticed even while no token can be minted.
func (p *Pipeline) prepareGrant(ctx context.Context, x *tokenRequest, out *Response) error {
	d := &x.out
	out.Refresh = out.Refresh[:0]
	out.ID = out.ID[:0]
	if d.Authorization == nil {
		return nil
	}

	for _, presented := range x.in.assertions {
		if err := p.claimSubject(ctx, &x.in, presented); err != nil {
			return err
		}
	}
	if d.Rotated != nil {
		return p.checkPresentedRefreshToken(ctx, x)
	}

	p.limitNewGrant(x)

	if d.Grant == "" && d.SubjectClient == "" { // a client's own token has its jti as gid
		d.Grant = tokens.NewGrantID()
		if d.Authorization.GetUser() == "" { // an external subject without a local account
			d.Grant = verify.WorkloadGrant(d.Grant)
		}
	}

	if d.Use.Kind == "" {
		return nil
	}
	if used, err := x.in.View.IsConsumed(x.in.Tenant.GetId(), d.Use.Kind, d.Use.ID); err != nil || !used {
		return err
	}
	return p.refuseUsedValue(ctx, x)
}

// commitGrant stores the effects of a token request. It marks the code or assertion as used and stores the new
// refresh token in one write, or it rotates an existing refresh token. The client credentials grant writes
// nothing. The error command.Stale means that a concurrent change prevented the write; the caller can retry.
func (p *Pipeline) commitGrant(ctx context.Context, x *tokenRequest, out *Response) error {
	if out.Final { // the last chance to notice that the node was stale, or its clock wrong, when it signed
		if _, err := p.cfg.View(ctx, state.Local); err != nil {
			return clients.WrapViewError(err)
		}
		if err := x.checkCaller(); err != nil {
			return err
		}
	}

	d, client := &x.out, x.in.Client
	if d.Authorization == nil {
		return nil
	}
	if x.in.inOutage {
		return p.commitInOutage(ctx, x, out)
	}
	if d.Rotated != nil {
		return p.useRefreshToken(ctx, x, out)
	}

	c := x.newRedeem()
	a := c.GetAuthorization()
	a.LoginIssuer = cmp.Or(a.GetLoginIssuer(), tokens.LoginIssuer(x.in.View, x.in.Tenant.GetId()))
	if d.Refresh && slices.Contains(client.GetGrantTypes(), string(oauth.GrantRefreshToken)) {
		if client.GetAuthMethod() == string(oauth.AuthNone) { // bind a public client's refresh token to its key (RFC 9449 §5)
			a.Jkt = x.in.Binding.JKT
			a.X5T = x.in.Binding.X5T
		}
		var err error
		if c.Family, err = p.newRefreshFamily(x.in.View, x.in.Tenant, client, x, out); err != nil {
			return err
		}
	} else {
		c.Family = p.recordOfDevice(x, out)
	}

	recordsLogin := a.GetSession() != "" || a.GetSector() != ""
	if c.ValueKind == "" && c.Family == nil && !recordsLogin {
		return nil
	}

	result, err := p.cfg.Propose(ctx, c)
	switch {
	case errors.Is(err, command.ErrOutcomeUnknown) && c.ValueKind != "":
		return oauth.OutcomeUnknown.With("the grant works only once, and may have been used up; start again with a new one").WithRetryAfter(1)
	case err != nil:
		return fmt.Errorf("redeem a grant: %w", err)
	case result.Reject == command.AlreadyUsed:
		return p.refuseUsedValue(ctx, x)
	}
	return redeemError(result.Reject)
}

func (x *tokenRequest) newRedeem() *command.Redeem {
	d := &x.out
	a := proto.CloneOf(d.Authorization)
	a.Grant = cmp.Or(d.Grant, d.SubjectClient) // the command needs an ID even if it stores no grant
	a.Scope = d.Scope
	return &command.Redeem{
		ValueKind: d.Use.Kind, ValueId: d.Use.ID, ValueExpiresAt: d.Use.ExpiresAt, Authorization: a, Decided: &x.basis,
		ListsClientBlindly: x.in.View.Counters().Level >= 3,
	}
}

// refuseUsedValue returns the error for a one-time value that was used before, and revokes the tokens of a code
// (RFC 6749 §4.1.2). The revocation is a write of its own, because a redemption that the network has held up may
// arrive after the client's retry has succeeded.
func (p *Pipeline) refuseUsedValue(ctx context.Context, x *tokenRequest) error {
	if x.out.IssuedTokenType != "" { // RFC 8693 §2.2.2
		return oauth.InvalidRequest.With("the presented token was used before, and its issuer's tokens are accepted only once (one_time); get a new one")
	}
	if !x.out.Use.RevokeOnReuse {
		return redeemError(command.AlreadyUsed)
	}

	if err := x.checkCaller(); err != nil {
		return err
	}
	c := x.newRedeem()
	c.RevokeOnReuse = true
	result, err := p.cfg.Propose(ctx, c)
	if err != nil {
		return fmt.Errorf("revoke the tokens of a reused code: %w", err)
	}
	if err := redeemError(result.Reject); err != nil {
		return err
	}
	return redeemError(command.AlreadyUsed)
}

func redeemError(r command.Reject) error {
	switch r {
	case command.Accepted:
		return nil
	case command.AlreadyUsed:
		return oauth.InvalidGrant.With("the grant was used before; if it was a code, its tokens are now revoked. Start again")
	case command.AlreadyExpired:
		return oauth.InvalidGrant.With("the grant has expired; start again")
	case command.Disabled, command.NotFound:
		return oauth.InvalidClient.With("the client or its tenant was disabled or deleted; ask its owner")
	case command.Conflict:
		return oauth.InvalidGrant.With("the user's subject identifier is the id of another client; ask the tenant's administrator to delete that client")
	}
	return fmt.Errorf("redeem a grant: %w", r)
}

// newRefreshFamily builds the record of a new refresh token family and writes its first token to out.
func (p *Pipeline) newRefreshFamily(
	v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest, out *Response,
) (*state.RefreshFamily, error) {
	d := &x.out
	token, hash, err := p.cfg.Refresh.AppendToken(out.Refresh[:0], v, d.Grant, 1)
	if err != nil {
		return nil, err
	}
	out.Refresh = token
	now := p.nowUnix(v)
	lifetime, idle := refreshLifetime(tenant, client), refreshIdle(tenant, client)
	if hasScope(d.Scope, "offline_access") {
		lifetime, idle = firstPositive(client.GetOfflineTokenLifetime(), lifetime), firstPositive(client.GetOfflineIdleLifetime(), idle)
	}
	f := &state.RefreshFamily{
		Id: d.Grant, Hash: hash[:], Head: v.Head(), Offline: d.Offline, Idle: idle,
		EndsAt: limitToAgent(client, now+lifetime), Fixed: !rotatesRefreshTokens(tenant, client, x.in.Binding),
	}
	if end := d.Authorization.GetEndsAt(); end != 0 {
		f.EndsAt = min(f.EndsAt, end)
	}
	f.ExpiresAt = f.EndsAt
	if f.Idle != 0 {
		f.ExpiresAt = min(f.ExpiresAt, now+f.Idle)
	}
	return f, nil
}

func (p *Pipeline) nowUnix(v *state.View) int64 { return p.cfg.nowUnix(v) }

func firstPositive(values ...int64) int64 {
	for _, n := range values {
		if n > 0 {
			return n
		}
	}
	return 0
}

// refreshLifetime returns the total lifetime, in seconds, of a refresh token and the tokens that replace it
// by rotation. If an unlimited lifetime is configured but the tenant forbids it, the default applies.
func refreshLifetime(t *state.Tenant, c *state.Client) int64 {
	life := firstPositive(c.GetRefreshTokenLifetime(), t.GetSettings().GetRefreshTokenLifetime(), DefaultRefreshLifetime)
	if life >= state.Never && !t.GetSettings().GetAllowNeverExpires() {
		return DefaultRefreshLifetime
	}
	return life
}

// TokenLifetimes returns a client's effective token lifetimes in seconds. clientToken is for access tokens that
// represent the client itself, and user is for those that represent a user. refresh and id are for refresh
// tokens and ID tokens.
func TokenLifetimes(t *state.Tenant, c *state.Client) (clientToken, user, refresh, id int64) {
	return tokens.AccessLifetime(t, c), tokens.UserLifetime(t, c), refreshLifetime(t, c), idTokenLifetime(t, c)
}

func idTokenLifetime(t *state.Tenant, c *state.Client) int64 {
	return min(firstPositive(c.GetIdTokenLifetime(), t.GetSettings().GetIdTokenLifetime(), tokens.DefaultIDTokenLifetime), tokens.MaxLifetime)
}

// rotatesRefreshTokens reports whether refresh tokens are replaced on each use. The client's setting
// overrides the tenant's. A tenant cannot disable rotation for unbound tokens of public clients (RFC 9700
// §4.14.2).
//
// Without any setting, a refresh token is not rotated if its use needs the client's private key. Rotation
// would add no protection there, and a lost response would end the user's login (FAPI 2.0 §5.3.2.1).
func rotatesRefreshTokens(t *state.Tenant, c *state.Client, b Binding) bool {
	method := oauth.AuthMethod(c.GetAuthMethod())
	bound := b != Binding{}
	switch s := t.GetSettings(); {
	case c.RefreshRotation != nil:
		return c.GetRefreshRotation()
	case s != nil && s.RefreshRotation != nil:
		return s.GetRefreshRotation() || method == oauth.AuthNone && !bound
	}
	provesKey := method == oauth.AuthPrivateKeyJWT || method == oauth.AuthTLS || method == oauth.AuthSelfSignedTLS
	return !bound && !provesKey
}

func refreshIdle(t *state.Tenant, c *state.Client) int64 {
	return firstPositive(c.GetRefreshIdleLifetime(), t.GetSettings().GetRefreshIdleLifetime())
}

// refreshGrace returns how long a replaced refresh token may be retried, in milliseconds.
func refreshGrace(t *state.Tenant, c *state.Client) int64 {
	switch {
	case c.RefreshGrace != nil:
		return c.GetRefreshGrace() * 1000
	case t.GetSettings() != nil && t.GetSettings().RefreshGrace != nil:
		return t.GetSettings().GetRefreshGrace() * 1000
	}
	return DefaultRefreshGrace * 1000
}
