package verify

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/l10n"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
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

	mu      sync.Mutex
	fetched map[setKey]*fetchedSet
	queue   *fairshare.Queue
}

// setKey identifies a cache entry. Tenants share no entries, so they never wait for each other's fetches.
type setKey struct{ tenant, url string }

// fetchedSet is the cache entry for one URL. RemoteSets.mu guards its fields.
type fetchedSet struct {
	document         []byte  // raw JWKS; nil until a fetch succeeds
	set              *KeySet // nil if the set has no signature key
	fetchedAt, tried time.Time
	busy             chan struct{} // closed when the fetch that is under way has ended
	skips            *SkipReporter // used only by the fetch that is under way
}

// GetKeySet returns the key set at url. It refetches the set if it is old or lacks kid, at most once per
// cool-down period. It returns ErrNoSet or the context's error on failure.
func (r *RemoteSets) GetKeySet(ctx context.Context, tenant, url, kid string) (*KeySet, error) {
	s, err := r.findOrFetch(ctx, tenant, url, true, func(s *fetchedSet) bool {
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
	s, err := r.findOrFetch(ctx, tenant, url, false, func(s *fetchedSet) bool { return holds(s.document) })
	if err != nil {
		return nil, err
	}
	return s.document, nil
}

// findOrFetch returns the cached JWKS for url. It fetches the set again, within a rate limit, if the set is
// old or the callback `satisfies` rejects it. `verifies` is true if the caller needs the set to verify
// signatures. A fetched set without a signature key is then reported to the r.Failed callback.
func (r *RemoteSets) findOrFetch(ctx context.Context, tenant, url string, verifies bool, satisfies func(*fetchedSet) bool) (fetchedSet, error) {
	if r.Fetch == nil {
		return fetchedSet{}, ErrNoSet
	}
	for {
		r.mu.Lock()
		s := r.entryFor(setKey{tenant, url})
		if usable, decided := s.checkCache(satisfies, r.Now()); decided {
			found := *s
			r.mu.Unlock()
			if !usable {
				return fetchedSet{}, ErrNoSet
			}
			return found, nil
		}
		if busy := s.busy; busy != nil {
			r.mu.Unlock()
			select {
			case <-busy:
				continue
			case <-ctx.Done():
				return fetchedSet{}, l10n.Errorf("wait for a key set: %w", ctx.Err())
			}
		}
		s.busy = make(chan struct{})
		r.mu.Unlock()
		wait, cancel := context.WithTimeout(ctx, maxFetchWait)
		release, err := r.queue.AcquireSlot(wait, tenant, 1)
		cancel()
		if err != nil {
			return r.abandonFetch(s)
		}
		r.fetchSet(context.WithoutCancel(ctx), url, s, verifies) // other callers wait for this fetch; Fetch has its own timeout
		release()
	}
}

// checkCache reports whether the cached JWKS is recent enough to use (usable) and whether to skip fetching it
// (decided). The fetch is skipped if one was just tried, or if the JWKS is fresh and satisfies(s) is true.
func (s *fetchedSet) checkCache(satisfies func(*fetchedSet) bool, now time.Time) (usable, decided bool) {
	age := now.Sub(s.fetchedAt)
	usable = s.document != nil && age < staleKeys
	if usable && age < freshKeys && satisfies(s) {
		return true, true
	}
	return usable, s.busy == nil && !s.tried.IsZero() && now.Sub(s.tried) < coolDown
}

// entryFor returns the cache entry for key, creating it if needed. The caller must hold r.mu.
func (r *RemoteSets) entryFor(key setKey) *fetchedSet {
	if s := r.fetched[key]; s != nil {
		return s
	}
	if r.fetched == nil {
		r.fetched = make(map[setKey]*fetchedSet)
		r.queue = fairshare.New(maxTenantFetches, maxWaitingFetches)
	}
	if len(r.fetched) >= maxFetched {
		r.evictEntry()
	}
	s := &fetchedSet{skips: new(SkipReporter)}
	r.fetched[key] = s
	return s
}

// evictEntry removes an idle entry of the tenant that has the most idle entries.
func (r *RemoteSets) evictEntry() {
	counts := make(map[string]int)
	var victim setKey
	for key, s := range r.fetched {
		if s.busy != nil {
			continue
		}
		counts[key.tenant]++
		if counts[key.tenant] >= counts[victim.tenant] {
			victim = key
		}
	}
	delete(r.fetched, victim)
}

// abandonFetch cancels a JWKS download that could not start because too many were running. The next caller
// may try again at once. It returns the cached JWKS if that is still usable.
func (r *RemoteSets) abandonFetch(s *fetchedSet) (fetchedSet, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(s.busy)
	s.busy = nil
	if s.document == nil || r.Now().Sub(s.fetchedAt) >= staleKeys {
		return fetchedSet{}, ErrNoSet
	}
	return *s, nil
}

func (r *RemoteSets) fetchSet(ctx context.Context, url string, s *fetchedSet, verifies bool) {
	started := r.Now()
	body, err := r.Fetch(ctx, url, maxSet)
	var parsed JWKS
	if err == nil {
		parsed, err = ReadJWKS(body)
	}
	var set *KeySet
	if err == nil {
		set, err = NewKeySet(parsed.Keys)
	}
	sound := err == nil || errors.Is(err, ErrNoKey)
	if err != nil && (verifies || !sound) && r.Failed != nil {
		r.Failed(url, err)
	}
	if sound && r.Skipped != nil {
		for _, key := range s.skips.FindNew(parsed.Skipped) {
			r.Skipped(url, key)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.tried = started
	if sound {
		s.document = body
		s.set = set
		s.fetchedAt = r.Now()
	}
	close(s.busy)
	s.busy = nil
}
