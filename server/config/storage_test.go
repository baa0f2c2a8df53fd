package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestBallastHasADefaultAndWatermarksAnOrder checks that only --dev has no ballast by default, and that the watermarks have an order.
func TestBallastHasADefaultAndWatermarksAnOrder(t *testing.T) {
	for want, flags := range map[Bytes]map[string]string{
		256 << 20: {},
		0:         {"dev": "true"},
		1 << 20:   {"dev": "true", "storage-ballast": "1MiB"},
	} {
		c, _, err := Load(Sources{Flags: flags})
		require.NoError(t, err, "%v", flags)
		assert.Equal(t, want, c.Storage.Ballast, "%v", flags)
	}
	_, _, err := Load(Sources{Flags: map[string]string{"storage-low-space": "1MiB"}})
	assert.ErrorContains(t, err, "lower full_space", "a first watermark below the second")
}
