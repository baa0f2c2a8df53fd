// Package fetchcache keeps in memory what was fetched from other servers, such as key sets and metadata.
//
// It runs at most one fetch for each entry at a time, and shares its room fairly among tenants (ADR 50). Its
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
	// MaxEntries limits the number of entries, unless it is 0. Set it before the first use.
	MaxEntries int

	mu      sync.Mutex
	entries map[Key]entry[V]
	flights map[Key]*Flight[V]
	stores  uint64 // counts the stored values, to order them by age
}

type entry[V any] struct {
	value  V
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
	old = c.entries[key].value
	flight, isRunning := c.flights[key]
	if !wantsFetch(old, isRunning) {
		return old, nil, false
	}
	if c.flights == nil {
		c.entries, c.flights = map[Key]entry[V]{}, map[Key]*Flight[V]{}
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
		if _, ok := c.entries[key]; !ok && c.MaxEntries > 0 && len(c.entries) >= c.MaxEntries {
			c.evict()
		}
		c.stores++
		c.entries[key] = entry[V]{value, c.stores}
	}
	flight := c.flights[key]
	delete(c.flights, key)
	flight.Value, flight.Err = value, err
	close(flight.Done)
}

// Delete removes the entry for key.
func (c *Cache[V]) Delete(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.entries, key)
}

// Sweep removes the entries that keep rejects. keep may change the value, and runs under the cache's lock.
func (c *Cache[V]) Sweep(keep func(Key, *V) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.entries {
		if keep(key, &e.value) {
			c.entries[key] = e
		} else {
			delete(c.entries, key)
		}
	}
}

// evict removes the oldest entry of the tenant that has the most entries. The caller must hold c.mu.
func (c *Cache[V]) evict() {
	counts, largest := map[string]int{}, ""
	for key := range c.entries {
		if counts[key.Tenant]++; counts[key.Tenant] > counts[largest] {
			largest = key.Tenant
		}
	}
	victim, oldest := Key{}, c.stores
	for key, e := range c.entries {
		if key.Tenant == largest && e.serial <= oldest {
			victim, oldest = key, e.serial
		}
	}
	delete(c.entries, victim)
}
