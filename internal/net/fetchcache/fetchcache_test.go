package fetchcache

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func isSet(n int) bool             { return n != 0 }
func never(int) bool               { return false }
func increment(n int) (int, error) { return n + 1, nil }

func TestFullCacheEvictsFromLargestTenant(t *testing.T) {
	c := Cache[int]{Max: 3}
	for _, key := range []Key{{"quiet", "a"}, {"loud", "a"}, {"loud", "b"}, {"loud", "a"}, {"loud", "c"}} {
		_, err := c.Get(t.Context(), key, never, increment)
		require.NoError(t, err)
	}
	var kept []Key
	c.Sweep(func(key Key, _ *int) bool { kept = append(kept, key); return true })
	assert.ElementsMatch(t, []Key{{"quiet", "a"}, {"loud", "a"}, {"loud", "c"}}, kept)
	assert.Empty(t, c.flights)
}

func TestAFewURLsTooManyCostFewFetches(t *testing.T) {
	c := Cache[int]{Max: 10_000, Weigh: func(Key, int) int { return 10 }}
	const urls, rounds = 1020, 10
	for i := range urls * rounds {
		_, err := c.Get(t.Context(), Key{URL: strconv.Itoa(i % urls)}, isSet, increment)
		require.NoError(t, err)
	}
	assert.Less(t, int(c.stores), urls*rounds/3)
	assert.Len(t, c.shares[""].entries, 1000)
}

func TestFailedFetchKeepsCachedValue(t *testing.T) {
	var c Cache[int]
	_, err := c.Get(t.Context(), Key{}, never, increment)
	require.NoError(t, err)
	got, err := c.Get(t.Context(), Key{}, never, func(int) (int, error) { return 7, assert.AnError })
	assert.ErrorIs(t, err, assert.AnError)
	assert.Equal(t, 1, got)
	assert.Panics(t, func() { c.Get(t.Context(), Key{}, never, func(int) (int, error) { panic("fetch") }) })
	assert.Equal(t, 1, c.shares[""].entries[""].value)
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
