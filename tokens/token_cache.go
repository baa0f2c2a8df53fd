package tokens

import (
	"crypto/rand"
	"time"
	"unsafe"

	"github.com/minio/highwayhash"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/bounded"
)

const (
	// maxVerifiedBytes limits the memory of the verified token cache. It is enough for about 50,000 tokens.
	maxVerifiedBytes = 64 << 20
	// verifiedOverhead is about how many bytes an entry takes beside the text of its claims.
	verifiedOverhead = 900
)

// tokenCache caches this cluster's verified tokens, to avoid repeated signature checks and storage reads.
// Each use still checks for revocations, key changes and restores from a backup. It is safe for concurrent use.
type tokenCache struct {
	key seal.Key // random per process, so attackers cannot force collisions
	bounded.Map[digest, *cacheEntry]
}

// digest is the cache key of a token: its HighwayHash-256 under a private random key. For a JWT, this is
// eight times as fast as SHA-256.
type digest [highwayhash.Size]byte

func newTokenCache() *tokenCache {
	c := new(tokenCache)
	c.Max = maxVerifiedBytes
	c.Weigh = func(_ digest, g *cacheEntry) int { return verifiedOverhead + g.size + len(g.token.login.custom) }
	c.Lifetime = func(g *cacheEntry) time.Duration { return keepFor(g.left) }
	rand.Read(c.key[:]) // never fails (crypto/rand)
	return c
}

func (c *tokenCache) digestOf(token string) digest {
	return highwayhash.Sum(unsafe.Slice(unsafe.StringData(token), len(token)), c.key[:]) // it only reads
}

// cacheEntry is an immutable record of a verified token. A JWT's entry becomes outdated when the signing keys
// change. An opaque token's entry becomes outdated when the cluster is restored from a backup.
type cacheEntry struct {
	set   *keySet
	epoch uint64
	since int64 // when an opaque token's tenant was created
	token ownToken
	size  int   // bytes of the encoded claims
	left  int64 // seconds from the verification until the token expires
}

// keepFor returns how long a cache keeps a token that is of use for so many seconds. The margin lets the cluster's
// time decide on its end, and the limit prevents an overflow.
func keepFor(seconds int64) time.Duration {
	const year = 365 * 24 * 3600
	return time.Duration(min(seconds, year))*time.Second + time.Minute
}
