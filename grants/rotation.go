package grants

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/tokens"
)

// A rotation has two writes: one replaces the token, and the other confirms that the new token is handed out.
// Only after the second can the old token count as stolen (ADR 5).

// maxGenerations limits how far a replaced token is followed to the current one. Each step reads a row.
const maxGenerations = 256

// rotation holds a presented refresh token and the record of its family (its chain of rotated tokens).
type rotation struct {
	family *state.RefreshFamily
	token  string // as presented
	hash   [32]byte

	current []byte         // the family's current token, if the presented one has been replaced
	session *state.Session // that the grant depends on, if any
}

func (r *rotation) tenant() string { return r.family.GetAuthorization().GetTenant() }

// rotateEarly authenticates the client of a refresh again, on a linearizable view. If this node's own state allows
// the refresh, it first replaces the token, because a write that is applied here serves as that read too. The
// request is then decided as usual. Should it fail, the rotation stays unconfirmed and has no effect.
func (p *Pipeline) rotateEarly(ctx context.Context, grant Grant, req *Request, x *tokenRequest) error {
	v, client := x.auth.View, x.auth.Client
	x.arrivedAt = max(p.cfg.Now().UnixMilli(), v.Clock())
	if client.HasDocument() { // it was authenticated on a linearizable view, and may have no record
		return nil
	}

	tenant := v.Tenant(client.GetTenant())
	var written command.Result
	switch err := p.authorize(ctx, v, tenant, client, grant, req, x); {
	case errors.Is(err, oauth.TemporarilyUnavailable):
		return err
	case err == nil && x.mayRotateEarly():
		if err := p.useCredentials(ctx, x); err != nil {
			return err
		}
		if _, written, err = p.rotate(ctx, x); err != nil && !outage.IsActive(ctx) {
			return refreshError(written, err)
		}
	}

	fresh, err := p.cfg.View(ctx, state.Local)
	if err != nil || written.Index == 0 || fresh.Index() < written.Index {
		if fresh, err = p.cfg.View(ctx, state.Linearizable); err != nil {
			return clients.WrapViewError(err)
		}
	}
	req.Credentials.Linearizable = true
	return p.cfg.Clients.Reauthenticate(ctx, fresh, &req.Credentials, &x.auth)
}

// mayRotateEarly reports whether the refresh needs a write that does no harm if the state behind it was outdated.
func (x *tokenRequest) mayRotateEarly() bool {
	r := x.out.Rotated
	return bytes.Equal(r.hash[:], r.family.GetHash()) && x.arrivedAt/1000 < r.family.GetExpiresAt() &&
		x.out.Offline == r.family.GetOffline()
}

// checkRefreshToken returns invalid_grant unless the presented token is the current one or may be retried. For a
// retry, it finds the current one. For any other replaced token, it revokes the family.
func (p *Pipeline) checkRefreshToken(ctx context.Context, v *state.View, x *tokenRequest) error {
	r := x.out.Rotated
	end := r.family.GetExpiresAt()
	if x.in.inOutage && outage.ConfirmedAt(ctx)/1000 < end { // no use can be recorded, so the token does not count as idle
		end = r.family.GetEndsAt()
	}
	switch {
	case x.arrivedAt/1000 >= end:
		return errRefresh.Because("the refresh token has expired")
	case bytes.Equal(r.hash[:], r.family.GetHash()):
		return nil
	case r.family.GetFixed():
		return errRefresh.Because("the refresh token is not its grant's current one")
	case x.in.inOutage && tokens.RefreshNumber(r.token) > r.family.GetNumber():
		return nil // its tag shows that the cluster has issued it, in a rotation that this node has missed
	}

	sealed, graceUntil, err := v.RefreshSuccessor(r.family, tokens.RefreshNumber(r.token))
	if err != nil {
		return err
	}
	inGrace := sealed != nil && x.arrivedAt < graceUntil
	unanswered := p.isUnanswered(r.family) && bytes.Equal(r.hash[:], r.family.GetPrevious())
	if inGrace || unanswered {
		if err := r.findCurrent(v); !errors.Is(err, errOvertaken) {
			return err
		}
	}

	if x.in.inOutage {
		return errRefresh.Because("the refresh token was reused after its rotation")
	}
	if err := p.reportReuse(ctx, x); err != nil {
		return err
	}
	return r.findCurrent(v)
}

