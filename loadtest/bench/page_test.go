package main

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// sampleDocument returns a run in which all rows have the same results.
func sampleDocument() *document {
	s := &testbed{o: options{peers: "all", only: regexp.MustCompile(""), connections: 64}}
	one := round{}
	for _, m := range s.rowSetups() {
		one[m.row] = maps.Clone(sampleClusterResults)
		maps.Copy(one[m.row], loadgen.Metrics{"cpu_us": 50, "rate": 20_000, "p50_us": 800, "p99_us": 4000, "rss_bytes": 64 << 20})
	}
	table := &loadgen.Table{Rounds: []map[string]loadgen.Metrics{one, one}}
	for name := range one {
		table.Rows = append(table.Rows, name)
	}
	d := s.buildDocument(table, "")
	d.Machine, d.Commit = "2 cores of a machine | linux", "abc1234"
	return &d
}

// sampleCurves returns a run with every scaling curve.
func sampleCurves() *curves {
	c := &curves{Machine: "the same", Commit: "abc1234"}
	for _, w := range (&testbed{}).allSweeps() {
		_, _, columns := describeCurve(w.name)
		one := curve{Name: w.name, Skipped: "no time"}
		for _, n := range w.sizes {
			f := loadgen.Metrics{"gateway_bytes": float64(n) * 40}
			for _, col := range columns {
				f[col.metric] = 10 + float64(n)*100
			}
			one.Points = append(one.Points, point{n, f})
		}
		c.Curves = append(c.Curves, one)
	}
	return c
}

// TestPage checks that the page contains every result, curve and goal, that its plots exist and are
// well-formed, that the linked pages exist, and that it is deterministic.
func TestPage(t *testing.T) {
	t.Parallel()
	p := page{Bench: sampleDocument(), Curves: sampleCurves(), dir: "performance"}
	files, err := p.renderFiles()
	require.NoError(t, err)
	text := files[""]
	for _, r := range p.Bench.Results {
		assert.NotEmpty(t, describeMetric(r.Name), "%s has no meaning in words", r.Name)
		assert.Contains(t, text, "| `"+r.Name+"` |", "%s is not on the page", r.Name)
	}
	for _, want := range []string{
		`2 cores of a machine`, "abc1234", "make bench", "| F15 |", "## Live revocations",
		"Larger sizes are missing: no time.", "oidc-provider (Node)", "Keycloak (Java)",
		"A client takes 100 bytes of a node's memory, so 86,000,000 fit into 8 GiB", "10,000,000", "busy cores",
		"| ES256 token by client credentials, whole request | 50 | 50 | 84 | 3 |", "64 keep-alive connections",
	} {
		assert.Contains(t, text, want)
	}
	assert.NotContains(t, text, "<no value>", "the page has a hole")
	assert.NotContains(t, text, "NaN", "the page has a hole")
	assert.NotContains(t, text, "%!", "the page has a hole")
	named := map[string]bool{"": true}
	for _, m := range regexp.MustCompile(`\]\(([^)#:]+)(#[^)]*)?\)`).FindAllStringSubmatch(text, -1) {
		if filepath.Ext(m[1]) == ".md" { // written by hand, so it is not among the generated files
			_, err := os.Stat(filepath.Join("../../docs/internals", m[1]))
			require.NoError(t, err)
			continue
		}
		plot, inFolder := strings.CutPrefix(m[1], "performance/")
		named[plot] = inFolder
		assertWellFormedXML(t, plot, files[plot])
	}
	for name := range files {
		assert.True(t, named[name], "nothing shows %s", name)
	}
	again, err := p.renderFiles()
	require.NoError(t, err)
	assert.Equal(t, text, again[""])
}

func assertWellFormedXML(t *testing.T, name, text string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(text))
	for elements := 0; ; elements++ {
		_, err := d.Token()
		if errors.Is(err, io.EOF) && elements > 0 {
			return
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			return
		}
	}
}

