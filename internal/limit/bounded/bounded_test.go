package bounded

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func countEntries[K comparable, V any](m *Map[K, V]) (n int) {
	m.entries.Range(func(_, _ any) bool { n++; return true })
	return n
}

func TestAFullMapIsEmptied(t *testing.T) {
	var m Map[int, int]
	for i := range MaxEntries {
		m.Store(i, 0)
	}
	m.Store(7, 8)
	got, _ := m.LoadOrStore(7, 9)
	assert.Equal(t, 8, got, "after a change of a known key")
	assert.Equal(t, MaxEntries, countEntries(&m), "after a change of a known key")
	m.Store(-1, 1)
	got, _ = m.Load(-1)
	assert.Equal(t, 1, got, "after a new key")
	assert.Equal(t, 1, countEntries(&m), "after a new key")
}

// TestSweepFollowsTheLiveKeys adds 10,000 keys, of which only the last 100 are ever alive.
func TestSweepFollowsTheLiveKeys(t *testing.T) {
	var m Map[int, bool]
	asked := 0
	for i := range 10_000 {
		m.Store(i, true)
		m.Sweep(func(key int) bool { asked++; return key > i-100 })
	}
	_, ok := m.Load(9_900)
	require.True(t, ok, "a live key is there")
	assert.LessOrEqual(t, countEntries(&m), 200, "a live key is there")
	assert.LessOrEqual(t, asked, 30_000, "a live key is there")
}
