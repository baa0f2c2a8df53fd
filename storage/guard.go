package storage

import (
	"math"
	"sync"
	"sync/atomic"
)

// guard counts active calls into Pebble, so that Close can wait for them. Pebble panics if it is used during
// or after its Close. An RWMutex would deadlock if a Scan callback read while Close was waiting.
type guard struct {
	state atomic.Int64 // active calls, plus closedBias after beginClose
	once  sync.Once
	idle  chan struct{} // closed when no calls remain after beginClose

	hasRefused atomic.Bool // a call came too late
}

const closedBias = math.MinInt64 / 2

func newGuard() *guard { return &guard{idle: make(chan struct{})} }

// beginCall registers a call into the Pebble database as in progress. It returns false if the database is
// closing. After a true result, the caller must call endCall.
func (g *guard) beginCall() bool {
	if g.state.Add(1) < 0 {
		g.hasRefused.Store(true)
		g.endCall()
		return false
	}
	return true
}

func (g *guard) endCall() {
	if g.state.Add(-1) == closedBias {
		g.once.Do(func() { close(g.idle) })
	}
}

// beginClose stops new calls into Pebble from starting. It returns false if closing had already begun.
func (g *guard) beginClose() bool {
	for {
		n := g.state.Load()
		if n < 0 {
			return false
		}
		if g.state.CompareAndSwap(n, n+closedBias) {
			if n == 0 {
				g.once.Do(func() { close(g.idle) })
			}
			return true
		}
	}
}

// isClosed reports whether beginClose was called.
func (g *guard) isClosed() bool { return g.state.Load() < 0 }
