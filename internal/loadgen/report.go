package loadgen

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strconv"
	"time"
)

//go:embed report.html
var reportPage string

// Fact is one line of a report's description of the test setup.
type Fact struct{ Name, Value string }

// Report presents a run as a self-contained HTML page with SVG plots and no scripts.
type Report struct {
	Title  string
	Facts  []Fact
	Notes  []string // remarks that help to interpret the results
	Result *Result
}

// Write renders the report as HTML to w.
func (r Report) Write(w io.Writer) error {
	page, err := template.New("page").Funcs(template.FuncMap{"rate": FormatRate}).Parse(reportPage)
	if err != nil {
		return err
	}
	return page.Execute(w, r)
}

// TextTable is a table of formatted results, for a terminal or a page.
type TextTable struct {
	Title  string
	Header []string
	Rows   [][]string
}

// Tables returns a table of the operations and, if any failed, a table of the errors.
func (r *Result) Tables() []TextTable {
	ops := TextTable{
		Title: "Operations", Header: []string{"Operation", "Succeeded", "Per second", "p50", "p90", "p99", "p99.9", "Max", "Failed"},
	}
	addRow := func(name string, ok, failed uint64, rate float64, h *Histogram) {
		row := []string{name, fmt.Sprint(ok), FormatRate(rate)}
		for _, percent := range []float64{50, 90, 99, 99.9} {
			row = append(row, FormatDuration(h.At(percent)))
		}
		ops.Rows = append(ops.Rows, append(row, FormatDuration(h.Max()), fmt.Sprint(failed)))
	}
	for _, o := range r.Ops {
		addRow(o.Name, o.OK, o.Failed(), o.Rate, o.Latency)
	}
	if len(r.Ops) > 1 {
		addRow("all", r.OK(), r.Failed(), r.Rate, r.All)
	}
	failures := TextTable{Title: "Errors", Header: []string{"Operation", "Error", "Count", "Share"}}
	for _, f := range r.Failures() {
		failures.Rows = append(failures.Rows, []string{f.Op, f.Kind, fmt.Sprint(f.Count), f.Percent()})
	}
	if len(failures.Rows) == 0 {
		return []TextTable{ops}
	}
	return []TextTable{ops, failures}
}

// FormatRate formats a rate with one decimal below 100 and none otherwise.
func FormatRate(v float64) string {
	if v < 100 {
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 0, 64)
}

// Failure counts one kind of error for one operation.
type Failure struct {
	Op    string  `json:"operation"`
	Kind  string  `json:"kind"`
	Count uint64  `json:"count"`
	Share float64 `json:"share"` // fraction of all operations
}

// Failures lists all failures, the most frequent first.
func (r *Result) Failures() (out []Failure) {
	all := float64(r.OK() + r.Failed())
	for _, o := range r.Ops {
		for kind, n := range o.Errors {
			out = append(out, Failure{o.Name, kind, n, float64(n) / all})
		}
	}
	slices.SortFunc(out, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Op+a.Kind, b.Op+b.Kind))
	})
	return out
}

// Percent formats f.Share, the fraction of operations that failed with this error, as a percentage.
func (f Failure) Percent() string {
	if f.Share > 0 && f.Share < 0.0001 {
		return "< 0.01 %"
	}
	return strconv.FormatFloat(f.Share*100, 'f', 2, 64) + " %"
}

// Plots returns the report's plots: rate over time, latency over time and latency by percentile.
func (r Report) Plots() []Plot {
	var at, ok, failed, wanted, p50, p99, top []float64
	for _, p := range r.Result.Points {
		s := p.Length.Seconds()
		at = append(at, p.At.Seconds())
		ok, failed = append(ok, float64(p.OK)/s), append(failed, float64(p.Failed)/s)
		wanted = append(wanted, r.Result.Wanted)
		p50 = append(p50, toMicros(p.P50))
		p99 = append(p99, toMicros(p.P99))
		top = append(top, toMicros(p.Max))
	}

	rates := []Line{{"succeeded", at, ok}, {"failed", at, failed}}
	if r.Result.Wanted > 0 {
		rates = append(rates, Line{"wanted", at, wanted})
	}

	shares := Plot{
		Title: "Latency by percentile", X: "percentile", Y: "latency", LogX: true, LogY: true,
		FormatX: func(v float64) string { return strconv.FormatFloat(100-100/v, 'f', -1, 64) + " %" }, FormatY: FormatMicroseconds,
	}
	for _, o := range r.Result.Ops {
		shares.Lines = append(shares.Lines, percentileLine(o.Name, o.Latency))
	}

	return []Plot{
		{Title: "Operations per second", X: "seconds", Y: "per second", Lines: rates},
		{Title: "Latency over time", X: "seconds", Y: "latency", LogY: true, FormatY: FormatMicroseconds,
			Lines: []Line{{"p50", at, p50}, {"p99", at, p99}, {"max", at, top}}},
		shares,
	}
}

func toMicros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// percentileLine returns a plot line of latency by percentile: x = 10 is p90, x = 100 is p99, and so on.
func percentileLine(name string, h *Histogram) Line {
	l := Line{Name: name}
	if h.Count() == 0 {
		return l
	}
	nines := math.Log10(max(10, float64(h.Count())))
	for step := 0.0; step <= nines+1e-9; step += 0.05 {
		x := math.Pow(10, step)
		l.X = append(l.X, x)
		l.Y = append(l.Y, toMicros(h.At(100-100/x)))
	}
	return l
}

// Sizes describes the server's CPU time and memory, or returns "" if they were not measured.
func (r Report) Sizes() string {
	u := r.Result.Usage
	if u == nil {
		return ""
	}
	return fmt.Sprintf("%s of CPU time per operation, %.0f MiB resident at the end, %.0f MiB at most", FormatDuration(u.PerOp()), float64(u.RSS)/(1<<20), float64(u.Peak)/(1<<20))
}

// ExplainResult returns notes for the report on how the latencies were measured, and on whether the load
// generator may have been the bottleneck.
func (r *Result) ExplainResult(connections int) (out []string) {
	if r.Wanted > 0 {
		out = append(out, "Latency is measured from an operation's scheduled start, so it includes any wait for a free connection.")
	} else {
		out = append(out, fmt.Sprintf("Each of the %d connections sends its next request as soon as it has a response, so slow responses reduce the load; give a rate to measure latency under constant load.", connections))
	}
	out = append(out, "Timeouts and unsent operations count with the time that they waited. Error responses and broken connections are counted without a latency.")
	all := float64(r.OK() + r.Failed())
	if r.Wanted > 0 && all > 0 && float64(r.Queued)/all > 0.01 {
		out = append(out, fmt.Sprintf("%.0f %% of the operations were due before one of the %d connections was free. Either the server is at its limit at this rate, or it needs more connections.", 100*float64(r.Queued)/all, connections))
	}
	if r.Unsent > 0 {
		out = append(out, fmt.Sprintf("%d operations were due and could not be sent before the end: this rate is more than was served.", r.Unsent))
	}
	if late := r.Late.At(99); late > time.Millisecond && late > r.All.At(50)/10 {
		out = append(out, fmt.Sprintf("The generator itself began 1 %% of its operations more than %s late: this machine is busy, and the latencies are too long by as much.", FormatDuration(late)))
	}
	return out
}
