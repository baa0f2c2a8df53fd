package core

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/net/retryafter"
)

// busyError is a node's answer 429: the node works, but has too many requests of this kind.
type busyError struct{ retryAfter time.Duration }

func (*busyError) Error() string { return "the node answered 429" }

var errUnavailable = errors.New("the node answered 503")

// statusError returns the error for a response with an unexpected status.
func statusError(resp *http.Response) error {
	if resp.StatusCode == http.StatusServiceUnavailable {
		return errUnavailable
	}
	if resp.StatusCode != http.StatusTooManyRequests {
		return fmt.Errorf("the node answered %d", resp.StatusCode)
	}
	wait, _ := retryafter.Parse(resp.Header)
	return &busyError{min(max(wait, time.Second), maxPause)}
}

// busyPause returns how long to leave a node alone after err. The result is 0 unless the node answered 429. It
// lies between Retry-After and twice that time, so that refused gateways do not return together.
func busyPause(err error) time.Duration {
	var busy *busyError
	if !errors.As(err, &busy) {
		return 0
	}
	return busy.retryAfter + rand.N(busy.retryAfter)
}

// parseSpread returns the value of wire.HeaderSpread, or 0 if the header is missing or invalid.
func parseSpread(h http.Header) time.Duration {
	ms, err := strconv.ParseUint(h.Get(wire.HeaderSpread), 10, 32)
	if err != nil {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// reconnectPause returns a random time to wait after the loss of a node that named the given spread. The
// pause is at most a quarter of the time for which the gateway's data stays fresh.
func reconnectPause(spread, freshFor time.Duration) time.Duration {
	spread = min(spread, wire.MaxSpread, freshFor/4)
	if spread <= 0 {
		return 0
	}
	return rand.N(spread)
}

// freshTimeLeft returns how long the gateway's data stays fresh without a poll. The result is 0 if the data is
// too old or missing.
func (g *Gateway) freshTimeLeft() time.Duration {
	freshAt := g.freshAt.Load()
	if freshAt == nil {
		return 0
	}
	return max(g.cfg.MaxStaleness-g.cfg.Clock.elapsedSince(*freshAt, g.cfg.Clock.Now()), 0)
}
