package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDevModeHasNoShutdownDelayUnlessItIsSet(t *testing.T) {
	t.Parallel()
	for want, flags := range map[time.Duration]map[string]string{
		7 * time.Second: {},
		0:               {"dev": "true"},
		time.Second:     {"dev": "true", "shutdown-delay": "1s"},
	} {
		flags["data-dir"] = t.TempDir()
		c, _, err := Load(Sources{Flags: flags})
		require.NoError(t, err)
		assert.Equal(t, want, c.ShutdownDelay, "%v", flags)
	}
}
