package grants

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/tokens"
)

// refreshToken implements grant_type=refresh_token (RFC 6749 §6) with rotation. Within the grace period, a
// replaced token returns the same successor again. Later reuse revokes the whole token family (RFC 9700
// §4.14.2).
type refreshToken struct {
	tokens *tokens.RefreshTokens
}

// rotation holds a presented refresh token and the record of its family (its chain of rotated tokens).
type rotation struct {
	family *state.RefreshFamily
	token  string // as presented
	hash   [32]byte
}

func (refreshToken) Type() oauth.GrantType { return oauth.GrantRefreshToken }

// Freshness returns Linearizable, so that all earlier revocations and permission changes apply.
func (refreshToken) Freshness() state.Freshness { return state.Linearizable }

// errRefresh is the single error for a refresh token that is unknown, forged, expired, issued to another
// client or bound to another key. It does not reveal the cause.
var errRefresh = oauth.InvalidGrant.With("the refresh token is unknown, expired, revoked, or not this client's; take the user through the login again")

// Authorize validates the refresh token and describes the tokens to issue in out. Use by the wrong client
// revokes nothing. Errors include invalid_grant, invalid_target and invalid_scope.
func (g refreshToken) Authorize(_ context.Context, in *Input, out *Decision) error {
	token := in.Form.Get("refresh_token")
	if token == "" {
		return oauth.InvalidRequest.With("refresh_token is missing")
	}
	id, err := g.tokens.FamilyID(in.View, token)
	if err != nil {
		return err
	}
	if id == "" {
		return errRefresh
	}
	family, err := in.View.RefreshFamily(in.Tenant.GetId(), id)
	if errors.Is(err, state.ErrNotFound) {
		return errRefresh
	}
	if err != nil {
		return err
	}
	// A restored snapshot does not know about later rotations, so a replaced token would be valid again.
	// The operator can choose to accept that risk.
	if in.View.FamilyPredatesRestore(family) {
		return errRefresh
	}
	auth := family.GetAuthorization()
	// A recreated client with the same id is a different client.
	isOtherClient := auth.GetClientId() != in.Client.GetId() || in.Client.GetCreatedAt() > family.GetCreatedAt()
	isOtherKey := auth.GetJkt() != "" && auth.GetJkt() != in.Binding.JKT
	isOtherCert := auth.GetX5T() != "" && auth.GetX5T() != in.Binding.X5T
	if isOtherClient || isOtherKey || isOtherCert {
		return errRefresh
	}
	if isFamilyRevoked(in, family) {
		return errRefresh
	}
	// The hash is compared in rotateRefreshToken, where the log decides between concurrent uses.
	hash, err := g.tokens.Hash(in.View, family, token)
	if err != nil {
		return err
	}
	if out.Scope, err = narrowToAllowed(in.Scope, scopeItems(auth.GetScope()), false, excludeNone, nil); err != nil {
		return err
	}
	if out.Audience, err = narrowAudience(in, auth.GetResources()); err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, auth.GetDetails()); err != nil {
		return err
	}
	out.Authorization = proto.CloneOf(auth)
	out.Subject = auth.GetSubject()
	out.Grant = family.GetId()
	out.Root = auth.GetRoot()
	out.Offline = family.GetOffline()
	out.Rotated = &rotation{family: family, token: token, hash: hash}
	out.head = family.GetHead()
	return nil
}

// isFamilyRevoked reports whether a refresh token family is revoked, for example through its client, subject
// or application. The same rules apply as for access tokens.
func isFamilyRevoked(in *Input, f *state.RefreshFamily) bool {
	a := f.GetAuthorization()
	return tokens.IsRevoked(in.View, in.Tenant.GetId(), &verify.Claims{
		Grant: f.GetId(), Root: a.GetRoot(), ClientID: a.GetClientId(), Subject: a.GetSubject(), Application: in.Client.GetApplication(),
		Head: f.GetHead(), IssuedAt: f.GetCreatedAt() / 1000,
	})
}

