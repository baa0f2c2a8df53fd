// Package admission decides which request a busy node starts next, and which requests it refuses (ADR 40).
//
// A node that has too little CPU builds a queue that no handler can see: requests wait in their sockets and in
// Go's scheduler. A Controller measures that queue with a probe. While the probe is quick, a request costs two
// atomic operations. When the probe is slow, requests wait in the Controller's own queues. The Controller
// starts them in batches, as fast as the CPU takes them, and serves tenants and callers in turn.
//
// A request holds nothing after its start. A handler that waits for a disk or another server therefore delays
// no other request.
package admission

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Lane is a class of requests with its own queue. Lanes take turns, and a long queue in one lane causes no
// refusal in another.
type Lane uint8

// The lanes of a Controller.
const (
	Protocol   Lane = iota // OAuth endpoints
	Revocation             // requests that revoke tokens
	Admin                  // management APIs
	Gateway                // polls and other requests of gateways
	Page                   // pages for browsers
	Lanes                  // the number of lanes
)

// String returns the lane's name, for use as a metric label.
func (l Lane) String() string {
	return [Lanes]string{"oauth", "revocation", "admin", "gateway", "page"}[l]
}

const (
	// DefaultQueueTime is the default of Config.QueueTime.
	DefaultQueueTime = 500 * time.Millisecond
	// SafeLength is the number of requests that may wait in a lane for any time. A slow machine with few
	// callers therefore never refuses a request.
	SafeLength = 512
	// ProbeEvery is the number of requests from one probe to the next.
	ProbeEvery = 128
	// SlowProbe is the age of an unfinished probe at which requests begin to queue.
	SlowProbe = 25 * time.Millisecond

	shortQueue   = 64                    // with fewer waiting requests, all start and queueing ends
	longestRound = 50 * time.Millisecond // a longer round was a pause of the process, and counts only this much
	batchTime    = 4 * time.Millisecond  // a batch should keep the CPU busy for this long
	minBatch     = 8
	maxBatch     = 256 // for each core
)

// Config configures a Controller. The zero value selects the defaults.
type Config struct {
	// QueueTime is how long a request may wait while its lane holds more than SafeLength requests.
	QueueTime time.Duration
	// Now and Probe are for tests. Probe replaces the wait for all requests that are ready to run. Probe must
	// return when ctx is done.
	Now   func() time.Time
	Probe func(ctx context.Context)
}

// Controller admits requests. It is safe for concurrent use. It admits every request until Start is called.
type Controller struct {
	cfg   Config
	born  time.Time
	cores int

	arrived  atomic.Uint64
	queueing atomic.Bool
	probed   atomic.Int64   // start of the running probe, see elapsed; 0 if there is none
	wake     chan struct{}  // starts a probe
	paced    atomic.Int64   // time until which the budget for refusals is used up, see elapsed
	wasted   atomic.Int64   // refusals by handlers since the last round
	waking   sync.WaitGroup // released requests that have not run yet

	mu      sync.Mutex
	running bool
	lanes   [Lanes]lane
	turn    Lane
	clock   time.Duration // time spent queueing, without pauses of the process
}

// New returns a Controller. It starts nothing.
func New(cfg Config) *Controller {
	cfg.QueueTime = cmp.Or(cfg.QueueTime, DefaultQueueTime)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Controller{cfg: cfg, born: cfg.Now(), cores: runtime.GOMAXPROCS(0), wake: make(chan struct{}, 1)}
}

// elapsed returns the time since New. The result is never 0.
func (c *Controller) elapsed() time.Duration { return c.cfg.Now().Sub(c.born) + 1 }

// MustQueue counts an arriving request and reports whether the request must call Wait.
func (c *Controller) MustQueue() bool {
	if c.arrived.Add(1)%ProbeEvery == 0 {
		c.checkProbe()
	}
	return c.queueing.Load()
}

// checkProbe starts a probe. If the previous probe is still running and is slow, queueing begins instead.
func (c *Controller) checkProbe() {
	now := c.elapsed()
	if c.probed.CompareAndSwap(0, int64(now)) {
		select {
		case c.wake <- struct{}{}:
		default:
		}
		return
	}
	start := c.probed.Load()
	if start == 0 || now-time.Duration(start) < SlowProbe || c.queueing.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running && c.probed.Load() == start { // otherwise nobody would empty the queue
		c.queueing.Store(true)
	}
}

// Wait blocks until the request may start, and returns true. It returns false if the request is refused.
func (c *Controller) Wait(l Lane, share Share) bool {
	w := &waiter{decided: make(chan struct{})}
	c.mu.Lock()
	if !c.queueing.Load() {
		c.mu.Unlock()
		return true
	}
	w.since = c.clock
	c.lanes[l].push(share, w)
	c.mu.Unlock()
	<-w.decided
	c.waking.Done()
	return !w.refused
}

