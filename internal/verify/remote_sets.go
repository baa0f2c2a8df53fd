package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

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
	// urgentCoolDown replaces coolDown in GetKeySetSince.
	urgentCoolDown = time.Second
	// maxFetchedBytes limits the memory of the cached sets. It is enough for about 100,000 sets with one EC key.
	maxFetchedBytes = 128 << 20
	// MaxRemoteSet limits the bytes of one fetched set.
	MaxRemoteSet = 64 << 10
	// maxTenantFetches limits one tenant's concurrent fetches, and maxWaitingFetches the queue of all tenants.
	maxTenantFetches  = 32
	maxWaitingFetches = 256
	// maxFetchWait limits the time that a fetch waits in the queue.
	maxFetchWait = 5 * time.Second
)

// ErrNoSet means that the key set at a URL is currently unavailable.
var ErrNoSet = errors.New("the key set can't be fetched now")

// RemoteSets fetches and caches JWK sets by URL. Concurrent callers share one fetch, and a new set replaces
// the previous one. Each tenant gets a fair share of the fetches and of the cache (ADR 40). It is safe for
// concurrent use.
type RemoteSets struct {
	// Fetch downloads the document at url, up to limit bytes. If nil, every lookup without a Source fails.
	Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)
	Now   func() time.Time
	// Failed, if set, receives the reason why a fetch failed, for logging. Callers get only ErrNoSet.
	Failed func(url string, err error)
	// Skipped, if set, is told once about each key of a fetched set that cannot be used, for logging.
	Skipped func(url string, key SkippedKey)
	// Archive, if set, gets each fetched set, and is asked for one that can be neither fetched nor found in the cache.
	Archive SetArchive

	setup    sync.Once
	sets     fetchcache.Cache[fetchedSet]
	queue    *fairshare.Queue
	archived KeySets
}

// SetArchive keeps key sets for longer than RemoteSets does. It must be safe for concurrent use.
type SetArchive interface {
	// SaveSet receives the document that has just been fetched from source.
	SaveSet(source Source, document []byte)
	// LoadSet returns the last document of source if that may be trusted now, and otherwise nil.
	LoadSet(source Source) []byte
}

// fetchedSet is the cache entry for one URL.
type fetchedSet struct {
	document           []byte  // raw JWKS; nil until a fetch succeeds
	set                *KeySet // nil if the set has no signature key
	fetchedAt, triedAt time.Time
	skips              *SkipReporter // used only by the fetch that is under way
}

// Source is a place from which a tenant gets a key set.
type Source struct {
	Tenant, URL string
	// Fetch downloads the document at url, up to limit bytes.
	Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)
	// Variant tells apart the sources of one URL whose Fetch differs, for example in the CAs that it trusts.
	Variant string
}

func (s Source) cacheKey() fetchcache.Key {
	if s.Variant == "" {
		return fetchcache.Key{Tenant: s.Tenant, URL: s.URL}
	}
	return fetchcache.Key{Tenant: s.Tenant, URL: s.URL + " " + s.Variant}
}

// Download fetches and reads the set exactly as RemoteSets does, but without the cache.
func (s Source) Download(ctx context.Context) (document []byte, set JWKS, err error) {
	document, err = s.Fetch(ctx, s.URL, MaxRemoteSet)
	if err != nil {
		return document, JWKS{}, err
	}
	set, err = ReadJWKS(document)
	return document, set, err
}

// Lacks reports whether the source was asked lately and had no key for kid. It never fetches or waits.
func (r *RemoteSets) Lacks(source Source, kid string) bool {
	s, _, _ := r.sets.Begin(source.cacheKey(), func(fetchedSet, bool) bool { return false })
	recent := !s.triedAt.IsZero() && r.Now().Sub(s.triedAt) < freshKeys
	return recent && (s.set == nil || len(s.set.findCandidates(kid)) == 0)
}

// GetKeySet returns the key set at url. It refetches the set if it is old or lacks kid, at most once per
// cool-down period. It returns ErrNoSet or the context's error on failure.
func (r *RemoteSets) GetKeySet(ctx context.Context, tenant, url, kid string) (*KeySet, error) {
	return r.GetKeySetFrom(ctx, Source{Tenant: tenant, URL: url, Fetch: r.Fetch}, kid)
}

// GetKeySetFrom is GetKeySet for a source with its own Fetch.
func (r *RemoteSets) GetKeySetFrom(ctx context.Context, source Source, kid string) (*KeySet, error) {
	s, err := r.findOrFetch(ctx, source, true, func(s fetchedSet) bool {
		return s.set != nil && len(s.set.findCandidates(kid)) > 0
	})
	if err != nil {
		return nil, err
	}
	if s.set == nil {
		return nil, ErrNoSet
	}
	return s.set, nil
}

