// Package clients registers OAuth clients (RFC 7591), manages their secrets and authenticates them.
//
// Registration is a client's form in the admin API, and Registry stores it. Authenticator verifies the
// credentials of a request, with one file per method. The registration determines the method; a request
// cannot choose another.
//
// Generated secrets have 256 bits. Only a keyed hash is stored, plus a sealed copy for client_secret_jwt. A
// client has up to two valid secrets, so rotation needs no downtime. If the caller sends an Idempotency-Key,
// the ID and secret are derived from it and a cluster key. A retry then gets the same values without extra
// storage.
//
// Units: lifetimes are seconds; timestamps in records are Unix milliseconds.
//
// Errors: *validation.FieldError names an invalid registration field. Failed authentication returns an *oauth.Error with
// the same text for all causes, until the caller has proved its secret or key. command.Reject and proposal errors
// are wrapped. No error contains a secret or an assertion.
//
// Registry and Authenticator are safe for concurrent use.
//
// Sources: RFC 6749 §2.3, RFC 7521, RFC 7523 with RFC 10070, RFC 7591, RFC 7592, RFC 7617,
// RFC 8252, RFC 8705, RFC 8707, RFC 9700; OpenID Connect Core §9, OpenID Connect Registration.
package clients

import (
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Keys holds the functions that give access to the cluster-wide keys for hashing and encrypting client
// secrets.
type Keys struct {
	// Newest returns the current hash key and its version.
	Newest func(v *state.View) (*seal.Key, uint32, error)
	// Version returns the hash key of the given version.
	Version func(v *state.View, version uint32) (*seal.Key, error)
	// Seal and Open encrypt and decrypt client_secret_jwt secrets (see tokens.Sealer). If they are nil, no
	// client can register for that method.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
}

func (k Keys) isConfigured() bool { return k.Newest != nil && k.Version != nil }

// WrapViewError converts a failure to read up-to-date state into the OAuth error temporarily_unavailable. If
// err is nil or already an *oauth.Error, it is returned unchanged.
func WrapViewError(err error) error {
	var oauthErr *oauth.Error
	if err == nil || errors.As(err, &oauthErr) {
		return err
	}
	return fmt.Errorf("%w: %w", oauth.TemporarilyUnavailable.With("this node cannot confirm that its state is up to date; try again or use another node").WithRetryAfter(1), err)
}
