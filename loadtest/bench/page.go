package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/keyraft/keyraft/internal/loadgen"
)

//go:embed performance.md.tmpl
var pageTemplate string

// The files that `make performance` writes, relative to the repository, and the markers of its parts of the last two.
const (
	pageFile    = "docs/internals/performance.md"
	plotFolder  = "docs/internals/performance/"
	resultsFile = plotFolder + "results.json"
	readmeFile  = "README.md"
	sizingFile  = "docs/operate/load-test.md"
	startMarker = "<!-- bench -->\n"
	endMarker   = "<!-- /bench -->"
)

// The benchmarks that the text of the page and the README need. Those in pageClusterRows go by the clock, so
// they run when the other servers have stopped. Those in pageStartRows run only once, because they are slow and
// already start their node several times.
var (
	pageLoadRows = []string{
		es256Row, rs256Row, inGoRow, "code_login", "tls_kept", "tls_resumed", "tls_full", "tls_full_rsa",
		"opaque_issue_1voter", "introspect_linearizable", "refresh_rotate", "validate_uncached", "validate_cached",
	}
	pageClusterRows = []string{"propagation_p99", "write_single_p50_3voters", "opaque_issue_3voters", "failover_writes", "failover_silent"}
	pageStartRows   = []string{"node_idle", "node_crowded"}
)

// page holds the results from which the performance page and the README's figures are written.
type page struct {
	Machine  string  `json:"machine"`
	Commit   string  `json:"commit"`
	Rounds   int     `json:"rounds"`
	Small    bool    `json:"small,omitempty"` // a smoke test
	Medians  round   `json:"medians"`
	Gateways []point `json:"gateways"`
	// Acts has the CPU time of an administrator's acts by the number of applications. It can be measured anew by itself.
	Acts       []point `json:"acts"`
	ActsCommit string  `json:"acts_commit"`
}

// point holds the results at one size N of a plot, such as a number of gateways.
type point struct {
	N       int             `json:"n"`
	Figures loadgen.Metrics `json:"figures"`
}

// measurePage runs the benchmarks that the page shows, saves their results in the -data folder and publishes them.
func measurePage(ctx context.Context, o options) error {
	p := page{Machine: loadgen.Machine(), Commit: buildCommit(), Rounds: o.rounds, Small: o.small, Medians: round{}}
	if err := p.measureRows(ctx, o, slices.Concat(pageLoadRows, rowsOfPeerTable(o))); err != nil {
		return err
	}
	if err := p.measureRows(ctx, o, pageClusterRows); err != nil {
		return err
	}
	o.rounds = 1
	if err := p.measureRows(ctx, o, pageStartRows); err != nil {
		return err
	}
	if err := p.measureGateways(ctx, o); err != nil {
		return err
	}
	return p.measureActsAndPublish(ctx, o)
}

// updatePageActs measures the plot of acts in a large tenant, and keeps the other published results.
func updatePageActs(ctx context.Context, o options) error {
	p, err := readPage(resultsFile)
	if err != nil {
		return err
	}
	p.Small = o.small
	return p.measureActsAndPublish(ctx, o)
}

func (p *page) measureActsAndPublish(ctx context.Context, o options) error {
	s, err := newTestbed(o)
	if err != nil {
		return err
	}
	p.ActsCommit = buildCommit()
	p.Acts, err = s.measureActsBySize(ctx)
	if err := errors.Join(err, s.stop()); err != nil {
		return err
	}
	path := filepath.Join(o.data, "performance.json")
	if err := save(path, p); err != nil {
		return err
	}
	return publishPage(path, ".")
}

func (p *page) measureRows(ctx context.Context, o options, rows []string) error {
	s, err := newTestbed(o)
	if err != nil {
		return err
	}
	table, err := s.runRows(ctx, rows)
	if err := errors.Join(err, s.stop()); err != nil {
		return err
	}
	for row, metrics := range table.Rounds[0] {
		p.Medians[row] = loadgen.Metrics{}
		for name := range metrics {
			p.Medians[row][name] = table.StatsOf(row, name).Median
		}
	}
	return nil
}

func (p *page) measureGateways(ctx context.Context, o options) error {
	o.long *= 2 // revocations are few, and a percentile needs samples
	s, err := newTestbed(o)
	if err != nil {
		return err
	}
	p.Gateways, err = s.measureDeliveryByGateways(ctx)
	return errors.Join(err, s.stop())
}

func readPage(path string) (*page, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%w; measure first: make performance", err)
	}
	var p page
	if err := json.Unmarshal(text, &p); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &p, nil
}

// publishPage writes the page, its plots, the README's figures and the table for sizing from the results at path into the
// repository at root. The files of a smoke test go beside its results instead.
func publishPage(path, root string) error {
	p, err := readPage(path)
	if err != nil {
		return err
	}
	files, err := p.render(root)
	if err != nil {
		return err
	}

	if p.Small {
		root = filepath.Dir(path)
	}
	if err := save(filepath.Join(root, resultsFile), p); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(files[name]), 0o644); err != nil {
			return err
		}
		fmt.Println("wrote", file)
	}
	return nil
}

// render returns the files of the repository at root that show the results, by path. It fails if a figure was not measured.
func (p *page) render(root string) (map[string]string, error) {
	f := &pageFigures{page: p}
	t := template.Must(template.New("page").Parse(pageTemplate))
	var text strings.Builder
	if err := t.Execute(&text, f); err != nil {
		return nil, err
	}
	files := map[string]string{
		pageFile:                    text.String(),
		plotFolder + "requests.svg": f.requestsChart().SVG(),
		plotFolder + "acts.svg":     f.actsPlot().SVG(),
		plotFolder + "gateways.svg": f.gatewaysPlot().SVG(),
	}

	for name, part := range map[string]string{readmeFile: "readme", sizingFile: "sizing"} {
		text.Reset()
		err := t.ExecuteTemplate(&text, part, f)
		if err != nil {
			return nil, err
		}
		if files[name], err = replaceMarkedPart(filepath.Join(root, name), text.String()); err != nil {
			return nil, err
		}
	}
	return files, f.err
}

// replaceMarkedPart returns the text of a file with another part between its markers.
func replaceMarkedPart(path, part string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	before, rest, _ := strings.Cut(string(text), startMarker)
	_, after, ok := strings.Cut(rest, endMarker)
	if !ok {
		return "", fmt.Errorf("%s needs the markers %q and %q around its figures", path, startMarker, endMarker)
	}
	return before + startMarker + part + endMarker + after, nil
}
