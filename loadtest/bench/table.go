package main

import (
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"text/tabwriter"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// document is the content of bench.json.
type document struct {
	Machine string `json:"machine"`
	Commit  string `json:"commit"`
	Rounds  int    `json:"rounds"`
	Partial string `json:"partial,omitempty"` // why the run ended early
	// The settings of the run.
	Connections int    `json:"connections"`
	Long        string `json:"for"`
	Only        string `json:"only,omitempty"`
	Small       bool   `json:"small,omitempty"`

	Results []result `json:"results"`
	Rows    []row    `json:"rows"` // raw data behind Results
	// LeftOut maps the benchmarks that this machine cannot run to the reason.
	LeftOut map[string]string `json:"left_out,omitempty"`
}

// result is the measured value of one metric, its ratio to a baseline, and whether that reaches its floor.
type result struct {
	Name       string  `json:"name"`
	Value      float64 `json:"value"`
	Min        float64 `json:"min"`
	Max        float64 `json:"max"`
	Unit       string  `json:"unit"`
	Limit      string  `json:"limit"`
	LimitValue float64 `json:"limit_value"`
	Ratio      float64 `json:"ratio"`
	Floor      float64 `json:"floor"` // lowest acceptable Ratio; 0 for none
	OK         bool    `json:"ok"`
}

// row holds the statistics of one benchmark over all rounds.
type row struct {
	Name    string                   `json:"name"`
	Figures map[string]loadgen.Stats `json:"figures"`
}

func (s *testbed) buildDocument(t *loadgen.Table, partial string) document {
	d := document{
		Machine: loadgen.Machine(), Commit: buildCommit(), Rounds: len(t.Rounds), Partial: partial,
		Results: []result{}, Rows: []row{}, LeftOut: s.leftOut,
		Connections: s.o.connections, Long: s.o.long.String(), Only: s.o.only.String(), Small: s.o.small,
	}

	for _, f := range s.o.selectedMetrics() {
		statsOf := func(metric func(round) float64) loadgen.Stats {
			return t.StatsFunc(func(r round) (float64, bool) {
				for _, need := range f.needs {
					if r[need] == nil {
						return 0, false
					}
				}
				v := metric(r)
				return v, isFinite(v)
			})
		}

		value, bound := statsOf(f.value), statsOf(f.bound)
		reported := value.Median
		switch {
		case f.worst && f.less:
			reported = value.Max
		case f.worst:
			reported = value.Min
		}
		ratio := f.ratio(reported, bound.Median)
		if value.N == 0 || bound.N == 0 || !isFinite(ratio) {
			continue
		}

		d.Results = append(d.Results, result{
			Name: f.name, Value: reported, Min: value.Min, Max: value.Max, Unit: f.unit,
			Limit: f.limit, LimitValue: bound.Median, Ratio: ratio, Floor: f.floor, OK: ratio >= f.floor,
		})
	}

	for _, name := range t.Rows {
		r := row{Name: name, Figures: map[string]loadgen.Stats{}}
		for _, one := range t.Rounds {
			for figure := range one[name] {
				r.Figures[figure] = t.StatsOf(name, figure)
			}
		}
		d.Rows = append(d.Rows, r)
	}
	return d
}

func isFinite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// buildCommit returns the Git commit that the program was built from, or "unknown".
func buildCommit() string {
	if c := os.Getenv("KEYRAFT_COMMIT"); c != "" {
		return c
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return "unknown"
}

// countBelowFloor returns the number of results that are below their floor.
func (d document) countBelowFloor() (n int) {
	for _, r := range d.Results {
		if !r.OK {
			n++
		}
	}
	return n
}

func (d document) printTable(w io.Writer) error {
	if _, err := fmt.Fprintf(w, "\n%s, commit %s, median of %d rounds\n\n", d.Machine, d.Commit, d.Rounds); err != nil {
		return err
	}

	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "FIGURE\tVALUE\tMIN–MAX\tUNIT\tLIMIT\tIS\tRATIO\tFLOOR\tHOLDS") // Flush reports write errors
	for _, r := range d.Results {
		floor, holds := "-", "-"
		if r.Floor > 0 {
			floor, holds = formatShort(r.Floor), map[bool]string{true: "yes", false: "NO"}[r.OK]
		}
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s–%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.Name, formatShort(r.Value),
			formatShort(r.Min), formatShort(r.Max), r.Unit, r.Limit, formatShort(r.LimitValue), formatShort(r.Ratio), floor, holds)
	}
	if err := t.Flush(); err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(d.LeftOut)) {
		if _, err := fmt.Fprintf(w, "\n%s: %s\n", name, d.LeftOut[name]); err != nil {
			return err
		}
	}
	if d.Partial != "" {
		_, err := fmt.Fprintf(w, "\nPARTIAL: %s\n", d.Partial)
		return err
	}
	return nil
}

// formatShort formats v with three significant digits, or as an integer from 1000 on.
func formatShort(v float64) string {
	if v >= 999.5 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}

func (d document) save(path string) error { return save(path, d) }
