package command

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/state"
)

// Propose commits a command and returns its result once this node has applied it. A rejection is reported in
// Result.Reject, not as an error. Errors wrap ErrUnavailable (not applied; retry later) or ErrOutcomeUnknown
// (possibly applied).
type Propose func(ctx context.Context, c Command) (Result, error)

// Commit proposes c for a caller that needs no result. It returns a rejection as the error.
func (p Propose) Commit(ctx context.Context, c Command) error {
	result, err := p(ctx, c)
	if err != nil {
		return err
	}
	return result.Err()
}

// Seed returns the value from which a request derives its new secrets, so that a retry gets the same ones. ok is false
// if ctx has no idempotency key. The seed is not secret, so mix a cluster key in.
//
// It costs a write, and stays the same for SeedTTL after the key's first use. After that, a request with this key
// is applied again, and must not bring back a secret that has been revoked.
func (p Propose) Seed(ctx context.Context) (seed []byte, ok bool, err error) {
	idem, ok := KeyFrom(ctx)
	if !ok {
		return nil, false, nil
	}
	own := sha256.Sum256(append([]byte("first use\x00"), idem.Key[:]...))
	first, err := p(WithKey(ctx, Key(own[:len(idem.Key)]), [8]byte{}), &ReserveKey{})
	seed = binary.BigEndian.AppendUint64(idem.Key[:], first.Generation)
	if err != nil {
		return seed, true, err
	}
	return seed, true, first.Err()
}

// Idempotency identifies a request that the caller may repeat.
type Idempotency struct {
	Key  Key
	Body [8]byte // hash of the request
}

type contextKey struct{}

// WithKey returns a context that carries the caller's idempotency key. key is derived from the tenant,
// principal, route and header value. body is a hash of the request. Use the context for one proposal only.
func WithKey(ctx context.Context, key Key, body [8]byte) context.Context {
	return context.WithValue(ctx, contextKey{}, Idempotency{key, body})
}

// WithoutKey returns a context without an idempotency key, so that each proposal generates its own.
func WithoutKey(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, nil)
}

// KeyFrom returns the idempotency key and the request hash that WithKey put into ctx.
func KeyFrom(ctx context.Context) (Idempotency, bool) {
	idem, ok := ctx.Value(contextKey{}).(Idempotency)
	return idem, ok
}

// HasKey reports whether ctx carries an idempotency key, so that the request may be a retry.
func HasKey(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }

// CommitKey is the key under which a request's context has an *atomic.Bool that says whether the request may have changed anything.
type CommitKey struct{}

// NoteCommit tells the request of ctx, if there is one, that c was accepted or may have been. It leaves out the commands that only
// prepare a change.
func NoteCommit(ctx context.Context, c Command) {
	rotation, _ := c.(*RotateRefresh)
	prepares := c.Kind() == KindReserveKey || c.Kind() == KindAppendAudit || rotation.GetProvisional()
	if hasWritten, ok := ctx.Value(CommitKey{}).(*atomic.Bool); ok && !prepares {
		hasWritten.Store(true)
	}
}

type loginKey struct{}

// WithLogin returns a context in which a user changes her own account.
func WithLogin(ctx context.Context, l *Login) context.Context {
	return context.WithValue(ctx, loginKey{}, l)
}

// LoginFrom returns the login that WithLogin put into ctx, or nil.
func LoginFrom(ctx context.Context) *Login {
	l, _ := ctx.Value(loginKey{}).(*Login)
	return l
}

type callerKey struct{}

// WithCaller returns a context whose cluster operations are refused once the token t has ended.
func WithCaller(ctx context.Context, t *state.CallerToken) context.Context {
	return context.WithValue(ctx, callerKey{}, t)
}

// CallerFrom returns the token that WithCaller put into ctx, or nil.
func CallerFrom(ctx context.Context) *state.CallerToken {
	t, _ := ctx.Value(callerKey{}).(*state.CallerToken)
	return t
}
