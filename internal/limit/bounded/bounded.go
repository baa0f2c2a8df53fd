// Package bounded provides the cache for values that can be computed again (ADR 127). It sets up the library
// otter so that a cache needs no constructor, no goroutine and no Close.
package bounded

import (
	"cmp"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"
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
	entries *otter.Cache[K, V]
	sweepAt atomic.Int64
}

func (m *Map[K, V]) cache() *otter.Cache[K, V] {
	m.setup.Do(m.create)
	return m.entries
}

func (m *Map[K, V]) create() {
	options := otter.Options[K, V]{Executor: func(maintain func()) { maintain() }}
	if limit := cmp.Or(m.Max, defaultMax); m.Weigh == nil {
		options.MaximumSize = limit
	} else {
		options.MaximumWeight = uint64(limit)
		options.Weigher = func(key K, value V) uint32 { return uint32(m.Weigh(key, value)) }
	}
	if m.Lifetime != nil {
		options.ExpiryCalculator = otter.ExpiryWritingFunc(func(e otter.Entry[K, V]) time.Duration { return m.Lifetime(e.Value) })
	}
	m.entries = otter.Must(&options)
	m.entries.StopAllGoroutines() // reads and writes remove expired entries too
}

// Load returns the value for key, and whether there is one.
func (m *Map[K, V]) Load(key K) (V, bool) { return m.cache().GetIfPresent(key) }

// Store sets the value for key.
func (m *Map[K, V]) Store(key K, value V) { m.cache().Set(key, value) }

// Swap sets the value for key. It returns the previous value and true, or value and false if there was none.
func (m *Map[K, V]) Swap(key K, value V) (V, bool) {
	previous, isNew := m.cache().Set(key, value)
	return previous, !isNew
}

// LoadOrStore returns the value for key and true. If there is none, it stores and returns value, and false.
func (m *Map[K, V]) LoadOrStore(key K, value V) (V, bool) {
	if old, ok := m.Load(key); ok { // takes no lock
		return old, true
	}
	stored, isNew := m.cache().SetIfAbsent(key, value)
	return stored, !isNew
}

// Delete removes the entry for key.
func (m *Map[K, V]) Delete(key K) { m.cache().Invalidate(key) }

// All returns the entries in no particular order. The map may be changed meanwhile.
func (m *Map[K, V]) All() iter.Seq2[K, V] { return m.cache().All() }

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
