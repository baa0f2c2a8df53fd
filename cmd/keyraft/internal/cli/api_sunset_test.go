package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestASunsetTakesDaysAndNoBareNumber(t *testing.T) {
	t.Parallel()
	for text, wait := range map[string]time.Duration{"30d": 720 * time.Hour, "12h": 12 * time.Hour, "now": 0} {
		earliest := time.Now().Add(wait).Unix()
		at, err := parseSunset(text)
		require.NoError(t, err, text)
		assert.GreaterOrEqual(t, at, earliest, text)
		assert.LessOrEqual(t, at, time.Now().Add(wait).Unix(), text)
	}

	for _, text := range []string{"0", "0s", "0d"} {
		_, err := parseSunset(text)
		assert.ErrorContains(t, err, "--sunset never to remove the sunset, or --sunset now", text)
	}
	for _, text := range []string{"30", "-1d", "-1h", "d", "999999d"} {
		_, err := parseSunset(text)
		assert.ErrorContains(t, err, "write 2030-01-31, 30d or 12h", text)
	}
}
