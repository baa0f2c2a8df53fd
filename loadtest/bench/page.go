package main

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/keyraft/keyraft/internal/loadgen"
)

//go:embed performance.md.tmpl
var pageText string

// Markers around the benchmark table in the README.
const (
	tableBegins = "<!-- bench -->"
	tableEnds   = "<!-- /bench -->"
)

// page holds the benchmark and scale results from which docs/internals/performance.md is generated.
type page struct {
	Bench   *document
	Curves  *curves             // nil: not measured
	Targets *comparisonDocument // nil: not measured
	dir     string              // of the plots, beside the page
}

// publishPage writes the performance page, its plots and the README's table. For a short, partial or filtered
// run, it writes the page next to the results file instead.
func publishPage(o options) error {
	p := page{Bench: &document{}, dir: strings.TrimSuffix(filepath.Base(o.doc), filepath.Ext(o.doc))}
	if err := readResults(o.from, p.Bench); err != nil {
		return fmt.Errorf("%w; measure first: make bench", err)
	}
	if o.scale != "" {
		p.Curves = &curves{}
		if err := readResults(o.scale, p.Curves); errors.Is(err, os.ErrNotExist) {
			p.Curves = nil
		} else if err != nil {
			return err
		}
	}
	if err := readResults(targetsFile(o.doc), &p.Targets); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	at, readme := o.doc, o.readme
	if why := p.Bench.whyUnpublishable(); why != "" {
		at, readme = filepath.Join(filepath.Dir(o.from), filepath.Base(o.doc)), ""
		fmt.Printf("%s: the page goes to %s; %s stays as it is\n", why, at, o.doc)
	} else if p.Curves != nil && p.Curves.Small {
		fmt.Printf("%s is from a short run, so the page omits it; measure it with make scale\n", o.scale)
		p.Curves = nil
	}
	files, err := p.renderFiles()
	if err != nil {
		return err
	}
	if p.Curves == nil && at == o.doc {
		if err := keepPublishedCurves(o.doc, files); err != nil {
			return err
		}
	}
	with := ""
	if readme != "" { // validate it before writing anything
		text, err := os.ReadFile(readme)
		if err != nil {
			return err
		}
		if with, err = insertTable(string(text), p.readmeTable()); err != nil {
			return fmt.Errorf("%s: %w", readme, err)
		}
	}
	if err := writeAll(filepath.Dir(at), filepath.Base(at), files); err != nil || readme == "" {
		return err
	}
	return os.WriteFile(readme, []byte(with), 0o644)
}

