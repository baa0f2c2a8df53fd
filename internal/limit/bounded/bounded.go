// Package bounded provides the cache for values that can be computed again (ADR 39). It sets up the library
// otter so that a cache needs no constructor, no goroutine and no Close.
package bounded

import (
	"cmp"
	"hash/maphash"
	"iter"
	"sync"
	"sync/atomic"
	"time"
)

// defaultMax is the most entries of a Map that sets no Max.
const defaultMax = 100_000

// Map is a cache that evicts its least useful entries when it is full. Any entry can be lost, even a new one, so
// a Map must never record that a one-time value was used.
//
// The zero value is ready to use; set the fields before the first call. It is safe for concurrent use.
type Map[K comparable, V any] struct {
	// Max limits the total weight of the entries. The default is 100,000.
	Max int
	// Weigh returns the positive weight of an entry, such as its bytes. If it is nil, each entry weighs 1.
	Weigh func(K, V) int
	// Lifetime, if set, returns how long a value is kept after it was stored, which must be positive. It serves to
	// free memory. Whether a token has expired is for the caller to decide, by the cluster's time.
	Lifetime func(V) time.Duration

	setup   sync.Once
	seed    maphash.Seed
	entries store // of *entry[K, V]; keys with the same hash evict each other
	sweepAt atomic.Int64
}

type entry[K comparable, V any] struct {
	key   K
	value V
}

func (m *Map[K, V]) cache() store {
	m.setup.Do(m.create)
	return m.entries
}

func (m *Map[K, V]) hash(key K) uint64 {
	m.setup.Do(m.create)
	return maphash.Comparable(m.seed, key)
}

func (m *Map[K, V]) create() {
	var weigh func(any) int
	if m.Weigh != nil {
		weigh = func(e any) int { return m.Weigh(e.(*entry[K, V]).key, e.(*entry[K, V]).value) }
	}
	var lifetime func(any) time.Duration
	if m.Lifetime != nil {
		lifetime = func(e any) time.Duration { return m.Lifetime(e.(*entry[K, V]).value) }
	}
	m.seed = maphash.MakeSeed()
	m.entries = newStore(cmp.Or(m.Max, defaultMax), weigh, lifetime)
}

// Load returns the value for key, and whether there is one.
func (m *Map[K, V]) Load(key K) (value V, ok bool) {
	stored, _ := m.cache().GetIfPresent(m.hash(key))
	if e, ok := stored.(*entry[K, V]); ok && e.key == key {
		return e.value, true
	}
	return value, false
}

// Store sets the value for key.
func (m *Map[K, V]) Store(key K, value V) { m.Swap(key, value) }

// Swap sets the value for key. It returns the previous value and true, or value and false if there was none.
func (m *Map[K, V]) Swap(key K, value V) (V, bool) { return m.put(key, value, store.Set) }

// LoadOrStore returns the value for key and true. If there is none, it stores and returns value, and false.
func (m *Map[K, V]) LoadOrStore(key K, value V) (V, bool) {
	if old, ok := m.Load(key); ok { // takes no lock
		return old, true
	}
	return m.put(key, value, store.SetIfAbsent)
}

func (m *Map[K, V]) put(key K, value V, set func(store, uint64, any) (any, bool)) (V, bool) {
	previous, isNew := set(m.cache(), m.hash(key), &entry[K, V]{key, value})
	if e, ok := previous.(*entry[K, V]); ok && !isNew && e.key == key {
		return e.value, true
	}
	return value, false
}

// Delete removes the entry for key.
func (m *Map[K, V]) Delete(key K) { m.cache().Invalidate(m.hash(key)) }

// All returns the entries in no particular order. The map may be changed meanwhile.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for stored := range m.cache().Values() {
			if e := stored.(*entry[K, V]); !yield(e.key, e.value) {
				return
			}
		}
	}
}

// Sweep deletes the entries for which keep returns false. It does nothing until the map has doubled since the
// last sweep, so it is cheap enough to call after each new key.
func (m *Map[K, V]) Sweep(keep func(K) bool) {
	if int64(m.Len()) < m.sweepAt.Load() {
		return
	}
	for key := range m.All() {
		if !keep(key) {
			m.Delete(key)
		}
	}
	m.sweepAt.Store(2 * int64(m.Len()))
}

// Len returns the number of entries. It is approximate during concurrent changes.
func (m *Map[K, V]) Len() int { return m.cache().EstimatedSize() }
