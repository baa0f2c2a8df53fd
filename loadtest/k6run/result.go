package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// result holds the results of one k6 script for the report. Times are in milliseconds unless a field's name
// gives another unit.
type result struct {
	Name       string            `json:"name"`
	Title      string            `json:"title"`
	Outcome    outcome           `json:"outcome"`
	Reason     string            `json:"reason,omitempty"`
	Partial    bool              `json:"partial"`
	PlannedS   float64           `json:"planned_s"`
	RanS       float64           `json:"ran_s"`
	Parameters map[string]any    `json:"parameters,omitempty"`
	Rows       []row             `json:"requests"`
	Checks     []checkResult     `json:"checks"`
	Thresholds []threshold       `json:"thresholds"`
	Figures    []customMetric    `json:"figures,omitempty"`
	Errors     map[string]uint64 `json:"errors,omitempty"`
	Dropped    uint64            `json:"dropped"` // not sent: every virtual user was waiting
	Warnings   []string          `json:"warnings,omitempty"`
	Series     series            `json:"series"`

	text string // k6's own table
}

// row holds the statistics of one request kind or one phase of the run.
type row struct {
	Name        string             `json:"name"`
	Phase       bool               `json:"phase,omitempty"`
	Count       uint64             `json:"count"`
	PerSecond   float64            `json:"per_second"`
	FailedRate  float64            `json:"failed_rate"`
	Percentiles map[string]float64 `json:"ms"` // p50, p75, p90, p95, p99, p99.9, max
}

// checkResult counts the passes and failures of one k6 check.
type checkResult struct {
	Name   string `json:"name"`
	Passes uint64 `json:"passes"`
	Fails  uint64 `json:"fails"`
}

// threshold is the result of one k6 threshold.
type threshold struct {
	Metric string `json:"metric"`
	Rule   string `json:"rule"`
	OK     bool   `json:"ok"`
}

// customMetric holds the values of a metric that our k6 scripts define with the prefix "keyraft_".
type customMetric struct {
	Name   string             `json:"name"`
	Values map[string]float64 `json:"values"`
}

// summary is the file that loadtest/lib/summary.js writes.
type summary struct {
	Name       string             `json:"name"`
	Title      string             `json:"title"`
	Partial    bool               `json:"partial"`
	PlannedS   float64            `json:"planned_s"`
	RanS       float64            `json:"ran_s"`
	Parameters map[string]any     `json:"parameters"`
	Phases     map[string]float64 `json:"phases"` // expiry in Unix seconds
	Metrics    map[string]metric  `json:"metrics"`
	RootGroup  struct {
		Checks []checkResult `json:"checks"`
	} `json:"root_group"`
}

type metric struct {
	Type       string             `json:"type"`
	Values     map[string]float64 `json:"values"`
	Thresholds map[string]struct {
		OK bool `json:"ok"`
	} `json:"thresholds"`
}

// percentileNames returns k6's names for the latency percentiles in the report, such as "p(99)".
func percentileNames() []string {
	return []string{"p(50)", "p(75)", "p(90)", "p(95)", "p(99)", "p(99.9)", "max"}
}

// shortName removes the parentheses from a k6 name, so "p(95)" becomes "p95".
func shortName(name string) string { return strings.NewReplacer("(", "", ")", "").Replace(name) }

// parse fills r from a k6 summary. It rejects a summary that is not from r's script.
func (r *result) parse(raw []byte) error {
	var s summary
	if err := json.Unmarshal(raw, &s); err != nil {
		return fmt.Errorf("read the summary: %w", err)
	}
	if s.Name != r.Name || s.Metrics == nil {
		return errors.New("the summary is of another script, or of none")
	}
	r.Title = s.Title
	r.Partial = s.Partial
	r.PlannedS = s.PlannedS
	r.RanS = s.RanS
	r.Parameters = s.Parameters
	r.Checks = s.RootGroup.Checks
	r.Errors = map[string]uint64{}
	for _, name := range sortedKeys(s.Metrics) {
		m := s.Metrics[name]
		for _, rule := range sortedKeys(m.Thresholds) {
			r.Thresholds = append(r.Thresholds, threshold{name, rule, m.Thresholds[rule].OK})
		}
		if tag, ok := strings.CutPrefix(name, "http_req_duration{"); ok {
			r.addRow(&s, strings.TrimSuffix(tag, "}"), m)
			continue
		}
		if kind, ok := strings.CutPrefix(name, "keyraft_error_"); ok {
			r.Errors[kind] = uint64(m.Values["count"])
		} else if name == "dropped_iterations" {
			r.Dropped = uint64(m.Values["count"])
		} else if strings.HasPrefix(name, "keyraft_") && m.Type != "rate" {
			r.Figures = append(r.Figures, customMetric{strings.TrimPrefix(name, "keyraft_"), withShortNames(m.Values)})
		}
	}
	slices.SortStableFunc(r.Rows, func(a, b row) int { return rowOrder(a) - rowOrder(b) })
	return nil
}

