package verify

import (
	"errors"
	"fmt"
	"sync"
)

// Errors returned by the DPoP replay cache.
var (
	ErrReplayed = fmt.Errorf("%w: it was used before; make a new one for each request", ErrProof)
	// ErrFull means that the replay cache is full. The sender may retry with the same proof.
	ErrFull = errors.New("the DPoP replay cache is full; try again shortly")
)

const (
	// DefaultReplays is the default capacity of the replay cache. It takes about 64 MiB and sustains 8,700
	// proofs per second.
	DefaultReplays = 1 << 20
	// sweepAtOnce limits the expired entries that one MarkUsed call removes.
	sweepAtOnce = 64
)

// ReplayCache stores used DPoP proofs until they expire. When full, it rejects new proofs instead of
// evicting. It also rejects any proof that expires no later than one already removed, so setting the system
// clock back allows no replay. It is safe for concurrent use.
type ReplayCache struct {
	limit int

	mu       sync.Mutex
	seen     map[ProofID]struct{}
	expiring map[int64][]ProofID // by expiry second
	next     int64               // earliest expiry second that may still have entries
	swept    int64               // latest expiry second from which an entry was removed
}

// NewReplayCache returns a cache for up to limit proofs. A limit of 0 means DefaultReplays.
func NewReplayCache(limit int) *ReplayCache {
	if limit <= 0 {
		limit = DefaultReplays
	}
	return &ReplayCache{limit: limit, seen: make(map[ProofID]struct{}), expiring: make(map[int64][]ProofID)}
}

// MarkUsed records a proof until the given time. It returns ErrReplayed on a second use and ErrFull if the
// cache is full. Times are Unix seconds.
func (r *ReplayCache) MarkUsed(id ProofID, until, now int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removeExpired(now)
	if _, isReplay := r.seen[id]; isReplay || until <= r.swept {
		return ErrReplayed
	}
	if len(r.seen) >= r.limit {
		return ErrFull
	}
	if len(r.seen) == 0 || until < r.next {
		r.next = until
	}
	r.seen[id] = struct{}{}
	r.expiring[until] = append(r.expiring[until], id)
	return nil
}

// Len returns the number of cached proofs.
func (r *ReplayCache) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.seen)
}

func (r *ReplayCache) removeExpired(now int64) {
	for left := sweepAtOnce; len(r.seen) > 0 && r.next < now; r.next++ {
		ids := r.expiring[r.next]
		n := min(left, len(ids))
		for _, id := range ids[:n] {
			delete(r.seen, id)
		}
		if left -= n; n > 0 {
			r.swept = max(r.swept, r.next)
		}
		if n < len(ids) {
			r.expiring[r.next] = ids[n:]
			return
		}
		delete(r.expiring, r.next)
	}
}
