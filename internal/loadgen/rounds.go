package loadgen

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// Metrics holds the named results of one benchmark run: "rate", "cpu_us" (CPU time per operation), "p50_us",
// "p99_us" and "failed".
type Metrics map[string]float64

// ToMetrics returns the run's results as named values, such as "rate". The CPU time is included if
// the server process was measured.
func (r *Result) ToMetrics() Metrics {
	us := func(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
	f := Metrics{"rate": r.Rate, "p50_us": us(r.All.At(50)), "p99_us": us(r.All.At(99)), "failed": float64(r.Failed())}
	if r.Usage != nil {
		f["cpu_us"] = us(r.Usage.PerOp())
	}
	return f
}

// Row is a named benchmark that runs once per round.
type Row struct {
	Name string
	Run  func(ctx context.Context) (Metrics, error)
}

// Table holds the results of several benchmarks (rows), each of which was repeated in several rounds.
type Table struct {
	Rounds []map[string]Metrics // by the name of the row
}

// RunRounds runs each benchmark in rows once per round (A, B, A, B), so that machine noise affects them
// equally. On an error, it also returns the results so far.
func RunRounds(ctx context.Context, rounds int, rows []Row) (*Table, error) {
	t := new(Table)
	for i := range rounds {
		t.Rounds = append(t.Rounds, map[string]Metrics{})
		for _, r := range rows {
			f, err := r.Run(ctx)
			if err != nil {
				return t, fmt.Errorf("%s, round %d: %w", r.Name, i+1, err)
			}
			t.Rounds[i][r.Name] = f
		}
	}
	return t, nil
}

// Stats holds the median, minimum and maximum of a metric over several rounds.
type Stats struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
	N      int     `json:"rounds"` // number of rounds with this metric
}

// StatsOf returns the median, minimum and maximum of one metric over all rounds. row names the benchmark, and
// figure names the metric.
func (t *Table) StatsOf(row, figure string) Stats {
	return t.statsFunc(func(round map[string]Metrics) (float64, bool) {
		v, ok := round[row][figure]
		return v, ok
	})
}

// RatioOf divides the metric `figure` of benchmark `row` by the metric `limitFigure` of benchmark `limit`,
// once for each round. It returns the median, minimum and maximum of these ratios.
func (t *Table) RatioOf(row, figure, limit, limitFigure string) Stats {
	return t.statsFunc(func(round map[string]Metrics) (float64, bool) {
		v, ok := round[row][figure]
		divisor, hasDivisor := round[limit][limitFigure]
		return v / divisor, ok && hasDivisor && divisor != 0
	})
}

// statsFunc returns the statistics of a value computed from each round. It skips rounds for which the
// function returns false.
func (t *Table) statsFunc(valueOf func(round map[string]Metrics) (float64, bool)) Stats {
	var values []float64
	for _, round := range t.Rounds {
		if v, ok := valueOf(round); ok {
			values = append(values, v)
		}
	}
	if len(values) == 0 {
		return Stats{}
	}
	slices.Sort(values)
	middle := values[len(values)/2]
	if len(values)%2 == 0 {
		middle = (middle + values[len(values)/2-1]) / 2
	}
	return Stats{Median: middle, Min: values[0], Max: values[len(values)-1], N: len(values)}
}
