package core

import (
	"sync"
	"sync/atomic"
)

// earlyTokens holds the other issuers' tokens that arrived before their iat. Only the time at which such a token was first seen
// shows that it is older than a revocation, so that must outlast its place in the cache.
type earlyTokens struct {
	entries sync.Map // from earlyKey to *entry
	bytes   atomic.Int64
}

type earlyKey struct {
	id     digest
	tenant string
}

// find returns the first entry of a token, or nil.
func (t *earlyTokens) find(id digest, tenant string) *entry {
	found, _ := t.entries.Load(earlyKey{id, tenant})
	e, _ := found.(*entry)
	return e
}

// remember puts e in the cache, and among the earlyTokens if it is one. These may take as much memory as the cache.
func (g *Gateway) remember(e *entry) {
	g.cache.put(e)
	early := e.claims.seenAt != 0 && e.claims.seenAt < e.claims.IssuedAt
	if !early || g.early.bytes.Load() >= g.cfg.CacheBytes {
		return
	}
	if _, isKnown := g.early.entries.LoadOrStore(earlyKey{e.id, e.tenant}, e); !isKnown {
		g.early.bytes.Add(e.size())
	}
}

// sweep forgets the tokens that have expired by a time in Unix seconds, and those that no revocation has met before their iat.
// v must have all revocations up to that time.
func (t *earlyTokens) sweep(v *view, until int64) {
	for key, value := range t.entries.Range {
		e := value.(*entry)
		end := e.claims.Expires
		if e.identity.Opaque { // its server may not have said when it expires
			end = max(end, e.claims.IssuedAt+e.claims.verifier.lifetime.Max)
		}
		if end < until || e.claims.IssuedAt < until && !v.set.isRevoked(e) {
			t.entries.Delete(key)
			t.bytes.Add(-e.size())
		}
	}
}
