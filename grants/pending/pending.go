// Package pending stores requests that a user approves on another device: device authorization (RFC 8628) and
// CIBA in poll mode. It generates their codes, rate-limits polls and records the user's decision. Package
// grants decides what the client receives.
//
// A request is replicated under the keyed hash of its secret. Creating and deciding it cost one write each.
// Polls cost no write while they reach the same node, which tracks them in memory. A poll at another node
// moves the tracking there with one write. An early poll lengthens the interval with one write, up to a
// minute. A well-behaved client thus causes at most one write per interval, and early polls cause about a
// dozen in total.
//
// Only signed-in users can look up user codes, at a limited rate.
//
// Errors for the client are *oauth.Error; ErrUnknown and ErrTooMany are for the user. Errors from views and
// proposals are wrapped. Times are in seconds. Requests is safe for concurrent use.
package pending

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// Paths of the approval pages, relative to the tenant's issuer.
const (
	DevicePath   = "/device"
	RequestsPath = "/requests"
)

// Request lifetimes and the polling interval, in seconds (RFC 8628 §3.2).
const (
	DeviceLifetime         = 600
	BackchannelLifetime    = 300
	MaxBackchannelLifetime = 600
	Interval               = 5
)

// Errors that are shown to a user who enters a user code in the device flow (RFC 8628).
var (
	// ErrUnknown means that no pending request has this user code.
	ErrUnknown = errors.New("no device waits for this code")
	// ErrTooMany means that too many user codes were tried.
	ErrTooMany = errors.New("too many codes were tried; wait some minutes")
)

// Config configures the store of device and CIBA requests that await approval. All fields are required.
type Config struct {
	Node    string // id of this node
	Propose command.Propose
	View    state.ViewFunc
	Shared  *tokens.ClusterKeys
	Now     func() time.Time
}

// Requests stores and finds device and CIBA requests, and records the user's approval or denial.
type Requests struct {
	cfg        Config
	polls      *bounded.Map[string, poll]
	starts     window.Window // new requests per address
	wrongCodes window.Window // wrong user codes per address
}

// New validates the configuration and returns a Requests service.
func New(cfg Config) (*Requests, error) {
	if cfg.Node == "" || cfg.Propose == nil || cfg.View == nil || cfg.Shared == nil || cfg.Now == nil {
		return nil, errors.New("pending: every field of Config is required")
	}
	return &Requests{
		polls:      newPolls(),
		cfg:        cfg,
		starts:     window.Window{Duration: time.Minute},
		wrongCodes: window.Window{Duration: attemptWindow},
	}, nil
}

// nowUnix returns the later of the node's clock and the cluster's clock, in Unix seconds.
func (r *Requests) nowUnix(v *state.View) int64 { return max(r.cfg.Now().Unix(), v.Clock()/1000) }

// newSecret generates a device code or CIBA auth_req_id, and the hash to store for it. The prefix prevents
// confusion with other kinds of token.
func (r *Requests) newSecret(v *state.View, prefix string) (string, []byte, error) {
	key, err := r.cfg.Shared.NewestKey(v, tokens.KeyHash)
	if err != nil {
		return "", nil, err
	}
	secret := prefix + seal.NewSecret().Reveal()
	hash := seal.Hash(key, []byte(secret))
	return secret, hash[:], nil
}

// maxSecret is the maximum length of a device code or CIBA auth_req_id that a client presents, in bytes.
const maxSecret = 128

// findBySecret looks up a request by its secret: a device code or CIBA auth_req_id, which must start with
// prefix. It tries get with the secret's hash under each version of the hash key, and returns the request and
// that hash, or nil if there is none.
func findBySecret[R any](r *Requests, v *state.View, tenant, prefix, secret string,
	get func(tenant string, hash []byte) (*R, error),
) (req *R, hash []byte, err error) {
	if len(secret) > maxSecret || !strings.HasPrefix(secret, prefix) {
		return nil, nil, nil
	}
	var getErr error
	err = r.cfg.Shared.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		sum := seal.Hash(key, []byte(secret))
		hash = sum[:]
		req, getErr = get(tenant, hash)
		return req == nil && getErr == nil
	})
	if err != nil {
		return nil, nil, err
	}
	if req == nil {
		return nil, nil, getErr
	}
	return req, hash, nil
}

// Request holds the getters that device and CIBA requests have in common.
type Request interface {
	GetTenant() string
	GetClientId() string
	GetCreatedAt() int64 // milliseconds
	GetExpiresAt() int64 // seconds
	GetEpoch() uint64
	GetHead() uint64
	GetPolledBy() string
	GetInterval() int64 // seconds
}

// IsExpired reports whether a device or CIBA request has timed out, or its client was revoked since. A
// restore from backup also expires requests, because the backup may not show that they were used.
func (r *Requests) IsExpired(v *state.View, w Request) bool {
	if r.nowUnix(v) >= w.GetExpiresAt() || w.GetEpoch() != v.Epoch() {
		return true
	}
	client := v.Client(w.GetTenant(), w.GetClientId())
	return client != nil && tokens.ClientRevokedSince(v, client, w.GetHead(), w.GetCreatedAt()/1000)
}

// startError converts the result of storing a device or CIBA request to an error for the client, or nil on
// success. kind names the kind of request in the error message.
func startError(kind string, verdict command.Reject) error {
	switch verdict {
	case command.Accepted:
		return nil
	case command.NotFound, command.Disabled:
		return oauth.InvalidClient.With("the client or its tenant was disabled or deleted; ask its owner").ShownAs("refusal.client_unknown")
	case command.Stale:
		return oauth.TemporarilyUnavailable.With("the client is being changed at the same time; try again").WithRetryAfter(1)
	}
	return fmt.Errorf("create a %s request: %w", kind, verdict)
}

// decide stores a user's approval or denial.
func (r *Requests) decide(ctx context.Context, kind string, decision command.Command) error {
	result, err := r.cfg.Propose(ctx, decision)
	if err != nil {
		return fmt.Errorf("decide a %s request: %w", kind, err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed, command.AlreadyExpired, command.NotFound:
		return oauth.AccessDenied.With("this request was already decided or has expired; start again at the device").ShownAs("refusal.decided")
	case command.Stale:
		return oauth.AccessDenied.With("your login has ended meanwhile; start again").ShownAs("refusal.login_ended")
	}
	return fmt.Errorf("decide a %s request: %w", kind, result.Reject)
}