// readResults decodes a JSON results file.
func readResults(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// whyUnpublishable returns the reason why the results must not go into the docs, or "" if they may.
func (d *document) whyUnpublishable() string {
	switch {
	case d.Small:
		return "a short run (smoke test)"
	case d.Partial != "":
		return "a partial run"
	case d.Only != "":
		return "a run of some rows"
	}
	return ""
}

// insertTable returns text with table between the markers <!-- bench --> and <!-- /bench -->.
func insertTable(text, table string) (string, error) {
	before, rest, found := strings.Cut(text, tableBegins)
	_, after, ends := strings.Cut(rest, tableEnds)
	if !found || !ends {
		return "", fmt.Errorf("has no %s and %s to put the table between", tableBegins, tableEnds)
	}
	return before + tableBegins + "\n" + table + tableEnds + after, nil
}

// writeAll writes the benchmark results page to dir/name, and replaces the plots in its subfolder. files maps
// each plot's file name to its content. The entry with the key "" is the page itself.
func writeAll(dir, name string, files map[string]string) error {
	plots := filepath.Join(dir, strings.TrimSuffix(name, filepath.Ext(name)))
	old, err := filepath.Glob(filepath.Join(plots, "*.svg"))
	if err != nil {
		return err
	}
	for _, path := range old {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(plots, 0o755); err != nil {
		return err
	}
	for file, text := range files {
		at := filepath.Join(plots, file)
		if file == "" {
			at = filepath.Join(dir, name)
		}
		if err := os.WriteFile(at, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// renderFiles returns the contents of the performance report's files. Each SVG plot is keyed by its file
// name, and the Markdown page has the key "".
func (p page) renderFiles() (map[string]string, error) {
	out := map[string]string{"floors.svg": p.floorsChart().SVG()}
	contests := p.workloadCharts()
	for _, c := range contests {
		out[c.File] = c.SVG()
	}
	sweeps := p.curveSections()
	for _, s := range sweeps {
		for _, plot := range s.plots {
			out[plot.file] = plot.SVG()
		}
	}
	targets, err := renderTargets(p.Targets)
	if err != nil {
		return nil, err
	}
	t, err := template.New("page").Parse(pageText)
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	err = t.Execute(&b, map[string]any{
		"Bench": p.Bench, "Curves": p.Curves, "Dir": p.dir, "Connections": p.describeLoad(), "Table": p.resultsTable(), "Failing": p.floorSummary(),
		"Goals": p.goalsTable(), "Peers": p.peersTable(), "Contests": contests, "RS256": p.rs256Summary(), "Rows": p.rowsTable(), "Sweeps": sweeps, "Model": p.capacityModel(),
		"Targets": targets,
	})
	out[""] = b.String()
	return out, err
}

func (p page) describeLoad() string {
	if p.Bench.Connections == 0 {
		return ""
	}
	return fmt.Sprintf("The load generator uses %d keep-alive connections, or %d in benchmarks of concurrent writes. Each benchmark runs for %s per round, after a warm-up.", p.Bench.Connections, writeConnections, p.Bench.Long)
}

// Left returns the sorted names of the skipped benchmarks, formatted for Markdown.
func (d *document) Left() (out []string) {
	for name := range d.LeftOut {
		out = append(out, "`"+name+"`")
	}
	slices.Sort(out)
	return out
}

// tableRow formats one row of a Markdown table.
func tableRow(texts ...string) string {
	for i := range texts {
		texts[i] = strings.ReplaceAll(texts[i], "|", `\|`)
	}
	return "| " + strings.Join(texts, " | ") + " |\n"
}

// tableHeader formats the header of a Markdown table. A name that ends with ":" makes a right-aligned column.
func tableHeader(names ...string) string {
	under := make([]string, len(names))
	for i, name := range names {
		under[i] = "---"
		if strings.HasSuffix(name, ":") {
			names[i], under[i] = strings.TrimSuffix(name, ":"), "---:"
		}
	}
	return tableRow(names...) + strings.ReplaceAll(tableRow(under...), " ", "")
}

// resultsTable formats all results as a Markdown table.
func (p page) resultsTable() string {
	var b strings.Builder
	b.WriteString(tableHeader("name", "what", "value:", "min–max:", "unit", "limit", "limit value:", "ratio:", "floor:", "holds"))
	for _, r := range p.Bench.Results {
		floor, holds := "", ""
		if r.Floor > 0 {
			floor, holds = formatShort(r.Floor), map[bool]string{true: "yes", false: "**no**"}[r.OK]
		}
		b.WriteString(tableRow("`"+r.Name+"`", describeMetric(r.Name), formatGrouped(r.Value), formatGrouped(r.Min)+"–"+formatGrouped(r.Max), r.Unit, r.Limit, formatGrouped(r.LimitValue), formatShort(r.Ratio), floor, holds))
	}
	return b.String()
}

// floorSummary returns a sentence that lists the results that missed their target (floor).
func (p page) floorSummary() string {
	var names []string
	floors := 0
	for _, r := range p.Bench.Results {
		if r.Floor > 0 {
			floors++
		}
		if !r.OK {
			names = append(names, fmt.Sprintf("`%s` (ratio %s, target %s)", r.Name, formatShort(r.Ratio), formatShort(r.Floor)))
		}
	}
	switch {
	case floors == 0:
		return "No metric with a floor was measured."
	case len(names) == 0:
		return fmt.Sprintf("All %d floors hold.", floors)
	}
	return fmt.Sprintf("%d of %d performance targets (floors) are met. These benchmarks miss their target: %s.", floors-len(names), floors, strings.Join(names, ", "))
}

// rowsTable formats the raw medians of each benchmark as a Markdown table.
func (p page) rowsTable() string {
	var b strings.Builder
	b.WriteString(tableHeader("row", "per second:", "µs CPU:", "p50:", "p99:", "memory MiB:"))
	for _, r := range p.Bench.Rows {
		get := func(name string, format func(float64) string) string {
			if v, ok := r.Figures[name]; ok && v.N > 0 {
				return format(v.Median)
			}
			return ""
		}
		b.WriteString(tableRow("`"+r.Name+"`", get("rate", formatGrouped), get("cpu_us", formatShort), get("p50_us", loadgen.FormatMicroseconds), get("p99_us", loadgen.FormatMicroseconds), get("rss_bytes", formatMiB)))
	}
	return b.String()
}

func formatMiB(v float64) string { return strconv.FormatFloat(v/(1<<20), 'f', 0, 64) }

// formatGrouped formats small numbers with three significant digits, and large numbers with thousands
// separators.
func formatGrouped(v float64) string {
	text := formatShort(v)
	whole, fraction, _ := strings.Cut(text, ".")
	if math.Abs(v) < 10_000 || fraction != "" || strings.ContainsAny(text, "eN") {
		return text
	}
	for i := len(whole) - 3; i > 0 && whole[i-1] != '-'; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	return whole
}

// findResult returns the result with the given name.
func (p page) findResult(name string) (result, bool) {
	i := slices.IndexFunc(p.Bench.Results, func(r result) bool { return r.Name == name })
	if i < 0 {
		return result{}, false
	}
	return p.Bench.Results[i], true
}

// rowMedian returns the median of one metric of the named benchmark, and whether it was measured.
func (p page) rowMedian(name, figure string) (float64, bool) {
	i := slices.IndexFunc(p.Bench.Rows, func(r row) bool { return r.Name == name })
	if i < 0 {
		return 0, false
	}
	v := p.Bench.Rows[i].Figures[figure]
	return v.Median, v.N > 0
}

// floorsChart returns a bar chart of each result relative to its target (floor).
func (p page) floorsChart() loadgen.Bars {
	const most = 4
	c := loadgen.Bars{Title: "Ratio ÷ floor", X: "1 or more: the floor holds", Mark: 1, MarkName: "floor", Format: func(v float64) string {
		if v >= most {
			return "4 or more"
		}
		return formatShort(v)
	}}
	for _, r := range p.Bench.Results {
		if r.Floor > 0 {
			c.Bars = append(c.Bars, loadgen.Bar{Name: r.Name, Value: min(most, r.Ratio/r.Floor), Highlight: !r.OK})
		}
	}
	return c
}

// workloadChart is a bar chart that compares Keyraft with baselines and other servers on one request type.
type workloadChart struct {
	loadgen.Bars
	File string
}

func (p page) workloadCharts() (out []workloadChart) {
	titles := map[string]string{"es256": "ES256 token", "rs256": "RS256 token", "opaque": "opaque token, committed (Keyraft alone commits it)", "introspect": "introspection of a live token"}
	for _, c := range peerWorkloads() {
		d := workloadChart{Bars: loadgen.Bars{Title: titles[c.suffix] + ": CPU time of a request", X: "µs; less is better", Format: formatShort}, File: "contest_" + c.suffix + ".svg"}
		for _, row := range []string{"bare", "ceiling_" + c.suffix, c.row, "peer_zitadel_" + c.suffix, "peer_oidc_provider_" + c.suffix, "peer_keycloak_" + c.suffix} {
			if v, ok := p.rowMedian(row, "cpu_us"); ok {
				d.Bars.Bars = append(d.Bars.Bars, loadgen.Bar{Name: row, Value: v, Highlight: row == c.row})
			}
		}
		if len(d.Bars.Bars) > 0 {
			out = append(out, d)
		}
	}
	return out
}

// peersTable returns a Markdown table that compares Keyraft with other servers, with one row per request type
// and server.
func (p page) peersTable() string {
	var b strings.Builder
	b.WriteString(tableHeader("request", "server", "µs CPU:", "per core-second:", "p99:", "memory MiB:", "÷ Keyraft:", "floor:"))
	any := false
	for _, c := range peerWorkloads() {
		for _, row := range []string{c.row, "peer_oidc_provider_" + c.suffix, "peer_zitadel_" + c.suffix, "peer_keycloak_" + c.suffix} {
			cpu, ok := p.rowMedian(row, "cpu_us")
			if !ok {
				continue
			}
			p99, _ := p.rowMedian(row, "p99_us")
			rss, _ := p.rowMedian(row, "rss_bytes")
			server := "**Keyraft**"
			ratio := "1"
			floor := ""
			if row != c.row {
				any = true
				server = map[byte]string{'o': "oidc-provider (Node)", 'z': "zitadel/oidc example (Go)", 'k': "Keycloak (Java)"}[row[len("peer_")]]
				r, ok := p.findResult(row)
				if ratio = ""; ok {
					ratio = formatShort(r.Ratio)
				}
				if r.Floor > 0 {
					floor = formatShort(r.Floor)
				}
			}
			b.WriteString(tableRow(c.suffix, server, formatShort(cpu), formatGrouped(math.Round(1e6/cpu)), loadgen.FormatMicroseconds(p99), formatMiB(rss), ratio, floor))
		}
	}
	if !any {
		return "No other server was measured in this run: they need node with npm, and Go; see [peers.md](peers.md)."
	}
	return b.String()
}

// rs256Summary returns report text that compares the CPU time per RS256 token of Keyraft and of the Node.js
// server oidc-provider.
func (p page) rs256Summary() string {
	r, ok := p.findResult("peer_oidc_provider_rs256")
	if !ok || r.Ratio <= 0 {
		return "It was not measured against another server in this run."
	}
	ours := "takes"
	if r.Ratio > 1 {
		ours = "here took"
	}
	return fmt.Sprintf("An RS256 token %s Keyraft %s µs of CPU time, and oidc-provider %s µs. For RS256, Keyraft serves %s times as many requests per core as oidc-provider.", ours, formatShort(r.LimitValue), formatShort(r.Value), formatShort(r.Ratio))
}

// readmeTable returns the summary table for the README.
func (p page) readmeTable() string {
	var b strings.Builder
	b.WriteString(tableHeader("what", "measured:", "limit", "ratio:"))
	for _, name := range readmeMetrics() {
		r, ok := p.findResult(name)
		if !ok {
			continue
		}
		value := formatGrouped(r.Value) + " " + r.Unit
		if r.Unit == "µs CPU" && !strings.HasPrefix(name, "peer_") {
			value += ", " + formatGrouped(math.Round(1e6/r.Value)) + " per core-second"
		}
		share := formatShort(r.Ratio)
		if strings.HasPrefix(name, "peer_") {
			share += " x"
		}
		b.WriteString(tableRow(describeMetric(name), value, r.Limit+", "+formatGrouped(r.LimitValue), share))
	}
	return fmt.Sprintf("%s\n*Bare* is an HTTP response that does no work, *sig* is one signature, and *sync* is one write to disk. The *ceiling* is a reference program without a cluster. The other servers keep their tokens in memory. %s, commit %s, median of %d rounds, one core for the server. [All results, how to repeat them, and where Keyraft is slower](docs/internals/performance.md).\n",
		b.String(), p.Bench.Machine, p.Bench.Commit, p.Bench.Rounds)
}
