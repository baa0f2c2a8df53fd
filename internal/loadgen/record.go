package loadgen

import (
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Outcome is the result of one operation.
type Outcome struct {
	Op   int    // index into Load.Ops
	Kind string // error kind; empty on success
}

// Error kinds for operations without a response. An error response's kind is its status and code, such as
// "503 temporarily_unavailable".
const (
	KindConnect = "connect"           // could not connect
	KindBroken  = "connection broken" // closed before the response was complete
	KindTimeout = "timeout"           // no answer within the time limit
	KindUnsent  = "not sent in time"  // it was due before the end and no connection was free for it
)

// gotResponse reports whether the server responded at all.
func (o Outcome) gotResponse() bool {
	return o.Kind != KindConnect && o.Kind != KindBroken && o.Kind != KindTimeout
}

// hasLatency reports whether the operation's duration counts as a latency. Successes and timeouts count; fast
// rejections would distort the results.
func (o Outcome) hasLatency() bool { return o.Kind == "" || o.Kind == KindTimeout }

// maxKinds limits how many distinct errors are tracked, as a server could send endless different codes.
const maxKinds = 50

// tally holds the counts and latencies of one kind of operation.
type tally struct {
	ok      uint64
	within  uint64 // operations that succeeded within the measured period
	errors  map[string]uint64
	latency *Histogram
}

func (t *tally) addFailures(kind string, n uint64) {
	if t.errors == nil {
		t.errors = map[string]uint64{}
	}
	if _, known := t.errors[kind]; !known && len(t.errors) >= maxKinds {
		kind = "other"
	}
	t.errors[kind] += n
}

func (t *tally) mergeFrom(other *tally) {
	t.ok += other.ok
	t.within += other.within
	for kind, n := range other.errors {
		t.addFailures(kind, n)
	}
	t.latency.Merge(other.latency)
}

// recorder collects the outcomes of a run. It is sharded to reduce lock contention.
type recorder struct {
	shards []*shard
	heard  atomic.Int64 // when the server last answered anything, by the run's clock
	lost   atomic.Int64 // operations without an answer since then
}

type shard struct {
	mu         sync.Mutex
	tallies    []tally
	interval   *Histogram // since the last point
	ok, failed uint64     // likewise
	queued     uint64

	spare *Histogram // empty; used only by takePoint
}

func newRecorder(ops, workers int) *recorder {
	r := &recorder{shards: make([]*shard, min(workers, 4*runtime.GOMAXPROCS(0)))}
	for i := range r.shards {
		s := &shard{interval: NewHistogram(), spare: NewHistogram(), tallies: make([]tally, ops)}
		for j := range s.tallies {
			s.tallies[j].latency = NewHistogram()
		}
		r.shards[i] = s
	}
	return r
}

// opTiming records when an operation ended, and whether it counts toward a run's latency and rate results.
type opTiming struct {
	now   time.Duration // when it ended
	begun bool          // scheduled after the warm-up, so its latency counts
	ended bool          // ended in the measured period, so it counts towards the rate
}

// add records the outcome and duration of one benchmark operation in the given worker's statistics. s is the
// operation's schedule entry. w says whether it counts toward the latency and rate results.
func (r *recorder) add(worker int, s slot, o Outcome, took time.Duration, w opTiming) {
	if o.gotResponse() {
		r.heard.Store(int64(w.now))
		if r.lost.Load() > 0 {
			r.lost.Store(0)
		}
	} else {
		r.lost.Add(1)
	}

	sh := r.shards[worker%len(r.shards)]
	sh.mu.Lock()
	defer sh.mu.Unlock()

	t := &sh.tallies[o.Op]
	if w.ended && o.Kind == "" {
		t.within++
		sh.ok++
	}
	if !w.begun {
		return
	}

	if o.Kind == "" {
		t.ok++
	} else {
		t.addFailures(o.Kind, 1)
		sh.failed++
	}
	if s.queued {
		sh.queued++
	}
	if o.hasLatency() {
		t.latency.Record(took)
		sh.interval.Record(took)
	}
}

// measuredSuccesses returns the number of operations that have succeeded in the measured period so far.
func (r *recorder) measuredSuccesses() (n uint64) {
	for _, sh := range r.shards {
		sh.mu.Lock()
		for i := range sh.tallies {
			n += sh.tallies[i].within
		}
		sh.mu.Unlock()
	}
	return n
}

// Point holds the measurements of one interval of a run.
type Point struct {
	At     time.Duration // end of the interval, relative to the start of the measurement
	Length time.Duration
	OK     uint64
	Failed uint64
	P50    time.Duration
	P99    time.Duration
	Max    time.Duration
}

// takePoint returns and resets the counts and latencies since its last call. scratch is a reusable buffer.
func (r *recorder) takePoint(scratch *Histogram) (p Point) {
	scratch.Reset()
	for _, sh := range r.shards {
		sh.mu.Lock()
		p.OK += sh.ok
		p.Failed += sh.failed
		sh.ok = 0
		sh.failed = 0
		sh.interval, sh.spare = sh.spare, sh.interval
		sh.mu.Unlock()
		scratch.Merge(sh.spare) // outside the lock, because merging is as slow as a request
		sh.spare.Reset()
	}
	p.P50 = scratch.At(50)
	p.P99 = scratch.At(99)
	p.Max = scratch.Max()
	return p
}

// mergeShards returns the totals per kind of operation, and how many operations had to wait to be sent.
func (r *recorder) mergeShards() (tallies []tally, queued uint64) {
	tallies = make([]tally, len(r.shards[0].tallies))
	for i := range tallies {
		tallies[i].latency = NewHistogram()
	}
	for _, sh := range r.shards {
		sh.mu.Lock()
		for i := range tallies {
			tallies[i].mergeFrom(&sh.tallies[i])
		}
		queued += sh.queued
		sh.mu.Unlock()
	}
	return tallies, queued
}

func (t *tally) countFailures() (n uint64) {
	for v := range maps.Values(t.errors) {
		n += v
	}
	return n
}
