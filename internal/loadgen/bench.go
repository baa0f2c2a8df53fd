// Package loadgen is the load generator behind 'keyraft bench' and 'make bench'. It also draws
// the plots and report pages for the commands in its subfolders.
//
// A Load is open or closed. An open load starts operations at a constant rate, without waiting
// for the server. A closed load runs as fast as its connections allow. In an open load, latency
// counts from an operation's scheduled start. A server that stalls therefore delays every
// operation that was due meanwhile, which avoids coordinated omission.
//
//	workers, err := target.Workers(ctx, 64, bench.Mix{Issue: 100}, 0)
//	result, err := bench.Run(ctx, bench.Load{Ops: bench.OpNames("jwt"), Workers: workers, Rate: 1000, Duration: 30 * time.Second})
//
// A Result has latency histograms, errors by kind and a time series. If Load.Server is set, it
// also has the server's CPU time and memory. Rounds repeats runs and returns medians and ratios.
//
// Failures: a refusal is counted and has no latency; an operation that got no answer
// within its limit, or that was due and never sent, counts with the time that it had
// waited.
//
// Units: durations, rates a second, bytes; JSON has seconds and microseconds, as its
// member names say.
package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"
)

// Worker performs operations one at a time over one connection to the server.
type Worker interface {
	// Do performs operation n and waits for it to finish. Close interrupts it.
	Do(n uint64) Outcome
	// Close may be called while Do runs, and more than once.
	Close()
}

// Load describes one benchmark run.
type Load struct {
	Ops      []string      // names of the operations that workers do
	Workers  []Worker      // one per connection; Run closes them
	Rate     float64       // total operations per second; 0 means unlimited
	Warmup   time.Duration // unmeasured load before the measurement
	Duration time.Duration // measured
	// GiveUp ends the run after this long without a response, if at least three operations have failed. The
	// default is five seconds.
	GiveUp time.Duration
	// Server, when set, is the process whose CPU time and memory are read.
	Server *Process
	// Progress, if set, is called with each new point.
	Progress func(Point)

	clock clock         // nil: the real one
	every time.Duration // interval between points; 0: one second, or more in a long run
}

// Op holds the measurements for one kind of operation.
type Op struct {
	Name    string            `json:"name"`
	OK      uint64            `json:"ok"`
	Rate    float64           `json:"rate"` // successes per second
	Errors  map[string]uint64 `json:"errors,omitempty"`
	Latency *Histogram        `json:"latency_us"`
}

// Failed returns the total number of failures of this operation.
func (o Op) Failed() uint64 { return (&tally{errors: o.Errors}).countFailures() }

// Result holds the measurements of one run.
type Result struct {
	Wanted  float64       // target rate; 0 means unlimited
	Rate    float64       // successes per second within the measured time
	Elapsed time.Duration // measured duration; shorter than planned in a partial run
	Ops     []Op          // operations performed at least once
	All     *Histogram    // latencies of all of them
	Points  []Point
	Queued  uint64     // operations that were due before a connection was free for them
	Unsent  uint64     // queued operations that had not started when the run ended
	Late    *Histogram // the generator's own delay in starting operations on a free connection
	Usage   *Usage     // of Load.Server
	Partial string     // why the run ended early; empty if it completed
}

// OK returns the number of operations that succeeded.
func (r *Result) OK() (n uint64) {
	for _, o := range r.Ops {
		n += o.OK
	}
	return n
}

// Failed returns the number of operations that failed.
func (r *Result) Failed() (n uint64) {
	for _, o := range r.Ops {
		n += o.Failed()
	}
	return n
}

// maxPoints limits the number of time series points in a run.
const maxPoints = 600

// drainTimeout is how long a fixed-rate run may still start overdue operations after its scheduled end.
// Operations that have not started by then count as unsent.
const drainTimeout = time.Second

// defaultGiveUp is the default for Load.GiveUp. A leader election takes about two seconds.
const defaultGiveUp = 5 * time.Second