// reportReuse revokes the family of a replaced token and returns invalid_grant. It returns nil instead if, by the
// cluster's clock, the previous token's grace period has not ended yet.
func (p *Pipeline) reportReuse(ctx context.Context, x *tokenRequest) error {
	if err := x.checkCaller(); err != nil {
		return err
	}

	r := x.out.Rotated
	result, err := p.cfg.Propose(audit.WithGrant(ctx, r.family.GetAuthorization()), &command.RotateRefresh{
		Tenant: r.tenant(), Family: r.family.GetId(), Presented: r.hash[:], Next: r.hash[:], ExpiresAt: r.family.GetExpiresAt(),
	})
	if err == nil && result.Reject == command.InGrace {
		return nil
	}
	return cmp.Or[error](refreshError(result, err), errRefreshReused)
}

var errRefreshReused = errRefresh.Because("the refresh token was reused after its rotation, so its grant is now revoked")

// errOvertaken means that the current token is out of reach. That counts as reuse, or a thief could shake off the
// owner by rotating fast.
var errOvertaken = errRefresh.Because("the refresh token has been replaced too often")

// findCurrent sets r.current. Each token opens its successor, so only the holder of a genuine token gets there.
func (r *rotation) findCurrent(v *state.View) error {
	token, first := []byte(r.token), tokens.RefreshNumber(r.token)
	if first >= r.family.GetNumber() || r.family.GetNumber()-first > maxGenerations {
		return errOvertaken
	}
	for number := first; number < r.family.GetNumber(); number++ {
		sealed, _, err := v.RefreshSuccessor(r.family, number)
		if err != nil {
			return err
		}
		if token, err = tokens.OpenSuccessor(string(token), sealed); err != nil {
			return errOvertaken // a later token had a shorter grace period
		}
	}
	r.current = token
	return nil
}

// useRefreshToken rotates a token that has passed checkRefreshToken, unless another request has done so. It writes
// the family's current token to out.
func (p *Pipeline) useRefreshToken(ctx context.Context, x *tokenRequest, out *Response) error {
	r := x.out.Rotated
	if r.current != nil {
		return p.sendCurrent(ctx, x, out)
	}

	next, result, err := p.rotate(ctx, x)
	if err == nil && (result.Reject == command.Conflict || result.Reject == command.InGrace) {
		return p.followWinner(ctx, x, out)
	}

	out.Refresh = append(out.Refresh[:0], next...)
	if err := refreshError(result, err); err != nil || next == nil {
		return err
	}
	return p.confirmRotation(ctx, x, x.rotatedTo)
}

// rotate replaces the presented token, and returns its successor. If the client keeps its token (RFC 6749 §6), there
// is none, and only the idle limits of grant and session may need a write. The result is zero if nothing was written.
func (p *Pipeline) rotate(ctx context.Context, x *tokenRequest) (next []byte, result command.Result, err error) {
	r, v := x.out.Rotated, x.in.View
	c := &command.RotateRefresh{
		Tenant: r.tenant(), Family: r.family.GetId(), Presented: r.hash[:], Next: r.hash[:],
		ExpiresAt: expiryAfterUse(r.family, x.arrivedAt/1000), Decided: &x.basis, BySession: !x.out.Offline,
	}

	if r.family.GetFixed() {
		sessionDue := r.session != nil && x.in.Tenant.IsUseDue(r.session.GetRefreshedAt(), x.arrivedAt/1000)
		if sessionDue || c.GetExpiresAt() > r.family.GetExpiresAt() {
			result, err = p.cfg.Propose(ctx, c)
		}
		return nil, result, err
	}

	number := r.family.GetNumber() + 1
	next, hash, err := p.cfg.Refresh.AppendToken(nil, v, r.family.GetId(), number)
	if err != nil {
		return nil, result, err
	}
	if c.Successor, err = tokens.SealSuccessor(r.token, next); err != nil {
		return nil, result, err
	}

	c.Next = hash[:]
	c.Grace = refreshGrace(x.in.Tenant, x.in.Client)
	c.Provisional = true
	if result, err = p.cfg.Propose(ctx, c); err == nil && result.Reject == command.Accepted {
		x.rotatedTo = number
	}
	return next, result, err
}

