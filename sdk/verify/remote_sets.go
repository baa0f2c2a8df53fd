package verify

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/l10n"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/net/fetchcache"
)

const (
	// freshKeys is how long a fetched key set is used without refetching. staleKeys is the limit while its
	// server is unreachable, so removed keys are not trusted longer.
	freshKeys = 10 * time.Minute
	staleKeys = time.Hour
	// coolDown is the minimum time between two fetches of one key set.
	coolDown = 30 * time.Second
	// maxFetched limits the number of cached sets, and maxSet limits the bytes of one set.
	maxFetched = 1024
	maxSet     = 64 << 10
	// maxTenantFetches limits one tenant's concurrent fetches, and maxWaitingFetches the queue of all tenants.
	maxTenantFetches  = 32
	maxWaitingFetches = 256
	// maxFetchWait limits the time that a fetch waits in the queue.
	maxFetchWait = 5 * time.Second
)

// ErrNoSet means that the key set at a URL is currently unavailable.
var ErrNoSet = l10n.NewError("the key set can't be fetched now")

// RemoteSets fetches and caches JWK sets by URL. Concurrent callers share one fetch, and a new set replaces
// the previous one. Each tenant gets a fair share of the fetches and of the cache (ADR 50). It is safe for
// concurrent use.
type RemoteSets struct {
	// Fetch downloads the document at url, up to limit bytes. If nil, every lookup fails.
	Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)
	Now   func() time.Time
	// Failed, if set, receives the reason why a fetch failed, for logging. Callers get only ErrNoSet.
	Failed func(url string, err error)
	// Skipped, if set, is told once about each key of a fetched set that cannot be used, for logging.
	Skipped func(url string, key SkippedKey)

	setup sync.Once
	sets  fetchcache.Cache[fetchedSet]
	queue *fairshare.Queue
}

// fetchedSet is the cache entry for one URL.
type fetchedSet struct {
	document           []byte  // raw JWKS; nil until a fetch succeeds
	set                *KeySet // nil if the set has no signature key
	fetchedAt, triedAt time.Time
	skips              *SkipReporter // used only by the fetch that is under way
}

// GetKeySet returns the key set at url. It refetches the set if it is old or lacks kid, at most once per
// cool-down period. It returns ErrNoSet or the context's error on failure.
func (r *RemoteSets) GetKeySet(ctx context.Context, tenant, url, kid string) (*KeySet, error) {
	s, err := r.findOrFetch(ctx, tenant, url, true, func(s fetchedSet) bool {
		return s.set != nil && len(s.set.findCandidates(kid)) > 0
	})
	if err != nil || s.set == nil {
		return nil, cmp.Or(err, ErrNoSet)
	}
	return s.set, nil
}

// GetDocument returns the raw JWKS at url. The JWKS need not contain a signature key. holds reports whether a
// cached copy has the key that the caller needs. If it does not, or the copy is old, GetDocument fetches the
// JWKS again, subject to a rate limit.
func (r *RemoteSets) GetDocument(ctx context.Context, tenant, url string, holds func(document []byte) bool) ([]byte, error) {
	s, err := r.findOrFetch(ctx, tenant, url, false, func(s fetchedSet) bool { return holds(s.document) })
	if err != nil {
		return nil, err
	}
	return s.document, nil
}

// findOrFetch returns the cached JWKS for url. It fetches the set again, within a rate limit, if the set is
// old or the callback `fits` rejects it. `verifies` is true if the caller needs the set to verify
// signatures. A fetched set without a signature key is then reported to the r.Failed callback.
func (r *RemoteSets) findOrFetch(ctx context.Context, tenant, url string, verifies bool, fits func(fetchedSet) bool) (fetchedSet, error) {
	if r.Fetch == nil {
		return fetchedSet{}, ErrNoSet
	}
	r.setup.Do(func() {
		r.sets.MaxEntries = maxFetched
		r.queue = fairshare.New(maxTenantFetches, maxWaitingFetches)
	})
	var now time.Time
	isCurrent := func(s fetchedSet) bool {
		now = r.Now()
		isCoolingDown := !s.triedAt.IsZero() && now.Sub(s.triedAt) < coolDown
		return s.isYounger(freshKeys, now) && fits(s) || isCoolingDown
	}
	s, err := r.sets.Get(ctx, fetchcache.Key{Tenant: tenant, URL: url}, isCurrent, func(s fetchedSet) (fetchedSet, error) {
		defer func() { now = r.Now() }() // the old set has aged meanwhile
		wait, cancel := context.WithTimeout(ctx, maxFetchWait)
		defer cancel()
		release, err := r.queue.AcquireSlot(wait, tenant, 1)
		if err != nil {
			return s, ErrNoSet // no cool-down begins, so the next caller may try at once
		}
		defer release()
		return r.fetchSet(context.WithoutCancel(ctx), url, s, verifies), nil // others wait for it; Fetch has its own timeout
	})
	if err != nil && !errors.Is(err, ErrNoSet) {
		return fetchedSet{}, l10n.Errorf("wait for a key set: %w", err)
	}
	if !s.isYounger(staleKeys, now) {
		return fetchedSet{}, ErrNoSet
	}
	return s, nil
}

func (s fetchedSet) isYounger(age time.Duration, now time.Time) bool {
	return s.document != nil && now.Sub(s.fetchedAt) < age
}

// fetchSet returns the entry that follows s. It keeps the keys of s if the fetch fails.
func (r *RemoteSets) fetchSet(ctx context.Context, url string, s fetchedSet, verifies bool) fetchedSet {
	s.triedAt = r.Now()
	s.skips = cmp.Or(s.skips, new(SkipReporter))
	body, err := r.Fetch(ctx, url, maxSet)
	var parsed JWKS
	if err == nil {
		parsed, err = ReadJWKS(body)
	}
	var set *KeySet
	if err == nil {
		set, err = NewKeySet(parsed.Keys)
	}
	isValid := err == nil || errors.Is(err, ErrNoKey)
	hasFailed := !isValid || err != nil && verifies
	if hasFailed && r.Failed != nil {
		r.Failed(url, err)
	}
	if !isValid {
		return s
	}
	if r.Skipped != nil {
		for _, key := range s.skips.FindNew(parsed.Skipped) {
			r.Skipped(url, key)
		}
	}
	s.document, s.set, s.fetchedAt = body, set, r.Now()
	return s
}