// Run runs the load and closes its workers. If ctx is done or the server is lost, it returns the results so
// far with Partial set. An error means that the load could not start.
func Run(ctx context.Context, l Load) (*Result, error) {
	defer closeAll(l.Workers)
	switch {
	case len(l.Workers) == 0 || len(l.Ops) == 0:
		return nil, errors.New("bench: a load needs workers and operations")
	case l.Duration <= 0 || l.Warmup < 0:
		return nil, fmt.Errorf("bench: a load of %s after %s can't be run", l.Duration, l.Warmup)
	case l.Rate < 0 || math.IsNaN(l.Rate) || math.IsInf(l.Rate, 0):
		return nil, fmt.Errorf("bench: %v is not a valid rate", l.Rate)
	}

	if l.clock == nil {
		c, err := newClock()
		if err != nil {
			return nil, err
		}
		l.clock = c
	}
	defer l.clock.close()
	l.GiveUp = cmp.Or(l.GiveUp, defaultGiveUp)
	if l.every == 0 {
		l.every = max(time.Second, (l.Duration / maxPoints).Round(time.Second))
	}

	r := &runner{Load: l, end: l.Warmup + l.Duration, rec: newRecorder(len(l.Ops), len(l.Workers))}
	r.pacer = &pacer{
		clock: l.clock, rate: l.Rate, end: r.end, quit: r.end + min(drainTimeout, l.Duration/10), first: l.Warmup, late: NewHistogram(),
	}
	return r.run(ctx)
}

func closeAll(workers []Worker) {
	for _, w := range workers {
		w.Close()
	}
}

// runner holds the state of a run in progress.
type runner struct {
	Load
	end    time.Duration
	pacer  *pacer
	rec    *recorder
	points []Point
	usage  *Usage
	lost   string // why it was given up
}

func (r *runner) run(ctx context.Context) (*Result, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	// Cancelling the run interrupts the requests in flight.
	cut := context.AfterFunc(ctx, func() { closeAll(r.Workers) })
	defer cut()
	var watching, working sync.WaitGroup
	done := make(chan struct{})
	watching.Go(func() { r.watchProgress(ctx, done, stop) })
	watching.Go(func() { r.measureUsage(ctx, done) })
	for i, w := range r.Workers {
		working.Go(func() { r.runWorker(ctx, i, w) })
	}
	working.Wait()
	quit := min(r.clock.now(), r.pacer.quit)
	stopped := r.end
	if ctx.Err() != nil {
		stopped = min(stopped, quit)
	}
	close(done)
	watching.Wait()
	return r.buildResult(ctx, stopped, quit), nil
}

// runWorker performs operations with one worker until the run is over.
func (r *runner) runWorker(ctx context.Context, i int, w Worker) {
	for {
		s, ok := r.pacer.nextSlot(ctx)
		if !ok {
			return
		}
		o := w.Do(s.n)
		now := r.clock.now()
		if o.Kind != "" && ctx.Err() != nil {
			if !errors.Is(context.Cause(ctx), errLost) {
				return // interrupted by cancellation, so the outcome is unknown
			}
			o.Kind = KindTimeout
		}
		r.rec.add(i, s, o, now-s.due, opTiming{now: now, begun: s.due >= r.Warmup, ended: now >= r.Warmup && now <= r.end})
		if o.Kind == KindConnect && r.Rate == 0 {
			backOff(ctx)
		}
	}
}

