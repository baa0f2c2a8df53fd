package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOutcomeOfExitCode(t *testing.T) {
	tests := []struct {
		name string
		code int
		want outcome
	}{
		{"all thresholds hold", 0, held},
		{"a threshold was crossed", 99, crossed},
		{"the script ended the run: no server or no good credential", 108, refused},
		{"a signal ended it", 105, interrupted},
		{"a broken option", 104, broken},
		{"an exception in the script", 107, broken},
		{"setup took too long", 100, broken},
		{"a panic of k6", 109, broken},
		{"killed", -1, broken},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			assert.Equal(t, tt.want, outcomeOf(tt.code), "%d", tt.code)
		})
	}
}

func TestReadLog(t *testing.T) {
	tests := []struct {
		name, log, reason string
		warnings          int
	}{
		{name: "nothing was said"},
		{
			name:   "the script's own line is the reason, without its position",
			log:    `{"level":"error","msg":"test aborted: keyraft: no node answers at default (file:///x/lib/keyraft.js:5:56(9))"}`,
			reason: "no node answers",
		},
		{
			name:   "before the run has begun",
			log:    `{"level":"error","msg":"could not initialize 'a.js': could not load JS test 'file:///a.js': test aborted: keyraft: RATE=x must be a number at file:///a.js:2:31(27)"}`,
			reason: "RATE=x must be a number",
		},
		{
			name:   "it wins over what was said before and after",
			log:    "{\"level\":\"error\",\"msg\":\"first\"}\n{\"level\":\"error\",\"msg\":\"test aborted: keyraft: mine\"}\n{\"level\":\"error\",\"msg\":\"thresholds were crossed\"}",
			reason: "mine",
		},
		{
			name:   "an exception is cut to its first line",
			log:    `{"level":"error","msg":"TypeError: x is undefined\n\tat default (file:///a.js:1:1(1))\n"}`,
			reason: "TypeError: x is undefined",
		},
		{
			name: "warnings of the script are kept, lines that are no JSON are passed over",
			log:  "hello\n{\"level\":\"warning\",\"msg\":\"jwt at n1: 503\",\"source\":\"console\"}\n{\"level\":\"error\",\"msg\":\"could not remove x\",\"source\":\"console\"}\n{", warnings: 2,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := readLog([]byte(tt.log))
			assert.Equal(t, tt.reason, got.reason)
			assert.Len(t, got.warnings, tt.warnings)
		})
	}
}

// files is the path prefix of k6's output for a passing run of spike.js.
const files = "testdata/spike"

func TestCollectReadsWhatK6Wrote(t *testing.T) {
	r := collect("spike", 0, files)
	require.Equal(t, held, r.Outcome)
	require.False(t, r.Partial)
	require.Empty(t, r.Reason)
	var names []string
	for _, row := range r.Rows {
		names = append(names, row.Name)
		assert.NotZero(t, row.Count, "row without figures: %+v", row)
		assert.Positive(t, row.PerSecond, "row without figures: %+v", row)
		assert.Positive(t, row.Percentiles["p50"], "row without figures: %+v", row)
		assert.GreaterOrEqual(t, row.Percentiles["max"], row.Percentiles["p99"], "row without figures: %+v", row)
	}
	want := []string{"fill", "introspect", "jwt", "before", "spike", "after"}
	assert.Empty(t, cmp.Diff(want, names, cmpopts.EquateEmpty()))
	before, spike := r.Rows[3], r.Rows[4]
	assert.GreaterOrEqual(t, before.PerSecond, float64(20), "a phase's rate is over its own time")
	assert.LessOrEqual(t, before.PerSecond, float64(30), "a phase's rate is over its own time")
	assert.GreaterOrEqual(t, spike.PerSecond, float64(100), "a phase's rate is over its own time")
	assert.EqualValues(t, 427, r.Checked())
	assert.Zero(t, r.Wrong())
	assert.Equal(t, len(r.Thresholds), r.Held())
	assert.Equal(t, 10, r.Held())
	n := len(r.Series.Seconds)
	assert.GreaterOrEqual(t, n, 8)
	require.Len(t, r.Series.P95, n)
	assert.GreaterOrEqual(t, slices.Max(r.Series.PerSecond), float64(100))
	assert.Positive(t, slices.Max(r.Series.P95))
}

func TestCollectOfRunsThatFailed(t *testing.T) {
	t.Run("thresholds and wrong answers are named", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "spike")
		text := `{"name":"spike","title":"A spike","planned_s":9,"ran_s":9,"metrics":{"checks":{"type":"rate","values":{"rate":0.5},"thresholds":{"rate>=1":{"ok":false}}},
			"keyraft_error_unavailable":{"type":"counter","values":{"count":7}},"dropped_iterations":{"type":"counter","values":{"count":3}}},
			"root_group":{"checks":[{"name":"a revoked token is not active","passes":1,"fails":2}]}}`
		write(t, dir+".json", text)
		r := collect("spike", 99, dir)
		assert.Equal(t, crossed, r.Outcome)
		assert.False(t, r.Partial)
		assert.Contains(t, r.Reason, "checks rate>=1")
		assert.Contains(t, r.Reason, "2 of 3 times not true: a revoked token is not active")
		assert.EqualValues(t, 7, r.Errors["unavailable"])
		assert.EqualValues(t, 3, r.Dropped)
	})
	t.Run("a good exit code without a summary is no success", func(t *testing.T) {
		r := collect("spike", 0, filepath.Join(t.TempDir(), "none"))
		assert.Equal(t, broken, r.Outcome)
		assert.True(t, r.Partial)
		assert.NotEmpty(t, r.Reason)
	})
	t.Run("the summary of another script is none", func(t *testing.T) {
		r := collect("soak", 0, files)
		assert.Equal(t, broken, r.Outcome)
		assert.True(t, r.Partial)
	})
	t.Run("a run that was ended keeps its figures and is partial", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "spike")
		raw, err := os.ReadFile(files + ".json")
		require.NoError(t, err)
		write(t, dir+".json", string(raw))
		write(t, dir+".log", `{"level":"error","msg":"test aborted: keyraft: no node answers any more"}`)
		r := collect("spike", 108, dir)
		assert.Equal(t, refused, r.Outcome)
		assert.True(t, r.Partial)
		assert.Equal(t, "no node answers any more", r.Reason)
		assert.Len(t, r.Rows, 6)
	})
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