// Start runs the Controller until ctx is done or stop is called. All waiting requests then start. stop returns
// when the Controller's goroutines have ended. Start fails if the process has no file descriptors left. Call it
// only once.
func (c *Controller) Start(ctx context.Context) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if c.cfg.Probe == nil {
		p, err := newPipeProbe()
		if err != nil {
			cancel()
			return nil, err
		}
		c.cfg.Probe = p.wait
		wg.Go(func() { p.run(ctx) })
	}
	c.setRunning(true)
	wg.Go(func() { c.run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}, nil
}

func (c *Controller) setRunning(running bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = running
}

func (c *Controller) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-c.wake:
			c.serveQueues(ctx)
		case <-ctx.Done():
		}
	}
	c.setRunning(false)
	c.serveQueues(ctx)
}

// serveQueues runs one probe, and then runs rounds for as long as many requests wait. In each round, the probe
// lets all new requests join the queues. Some overdue requests are then refused, and a batch of requests starts.
func (c *Controller) serveQueues(ctx context.Context) {
	size := minBatch
	last := c.elapsed()
	var budget refusalBudget
	var batch []*waiter
	for more := true; more; {
		start := c.elapsed()
		c.cfg.Probe(ctx)
		probed := c.elapsed()
		passed := probed - last
		last = probed

		budget.earn(passed)
		batch = c.takeOverdue(batch[:0], budget.allowance()*c.cores, passed)
		budget.spend(c.release(batch))

		batch, more = c.takeBatch(batch[:0], size, ctx.Err() != nil)
		// The probe's time went to other work, such as password hashes. Batches get at least as much time.
		size = c.resizeBatch(len(batch), c.release(batch), max(batchTime, probed-start))
		size = limitByWaste(size, len(batch), int(c.wasted.Swap(0)))
	}
}

// limitByWaste limits the next batch's size if handlers have refused most of the last batch, for example because
// the queue of RSA signatures is full. The flood then waits here, where refusals have a budget.
func limitByWaste(next, last, wasted int) int { return max(minBatch, min(next, 4*(last-wasted))) }

// release wakes the requests, and returns the time until all of them have got the CPU.
func (c *Controller) release(batch []*waiter) time.Duration {
	start := c.elapsed()
	c.waking.Add(len(batch))
	for _, w := range batch {
		close(w.decided)
	}
	c.waking.Wait()
	return c.elapsed() - start
}

// resizeBatch returns the size of a batch that should take the wanted time, given the last batch's size and time.
func (c *Controller) resizeBatch(size int, took, wanted time.Duration) int {
	fitting := int64(size) * int64(wanted) / int64(max(took, 1))
	return max(minBatch, int(min(fitting, int64(2*size), int64(maxBatch*c.cores))))
}

// takeOverdue advances the queues' clock by the time that has passed. It then appends the requests that have
// waited too long to batch, up to limit from each lane.
func (c *Controller) takeOverdue(batch []*waiter, limit int, passed time.Duration) []*waiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock += min(passed, longestRound)
	for i := range c.lanes {
		l := &c.lanes[i]
		l.chooseOrder(c.clock, c.cfg.QueueTime)
		for left := limit; left > 0 && l.hasOverdue(c.clock-c.cfg.QueueTime); left-- {
			batch = append(batch, l.refuseOldest())
		}
	}
	return batch
}

// takeBatch appends the next size requests to batch. If the queues are short or all is set, it appends every
// request and ends the queueing. more is then false.
func (c *Controller) takeBatch(batch []*waiter, size int, all bool) (_ []*waiter, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting := 0
	for i := range c.lanes {
		waiting += c.lanes[i].byAge.Len()
	}
	more = waiting >= shortQueue && !all
	if !more {
		size = waiting
		c.queueing.Store(false)
		c.probed.Store(0)
	}
	for len(batch) < min(size, waiting) {
		c.turn = (c.turn + 1) % Lanes
		if l := &c.lanes[c.turn]; l.byAge.Len() > 0 {
			batch = append(batch, l.pop(c.clock-c.cfg.QueueTime))
		}
	}
	return batch, more
}

// Load describes one lane.
type Load struct {
	Waiting int           // requests that wait now
	Oldest  time.Duration // how long the oldest of them has waited
	Refused uint64        // requests refused since the start
}

// Load returns the load of a lane.
func (c *Controller) Load(l Lane) Load {
	c.mu.Lock()
	defer c.mu.Unlock()
	load := Load{Waiting: c.lanes[l].byAge.Len(), Refused: c.lanes[l].refused}
	if load.Waiting > 0 {
		load.Oldest = c.clock - c.lanes[l].oldest().since
	}
	return load
}