// backOff pauses briefly, so that a worker with no rate limit does not spin while the server is down.
func backOff(ctx context.Context) {
	timer := time.NewTimer(10 * time.Millisecond)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// errLost is the cancellation cause when the server stops responding.
var errLost = errors.New("the server was lost")

// watchProgress periodically samples the run's metrics and cancels it if the server stops responding.
func (r *runner) watchProgress(ctx context.Context, done <-chan struct{}, stop context.CancelCauseFunc) {
	checkInterval := min(r.every, time.Second) // a long run has points farther apart than that
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()

	scratch := NewHistogram()
	var last time.Duration // of the last point
	point := func(final bool) {
		now := r.clock.now() - r.Warmup
		if now <= 0 || now-last < r.every-checkInterval/2 && !final {
			return // too short to have a rate
		}

		p := r.rec.takePoint(scratch)
		p.At = now
		p.Length = now - last
		if last = now; p.Length < checkInterval/4 && len(r.points) > 0 {
			return // the final interval is too short as well
		}
		r.points = append(r.points, p)
		if r.Progress != nil {
			r.Progress(p)
		}
	}

	for {
		select {
		case <-done:
			point(true)
			return
		case <-ctx.Done():
			<-done
			point(true)
			return
		case <-tick.C:
			point(false)
			silence := r.clock.now() - time.Duration(r.rec.heard.Load())
			if silence >= r.GiveUp && r.rec.lost.Load() >= 3 && ctx.Err() == nil {
				r.lost = "the server answered nothing for " + silence.Round(time.Second).String()
				stop(errLost)
			}
		}
	}
}

// measureUsage samples the server process's CPU time and memory at the start and end of the measurement.
func (r *runner) measureUsage(ctx context.Context, done <-chan struct{}) {
	if r.Server == nil {
		return
	}
	if !r.wait(ctx, done, r.Warmup) {
		return
	}
	begun, err := r.Server.readAll()
	before := r.rec.measuredSuccesses()
	if err != nil {
		return
	}
	r.wait(ctx, done, r.end) // a partial run is measured too
	ended, err := r.Server.readAll()
	if err != nil {
		return // it is gone: the run is partial
	}
	r.usage = ended.usageSince(begun, r.rec.measuredSuccesses()-before)
}

// wait blocks until the given time since the start of the run. It returns false if the run ends first.
func (r *runner) wait(ctx context.Context, done <-chan struct{}, at time.Duration) bool {
	timer := time.NewTimer(at - r.clock.now())
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}

// buildResult summarizes the benchmark run. stopped is when the measurement ended, and quit is when the run
// stopped sending requests. Both are measured from the start of the run.
func (r *runner) buildResult(ctx context.Context, stopped, quit time.Duration) *Result {
	tallies, queued := r.rec.mergeShards()
	res := &Result{
		Wanted: r.Rate, Elapsed: max(0, stopped-r.Warmup), All: NewHistogram(),
		Points: r.points, Queued: queued, Late: r.pacer.late, Usage: r.usage,
	}

	switch {
	case r.lost != "":
		res.Partial = r.lost
	case ctx.Err() != nil && stopped < r.end:
		res.Partial = "interrupted"
	}
	if from, to := r.pacer.unsentRange(stopped); to > from {
		r.countUnsent(tallies, from, to, quit, res)
	}

	for i, t := range tallies {
		if t.ok == 0 && len(t.errors) == 0 {
			continue
		}
		op := Op{Name: r.Ops[i], OK: t.ok, Errors: t.errors, Latency: t.latency}
		if res.Elapsed > 0 {
			op.Rate = float64(t.within) / res.Elapsed.Seconds()
		}
		res.Rate += op.Rate
		res.All.Merge(t.latency)
		res.Ops = append(res.Ops, op)
	}
	return res
}

const maxUnsent = 1_000_000

// countUnsent records as failures the operations numbered [from, to), which were due but never started. Their
// latency runs from their due time until quit, the time when the run stopped sending.
func (r *runner) countUnsent(tallies []tally, from, to uint64, quit time.Duration, res *Result) {
	busiest := &tallies[0]
	for i := range tallies {
		if tallies[i].latency.Count() > busiest.latency.Count() {
			busiest = &tallies[i]
		}
	}
	step := max(1, (to-from)/maxUnsent) // a million samples are enough
	for n := from; n < to; n += step {
		if due := r.pacer.dueAt(n); due >= r.Warmup {
			count := min(step, to-n)
			busiest.latency.RecordN(max(0, quit-due), int64(count))
			res.Unsent += count
		}
	}
	if res.Unsent > 0 {
		busiest.addFailures(KindUnsent, res.Unsent)
		res.Queued += res.Unsent
	}
}
