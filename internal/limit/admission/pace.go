package admission

import (
	"context"
	"time"
)

// A refusal costs a read and a write on a socket. Callers that repeat a refused request at once could spend the
// whole CPU on refusals. A connection carries one request at a time, so a delayed refusal slows its caller down.
const (
	refusalShare = 16                     // the queues spend one part in this many of their time on sending refusals
	refusalBatch = 64                     // for each core
	mostSaved    = 10 * time.Millisecond  // limits the budget
	mostOwed     = 100 * time.Millisecond // limits the debt after a pause of the process
)

// refusalBudget is the time that the queues may still spend on refusals. It counts measured time and not
// requests, so it also fits a node that gets only a fraction of a core.
type refusalBudget struct{ left time.Duration }

func (b *refusalBudget) earn(passed time.Duration) {
	b.left = min(b.left+passed/refusalShare, mostSaved)
}

func (b *refusalBudget) spend(took time.Duration) { b.left = max(b.left-took, -mostOwed) }

// allowance returns how many requests this round may refuse, for each core.
func (b *refusalBudget) allowance() int {
	if b.left < 0 {
		return 0
	}
	return refusalBatch
}

// A handler can also refuse a request, for example if too many password hashes wait. Such refusals have a rate.
const (
	refusalGap   = 250 * time.Microsecond // for each core; refusals then take about a tenth of the CPU
	refusalBurst = 256                    // refusals that need no gap
	longestDelay = time.Second            // the Retry-After of a refusal
)

// PaceRefusal blocks until a handler's refusal may be sent, for at most a second. It returns at once unless the node
// sends thousands of refusals a second, or if ctx is done.
func (c *Controller) PaceRefusal(ctx context.Context) {
	c.wasted.Add(1)
	delay := c.reserveRefusal()
	if delay <= 0 {
		return
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
}

// reserveRefusal takes one refusal from the budget and returns the time until that refusal is due.
func (c *Controller) reserveRefusal() time.Duration {
	now := c.elapsed()
	gap := refusalGap / time.Duration(c.cores)
	burst := refusalBurst * gap
	for {
		before := c.paced.Load()
		after := min(max(time.Duration(before), now)+gap, now+burst+longestDelay)
		if c.paced.CompareAndSwap(before, int64(after)) {
			return after - now - burst
		}
	}
}
