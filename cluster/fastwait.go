package cluster

import (
	"sync"
	"time"
)

// fastPathTimeout is how long a request waits for a result on a cheap, reusable timer. Most waits end within
// milliseconds. Only longer waits pay the cost of creating a timeout context.
const fastPathTimeout = 100 * time.Millisecond

// timers is a pool of reusable timers, which avoids an allocation for each short wait.
type timers struct{ pool *sync.Pool }

// receiveBriefly receives from c. It returns false if nothing arrives within fastPathTimeout.
func receiveBriefly[T any](t *timers, c <-chan T) (got T, ok bool) {
	select {
	case got = <-c:
		return got, true
	default:
	}
	timer, _ := t.pool.Get().(*time.Timer)
	if timer == nil {
		timer = time.NewTimer(fastPathTimeout)
	} else {
		timer.Reset(fastPathTimeout)
	}
	defer func() {
		timer.Stop()
		t.pool.Put(timer)
	}()
	select {
	case got = <-c:
		return got, true
	case <-timer.C:
		return got, false
	}
}
