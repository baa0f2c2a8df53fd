package pending

import (
	"context"
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

const authReqPrefix = "krb1_"

// maxListed is the maximum number of pending CIBA requests listed for a user. The state machine allows no
// more than this per user.
const maxListed = 64

// StartBackchannel stores the CIBA request b and returns its auth_req_id. It sets b's id, expiry and polling
// interval; life is in seconds. It returns invalid_client, or access_denied if the user has too many pending
// requests.
func (r *Requests) StartBackchannel(ctx context.Context, v *state.View, b *state.BackchannelRequest, life int64) (string, error) {
	secret, hash, err := r.newSecret(v, authReqPrefix)
	if err != nil {
		return "", err
	}
	b.Id = tokens.NewGrantID()
	b.ExpiresAt = r.nowUnix(v) + life
	b.Interval = Interval
	result, err := r.cfg.Propose(ctx, &command.StartBackchannel{Hash: hash, Request: b})
	if err != nil {
		return "", fmt.Errorf("create a CIBA request: %w", err)
	}
	if result.Reject == command.NotReady {
		return "", oauth.AccessDenied.With("this user has too many pending requests; wait until they are decided or expire").WithStatus(403)
	}
	return secret, startError("CIBA", result.Reject)
}

// FindBackchannel returns the CIBA request with the given auth_req_id and its storage hash, or nil if there
// is none.
func (r *Requests) FindBackchannel(v *state.View, tenant, id string) (b *state.BackchannelRequest, hash []byte, err error) {
	return findBySecret(r, v, tenant, authReqPrefix, id, v.BackchannelRequest)
}

// PollBackchannel handles a poll of the pending CIBA request b. hash is the hash of its auth_req_id. It
// returns authorization_pending, or slow_down if the poll is too early (CIBA §11).
func (r *Requests) PollBackchannel(ctx context.Context, b *state.BackchannelRequest, hash []byte) error {
	return r.handlePoll(ctx, b, hash, func(quick bool) command.Command {
		return &command.PollBackchannel{Tenant: b.GetTenant(), Hash: hash, Node: r.cfg.Node, Quick: quick}
	})
}

// ListPending returns the CIBA requests that await the user's decision.
func (r *Requests) ListPending(v *state.View, tenant, user string) ([]*state.BackchannelRequest, error) {
	ids, err := v.BackchannelsOf(tenant, user, "", maxListed)
	if err != nil {
		return nil, err
	}
	var out []*state.BackchannelRequest
	for _, id := range ids {
		b, _, err := r.BackchannelOf(v, tenant, user, id)
		if err != nil {
			return nil, err
		}
		if b != nil {
			out = append(out, b)
		}
	}
	return out, nil
}

// BackchannelOf returns the user's pending CIBA request with the given id, and the hash under which that
// request is stored. Both are nil if the request is missing or has expired.
func (r *Requests) BackchannelOf(v *state.View, tenant, user, id string) (*state.BackchannelRequest, []byte, error) {
	b, hash, err := v.BackchannelOf(tenant, user, id)
	if b == nil || r.IsExpired(v, b) {
		return nil, nil, err
	}
	return b, hash, nil
}

// DecideBackchannel stores the user's decision on a CIBA request. A non-nil authorization approves it; nil
// denies it.
func (r *Requests) DecideBackchannel(ctx context.Context, tenant, user string, hash []byte, a *state.Authorization) error {
	return r.decide(ctx, "CIBA", &command.DecideBackchannel{Tenant: tenant, User: user, Hash: hash, Authorization: a})
}