// externalResource matches HTML that could load an external resource.
var externalResource = regexp.MustCompile(`(?i)<[^>]*\s(src|href)\s*=|@import|url\(|<script|<link|<iframe`)

func TestPageIsSelfContainedAndEscaped(t *testing.T) {
	r := collect("spike", 0, files)
	r.Warnings = []string{`<script src="//evil.example">`}
	r.Rows[0].Name = `"/><script>x</script>`
	r.Reason = "<img onerror=x>"
	r.Errors = map[string]uint64{"timeout": 3, "unavailable": 12}
	rep := &report{
		Target: "<b>", Partial: true, Reason: "no node answers", Scripts: []*result{r, {Name: "soak", Title: "Soak", Outcome: broken}},
	}
	page, err := rep.renderHTML()
	require.NoError(t, err)
	text := string(page)
	found := externalResource.FindString(strings.ReplaceAll(text, `href="#`, ""))
	assert.Empty(t, found, "the page refers to something outside")
	for _, want := range []string{
		"Partial: no node answers", "12 unavailable", "&lt;img onerror=x&gt;", "latency by percentile",
		"requests per second", "p95 response time", "A spike",
	} {
		assert.Contains(t, text, want)
	}
	n := strings.Count(text, "<svg")
	assert.Equal(t, 3, n)
	assert.Equal(t, n, strings.Count(text, "</svg>"))
	assert.NotContains(t, text, "NaN")
	assert.NotContains(t, text, "Inf")
}

func TestPlotsHandleSparseResults(t *testing.T) {
	assert.Empty(t, plotSeries("x", nil, nil, formatRate), "a plot of nothing")
	got := plotPercentiles([]row{{Name: "poll", Percentiles: map[string]float64{"p50": 1, "max": 1}}})
	assert.Empty(t, got, "what waits on purpose has a plot")
	one := string(plotSeries("x", []float64{1}, []float64{0}, formatRate))
	assert.Contains(t, one, "<circle")
	assert.NotContains(t, one, "NaN")
}

func FuzzParseSummary(f *testing.F) {
	raw, err := os.ReadFile(files + ".json")
	require.NoError(f, err)
	f.Add(raw)
	f.Add([]byte(`{"name":"spike","metrics":{"http_req_duration{op:x}":{"values":null}}}`))
	f.Add([]byte(`{"name":"spike","planned_s":0,"metrics":{"http_req_duration{phase:x}":{},"http_reqs{phase:x}":{"values":{"count":1e300}}}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r := &result{Name: "spike"}
		if r.parse(raw) != nil {
			return
		}
		rep := &report{Scripts: []*result{r}}
		_, err := rep.renderHTML()
		assert.NoError(t, err, "what was parsed can't be shown")
		_, err = json.Marshal(rep)
		assert.NoError(t, err, "what was parsed can't be written")
	})
}

func FuzzReadSeries(f *testing.F) {
	raw, err := os.ReadFile(files + ".ndjson")
	require.NoError(f, err)
	f.Add(raw)
	f.Add([]byte("{\"event\":\"metric\",\"data\":{\"time\":{\"type\":\"gauge\"}}}\n{\"event\":\"snapshot\",\"data\":[[]]}"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		s := readSeries(raw)
		require.Len(t, s.Seconds, len(s.P95), "columns of different lengths")
		assert.Len(t, s.Seconds, len(s.PerSecond), "columns of different lengths")
		plotSeries("x", s.Seconds, s.PerSecond, formatRate)
	})
}

func FuzzReadLog(f *testing.F) {
	f.Add([]byte(`{"level":"error","msg":"test aborted: keyraft: x at file:///a:1"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		got := readLog(raw)
		assert.NotContains(t, got.reason, "\n")
		assert.LessOrEqual(t, len(got.warnings), maxWarnings)
	})
}

func TestUsageErrorsExitWithTwo(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "program"), "")
	program := filepath.Join(dir, "program")
	scripts := ".."
	tests := []struct {
		name string
		args []string
		says string
	}{
		{"an argument", []string{"now"}, "takes no argument"},
		{"a flag that is none", []string{"-fast"}, "-fast"},
		{"a script that is none", []string{"-only", "jwt"}, "choose from client-credentials-jwt"},
		{"k6 was not built", []string{"-bin", program, "-k6", filepath.Join(dir, "k6")}, "make bin/k6"},
		{"keyraft was not built", []string{"-bin", filepath.Join(dir, "keyraft"), "-k6", program}, "make build"},
		{"a folder that holds other things", []string{"-bin", program, "-k6", program, "-scripts", scripts, "-data", dir}, "-data"},
		{"the scripts are elsewhere", []string{"-bin", program, "-k6", program, "-scripts", dir}, "-scripts"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var out, errs bytes.Buffer
			code := run(t.Context(), tt.args, &out, &errs)
			assert.Equal(t, exitUsage, code)
			assert.Contains(t, errs.String(), tt.says)
			_, err := os.Stat(program)
			assert.NoError(t, err, "it removed what is not its own")
		})
	}
}
