package main

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// report holds the results of all scripts, for the HTML and JSON files.
type report struct {
	Begun     time.Time `json:"begun"`
	Machine   string    `json:"machine"`
	Keyraft   string    `json:"keyraft"`
	Generator string    `json:"k6"`
	Target    string    `json:"target"`
	Partial   bool      `json:"partial"`
	Reason    string    `json:"reason,omitempty"` // why it is partial
	Checksum  string    `json:"checksum,omitempty"`
	Index     uint64    `json:"applied_index,omitempty"`
	Scripts   []*result `json:"scripts"`
}

//go:embed report.html
var page string

func newReport(o *options) *report {
	r := &report{
		Begun: time.Now().UTC().Truncate(time.Second), Machine: loadgen.Machine(),
		Keyraft: programVersion(o.bin), Generator: programVersion(o.k6),
		Target: "three nodes on this machine, one disk, started with --dev", Scripts: []*result{},
	}
	if o.addr != "" {
		r.Keyraft, r.Target = "", o.addr
	}
	return r
}

// programVersion returns the first line of the output of "program version".
func programVersion(program string) string {
	path, err := filepath.Abs(program)
	if err != nil {
		return ""
	}
	out, err := exec.Command(path, "version").Output()
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	return line
}

// write writes the HTML and JSON report files.
func (r *report) write(o *options) error {
	figures, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	view, err := r.renderHTML()
	if err != nil {
		return err
	}
	return errors.Join(save(o.json, append(figures, '\n')), save(o.html, view))
}

func save(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}

// renderHTML returns the report as a self-contained HTML page.
func (r *report) renderHTML() ([]byte, error) {
	var out bytes.Buffer
	err := loadgen.WritePage(&out, "Keyraft load test", page, r, template.FuncMap{
		"ms": formatMillis, "rate": formatRate, "percent": formatPercent, "kinds": sortedKeys[uint64],
		"rates": func(s series) template.HTML {
			return plotSeries("requests per second", s.Seconds, s.PerSecond, formatRate)
		},
		"p95s": func(s series) template.HTML {
			return plotSeries("p95 response time, ms", s.Seconds, s.P95, formatMillis)
		},
		"tails": plotPercentiles,
		"rule":  func(t threshold) string { return t.Metric + " " + t.Rule },
		"value": formatMetric,
	})
	return out.Bytes(), err
}

// Held returns the number of thresholds that passed.
func (r *result) Held() (n int) {
	for _, t := range r.Thresholds {
		if t.OK {
			n++
		}
	}
	return n
}

// Wrong returns the number of failed response checks.
func (r *result) Wrong() (n uint64) {
	for _, c := range r.Checks {
		n += c.Fails
	}
	return n
}

// Checked returns the total number of response checks.
func (r *result) Checked() (n uint64) {
	for _, c := range r.Checks {
		n += c.Fails + c.Passes
	}
	return n
}

// formatMillis formats milliseconds with about three significant digits.
func formatMillis(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// formatRate formats a number of requests per second.
func formatRate(v float64) string {
	if v > 0 && v < 10 {
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

func formatPercent(v float64) string {
	if v == 0 {
		return "0"
	}
	return fmt.Sprintf("%.2f %%", 100*v)
}

// formatMetric formats a custom metric: a gauge, a count or latency percentiles.
func formatMetric(f customMetric) string {
	if v, ok := f.Values["p99"]; ok {
		return fmt.Sprintf("p50 %s · p95 %s · p99 %s · max %s", formatMillis(f.Values["p50"]),
			formatMillis(f.Values["p95"]), formatMillis(v), formatMillis(f.Values["max"]))
	}
	if v, ok := f.Values["count"]; ok {
		return fmt.Sprintf("%.0f", v)
	}
	return formatMillis(f.Values["value"])
}

// plotSeries plots values over time. It returns "" if there are no values.
func plotSeries(title string, seconds, values []float64, format func(float64) string) template.HTML {
	if len(seconds) == 0 || len(seconds) != len(values) {
		return ""
	}
	return loadgen.Plot{Title: title, X: "seconds", FormatY: format, Lines: []loadgen.Line{{Name: "requests", X: seconds, Y: values}}}.HTML()
}

// plotPercentiles plots latency by percentile for up to six kinds of request. It skips long
// polls, because their duration does not show the server's speed.
func plotPercentiles(rows []row) template.HTML {
	plot := loadgen.Plot{
		Title: "latency by percentile, ms", LogY: true,
		FormatX: func(i float64) string { return shortName(percentileNames()[int(i)]) },
	}
	for _, r := range rows {
		isLongPoll := r.Name == "poll" || r.Name == "events" || r.Name == "receipt"
		hasLatency := !r.Phase && !isLongPoll && r.Percentiles["max"] > 0
		if !hasLatency || len(plot.Lines) == 6 {
			continue
		}
		line := loadgen.Line{Name: r.Name}
		for i, p := range percentileNames() {
			line.X = append(line.X, float64(i))
			line.Y = append(line.Y, r.Percentiles[shortName(p)])
		}
		plot.Lines = append(plot.Lines, line)
	}
	if len(plot.Lines) == 0 {
		return ""
	}
	return plot.HTML()
}
