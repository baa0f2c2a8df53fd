package state

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFreshnessKindsAreDistinct(t *testing.T) {
	t.Parallel()
	since, ok := Monotonic(7).MinHead()
	require.True(t, ok)
	assert.EqualValues(t, 7, since)
	_, ok = Local.MinHead()
	assert.False(t, ok, "the promises are mixed up")
	assert.False(t, Local.IsLinearizable(), "the promises are mixed up")
	assert.False(t, Local.IsStale(), "the promises are mixed up")
	assert.True(t, Linearizable.IsLinearizable(), "the promises are mixed up")
	assert.True(t, Stale.IsStale(), "the promises are mixed up")
}
