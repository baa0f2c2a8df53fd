package core

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestTenThousandGatewaysSpreadTheirReconnects draws the pause of each gateway that loses its node. 200 are
// expected in each tenth of a second. The limit of 400 is 14 standard deviations away.
func TestTenThousandGatewaysSpreadTheirReconnects(t *testing.T) {
	t.Parallel()
	var arrivals [50]int
	for range 10_000 {
		arrivals[reconnectPause(10*time.Second, 30*time.Second)/(100*time.Millisecond)]++
		pause := reconnectPause(time.Hour, 4*time.Second)
		require.Less(t, pause, time.Second, "a gateway with a max_staleness of 4 s waits for %s", pause)
	}
	for i, n := range arrivals {
		assert.LessOrEqual(t, n, 400, "%d", i)
	}
	pause := reconnectPause(0, 30*time.Second)
	assert.Zero(t, pause, "a gateway without a crowd waits for %s", pause)
}

func TestBusyPauseFollowsRetryAfter(t *testing.T) {
	t.Parallel()
	for header, least := range map[string]time.Duration{
		"2": 2 * time.Second, "": time.Second, "-1": time.Second, "Fri, 31 Dec 1999": time.Second, "99999999": maxPause,
	} {
		err := statusError(&http.Response{StatusCode: 429, Header: http.Header{"Retry-After": {header}}})
		pause := busyPause(fmt.Errorf("snapshot: %w", err))
		assert.GreaterOrEqual(t, pause, least, "Retry-After %q", header)
		assert.Less(t, pause, 2*least, "Retry-After %q", header)
	}
	assert.Zero(t, busyPause(statusError(&http.Response{StatusCode: 503})), "another error causes a pause")
	assert.Zero(t, busyPause(errors.New("no connection")), "another error causes a pause")
	assert.Zero(t, busyPause(nil), "another error causes a pause")
}
