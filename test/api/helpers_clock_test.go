package api

import (
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/server"
)

// nodeClock is a node's wall clock that a test can stop or put forward. Until then it is the machine's.
type nodeClock struct {
	stoppedAt atomic.Pointer[time.Time]
	ahead     atomic.Int64
}

func (c *nodeClock) install(cfg *server.Config) { cfg.Now = c.now }

func (c *nodeClock) now() time.Time {
	if at := c.stoppedAt.Load(); at != nil {
		return *at
	}
	return time.Now().Add(time.Duration(c.ahead.Load()))
}

// stop makes all later writes happen in one millisecond.
func (c *nodeClock) stop() { c.stoppedAt.Store(new(c.now())) }

func (c *nodeClock) putForward(d time.Duration) { c.ahead.Add(int64(d)) }
