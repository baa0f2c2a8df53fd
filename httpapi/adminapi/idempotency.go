package adminapi

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/tokens"
)

// useIdempotencyKey validates the Idempotency-Key header. If the endpoint e supports that header, it adds the
// key to r.ctx.
func (r *request) useIdempotencyKey(e *endpoint) error {
	ctx, err := access.WithIdempotencyKey(r.ctx, r.RequestCtx, r.view, r.tenant, r.caller)
	if e.idempotent {
		r.ctx = ctx
	}
	return err
}

// hashedSecret is a new secret and the keyed hash that is stored in its place.
type hashedSecret struct {
	seal.Secret
	hash [32]byte
}

// deriveSecret returns a new secret and the keyed hash to store. The secret is random unless the request has
// an Idempotency-Key. It is then derived from that key and a secret cluster key, so a retry gets the same
// value. `use` names the secret's purpose, so that different purposes get different secrets.
func (a *api) deriveSecret(ctx context.Context, v *state.View, use string) (hashedSecret, error) {
	key, err := a.Shared.NewestKey(v, tokens.KeyHash)
	if err != nil {
		return hashedSecret{}, err
	}
	seed, isDerived, err := a.Propose.Seed(ctx)
	if err != nil {
		return hashedSecret{}, err
	}
	secret := seal.NewSecret()
	if isDerived {
		mac := hmac.New(sha256.New, key[:])
		mac.Write([]byte("keyraft admin " + use + "\x00"))
		mac.Write(seed)
		secret = seal.Secret(seal.EncodeRandom(mac.Sum(nil)))
	}
	return hashedSecret{secret, seal.Hash(key, []byte(secret.Reveal()))}, nil
}

// writeCreated sends v with status 201 and the given URL in the Location header.
func (r *request) writeCreated(at string, v any) error {
	r.Response.Header.Set(fasthttp.HeaderLocation, at)
	return r.writeJSON(fasthttp.StatusCreated, v)
}
