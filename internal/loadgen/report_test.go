package loadgen

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"
)

// sampleResult returns a result with every kind of data.
func sampleResult() *Result {
	jwt, revoke, all := NewHistogram(), NewHistogram(), NewHistogram()
	for i := range 10_000 {
		jwt.Record(time.Duration(200+i/10) * time.Microsecond)
	}
	for i := range 50 {
		revoke.Record(time.Duration(3+i) * time.Millisecond)
	}
	all.Merge(jwt)
	all.Merge(revoke)
	return &Result{
		Wanted: 1000, Rate: 987.5, Elapsed: 10 * time.Second, All: all, Late: NewHistogram(), Queued: 4000, Unsent: 17,
		Ops: []Op{
			{Name: "jwt", OK: 10_000, Rate: 982.5, Latency: jwt},
			{Name: "revoke", OK: 50, Rate: 5, Latency: revoke, Errors: map[string]uint64{"503 temporarily_unavailable": 12, KindTimeout: 3}},
		},
		Points: []Point{
			{At: time.Second, Length: time.Second, OK: 990, P50: 300 * time.Microsecond, P99: 2 * time.Millisecond, Max: 9 * time.Millisecond},
			{At: 2 * time.Second, Length: time.Second, Failed: 15}, // no latency: the line breaks
			{At: 3 * time.Second, Length: time.Second, OK: 1010, P50: 310 * time.Microsecond, P99: 3 * time.Millisecond, Max: 40 * time.Millisecond},
		},
		Usage:   &Usage{CPU: time.Second, RSS: 100 << 20, Peak: 200 << 20, Ops: 10_050},
		Partial: "interrupted",
	}
}

// assertWellFormed checks that each element of a page is closed where it must be.
func assertWellFormed(t *testing.T, page []byte) {
	t.Helper()
	d := xml.NewDecoder(bytes.NewReader(page))
	d.Entity = xml.HTMLEntity
	for {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatalf("the page is not well-formed: %v", err)
		}
	}
}

// TestReportIsSelfContainedAndEscaped checks that the report is a self-contained HTML page with the results, and that external input
// is escaped.
func TestReportIsSelfContainedAndEscaped(t *testing.T) {
	t.Parallel()
	var page bytes.Buffer
	r := Report{
		Title: `load <of> "x"`, Result: sampleResult(), Notes: sampleResult().ExplainResult(64),
		Facts: []Fact{{"Server", "http://127.0.0.1:9763/<script>alert(1)</script>"}},
	}
	r.Result.Ops[0].Name = `<img src=x onerror="x">`
	require.NoError(t, r.Write(&page))
	assertWellFormed(t, page.Bytes())

	root, err := html.Parse(bytes.NewReader(page.Bytes()))
	require.NoError(t, err)
	seen := map[string]int{}
	for n := range root.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		seen[n.Data]++
		for _, a := range n.Attr {
			assert.NotRegexp(t, `^(src$|href$|on)`, a.Key, "attribute of <%s>", n.Data)
		}
	}

	assert.Equal(t, 3, seen["svg"])
	assert.Equal(t, 2, seen["table"])
	assert.Zero(t, seen["script"])
	assert.Zero(t, seen["img"])
	assert.Equal(t, 4, seen["title"])

	for _, want := range []string{
		"Partial run:", "interrupted", "988 per second (target: 1000)", "<td>10000</td>", "<td>50</td>",
		"<td>" + FormatDuration(r.Result.Ops[0].Latency.At(50)) + "</td>", "503 temporarily_unavailable", "<td>12</td>", "0.12 %",
		"99.5 µs of CPU time per operation, 100 MiB resident at the end, 200 MiB at most", "17 operations were due", "40 % of the operations were due before one of the 64",
	} {
		assert.Contains(t, page.String(), want)
	}
}

// TestEmptyRunHasReport checks that an empty run also gives a report.
func TestEmptyRunHasReport(t *testing.T) {
	t.Parallel()
	var page bytes.Buffer
	require.NoError(t, (Report{Title: "x", Result: &Result{All: NewHistogram(), Late: NewHistogram()}}).Write(&page))
	assertWellFormed(t, page.Bytes())
	assert.Contains(t, page.String(), "No operations ran.")
	assert.NotContains(t, page.String(), "NaN")
}

// TestPlotLeavesOutWhatIsNoNumber checks that a plot skips non-finite values and stays within its frame.
func TestPlotLeavesOutWhatIsNoNumber(t *testing.T) {
	t.Parallel()
	p := Plot{
		Title: "a & b", X: "<x>", LogY: true, Lines: []Line{
			{"one", []float64{0, 1, 2, 3, 4, 5}, []float64{1, math.NaN(), 0, math.Inf(1), 100, 10}},
		},
	}
	svg := p.SVG()
	assertWellFormed(t, []byte(svg))
	assert.Contains(t, svg, `d="M76.0 242.0M578.4 34.0L704.0 138.0"`)
	for _, bad := range []string{"NaN", "Inf", "<x>", "-0<"} {
		assert.NotContains(t, svg, bad)
	}
}

func TestTicksAreFewAndRound(t *testing.T) {
	t.Parallel()
	for _, top := range []float64{0.7, 1, 3, 30, 97, 500, 1234, 1e6, 7e9} {
		a := newAxis(false, true)
		a.add(top)
		a.fitRange(true)
		got := a.tickValues()
		require.GreaterOrEqual(t, len(got), 3, "up to %v", top)
		require.LessOrEqual(t, len(got), 9, "up to %v", top)
		assert.Zero(t, got[0], "up to %v", top)
		assert.False(t, math.Signbit(got[0]), "up to %v: %v", top, got)
		assert.LessOrEqual(t, got[len(got)-1], top*1.1, "up to %v", top)
	}
}

func TestFiguresAreFormattedForReading(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		0: "0 µs", 1500: "1.5 µs", 250 * time.Microsecond: "250 µs", 1530 * time.Microsecond: "1.53 ms",
		45_610 * time.Microsecond: "45.6 ms", 12 * time.Second: "12 s", time.Hour: "3600 s",
	} {
		assert.Equal(t, want, FormatDuration(d), "%d", d)
	}
	for v, want := range map[float64]string{0: "0.0", 12.34: "12.3", 999.6: "1000", 18601.2: "18601"} {
		assert.Equal(t, want, FormatRate(v), "%v", v)
	}
	text, err := json.Marshal(sampleResult().Ops[0])
	require.NoError(t, err)
	assert.Contains(t, string(text), `"latency_us":{"count":10000,"mean":`)
	assert.Contains(t, string(text), `"p50":6`)
}
