package loadgen

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeClock advances only on sleep and advance.
type fakeClock struct {
	mu sync.Mutex
	at time.Duration
}

func (c *fakeClock) now() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

func (c *fakeClock) sleep(_ context.Context, until time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = max(c.at, until)
}

func (c *fakeClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at += d
}

func (c *fakeClock) close() {}

// fakeWorker calls do for each operation.
type fakeWorker struct {
	do     func(n uint64) Outcome
	once   sync.Once
	closed chan struct{}
}

func newFakeWorker(do func(n uint64) Outcome) *fakeWorker {
	return &fakeWorker{do: do, closed: make(chan struct{})}
}

func (w *fakeWorker) Do(n uint64) Outcome { return w.do(n) }
func (w *fakeWorker) Close()              { w.once.Do(func() { close(w.closed) }) }

// newSlowWorker returns a worker whose operation n advances the clock by latencyOf(n).
func newSlowWorker(c *fakeClock, latencyOf func(n uint64) time.Duration) *fakeWorker {
	return newFakeWorker(func(n uint64) Outcome {
		c.advance(latencyOf(n))
		return Outcome{}
	})
}

func mustRun(t *testing.T, l Load) *Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	r, err := Run(ctx, l)
	require.NoError(t, err)
	return r
}

func equal(a, b *Histogram) bool { return a.hdr.Equals(b.hdr) }

// TestStallDelaysEveryOperationDueDuringIt checks for coordinated omission. A 500 ms stall must show in the
// latency of all fifty operations due during it, not just one.
func TestStallDelaysEveryOperationDueDuringIt(t *testing.T) {
	t.Parallel()
	const stalled, stall, usual = 20, 500 * time.Millisecond, time.Millisecond
	latencyOf := func(n uint64) time.Duration {
		if n == stalled {
			return stall
		}
		return usual
	}

	want, free, backlog := NewHistogram(), time.Duration(0), uint64(0)
	for n := range uint64(100) {
		due := time.Duration(n) * 10 * time.Millisecond
		if due < free {
			backlog++
		}
		free = max(due, free) + latencyOf(n)
		want.Record(free - due)
	}

	c := new(fakeClock)
	open := mustRun(t, Load{Ops: []string{"x"}, Workers: []Worker{newSlowWorker(c, latencyOf)}, Rate: 100, Duration: time.Second, clock: c})
	if !equal(open.Ops[0].Latency, want) {
		t.Errorf("latencies: %d with p50 %s, p90 %s, max %s; want %d with %s, %s, %s", open.All.Count(), open.All.At(50), open.All.At(90), open.All.Max(),
			want.Count(), want.At(50), want.At(90), want.Max())
	}
	assert.GreaterOrEqual(t, open.All.At(90), 300*time.Millisecond)
	assert.Equal(t, backlog, open.Queued)
	assert.GreaterOrEqual(t, backlog, uint64(50))
	assert.Zero(t, open.Unsent)
	assert.EqualValues(t, 100, open.OK())
	assert.EqualValues(t, 100, open.Rate)
	assert.Empty(t, open.Partial)

	// The same server under a closed-loop load gives misleading latencies.
	c = new(fakeClock)
	closed := mustRun(t, Load{Ops: []string{"x"}, Workers: []Worker{newSlowWorker(c, latencyOf)}, Duration: time.Second, clock: c})
	assert.LessOrEqual(t, closed.All.At(99), 2*usual, "closed")
	assert.GreaterOrEqual(t, closed.All.Max(), stall, "closed")
	assert.Zero(t, closed.Queued, "closed")
}

// TestUnsentOperationsCountWithTheirWait uses a server with a fifth of the target rate. The unsent operations must be
// counted with their waiting time.
func TestUnsentOperationsCountWithTheirWait(t *testing.T) {
	t.Parallel()
	c := new(fakeClock)
	r := mustRun(t, Load{Ops: []string{"x"}, Rate: 100, Duration: time.Second, clock: c,
		Workers: []Worker{newSlowWorker(c, func(uint64) time.Duration { return 50 * time.Millisecond })}})
	// Twenty are done in time, two more in the tenth of a second after it.
	require.EqualValues(t, 22, r.OK())
	require.EqualValues(t, 78, r.Unsent)
	require.EqualValues(t, 78, r.Failed())
	require.EqualValues(t, 78, r.Ops[0].Errors[KindUnsent])
	require.EqualValues(t, 100, r.All.Count())
	assert.EqualValues(t, 20, r.Rate)
	assert.EqualValues(t, 100, r.Wanted)
	// Number 21 began 840 ms late and took 50; number 22 had waited 880 by then, 99 had 110.
	assert.Equal(t, 890*time.Millisecond, r.All.Max().Round(10*time.Millisecond))
	assert.Equal(t, 490*time.Millisecond, r.All.At(50).Round(10*time.Millisecond))
}