// rowOrder returns the sort key of a row in a load test's report. Rows for request types come first. Rows for
// the test's phases, such as "before", "spike" and "after", follow in chronological order.
func rowOrder(r row) int {
	return 1 + slices.Index([]string{"before", "spike", "after", "first", "middle", "last"}, r.Name)
}

// addRow adds a row for one tag of the http_req_duration metric.
func (r *result) addRow(s *summary, tag string, m metric) {
	kind, name, ok := strings.Cut(tag, ":")
	count := s.Metrics["http_reqs{"+tag+"}"].Values["count"]
	if !ok || count == 0 {
		return
	}
	seconds := s.RanS
	if share := s.Phases[name] / s.PlannedS; kind == "phase" && share > 0 {
		seconds *= share
	}
	out := row{
		Name: name, Phase: kind == "phase", Count: uint64(count), Percentiles: map[string]float64{},
		FailedRate: s.Metrics["http_req_failed{"+tag+"}"].Values["rate"],
	}
	if seconds > 0 {
		out.PerSecond = count / seconds
	}
	for _, p := range percentileNames() {
		out.Percentiles[shortName(p)] = m.Values[p]
	}
	r.Rows = append(r.Rows, out)
}

func withShortNames(values map[string]float64) map[string]float64 {
	out := map[string]float64{}
	for name, v := range values {
		out[shortName(name)] = v
	}
	return out
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// listFailures describes the thresholds and checks that failed.
func (r *result) listFailures() (out []string) {
	for _, t := range r.Thresholds {
		if !t.OK {
			out = append(out, t.Metric+" "+t.Rule)
		}
	}
	for _, c := range r.Checks {
		if c.Fails > 0 {
			out = append(out, fmt.Sprintf("%d of %d times not true: %s", c.Fails, c.Fails+c.Passes, c.Name))
		}
	}
	return out
}

// series holds the run's measurements over time, one point per second.
type series struct {
	Seconds   []float64 `json:"s,omitempty"`
	PerSecond []float64 `json:"per_second,omitempty"`
	P95       []float64 `json:"p95_ms,omitempty"` // response time, without long polls
}

// readSeries parses the k6 dashboard's recording, one JSON event per line, into per-second measurements. Each
// snapshot event lists its values in the order of the metric names announced so far. Invalid lines are
// skipped, because only the plots depend on this data.
func readSeries(record []byte) (out series) {
	var names []string
	known := map[string]string{} // type
	columns := map[string][]string{}
	var begun float64
	for line := range bytes.Lines(record) {
		var e struct {
			Event string          `json:"event"`
			Data  json.RawMessage `json:"data"`
		}
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		switch e.Event {
		case "param":
			var p struct {
				Aggregates map[string][]string `json:"aggregates"`
			}
			if json.Unmarshal(e.Data, &p) == nil {
				columns = p.Aggregates
			}
		case "metric":
			var fresh map[string]struct{ Type string }
			if json.Unmarshal(e.Data, &fresh) != nil {
				continue
			}
			for name, m := range fresh {
				known[name] = m.Type
			}
			names = sortedKeys(known)
		case "snapshot":
			var values [][]float64
			if json.Unmarshal(e.Data, &values) != nil || len(values) != len(names) {
				continue
			}
			at := func(name, column string) float64 {
				i, j := slices.Index(names, name), slices.Index(columns[known[name]], column)
				if i < 0 || j < 0 || j >= len(values[i]) {
					return 0
				}
				return values[i][j]
			}
			now := at("time", "value")
			if begun == 0 {
				begun = now - 1000
			}
			out.Seconds = append(out.Seconds, (now-begun)/1000)
			out.PerSecond = append(out.PerSecond, at("http_reqs", "rate"))
			out.P95 = append(out.P95, at("keyraft_answer_ms", "p(95)"))
		}
	}
	return out
}
