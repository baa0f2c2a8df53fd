package access

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxKey is the maximum length of an Idempotency-Key in bytes. No minimum is needed: a key is valid for only
// one caller, and secrets derived from it also depend on a secret cluster key.
const maxKey = 255

// WithIdempotencyKey returns a context that attaches the request's Idempotency-Key, if any, to proposed
// commands. The key is scoped to tenant, caller, method and path. The state machine rejects reuse with a
// different body.
func WithIdempotencyKey(
	ctx context.Context, c *fasthttp.RequestCtx, v *state.View, tenant string, caller *Caller,
) (context.Context, error) {
	const name = "Idempotency-Key"
	if len(c.Request.Header.PeekAll(name)) == 0 {
		return ctx, nil
	}
	value := string(c.Request.Header.Peek(name))
	visible := strings.Trim(value, "!\"#$%&'()*+,-./0123456789:;<=>?@ABCDEFGHIJKLMNOPQRSTUVWXYZ[\\]^_`abcdefghijklmnopqrstuvwxyz{|}~") == ""
	if value == "" || len(value) > maxKey || !visible {
		return ctx, InvalidField(name, "must have 1 to 255 visible ASCII characters; a random UUID is recommended")
	}
	path, _, _ := strings.Cut(string(c.Request.Header.RequestURI()), "?")
	t := v.Tenant(tenant)
	// A later tenant of this name starts afresh. So does a restore, which forgets answers but not that their secrets were revoked.
	since := fmt.Sprint(t.GetCreatedAt(), " ", v.Epoch())
	key := HashParts(tenant, since, caller.ID, string(c.Request.Header.Method()), path, value)
	body := HashParts(string(c.PostBody()))
	return command.WithKey(ctx, command.Key(key[:16]), [8]byte(body[:8])), nil
}

// HashParts returns the SHA-256 of the parts. Each is prefixed with its length, so the boundaries are
// unambiguous.
func HashParts(parts ...string) [32]byte {
	h := sha256.New()
	for _, p := range parts {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(p)))
		h.Write(size[:])
		h.Write([]byte(p))
	}
	return [32]byte(h.Sum(nil))
}

// WithKeyPerKind wraps propose so that each kind of Raft command gets its own idempotency key, derived from
// the key in the context. Otherwise, if an HTTP request proposes two commands, the second would be treated as
// a retry of the first.
func WithKeyPerKind(propose command.Propose) command.Propose {
	return func(ctx context.Context, c command.Command) (command.Result, error) {
		if idem, ok := command.KeyFrom(ctx); ok {
			var kind [2]byte
			binary.BigEndian.PutUint16(kind[:], uint16(c.Kind()))
			own := HashParts(string(idem.Key[:]), string(kind[:]))
			ctx = command.WithKey(ctx, command.Key(own[:16]), idem.Body)
		}
		return propose(ctx, c)
	}
}