// TestWarmupIsNotMeasured checks that operations due during warmup are excluded, even if they finish later.
func TestWarmupIsNotMeasured(t *testing.T) {
	t.Parallel()
	c := new(fakeClock)
	r := mustRun(t, Load{Ops: []string{"x"}, Rate: 10, Warmup: time.Second, Duration: 2 * time.Second, clock: c,
		Workers: []Worker{newSlowWorker(c, func(n uint64) time.Duration {
			if n < 10 {
				return 90 * time.Millisecond
			}
			return time.Millisecond
		})}})
	assert.EqualValues(t, 20, r.OK())
	assert.LessOrEqual(t, r.All.Max(), 2*time.Millisecond)
	assert.Equal(t, 2*time.Second, r.Elapsed)
	assert.EqualValues(t, 10, r.Rate)
}

// TestErrorsByKind checks that errors are counted by operation and kind. Timeouts record a latency, but
// rejections do not.
func TestErrorsByKind(t *testing.T) {
	t.Parallel()
	c := new(fakeClock)
	kinds := []string{"", "503 temporarily_unavailable", KindTimeout, KindBroken, ""}
	r := mustRun(t, Load{Ops: []string{"a", "b", "never"}, Rate: 100, Duration: time.Second, clock: c,
		Workers: []Worker{newFakeWorker(func(n uint64) Outcome {
			c.advance(time.Millisecond)
			return Outcome{Op: int(n % 2), Kind: kinds[n%5]}
		})}})
	require.Len(t, r.Ops, 2)
	require.Equal(t, "a", r.Ops[0].Name)
	require.Equal(t, "b", r.Ops[1].Name)
	for _, o := range r.Ops {
		assert.EqualValues(t, 20, o.OK, o.Name)
		assert.EqualValues(t, 30, o.Failed(), o.Name)
		assert.EqualValues(t, 30, o.Latency.Count(), o.Name)
		for _, kind := range kinds[1:4] {
			assert.EqualValues(t, 10, o.Errors[kind], "%s: %q", o.Name, kind)
		}
	}
	assert.EqualValues(t, 40, r.Rate)
}

// TestErrorKindsAreBounded checks that the number of error kinds is limited, because the server
// controls the codes.
func TestErrorKindsAreBounded(t *testing.T) {
	t.Parallel()
	var a tally
	for n := range uint64(1000) {
		a.addFailures(fmt.Sprintf("400 code%d", n), 1)
	}
	require.LessOrEqual(t, len(a.errors), maxKinds+1)
	assert.EqualValues(t, 1000, a.countFailures())
	assert.EqualValues(t, 1000-maxKinds, a.errors["other"])
}

// TestAllWorkersShareOneSchedule checks that many workers on the real clock run each operation once, at the
// configured total rate.
func TestAllWorkersShareOneSchedule(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	seen := map[uint64]int{}
	workers := make([]Worker, 8)
	for i := range workers {
		workers[i] = newFakeWorker(func(n uint64) Outcome {
			mu.Lock()
			defer mu.Unlock()
			seen[n]++
			return Outcome{}
		})
	}

	progress := 0
	r := mustRun(t, Load{Ops: []string{"x"}, Workers: workers, Rate: 2000, Warmup: 50 * time.Millisecond, Duration: 250 * time.Millisecond,
		every: 10 * time.Millisecond, Progress: func(Point) { progress++ }})

	assert.Contains(t, []int{600, 600 - int(r.Unsent)}, len(seen), "operations handed out")
	assert.EqualValues(t, 500, r.OK()+r.Unsent, "operations due after the warm-up")
	for n, times := range seen {
		assert.Equal(t, 1, times, "%d", n)
	}

	var ok uint64
	for _, p := range r.Points {
		ok += p.OK
	}
	assert.Len(t, r.Points, progress)
	assert.NotZero(t, ok)
	assert.LessOrEqual(t, ok, uint64(len(seen)))
	assert.GreaterOrEqual(t, r.Late.Count()+int64(r.Queued), int64(r.OK()), "each operation is either timed or queued")

	for _, w := range workers {
		<-w.(*fakeWorker).closed
	}
}

// TestAnInterruptedRunKeepsWhatItMeasured checks that cancellation keeps the results so far and aborts
// pending requests.
func TestAnInterruptedRunKeepsWhatItMeasured(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	var w *fakeWorker
	w = newFakeWorker(func(n uint64) Outcome {
		if n < 7 {
			return Outcome{}
		}
		cancel()
		<-w.closed
		return Outcome{Kind: KindBroken}
	})
	r, err := Run(ctx, Load{Ops: []string{"x"}, Workers: []Worker{w}, Duration: time.Hour})
	require.NoError(t, err)
	assert.Equal(t, "interrupted", r.Partial)
	assert.EqualValues(t, 7, r.OK())
	assert.Zero(t, r.Failed())
	assert.Positive(t, r.Elapsed)
	assert.Less(t, r.Elapsed, time.Hour)
}

