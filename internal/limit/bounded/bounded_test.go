package bounded

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// Keys that come in turns are the worst case: evicting the oldest entry, or all, would leave no hit.
func TestHitsFallGraduallyBeyondTheLimit(t *testing.T) {
	for _, keys := range []int{1000, 1100, 2000} {
		m := Map[int, int]{Max: 1000}
		hits := 0
		for i := range 11 * keys {
			if _, ok := m.LoadOrStore(i%keys, i); ok {
				hits++
			}
		}
		assert.Greater(t, hits/10, m.Max/2, "hits in a round of %d keys", keys)
		assert.LessOrEqual(t, m.Len(), m.Max)
	}
}

func TestWeightLimitsTheEntries(t *testing.T) {
	m := Map[int, int]{Max: 1000, Weigh: func(_, size int) int { return size }}
	for i := range 500 {
		m.Store(i, 10)
	}
	assert.Equal(t, 100, m.Len())
}

// The fake clock fails the test if a goroutine is left.
func TestOldEntriesAreFreedWithoutAGoroutine(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		m := Map[string, time.Duration]{Lifetime: func(d time.Duration) time.Duration { return d }}
		m.Store("short", time.Minute)
		m.Store("long", time.Hour)
		time.Sleep(5 * time.Minute)
		m.Store("new", time.Minute)
		assert.Equal(t, 2, m.Len())
	})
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
	assert.LessOrEqual(t, m.Len(), 200, "a live key is there")
	assert.LessOrEqual(t, asked, 30_000, "a live key is there")
}