// rotateRefreshToken issues the next refresh token of the family. Within the grace period, it returns the
// successor that was already issued.
func (p *Pipeline) rotateRefreshToken(
	ctx context.Context, v *state.View, tenant *state.Tenant, client *state.Client, x *tokenRequest, out *Response,
) error {
	r := x.out.Rotated
	family := r.family
	if family.GetFixed() {
		return p.useFixedToken(ctx, v, tenant, x, out)
	}
	next, hash, err := p.cfg.Refresh.AppendToken(out.Refresh[:0], v, family.GetId(), family.GetNumber()+1)
	if err != nil {
		return err
	}
	sealed, err := tokens.SealSuccessor(r.token, next)
	if err != nil {
		return err
	}
	result, err := p.cfg.Propose(ctx, &command.RotateRefresh{
		Tenant: tenant.GetId(), Family: family.GetId(), Presented: r.hash[:], Next: hash[:], Successor: sealed,
		Grace: refreshGrace(tenant, client), ExpiresAt: p.expiryAfterUse(v, family), Decided: &x.basis,
		BySession: !x.out.Offline,
	})
	if err != nil {
		return fmt.Errorf("refresh a grant: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		out.Refresh = next
		return nil
	case command.InGrace:
		return p.resendSuccessor(ctx, tenant, r, out)
	case command.AlreadyUsed, command.AlreadyExpired, command.NotFound:
		out.Refresh = out.Refresh[:0]
		return errRefresh
	}
	return fmt.Errorf("refresh a grant: %w", result.Reject)
}

// resendSuccessor handles a retry with an already rotated refresh token. It writes the same replacement token
// to out as the first time, so that only one valid replacement exists.
func (p *Pipeline) resendSuccessor(ctx context.Context, tenant *state.Tenant, r *rotation, out *Response) error {
	out.Refresh = out.Refresh[:0]
	v, err := p.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	family, err := v.RefreshFamily(tenant.GetId(), r.family.GetId())
	if errors.Is(err, state.ErrNotFound) {
		return errRefresh
	}
	if err != nil {
		return err
	}
	next, err := tokens.OpenSuccessor(r.token, family.GetSuccessor())
	if err != nil {
		return errRefresh // the family has been rotated again since
	}
	out.Refresh = append(out.Refresh, next...)
	return nil
}

// expiryAfterUse returns when a refresh token family expires if it is used now, in Unix seconds.
func (p *Pipeline) expiryAfterUse(v *state.View, f *state.RefreshFamily) int64 {
	if f.GetIdle() == 0 {
		return f.GetEndsAt()
	}
	return min(f.GetEndsAt(), p.nowUnix(v)+f.GetIdle())
}

// useFixedToken verifies that a non-rotating refresh token matches its stored hash and is unexpired. The
// client keeps the token (RFC 6749 §6). A write is needed only to restart the token's idle lifetime.
func (p *Pipeline) useFixedToken(ctx context.Context, v *state.View, tenant *state.Tenant, x *tokenRequest, out *Response) error {
	out.Refresh = out.Refresh[:0]
	r := x.out.Rotated
	if string(r.hash[:]) != string(r.family.GetHash()) || p.nowUnix(v) >= r.family.GetExpiresAt() {
		return errRefresh
	}
	expires := p.expiryAfterUse(v, r.family)
	if expires <= r.family.GetExpiresAt() {
		return nil
	}
	// A rotation to the same hash changes only the expiry.
	result, err := p.cfg.Propose(ctx, &command.RotateRefresh{
		Tenant: tenant.GetId(), Family: r.family.GetId(), Presented: r.hash[:], Next: r.hash[:],
		ExpiresAt: expires, Decided: &x.basis, BySession: !x.out.Offline,
	})
	if err != nil {
		return fmt.Errorf("refresh a grant: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyExpired, command.NotFound:
		return errRefresh
	}
	return fmt.Errorf("refresh a grant: %w", result.Reject)
}