// TestALostServerEndsTheRun checks that the run stops after a period with failures and no responses. Pending
// requests count as timeouts.
func TestALostServerEndsTheRun(t *testing.T) {
	t.Parallel()
	c := new(fakeClock)
	var w *fakeWorker
	w = newFakeWorker(func(n uint64) Outcome {
		switch {
		case n < 5:
			c.advance(time.Second)
			return Outcome{}
		case n < 9:
			c.advance(3 * time.Second)
			return Outcome{Kind: KindConnect}
		}
		<-w.closed
		return Outcome{Kind: KindBroken}
	})
	r := mustRun(t, Load{
		Ops: []string{"x"}, Workers: []Worker{w}, Rate: 1, Duration: time.Hour, GiveUp: 4 * time.Second, clock: c, every: time.Millisecond,
	})
	assert.NotEmpty(t, r.Partial)
	assert.NotEqual(t, "interrupted", r.Partial)
	assert.EqualValues(t, 5, r.OK())
	assert.EqualValues(t, 1, r.Ops[0].Errors[KindTimeout])
	assert.EqualValues(t, 4, r.Ops[0].Errors[KindConnect])
}

func TestRunRefusesInvalidLoad(t *testing.T) {
	t.Parallel()
	w := newFakeWorker(func(uint64) Outcome { return Outcome{} })
	for name, l := range map[string]Load{
		"no workers":  {Ops: []string{"x"}, Duration: time.Second},
		"no ops":      {Workers: []Worker{w}, Duration: time.Second},
		"no time":     {Ops: []string{"x"}, Workers: []Worker{w}},
		"minus":       {Ops: []string{"x"}, Workers: []Worker{w}, Duration: time.Second, Rate: -1},
		"no number":   {Ops: []string{"x"}, Workers: []Worker{w}, Duration: time.Second, Rate: math.NaN()},
		"minus first": {Ops: []string{"x"}, Workers: []Worker{w}, Duration: time.Second, Warmup: -1},
	} {
		_, err := Run(t.Context(), l)
		assert.Error(t, err, "%s: it ran", name)
	}
}

// TestHistogramMerge checks that merging two halves equals the whole histogram.
func TestHistogramMerge(t *testing.T) {
	t.Parallel()
	total, odd, even := NewHistogram(), NewHistogram(), NewHistogram()
	for i := range 10_000 {
		d := time.Duration(i*i) * time.Microsecond
		total.Record(d)
		if i%2 == 0 {
			even.Record(d)
		} else {
			odd.Record(d)
		}
	}

	odd.Merge(even)
	assert.True(t, equal(odd, total), "the merged histogram differs: p50 %s, want %s", odd.At(50), total.At(50))
	assert.EqualValues(t, 10_000, odd.Count())
	for _, percent := range []float64{50, 90, 99, 99.9} {
		i := math.Ceil(percent/100*10_000) - 1
		assert.InEpsilon(t, i*i*1000, float64(total.At(percent)), 1.0/500, "p%v", percent)
	}

	total.Record(-time.Second)
	total.Record(100 * time.Hour)
	assert.EqualValues(t, 10_002, total.Count(), "what lies outside is not counted at the ends")
	assert.GreaterOrEqual(t, total.Max(), longest, "what lies outside is not counted at the ends")
	assert.LessOrEqual(t, total.Max(), longest+longest/500, "what lies outside is not counted at the ends")

	empty := NewHistogram()
	assert.Zero(t, empty.At(50), "an empty histogram has figures")
	assert.Zero(t, empty.Max(), "an empty histogram has figures")
	assert.Zero(t, empty.Mean(), "an empty histogram has figures")
}

func TestPatternKeepsTheShares(t *testing.T) {
	t.Parallel()
	got := interleaveOps(1, 3, 0)
	slices.Sort(got)
	assert.Equal(t, []int{0, 1, 1, 1}, got)
	assert.Equal(t, []int{0, 1, 0, 1}, interleaveOps(2, 2), "two equal ones take turns")
}

// TestRoundsRunRowsInTurn checks that rows run in turn and that results are compared per round.
func TestRoundsRunRowsInTurn(t *testing.T) {
	t.Parallel()
	var order string
	row := func(name string, values ...float64) Row {
		return Row{Name: name, Run: func(context.Context) (Metrics, error) {
			order += name
			v := values[0]
			values = values[1:]
			return Metrics{"x": v}, nil
		}}
	}
	// The machine is half as fast in the second round: the ratio does not care.
	table, err := RunRounds(t.Context(), 3, []Row{row("a", 10, 20, 14), row("b", 5, 10, 7)})
	require.NoError(t, err)
	require.Equal(t, "ababab", order)
	assert.Equal(t, Stats{2, 2, 2, 3}, table.RatioOf("a", "x", "b", "x"))
	assert.Equal(t, Stats{14, 10, 20, 3}, table.StatsOf("a", "x"))
	assert.Equal(t, Stats{}, table.StatsOf("a", "y"), "a figure that nobody has")
	table, err = RunRounds(t.Context(), 2,
		[]Row{row("a", 1, 2), {Name: "b", Run: func(context.Context) (Metrics, error) { return nil, context.Canceled }}})
	require.Error(t, err)
	assert.Equal(t, 1, table.StatsOf("a", "x").N)
}
