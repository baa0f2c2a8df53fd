package main

import (
	"context"
	"encoding/json"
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

// TestEachFigureIsMadeOfRows checks that every row a result depends on is defined. Otherwise the result would
// be omitted.
func TestEachFigureIsMadeOfRows(t *testing.T) {
	t.Parallel()

	rows, used, names := map[string]bool{}, map[string]bool{}, map[string]bool{}
	s := &testbed{o: options{peers: "all"}}
	for _, m := range s.rowSetups() {
		assert.False(t, rows[m.row], "two rows are called %s", m.row)
		rows[m.row] = true
	}

	for _, f := range allMetrics(s.o) {
		assert.False(t, names[f.name], "two figures are called %s", f.name)
		names[f.name] = true

		seen := round{}
		for i, row := range f.needs {
			used[row] = true
			assert.True(t, rows[row], "%s needs %s, which does not exist", f.name, row)
			seen[row] = maps.Clone(sampleClusterResults)
			for _, name := range []string{
				"cpu_us", "rate", "each_bytes", "p99_us", "rss_mib", "idle_mib", "peak_mib", "ready_ms",
				"list_tenants_us", "list_clients_us", "snapshot_ms", "entries", "token_p99_us", "revoke_p99_us",
				"quota_even", "quota_uneven", "rate_even", "rate_uneven", "idle_meters",
			} {
				seen[row][name] = float64(i + 1) // distinct per row, so no difference is 0
			}
		}

		// Each result must declare the rows it uses.
		assert.Positive(t, f.value(seen), "value of %s", f.name)
		assert.Positive(t, f.bound(seen), "limit of %s", f.name)
	}

	for _, c := range allComparisons() {
		used[c.row] = true
		assert.True(t, rows[c.row], "%s compares %s, which does not exist", c.name, c.row)
	}

	for row := range rows {
		assert.True(t, used[row], "no figure or comparison needs %s", row)
	}
}

// TestDocumentHoldsMediansAndRatios checks the medians, their ratio, the floors and the rows, including those of a partial
// run.
func TestDocumentHoldsMediansAndRatios(t *testing.T) {
	t.Parallel()
	newRound := func(cpu, bare, sig float64) round {
		return round{"jwt_client_credentials_es256": {"cpu_us": cpu}, "bare": {"cpu_us": bare}, "sig_es256": {"cpu_us": sig}}
	}
	table := &loadgen.Table{
		Rows: []string{"bare", "sig_es256", "jwt_client_credentials_es256", "ceiling_es256"},
		// The second round ran on a busy machine, and the fourth was aborted.
		Rounds: []map[string]loadgen.Metrics{newRound(60, 10, 32), newRound(120, 20, 64), newRound(50, 9, 31), {"bare": {"cpu_us": 10}}},
	}
	s := &testbed{o: options{only: regexp.MustCompile("es256"), peers: "none"}}
	d := s.buildDocument(table, "interrupted")
	require.Len(t, d.Results, 1)
	require.Len(t, d.Rows, 4)
	require.Equal(t, 4, d.Rounds)
	require.NotEmpty(t, d.Machine)
	got := d.Results[0]
	assert.EqualValues(t, 60, got.Value)
	assert.EqualValues(t, 50, got.Min)
	assert.EqualValues(t, 120, got.Max)
	assert.EqualValues(t, 42, got.LimitValue)
	assert.Equal(t, 0.7, got.Ratio)
	assert.Equal(t, 0.6, got.Floor)
	assert.True(t, got.OK)
	assert.Zero(t, d.countBelowFloor())
	path := filepath.Join(t.TempDir(), "build", "bench.json")
	require.NoError(t, d.save(path))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var back struct {
		Machine, Commit, Partial string
		Results                  []map[string]any
	}
	err = json.Unmarshal(text, &back)
	require.NoError(t, err, "%s", text)
	assert.Equal(t, "interrupted", back.Partial)
	assert.Equal(t, 42.0, back.Results[0]["limit_value"])
	assert.Equal(t, true, back.Results[0]["ok"])
	var out strings.Builder
	err = d.printTable(&out)
	require.NoError(t, err)
	assert.Contains(t, out.String(), "PARTIAL: interrupted")
	assert.Contains(t, out.String(), "jwt_client_credentials_es256  60     50–120   µs CPU  bare + sig  42  0.7    0.6    yes")

	slow := s.buildDocument(&loadgen.Table{Rounds: []map[string]loadgen.Metrics{newRound(100, 10, 32)}}, "")
	assert.Equal(t, 1, slow.countBelowFloor())
	assert.False(t, slow.Results[0].OK)
}

// TestPatternWithoutMatchIsAnError checks that a pattern that matches no result is an error.
func TestPatternWithoutMatchIsAnError(t *testing.T) {
	t.Parallel()
	s := &testbed{o: options{only: regexp.MustCompile("^nothing$"), rounds: 1, peers: "none"}}
	_, err := s.runRounds(context.Background())
	assert.ErrorContains(t, err, "names no row")
}

func TestReadBenchmark(t *testing.T) {
	t.Parallel()
	out := []byte("goos: linux\nBenchmarkMintFast-2 \t 9 \t 1 ns/op\nBenchmarkMint-2 \t 1234\t 987.5 ns/op\t 6064 B/op\t 59 allocs/op\nPASS\n")
	values, n, err := readBenchmark(out, "BenchmarkMint")
	assert.EqualValues(t, 1234, n)
	assert.EqualValues(t, 59, values["allocs/op"])
	assert.Equal(t, 987.5, values["ns/op"])
	assert.NoError(t, err)
	_, _, err = readBenchmark(out, "BenchmarkOther")
	assert.Error(t, err, "a benchmark that printed no line")
}

// FuzzReadBenchmark checks that parsed results cannot cause a division by zero.
func FuzzReadBenchmark(f *testing.F) {
	for _, seed := range []string{"BenchmarkX 1 2 ns/op", "BenchmarkX-8 0 1 ns/op", "BenchmarkX 1 x allocs/op", "BenchmarkX"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, out []byte) {
		if _, n, err := readBenchmark(out, "BenchmarkX"); err == nil {
			assert.GreaterOrEqual(t, n, 1.0)
		}
	})
}
