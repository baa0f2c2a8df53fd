package core

import (
	"math/bits"
	"sync/atomic"
	"unsafe"

	"github.com/keyraft/keyraft/internal/match"
)

// cache holds verified tokens, up to a byte limit. Lookups use a hash and then compare the whole token. It is
// lock-free: concurrent writes may lose an entry, and that token is then simply verified again.
type cache struct {
	hash    hasher
	buckets []bucket
	limit   int64
	bytes   atomic.Int64
	entries atomic.Int64
	hand    atomic.Uint64
}

const ways = 8

// bucket is a group of token cache slots, sized to fit in one CPU cache line.
type bucket [ways]atomic.Pointer[entry]

// entry is a cached, verified token. All non-atomic fields are immutable.
type entry struct {
	id           digest
	token        string
	tenant       string // the tenant that the token was validated for
	identity     Identity
	claims       claims
	caller       match.Caller
	until        int64         // expiry of a cached introspection result; 0: only exp applies
	gen          atomic.Uint64 // generation of the view that it was last checked against
	used         atomic.Bool
	hasFitNames  atomic.Bool  // CheckNames has passed
	idleSweeps   atomic.Int32 // sweeps in a row that found it unused
	admission    atomic.Pointer[admission]
	finalRefusal atomic.Pointer[Refusal] // set once the token is permanently rejected
}

// Memory estimates for the token cache, in bytes. typicalEntry is the size of the entry for a 450-byte token.
// It determines the cache's number of buckets.
const (
	entryOverhead = 1536 // the entry itself, measured, and its slot
	typicalEntry  = entryOverhead + 2*450
)

func newCache(hash hasher, limit int64) *cache {
	n := uint64(limit/typicalEntry/ways) + 1
	return &cache{hash: hash, buckets: make([]bucket, 1<<bits.Len64(n)), limit: limit}
}

// size estimates the entry's memory use in bytes: the token, its claims and a fixed overhead.
func (e *entry) size() int64 {
	size := entryOverhead + 2*len(e.token)
	if e.identity.Opaque {
		size += len(e.identity.payload)
	}
	if cap(e.claims.targets) > maxTargets {
		size += cap(e.claims.targets) * int(unsafe.Sizeof(target{}))
	}
	return int64(size)
}

func (c *cache) bucketFor(id digest) *bucket { return &c.buckets[id[0]&uint64(len(c.buckets)-1)] }

func (c *cache) findEntry(id digest, token string) *entry {
	b := c.bucketFor(id)
	for i := range b {
		if e := b[i].Load(); e != nil && e.id == id && e.token == token {
			if !e.used.Load() {
				e.used.Store(true)
			}
			return e
		}
	}
	return nil
}

// put adds e to the cache, then evicts entries until the cache is within its byte limit.
func (c *cache) put(e *entry) {
	if e.size() > c.limit/16 {
		return // one token must not push out all others
	}
	b := c.bucketFor(e.id)
	at := b.chooseSlot(e)
	old := b[at].Load()
	if !b[at].CompareAndSwap(old, e) {
		return
	}
	c.count(old, e)
	for n := 0; c.bytes.Load() > c.limit && n < len(c.buckets); n++ {
		c.evictNext()
	}
}

// chooseSlot returns the slot for e. It prefers the slot of the same token, then an empty slot, then a slot
// that was not used recently.
func (b *bucket) chooseSlot(e *entry) int {
	first := int(e.id[1] % ways)
	empty, idle := -1, -1
	for n := range ways {
		i := (first + n) % ways
		switch old := b[i].Load(); {
		case old == nil:
			empty = i
		case old.id == e.id && old.token == e.token:
			return i
		case idle < 0 && !old.used.Load():
			idle = i
		}
	}
	if empty >= 0 {
		return empty
	}
	if idle >= 0 {
		return idle
	}
	for i := range b {
		if old := b[i].Load(); old != nil {
			old.used.Store(false)
		}
	}
	return first
}

func (c *cache) count(old, now *entry) {
	if old != nil {
		c.bytes.Add(-old.size())
		c.entries.Add(-1)
	}
	if now != nil {
		c.bytes.Add(now.size())
		c.entries.Add(1)
	}
}

// evictNext runs the CLOCK algorithm on the next bucket. It evicts unused entries and clears the used flag of
// the rest.
func (c *cache) evictNext() {
	b := &c.buckets[c.hand.Add(1)&uint64(len(c.buckets)-1)]
	for i := range b {
		e := b[i].Load()
		if e == nil || e.used.Swap(false) {
			continue
		}
		if b[i].CompareAndSwap(e, nil) {
			c.count(e, nil)
		}
	}
}

func (c *cache) removeEntry(e *entry) {
	b := c.bucketFor(e.id)
	for i := range b {
		if b[i].CompareAndSwap(e, nil) {
			c.count(e, nil)
			return
		}
	}
}

// maxIdleSweeps is the number of sweeps, one a minute, after which an unused token leaves the cache.
const maxIdleSweeps = 5

// sweep removes the tokens that nobody presents any more. Otherwise even a quiet gateway would fill the cache
// up to its limit, mostly with expired tokens.
func (c *cache) sweep() {
	for i := range c.buckets {
		for way := range ways {
			switch e := c.buckets[i][way].Load(); {
			case e == nil:
			case e.used.Swap(false):
				e.idleSweeps.Store(0)
			case e.idleSweeps.Add(1) >= maxIdleSweeps:
				c.removeEntry(e)
			}
		}
	}
}
