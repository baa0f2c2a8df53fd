package keymanagers

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/verify"
)

// knownShare is the share of a key manager's calls that only tokens which have passed before can use. No tenant has this name.
const knownShare = "known tokens"

// shareKey is the context key of the share that a call uses in place of its tenant's.
type shareKey struct{}

// tokenMemory holds what key managers last said of the tokens that gateways asked about. Refusals have a map of their own, so
// that junk cannot evict a token that has passed.
type tokenMemory struct {
	passed  bounded.Map[askedToken, struct{}]
	refused bounded.Map[askedToken, inactiveToken]
}

type askedToken struct {
	manager uint64
	hash    [sha256.Size]byte
}

type inactiveToken struct {
	settings state.Version // of the key manager
	at       time.Time
	err      error // nil, or why an active token is refused
}

// IntrospectForGateway is IntrospectToken for a token that anybody may have made up. It repeats a refusal for wire.RefusalTTL
// without a call. A token that was active before does not wait behind unknown ones; hasPassed says that the gateway knows it so.
func (r *Registry) IntrospectForGateway(
	ctx context.Context, v *state.View, m *state.KeyManager, token string, hasPassed bool,
) (claims *verify.Claims, active bool, err error) {
	key, settings := askedToken{m.GetId(), sha256.Sum256([]byte(token))}, v.VersionOf(m.GetGeneration())
	if last, ok := r.tokens.refused.Load(key); ok && last.settings == settings && time.Since(last.at) < wire.RefusalTTL {
		return nil, false, last.err
	}
	if _, ok := r.tokens.passed.Load(key); ok || hasPassed {
		ctx = context.WithValue(ctx, shareKey{}, knownShare)
	}
	claims, active, err = r.IntrospectToken(ctx, v, m, token)
	switch {
	case active:
		r.tokens.passed.Store(key, struct{}{})
	case err == nil, IsRefusal(err):
		r.tokens.passed.Delete(key)
		r.tokens.refused.Store(key, inactiveToken{settings, time.Now(), err})
	}
	return claims, active, err
}