// followWinner handles a request whose token was current when it was checked, but which another request has
// replaced since.
func (p *Pipeline) followWinner(ctx context.Context, x *tokenRequest, out *Response) error {
	r := x.out.Rotated
	v, err := p.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return clients.WrapViewError(err)
	}
	r.family, err = v.RefreshFamily(r.tenant(), r.family.GetId())
	switch {
	case v.Epoch() != x.in.View.Epoch():
		return command.EpochChanged
	case err != nil:
		return err
	case r.family == nil:
		return errRefresh.Because("the grant was ended during the refresh")
	}
	if err := p.checkRefreshToken(ctx, v, x); err != nil {
		return err
	}
	return p.sendCurrent(ctx, x, out)
}

// sendCurrent answers with the family's current token, so that a family never branches.
func (p *Pipeline) sendCurrent(ctx context.Context, x *tokenRequest, out *Response) error {
	r := x.out.Rotated
	out.Refresh = append(out.Refresh[:0], r.current...)
	if !p.isUnanswered(r.family) {
		return nil
	}
	return p.confirmRotation(ctx, x, r.family.GetNumber())
}

// isUnanswered reports whether, as far as this node knows, nobody has got the family's current token.
func (p *Pipeline) isUnanswered(f *state.RefreshFamily) bool {
	return f.GetUnconfirmed() && !p.unconfirmed.has(f)
}

// confirmRotation records that the token with this number is handed out. That matters only once the grace period is
// over, so the write usually follows the response. It must be the request's last step: if the write may succeed, so
// must the request.
func (p *Pipeline) confirmRotation(ctx context.Context, x *tokenRequest, number uint64) error {
	if err := x.checkCaller(); err != nil { // again, since the rotation may have waited for an election
		return err
	}

	r, grace := x.out.Rotated, refreshGrace(x.in.Tenant, x.in.Client)
	c := &command.ConfirmRefresh{Tenant: r.tenant(), Family: r.family.GetId(), Number: number}
	switch {
	case number != x.rotatedTo: // a retry starts the grace period: other processes may have waited for the same outage to end
		c.Grace = grace
	case grace != 0 && p.unconfirmed.add(c):
		return nil
	}
	result, err := p.cfg.Propose(ctx, c)
	switch {
	case errors.Is(err, command.ErrOutcomeUnknown):
		c.Grace = 0
		p.unconfirmed.add(c) // failing that, the first use of the new token has the same effect
		return nil
	case err != nil || result.Reject != command.AlreadyUsed:
		return refreshError(result, err)
	case grace == 0: // only one request may get the token
		return p.reportReuse(ctx, x)
	}
	return nil
}

// refreshError converts the outcome of a write to a refresh token family into the request's error.
func refreshError(result command.Result, err error) error {
	if errors.Is(err, command.ErrOutcomeUnknown) {
		return oauth.OutcomeUnknown.With("the refresh could not be completed; try again with the same refresh token, at any node").WithRetryAfter(1)
	}
	if err != nil {
		return fmt.Errorf("refresh a grant: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed:
		return errRefreshReused
	case command.AlreadyExpired:
		return errRefresh.Because("the refresh token has expired")
	case command.NotFound, command.Disabled:
		return errRefresh.Because("the grant was ended during the refresh")
	}
	return fmt.Errorf("refresh a grant: %w", result.Reject)
}

// expiryAfterUse returns when a refresh token family expires if it is used now, in Unix seconds.
func expiryAfterUse(f *state.RefreshFamily, now int64) int64 {
	if f.GetIdle() == 0 {
		return f.GetEndsAt()
	}
	return min(f.GetEndsAt(), now+f.GetIdle())
}
