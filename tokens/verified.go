package tokens

import (
	"crypto/rand"
	"encoding/binary"
	"sync/atomic"
	"unsafe"

	"github.com/minio/highwayhash"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// tokenCacheSlots is the capacity of the verified token cache. Each entry takes about 1 KiB.
const tokenCacheSlots = 8192

// tokenCache caches this cluster's verified tokens, to avoid repeated signature checks and storage reads.
// Each use still checks for revocations, key changes and restores from a backup. It is lock-free and safe for
// concurrent use; an entry lost in a race is simply verified again.
type tokenCache struct {
	key   seal.Key // random per process, so attackers cannot force collisions
	slots [tokenCacheSlots / 2]cacheBucket
}

// digest is the cache key of a token: its HighwayHash-256 under a private random key. For a JWT, this is
// eight times as fast as SHA-256.
type digest [highwayhash.Size]byte

func newTokenCache() *tokenCache {
	c := new(tokenCache)
	rand.Read(c.key[:]) // never fails (crypto/rand)
	return c
}

func (c *tokenCache) digestOf(token string) digest {
	return highwayhash.Sum(unsafe.Slice(unsafe.StringData(token), len(token)), c.key[:]) // it only reads
}

// cacheBucket holds the two newest tokens that hash to the same cache position, so that two colliding tokens
// do not keep evicting each other.
type cacheBucket [2]atomic.Pointer[cacheEntry]

// cacheEntry is an immutable record of a verified token. A JWT's entry becomes outdated when the signing keys
// change. An opaque token's entry becomes outdated when the cluster is restored from a backup.
type cacheEntry struct {
	digest digest
	set    *keySet
	epoch  uint64
	token  ownToken
}

func (c *tokenCache) bucketFor(d *digest) *cacheBucket {
	return &c.slots[binary.LittleEndian.Uint64(d[:])%uint64(len(c.slots))]
}

// findEntry returns the cached token with this digest, or nil.
func (c *tokenCache) findEntry(d *digest) *cacheEntry {
	p := c.bucketFor(d)
	for i := range p {
		if g := p[i].Load(); g != nil && g.digest == *d {
			return g
		}
	}
	return nil
}

func (c *tokenCache) storeEntry(g *cacheEntry) {
	p := c.bucketFor(&g.digest)
	if previous := p[0].Swap(g); previous != nil && previous.digest != g.digest {
		p[1].Store(previous)
	}
}
