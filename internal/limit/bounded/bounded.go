// Package bounded provides a map for caches that live as long as the process, and that must not grow for ever.
package bounded

import (
	"sync"
	"sync/atomic"
)

// MaxEntries is the most entries that a Map holds. A full Map is emptied before it takes a new key.
const MaxEntries = 100_000

// Map is a cache whose entries can be lost at any time. The zero value is ready to use. It is safe for
// concurrent use, and Load takes no lock.
type Map[K comparable, V any] struct {
	entries sync.Map
	count   atomic.Int64 // approximate during concurrent changes
	sweepAt atomic.Int64
}

// Load returns the value for key, and whether there is one.
func (m *Map[K, V]) Load(key K) (V, bool) {
	stored, _ := m.entries.Load(key)
	value, ok := stored.(V)
	return value, ok
}

// Store sets the value for key.
func (m *Map[K, V]) Store(key K, value V) {
	if _, loaded := m.LoadOrStore(key, value); loaded {
		m.entries.Store(key, value)
	}
}

// LoadOrStore returns the value for key and true. If there is none, it stores and returns value, and false.
func (m *Map[K, V]) LoadOrStore(key K, value V) (V, bool) {
	if old, ok := m.Load(key); ok {
		return old, true
	}
	if m.count.Load() >= MaxEntries {
		m.count.Store(0)
		m.entries.Clear()
	}
	stored, loaded := m.entries.LoadOrStore(key, value)
	if !loaded {
		m.count.Add(1)
	}
	return stored.(V), loaded
}

// Delete removes the entry for key.
func (m *Map[K, V]) Delete(key K) {
	if _, loaded := m.entries.LoadAndDelete(key); loaded {
		m.count.Add(-1)
	}
}

// Sweep deletes the entries for which keep returns false. It does nothing until the map has doubled since the
// last sweep, so it is cheap enough to call after each new key.
func (m *Map[K, V]) Sweep(keep func(K) bool) {
	if m.count.Load() < min(m.sweepAt.Load(), MaxEntries) {
		return
	}
	m.entries.Range(func(key, _ any) bool {
		if !keep(key.(K)) {
			m.Delete(key.(K))
		}
		return true
	})
	m.sweepAt.Store(2 * m.count.Load())
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return int(m.count.Load()) }
