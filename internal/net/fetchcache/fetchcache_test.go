package fetchcache

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func isSet(n int) bool             { return n != 0 }
func never(int) bool               { return false }
func increment(n int) (int, error) { return n + 1, nil }

func TestFullCacheEvictsOldestEntryOfLargestTenant(t *testing.T) {
	c := Cache[int]{MaxEntries: 3}
	for _, key := range []Key{{"quiet", "a"}, {"loud", "a"}, {"loud", "b"}, {"loud", "a"}, {"loud", "c"}} {
		_, err := c.Get(t.Context(), key, never, increment)
		require.NoError(t, err)
	}
	assert.ElementsMatch(t, []Key{{"quiet", "a"}, {"loud", "a"}, {"loud", "c"}}, slices.Collect(maps.Keys(c.entries)))
	assert.Empty(t, c.flights)
}

func TestFailedFetchKeepsCachedValue(t *testing.T) {
	var c Cache[int]
	_, err := c.Get(t.Context(), Key{}, never, increment)
	require.NoError(t, err)
	got, err := c.Get(t.Context(), Key{}, never, func(int) (int, error) { return 7, assert.AnError })
	assert.ErrorIs(t, err, assert.AnError)
	assert.Equal(t, 1, got)
	assert.Panics(t, func() { c.Get(t.Context(), Key{}, never, func(int) (int, error) { panic("fetch") }) })
	assert.Equal(t, 1, c.entries[Key{}].value)
	assert.Empty(t, c.flights)
}

func TestGetWaitsForRunningFetch(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		var c Cache[int]
		c.Begin(Key{}, func(int, bool) bool { return true })
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := c.Get(ctx, Key{}, isSet, increment)
		assert.ErrorIs(t, err, context.Canceled)

		var got int
		go func() { got, err = c.Get(t.Context(), Key{}, isSet, increment) }()
		synctest.Wait()
		c.Finish(Key{}, 7, nil)
		synctest.Wait()
		require.NoError(t, err)
		assert.Equal(t, 7, got)
	})
}

func TestHitAllocatesNothing(t *testing.T) {
	var c Cache[int]
	assert.Zero(t, testing.AllocsPerRun(10, func() {
		want := 1
		c.Get(t.Context(), Key{}, func(n int) bool { return n == want }, func(int) (int, error) { return want, nil })
	}))
}
