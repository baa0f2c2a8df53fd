package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"
)

// TestTenThousandGatewaysSpreadTheirReconnects draws the pause of each gateway that loses its node. 200 are
// expected in each tenth of a second. The limit of 400 is 14 standard deviations away.
func TestTenThousandGatewaysSpreadTheirReconnects(t *testing.T) {
	t.Parallel()
	var arrivals [50]int
	for range 10_000 {
		arrivals[reconnectPause(10*time.Second, 30*time.Second)/(100*time.Millisecond)]++
		if pause := reconnectPause(time.Hour, 4*time.Second); pause >= time.Second {
			t.Fatalf("a gateway with a max_staleness of 4 s waits for %s", pause)
		}
	}
	for i, n := range arrivals {
		if n > 400 {
			t.Errorf("%d gateways reconnect after %d00 ms", n, i)
		}
	}
	if pause := reconnectPause(0, 30*time.Second); pause != 0 {
		t.Errorf("a gateway without a crowd waits for %s", pause)
	}
}

func TestBusyPauseFollowsRetryAfter(t *testing.T) {
	t.Parallel()
	for header, least := range map[string]time.Duration{"2": 2 * time.Second, "": time.Second, "-1": time.Second, "Fri, 31 Dec 1999": time.Second, "99999999": maxPause} {
		err := statusError(&http.Response{StatusCode: 429, Header: http.Header{"Retry-After": {header}}})
		if pause := busyPause(fmt.Errorf("snapshot: %w", err)); pause < least || pause >= 2*least {
			t.Errorf("Retry-After %q: %s", header, pause)
		}
	}
	if busyPause(statusError(&http.Response{StatusCode: 503})) != 0 || busyPause(errors.New("no connection")) != 0 || busyPause(nil) != 0 {
		t.Error("another error causes a pause")
	}
}
