// Package fetchcache keeps in memory what was fetched from other servers, such as key sets and metadata.
//
// It runs at most one fetch for each entry at a time, and shares its room fairly among tenants (ADR 40). Its
// users decide when an entry is too old and how often a server may be asked, because their protocols differ
// in that. The gateway SDK links this package, so it imports only the standard library.
package fetchcache

import (
	"context"
	"sync"
)

// Key identifies an entry. Tenants share no entries, so they never wait for each other's fetches.
type Key struct{ Tenant, URL string }

// Cache maps keys to fetched values. A missing entry reads as the zero V. The zero Cache is empty and has no
// limit. It is safe for concurrent use.
type Cache[V any] struct {
	// Max limits the total weight of the entries, unless it is 0. Set it and Weigh before the first use.
	Max int
	// Weigh returns the positive weight of an entry, such as its bytes. If it is nil, each entry weighs 1.
	Weigh func(Key, V) int

	mu      sync.Mutex
	shares  map[string]share[V] // by tenant
	weight  int
	flights map[Key]*Flight[V]
	stores  uint64 // counts the stored values, to order them by age
}

// share holds the entries of one tenant.
type share[V any] struct {
	entries map[string]entry[V] // by URL
	weight  int
}

type entry[V any] struct {
	value  V
	weight int
	serial uint64
}

// Flight is a running fetch. Value and Err may be read once Done is closed.
type Flight[V any] struct {
	Done  chan struct{}
	Value V
	Err   error
}

// Get returns the cached value if isCurrent accepts it. Otherwise it passes the value to fetch and stores the
// result. If another caller is fetching, Get waits for it and starts over. If fetch fails, or ctx ends during
// the wait, Get returns the cached value with the error. isCurrent runs under the cache's lock.
func (c *Cache[V]) Get(ctx context.Context, key Key, isCurrent func(V) bool, fetch func(old V) (V, error)) (value V, err error) {
	for {
		old, flight, isOwner := c.Begin(key, func(old V, _ bool) bool { return !isCurrent(old) })
		if flight == nil {
			return old, nil
		}
		if value = old; isOwner {
			break
		}
		select {
		case <-flight.Done:
		case <-ctx.Done():
			return old, ctx.Err()
		}
	}
	defer func() { c.Finish(key, value, err) }() // even after a panic, or the others would wait for ever
	next, err := fetch(value)
	if err != nil {
		return value, err
	}
	return next, nil
}

// Begin returns the cached value and, if wantsFetch says so, a Flight: the running one, or else a new one,
// which the caller owns and must end with Finish. wantsFetch runs under the cache's lock.
func (c *Cache[V]) Begin(key Key, wantsFetch func(old V, isRunning bool) bool) (old V, flight *Flight[V], isOwner bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old = c.shares[key.Tenant].entries[key.URL].value
	flight, isRunning := c.flights[key]
	if !wantsFetch(old, isRunning) {
		return old, nil, false
	}
	if c.flights == nil {
		c.shares = map[string]share[V]{}
		c.flights = map[Key]*Flight[V]{}
	}
	if !isRunning {
		flight = &Flight[V]{Done: make(chan struct{})}
		c.flights[key] = flight
	}
	return old, flight, !isRunning
}

// Finish ends the Flight for key with its result, and stores value if err is nil.
func (c *Cache[V]) Finish(key Key, value V, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.store(key, value)
	}
	flight := c.flights[key]
	delete(c.flights, key)
	flight.Value = value
	flight.Err = err
	close(flight.Done)
}

// Delete removes the entry for key.
func (c *Cache[V]) Delete(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
}

// Sweep removes the entries that keep rejects. keep may change the value, and runs under the cache's lock.
func (c *Cache[V]) Sweep(keep func(Key, *V) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for tenant, s := range c.shares {
		for url, e := range s.entries {
			if key := (Key{tenant, url}); keep(key, &e.value) {
				s.entries[url] = e
			} else {
				c.remove(key)
			}
		}
	}
}

// store makes room for value and stores it. The caller must hold c.mu, as for remove and evict.
func (c *Cache[V]) store(key Key, value V) {
	weight := 1
	if c.Weigh != nil {
		weight = c.Weigh(key, value)
	}
	c.remove(key)
	for c.Max > 0 && c.weight > 0 && c.weight+weight > c.Max {
		c.evict()
	}
	s := c.shares[key.Tenant]
	if s.entries == nil {
		s.entries = map[string]entry[V]{}
	}
	c.stores++
	s.entries[key.URL] = entry[V]{value, weight, c.stores}
	s.weight += weight
	c.weight += weight
	c.shares[key.Tenant] = s
}

func (c *Cache[V]) remove(key Key) {
	s := c.shares[key.Tenant]
	weight := s.entries[key.URL].weight
	delete(s.entries, key.URL)
	s.weight -= weight
	c.weight -= weight
	if len(s.entries) == 0 {
		delete(c.shares, key.Tenant)
	} else {
		c.shares[key.Tenant] = s
	}
}

// evict removes the older of two random entries of the tenant that takes the most room. If it always took the
// oldest, URLs that are asked for in turns would all miss as soon as there is one too many.
func (c *Cache[V]) evict() {
	var victim Key
	var largest share[V]
	for tenant, s := range c.shares {
		if s.weight > largest.weight {
			victim.Tenant, largest = tenant, s
		}
	}
	oldest, seen := c.stores, 0
	for url, e := range largest.entries {
		if e.serial <= oldest {
			victim.URL, oldest = url, e.serial
		}
		if seen++; seen == 2 {
			break
		}
	}
	c.remove(victim)
}
