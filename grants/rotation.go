package grants

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// A rotation has two writes: one replaces the token, and the other confirms that the new token is handed out.
// Only after the second can the old token count as stolen (ADR 123).

const (
	// maxGenerations limits how far a replaced token is followed to the current one. Each step reads a row.
	maxGenerations = 256
	// maxUnconfirmed limits the confirmations that wait for the end of an outage. Only the requests in flight at
	// its start leave one.
	maxUnconfirmed = 1 << 14
)

// rotation holds a presented refresh token and the record of its family (its chain of rotated tokens).
type rotation struct {
	family *state.RefreshFamily
	token  string // as presented
	hash   [32]byte

	arrivedAt int64  // Unix milliseconds; slow writes do not shorten the request's grace period
	current   []byte // the family's current token, if the presented one has been replaced
}

func (r *rotation) tenant() string { return r.family.GetAuthorization().GetTenant() }

// checkRefreshToken returns invalid_grant unless the presented token is the current one or may be retried. For a
// retry, it sets r.current. For any other replaced token, it revokes the family.
func (p *Pipeline) checkRefreshToken(ctx context.Context, v *state.View, r *rotation) error {
	if r.arrivedAt == 0 {
		r.arrivedAt = max(p.cfg.Now().UnixMilli(), v.Clock())
	}
	switch {
	case r.arrivedAt/1000 >= r.family.GetExpiresAt():
		return errRefresh
	case bytes.Equal(r.hash[:], r.family.GetHash()):
		return nil
	case r.family.GetFixed():
		return errRefresh
	}
	sealed, graceUntil, err := v.RefreshSuccessor(r.family, tokens.RefreshNumber(r.token))
	if err != nil {
		return err
	}
	isInGrace := sealed != nil && r.arrivedAt < graceUntil
	isUnanswered := r.family.GetUnconfirmed() && bytes.Equal(r.hash[:], r.family.GetPrevious())
	if !isInGrace && !isUnanswered {
		if err := p.reportReuse(ctx, r); err != nil {
			return err
		}
	}
	return r.findCurrent(v)
}

// reportReuse revokes the family of a replaced token and returns invalid_grant. It returns nil instead if, by the
// cluster's clock, the previous token's grace period has not ended yet.
func (p *Pipeline) reportReuse(ctx context.Context, r *rotation) error {
	result, err := p.cfg.Propose(ctx, &command.RotateRefresh{
		Tenant: r.tenant(), Family: r.family.GetId(), Presented: r.hash[:], Next: r.hash[:], ExpiresAt: r.family.GetExpiresAt(),
	})
	if err == nil && result.Reject == command.InGrace {
		return nil
	}
	return cmp.Or[error](refreshError(result, err), errRefresh)
}

var errOvertaken = oauth.InvalidGrant.With("the refresh token has been replaced several times; use the newest one, which stays valid")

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
	r, v := x.out.Rotated, x.in.View
	if r.current != nil {
		return p.resendCurrent(ctx, x, out)
	}
	c := &command.RotateRefresh{
		Tenant: r.tenant(), Family: r.family.GetId(), Presented: r.hash[:], Next: r.hash[:],
		ExpiresAt: p.expiryAfterUse(v, r.family), Decided: &x.basis, BySession: !x.out.Offline,
	}
	if r.family.GetFixed() { // the client keeps its token (RFC 6749 §6), so only the idle lifetime needs a write
		if c.GetExpiresAt() <= r.family.GetExpiresAt() {
			return nil
		}
		return refreshError(p.cfg.Propose(ctx, c))
	}
	number := r.family.GetNumber() + 1
	next, hash, err := p.cfg.Refresh.AppendToken(out.Refresh[:0], v, r.family.GetId(), number)
	if err != nil {
		return err
	}
	if c.Successor, err = tokens.SealSuccessor(r.token, next); err != nil {
		return err
	}
	out.Refresh, c.Next = next, hash[:]
	c.Grace = refreshGrace(x.in.Tenant, x.in.Client)
	c.Provisional = v.Counters().Level >= state.ConfirmLevel
	result, err := p.cfg.Propose(ctx, c)
	if err == nil && (result.Reject == command.Conflict || result.Reject == command.InGrace) {
		return p.followWinner(ctx, x, out)
	}
	if err := refreshError(result, err); err != nil || !c.GetProvisional() {
		return err
	}
	return p.confirmRotation(ctx, x, number, 0)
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
	case errors.Is(err, state.ErrNotFound):
		return errRefresh
	case err != nil:
		return err
	}
	if err := p.checkRefreshToken(ctx, v, r); err != nil {
		return err
	}
	return p.resendCurrent(ctx, x, out)
}

// resendCurrent answers a retry with the family's current token, so that a family never branches. If nobody has
// got that token yet, the grace period starts now: other processes may have waited for the same outage to end.
func (p *Pipeline) resendCurrent(ctx context.Context, x *tokenRequest, out *Response) error {
	r := x.out.Rotated
	out.Refresh = append(out.Refresh[:0], r.current...)
	if !r.family.GetUnconfirmed() {
		return nil
	}
	return p.confirmRotation(ctx, x, r.family.GetNumber(), refreshGrace(x.in.Tenant, x.in.Client))
}

// confirmRotation records that the token with this number is handed out. It must be the request's last step: if the
// write may have succeeded, so must the request. newGrace is in milliseconds; see command.ConfirmRefresh.
func (p *Pipeline) confirmRotation(ctx context.Context, x *tokenRequest, number uint64, newGrace int64) error {
	r := x.out.Rotated
	result, err := p.cfg.Propose(ctx, &command.ConfirmRefresh{Tenant: r.tenant(), Family: r.family.GetId(), Number: number, Grace: newGrace})
	switch {
	case errors.Is(err, command.ErrOutcomeUnknown):
		select {
		case p.unconfirmed <- &command.ConfirmRefresh{Tenant: r.tenant(), Family: r.family.GetId(), Number: number}:
		default: // the first use of the new token has the same effect
		}
		return nil
	case err != nil || result.Reject != command.AlreadyUsed:
		return refreshError(result, err)
	case refreshGrace(x.in.Tenant, x.in.Client) == 0: // only one request may get the token
		return p.reportReuse(ctx, r)
	}
	return nil
}

// RepeatConfirmations proposes the confirmations whose outcome was unknown until they are committed. It returns
// when ctx ends.
func (p *Pipeline) RepeatConfirmations(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-p.unconfirmed:
			p.proposeUntilCommitted(ctx, c)
		}
	}
}

func (p *Pipeline) proposeUntilCommitted(ctx context.Context, c command.Command) {
	for {
		if _, err := p.cfg.Propose(ctx, c); err == nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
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
	case command.AlreadyUsed, command.AlreadyExpired, command.NotFound, command.Disabled:
		return errRefresh
	}
	return fmt.Errorf("refresh a grant: %w", result.Reject)
}

// expiryAfterUse returns when a refresh token family expires if it is used now, in Unix seconds.
func (p *Pipeline) expiryAfterUse(v *state.View, f *state.RefreshFamily) int64 {
	if f.GetIdle() == 0 {
		return f.GetEndsAt()
	}
	return min(f.GetEndsAt(), p.nowUnix(v)+f.GetIdle())
}