// TestPageOfLess checks that missing measurements are marked as missing, not shown as zero.
func TestPageOfLess(t *testing.T) {
	t.Parallel()
	d := sampleDocument()
	d.Results, d.Rows, d.LeftOut = d.Results[:1], nil, map[string]string{"peer_oidc_provider_es256": "left out: no npm in /some/path"}
	d.Results[0].OK, d.Results[0].Ratio = false, 0.5
	files, err := page{Bench: d, dir: "x"}.renderFiles()
	require.NoError(t, err)
	text := files[""]
	for _, want := range []string{
		"Not measured yet: `make scale`", "No other server was measured",
		"Left out on this machine: `peer_oidc_provider_es256`.", "0 of 1 performance targets (floors) are met. These benchmarks miss their target: `jwt_client_credentials_es256` (ratio 0.5, target 0.6)", "**does not hold**", "not measured |",
	} {
		assert.Contains(t, text, want)
	}
	assert.NotContains(t, text, "/some/path", "what a program printed is on the page")
}

// TestPublish checks that a full run updates the docs and the README, but a partial or smoke run does not.
func TestPublish(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := options{
		doc: filepath.Join(dir, "docs", "performance.md"), from: filepath.Join(dir, "build", "bench.json"),
		readme: filepath.Join(dir, "README.md"), scale: filepath.Join(dir, "build", "scale.json"),
	}
	readme := "before\n" + tableBegins + "\nold\n" + tableEnds + "\nafter\n"
	write := func(path, text string) {
		t.Helper()
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
		return string(text)
	}
	put := func(change func(*document)) {
		t.Helper()
		d := sampleDocument()
		change(d)
		require.NoError(t, d.save(o.from))
	}
	write(o.readme, readme)
	for _, change := range []func(*document){
		func(d *document) { d.Small = true }, func(d *document) { d.Only = "jwt" }, func(d *document) { d.Partial = "interrupted" },
	} {
		put(change)
		require.NoError(t, publishPage(o))
		assert.Empty(t, read(o.doc), "a run that is not for publishing was published, or left no page")
		assert.Equal(t, readme, read(o.readme), "a run that is not for publishing was published, or left no page")
		assert.NotEmpty(t, read(filepath.Join(dir, "build", "performance.md")), "a run that is not for publishing was published, or left no page")
	}
	put(func(*document) {})
	plot := filepath.Join(dir, "docs", "performance", "old.svg")
	require.NoError(t, os.MkdirAll(filepath.Dir(plot), 0o700))
	write(plot, "old")
	require.NoError(t, publishPage(o))
	got := read(o.readme)
	assert.NotEmpty(t, read(o.doc), "the page, its plots or the README are not as they should be")
	assert.Empty(t, read(plot), "the page, its plots or the README are not as they should be")
	assert.NotEmpty(t, read(filepath.Join(filepath.Dir(plot), "floors.svg")), "the page, its plots or the README are not as they should be")
	assert.True(t, strings.HasPrefix(got, "before\n"+tableBegins+"\n| what |"), "the page, its plots or the README are not as they should be:\n%s", got)
	assert.True(t, strings.HasSuffix(got, tableEnds+"\nafter\n"), "the page, its plots or the README are not as they should be:\n%s", got)
	assert.NotContains(t, got, "old", "the page, its plots or the README are not as they should be")
	err := publishPage(o)
	require.NoError(t, err)
	assert.Equal(t, got, read(o.readme))

	c := sampleCurves()
	c.Small = true
	text, err := json.Marshal(c)
	require.NoError(t, err)
	write(o.scale, string(text))
	err = publishPage(o)
	require.NoError(t, err)
	assert.Contains(t, read(o.doc), "Not measured yet")
	c.Small = false
	text, err = json.Marshal(c)
	require.NoError(t, err)
	write(o.scale, string(text))
	require.NoError(t, publishPage(o))
	withCurves := read(o.doc)
	require.NoError(t, os.Remove(o.scale))
	require.NoError(t, publishPage(o))
	plots, err := filepath.Glob(filepath.Join(filepath.Dir(plot), "scale_*.svg"))
	require.NoError(t, err, "a run without curves changed the published curves")
	require.NotEmpty(t, plots, "a run without curves changed the published curves")
	assert.Equal(t, withCurves, read(o.doc), "a run without curves changed the published curves")
	write(o.readme, "no marks")
	assert.ErrorContains(t, publishPage(o), tableBegins, "no marks")
	o.from = filepath.Join(dir, "nothing")
	assert.ErrorContains(t, publishPage(o), "make bench", "no figures")
}
