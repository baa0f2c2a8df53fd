package loadgen

import (
	"context"
	"math"
	"sync"
	"time"
)

// clock measures the time since the start of a run. Tests use a fake implementation.
type clock interface {
	now() time.Duration
	// sleep blocks until the given time, or until shortly after ctx is done.
	sleep(ctx context.Context, until time.Duration)
	close()
}

// longestSleep is the maximum delay before a sleep notices that its context is done.
const longestSleep = 50 * time.Millisecond

// pacer hands out operations at their scheduled times. One worker at a time sleeps under the lock while the
// others queue. If a worker gets an operation late, the delay counts as latency.
type pacer struct {
	mu    sync.Mutex
	clock clock
	rate  float64 // operations per second; 0 means unlimited
	next  uint64
	end   time.Duration // no operation is scheduled after this time
	quit  time.Duration // no overdue operation starts after this time
	late  *Histogram    // how late an operation was handed to a worker that had waited for it
	first time.Duration
}

// slot is one scheduled operation.
type slot struct {
	n      uint64
	due    time.Duration
	queued bool // it was due before any worker was free
}

// nextSlot waits for the next scheduled operation. It returns false when the run is over.
func (p *pacer) nextSlot(ctx context.Context) (slot, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.clock.now()
	timeIsUp := now >= p.quit || p.rate == 0 && now >= p.end
	if ctx.Err() != nil || timeIsUp {
		return slot{}, false
	}

	s := slot{n: p.next, due: now}
	if p.rate > 0 {
		if s.due = p.dueAt(p.next); s.due >= p.end {
			return slot{}, false
		}
		s.queued = s.due < now
		for now < s.due {
			p.clock.sleep(ctx, min(s.due, now+longestSleep))
			if ctx.Err() != nil {
				return slot{}, false
			}
			now = p.clock.now()
		}
		if !s.queued && s.due >= p.first {
			p.late.Record(now - s.due)
		}
	}

	p.next++
	return s, true
}

// dueAt returns the scheduled start of operation n.
func (p *pacer) dueAt(n uint64) time.Duration {
	return time.Duration(float64(n) / p.rate * float64(time.Second))
}

// unsentRange returns the sequence numbers [from, to) of the benchmark operations that were scheduled before
// end but never started.
func (p *pacer) unsentRange(end time.Duration) (from, to uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate == 0 {
		return 0, 0
	}
	to = uint64(math.Ceil(end.Seconds() * p.rate))
	return p.next, max(p.next, to)
}
