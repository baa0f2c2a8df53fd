// Package tokens issues, validates and revokes Keyraft's tokens and manages their keys.
//
// A JWT access token (RFC 9068) is minted from local state with one signature and no write or network call.
// An opaque token consists of its expiry minute, 32 random bytes and an 8-byte tag; only its keyed hash is
// stored. SigningKeys holds the private keys and publishes the public ones. KeyJob creates, rotates and
// removes them. ClusterKeys holds the shared keys for hashes and tags. Introspector validates tokens, and
// Revoker revokes them.
//
// Times in claims are in seconds, and times in records are in Unix milliseconds unless a field says
// otherwise. Sizes are in bytes.
//
// Rejections are *oauth.Error; command.Reject and proposal errors are wrapped. ErrNoKey means that this node
// has no key to sign with. Errors never contain any part of a token or key.
//
// All types are safe for concurrent use, except plain values such as Claims and Introspection.
//
// Sources: RFC 7009, 7515, 7517, 7518, 7519, 7638, 7662, 8037, 9068, 9964; FIPS 186-5 (deterministic ECDSA, RFC
// 6979). The stored hash is HighwayHash-256 over SHA-256.
package tokens

import (
	"errors"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	// DefaultTenant is the id of the tenant that is served at the issuer's root.
	DefaultTenant = "default"
	// DefaultLifetime is the access token lifetime in seconds, unless the client or the tenant sets one. The
	// state machine assumes the same value.
	DefaultLifetime = state.DefaultLifetime
	// MaxLifetime is the maximum access token lifetime in seconds (30 days). A tenant may also allow
	// state.Never.
	MaxLifetime = 30 * 24 * 3600
)

// ErrNoKey means that the tenant has no active signing key for the requested algorithm.
var ErrNoKey = errors.New("no signing key of that algorithm is ready")

// nowUnix returns the later of the node's clock and the cluster's clock in seconds, so a slow local clock
// cannot revive expired tokens.
func nowUnix(now func() time.Time, v *state.View) int64 {
	return max(now().Unix(), v.Clock()/1000)
}

// rejectError converts a state machine rejection to an OAuth error where possible. Stale and EpochChanged,
// which mean that the state changed concurrently, are returned unchanged so that the caller can retry.
func rejectError(r command.Reject) error {
	switch r {
	case command.Accepted:
		return nil
	case command.AlreadyExpired:
		return oauth.InvalidRequest.With("it has already expired, so there is nothing to do")
	case command.NotReady:
		return oauth.InvalidRequest.With("the key still signs; rotate first, with emergency set if it is compromised")
	case command.Disabled, command.NotFound:
		return oauth.InvalidClient.With("the client or its tenant was disabled or deleted; ask its owner")
	}
	return r
}
