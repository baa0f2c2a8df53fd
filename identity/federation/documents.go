package federation

import (
	"context"
	"time"

	"github.com/keyraft/keyraft/internal/net/fetchcache"
)

// Cache timing for provider metadata: how long it is fresh, how long it may be used while fetching fails, and
// the minimum interval between fetches.
const (
	freshDocument = 10 * time.Minute
	staleDocument = 24 * time.Hour
	retryDocument = 15 * time.Second
	againDocument = 30 * time.Second // maximum age after the cached keys failed to verify a message
	maxDocuments  = 2048
)

// documentCache caches provider metadata and discovery documents by URL. It is safe for concurrent use.
type documentCache[T any] struct {
	now   func() time.Time
	byURL fetchcache.Cache[document[T]]
}

type document[T any] struct {
	data               T
	fetchedAt, triedAt time.Time
	err                error // of the last try
}

// get returns the cached document for a cacheKey, and calls fetch if it is missing or older than maxAge. Concurrent
// callers share one fetch.
func (c *documentCache[T]) get(ctx context.Context, key string, maxAge time.Duration, fetch func() (T, error)) (T, error) {
	var none T
	isYounger := func(d document[T], age time.Duration) bool {
		return !d.fetchedAt.IsZero() && c.now().Sub(d.fetchedAt) < age
	}
	isCurrent := func(d document[T]) bool { return isYounger(d, maxAge) || c.now().Sub(d.triedAt) < retryDocument }

	d, err := c.byURL.Get(ctx, fetchcache.Key{URL: key}, isCurrent, func(d document[T]) (document[T], error) {
		var data T
		d.triedAt = c.now()
		if data, d.err = fetch(); d.err == nil {
			d.data = data
			d.fetchedAt = d.triedAt
		}
		return d, nil // a failure is cached too
	})
	if err != nil {
		return none, err
	}

	if d.err != nil && !isYounger(d, staleDocument) {
		return none, d.err
	}
	return d.data, nil
}