// GetKeySetSince returns the key set as the source has published it at since or later, or else ErrNoSet. It is for a
// token that must not be refused because of an outdated copy. It waits so that the source is asked once a second at most.
func (r *RemoteSets) GetKeySetSince(ctx context.Context, source Source, since time.Time) (*KeySet, error) {
	r.setup.Do(r.initialize)
	isCurrent := func(s fetchedSet) bool { return !s.triedAt.Before(since) }
	s, err := r.sets.Get(ctx, source.cacheKey(), isCurrent, func(s fetchedSet) (fetchedSet, error) {
		select {
		case <-ctx.Done():
			return s, ctx.Err()
		case <-time.After(min(urgentCoolDown, urgentCoolDown-r.Now().Sub(s.triedAt))):
			return r.fetchSet(ctx, source, s, true), nil
		}
	})
	if err != nil || s.set == nil || s.fetchedAt.Before(s.triedAt) {
		return nil, ErrNoSet
	}
	return s.set, nil
}

// GetDocument returns the raw JWKS at url. The JWKS need not contain a signature key. holds reports whether a
// cached copy has the key that the caller needs. If it does not, or the copy is old, GetDocument fetches the
// JWKS again, subject to a rate limit.
func (r *RemoteSets) GetDocument(ctx context.Context, tenant, url string, holds func(document []byte) bool) ([]byte, error) {
	return r.GetDocumentFrom(ctx, Source{Tenant: tenant, URL: url, Fetch: r.Fetch}, holds)
}

// GetDocumentFrom is GetDocument for a source with its own Fetch.
func (r *RemoteSets) GetDocumentFrom(ctx context.Context, source Source, holds func(document []byte) bool) ([]byte, error) {
	s, err := r.findOrFetch(ctx, source, false, func(s fetchedSet) bool { return holds(s.document) })
	if err != nil {
		return nil, err
	}
	return s.document, nil
}

// findOrFetch returns the cached JWKS of source. It fetches the set again, within a rate limit, if the set is
// old or the callback `fits` rejects it. `verifies` is true if the caller needs the set to verify
// signatures. A fetched set without a signature key is then reported to the r.Failed callback.
func (r *RemoteSets) findOrFetch(ctx context.Context, source Source, verifies bool, fits func(fetchedSet) bool) (fetchedSet, error) {
	if source.Fetch == nil {
		return fetchedSet{}, ErrNoSet
	}
	r.setup.Do(r.initialize)

	var now time.Time
	isCurrent := func(s fetchedSet) bool {
		now = r.Now()
		coolingDown := !s.triedAt.IsZero() && now.Sub(s.triedAt) < coolDown
		return s.isYounger(freshKeys, now) && fits(s) || coolingDown
	}
	s, err := r.sets.Get(ctx, source.cacheKey(), isCurrent, func(s fetchedSet) (fetchedSet, error) {
		defer func() { now = r.Now() }() // the old set has aged meanwhile
		wait, cancel := context.WithTimeout(ctx, maxFetchWait)
		defer cancel()
		release, err := r.queue.AcquireSlot(wait, source.Tenant, 1)
		if err != nil {
			return s, ErrNoSet // no cool-down begins, so the next caller may try at once
		}
		defer release()
		return r.fetchSet(context.WithoutCancel(ctx), source, s, verifies), nil // others wait for it; Fetch has its own timeout
	})

	if err != nil && !errors.Is(err, ErrNoSet) {
		return fetchedSet{}, fmt.Errorf("wait for a key set: %w", err)
	}
	if !s.isYounger(staleKeys, now) {
		return r.findInArchive(source)
	}
	return s, nil
}

func (r *RemoteSets) initialize() {
	r.sets.Max = maxFetchedBytes
	r.sets.Weigh = func(key fetchcache.Key, s fetchedSet) int { return len(key.URL) + estimateSetBytes(len(s.document)) }
	r.queue = fairshare.New(maxTenantFetches, maxWaitingFetches)
}

func (r *RemoteSets) findInArchive(source Source) (s fetchedSet, err error) {
	if r.Archive != nil {
		s.document = r.Archive.LoadSet(source)
	}
	if s.document == nil {
		return s, ErrNoSet
	}
	s.set, _ = r.archived.ParseCached(s.document) // it may have no signature key
	return s, nil
}

func (s fetchedSet) isYounger(age time.Duration, now time.Time) bool {
	return s.document != nil && now.Sub(s.fetchedAt) < age
}

// fetchSet returns the entry that follows s. It keeps the keys of s if the fetch fails.
func (r *RemoteSets) fetchSet(ctx context.Context, source Source, s fetchedSet, verifies bool) fetchedSet {
	s.triedAt = r.Now()
	s.skips = cmp.Or(s.skips, new(SkipReporter))
	body, parsed, err := source.Download(ctx)
	var set *KeySet
	if err == nil {
		set, err = NewKeySet(parsed.Keys)
	}

	valid := err == nil || errors.Is(err, ErrNoKey)
	if (!valid || err != nil && verifies) && r.Failed != nil {
		r.Failed(source.URL, err)
	}
	if !valid {
		return s
	}

	if r.Skipped != nil {
		for _, key := range s.skips.FindNew(parsed.Skipped) {
			r.Skipped(source.URL, key)
		}
	}
	if r.Archive != nil {
		r.Archive.SaveSet(source, body)
	}

	s.document = body
	s.set = set
	s.fetchedAt = r.Now()
	return s
}
