package pending

import (
	"context"
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const deviceCodePrefix = "krd1_"

// maxDraws limits the attempts to generate an unused user code. Collisions are so rare that repeated ones
// indicate a broken random source.
const maxDraws = 8

// StartDevice stores the device request d and returns its device code. It sets d's user code, expiry and
// polling interval. It returns invalid_client if the client is disabled or deleted, and slow_down (429) if
// the caller's IP address has started too many requests.
func (r *Requests) StartDevice(ctx context.Context, v *state.View, d *state.DeviceRequest) (string, error) {
	if r.starts.Add(r.cfg.Now(), "", d.GetAddress()) > maxStarts {
		return "", tooManyStarts()
	}
	code, hash, err := r.newSecret(v, deviceCodePrefix)
	if err != nil {
		return "", err
	}
	d.ExpiresAt = r.nowUnix(v) + DeviceLifetime
	d.Interval = Interval
	for range maxDraws {
		d.UserCode = newUserCode()
		result, err := r.cfg.Propose(ctx, &command.StartDevice{Hash: hash, Request: d})
		if err != nil {
			return "", fmt.Errorf("create a device request: %w", err)
		}
		if result.Reject != command.Conflict {
			return code, startError("device", result.Reject)
		}
	}
	return "", fmt.Errorf("create a device request: %w", command.Conflict)
}

// FindDevice returns the request with the given device code and its storage hash, or nil if there is none.
func (r *Requests) FindDevice(v *state.View, tenant, code string) (d *state.DeviceRequest, hash []byte, err error) {
	return findBySecret(r, v, tenant, deviceCodePrefix, code, v.DeviceRequest)
}

// PollDevice handles a poll of a pending device request. It returns authorization_pending, or slow_down if
// the poll is too early (RFC 8628 §3.5).
func (r *Requests) PollDevice(ctx context.Context, d *state.DeviceRequest, hash []byte) error {
	return r.handlePoll(ctx, d, hash, func(quick bool) command.Command {
		return &command.PollDevice{Tenant: d.GetTenant(), Hash: hash, Node: r.cfg.Node, Quick: quick}
	})
}

// DeviceByUserCode returns the pending device request for a normalized user code and the hash under which it
// is stored, or ErrUnknown. To stop guessing, it returns ErrTooMany after too many tries in ten minutes.
// Tries are counted per user and tenant across the cluster, and per address on each node.
func (r *Requests) DeviceByUserCode(ctx context.Context, tenant, code, user, address string) (*state.DeviceRequest, []byte, error) {
	if r.wrongCodes.Count(r.cfg.Now(), "", address) >= maxWrong {
		return nil, nil, ErrTooMany
	}
	if err := r.reserveLookup(ctx, tenant, user); err != nil {
		return nil, nil, err
	}
	v, err := r.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, nil, err
	}
	d, hash, err := v.DeviceByUserCode(tenant, code)
	if err != nil {
		return nil, nil, err
	}
	if d == nil || r.IsExpired(v, d) {
		r.wrongCodes.Add(r.cfg.Now(), "", address)
		if err := r.recordAttempt(ctx, tenant, allUsers, maxWrongOfTenant); err != nil {
			return nil, nil, err
		}
		return nil, nil, ErrUnknown
	}
	return d, hash, nil
}

// DeviceOf returns the device authorization request (RFC 8628) whose device code has the given hash. It
// returns nil if the request is missing, expired or already decided.
func (r *Requests) DeviceOf(v *state.View, tenant string, hash []byte) (*state.DeviceRequest, error) {
	d, err := v.DeviceRequest(tenant, hash)
	if d == nil || d.GetStatus() != state.StatusPending || r.IsExpired(v, d) {
		return nil, err
	}
	return d, nil
}

// DecideDevice stores the user's decision on a device request. A non-nil authorization approves it; nil
// denies it.
func (r *Requests) DecideDevice(ctx context.Context, tenant string, hash []byte, a *state.Authorization) error {
	return r.decide(ctx, "device", &command.DecideDevice{Tenant: tenant, Hash: hash, Authorization: a})
}

func tooManyStarts() error {
	return oauth.SlowDown.With("too many requests were begun from this address; wait a minute").WithStatus(429).WithRetryAfter(60)
}
