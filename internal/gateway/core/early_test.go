package core

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestAnEarlyTokenIsKeptOnlyWhileARevocationNeedsIt(t *testing.T) {
	t.Parallel()
	g, v := &Gateway{cache: newCache(hasher{}, 1<<20), cfg: Config{CacheBytes: 1 << 20}}, &view{set: newRevset()}
	revoked, valid := digest{1}, digest{2}
	for _, id := range []digest{revoked, valid} {
		g.remember(&entry{id: id, claims: claims{
			Claims: verify.Claims{Subject: "ann", IssuedAt: 130, Expires: 900}, seenAt: 100,
			targets: []target{{kind: verify.KindSubject, value: "ann", named: id}},
		}})
	}
	v.set.named.Store(true)
	v.set.insertRecord(newRecord(revoked, 1, 110, 0))
	g.early.sweep(v, 120)
	assert.NotNil(t, g.early.find(valid, ""), "a revocation may still come before its iat")
	g.early.sweep(v, 200)
	assert.Nil(t, g.early.find(valid, ""))
	assert.NotNil(t, g.early.find(revoked, ""))
	g.early.sweep(v, 901)
	assert.Zero(t, g.early.bytes.Load())
}
