package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
)

func TestTargetsHaveRows(t *testing.T) {
	t.Parallel()
	setups := (&testbed{o: options{peers: "some"}}).rowSetups()
	for _, target := range allTargets() {
		for _, row := range target.listRows() {
			if row != externalSignerRow && !slices.ContainsFunc(setups, func(m rowSetup) bool { return m.row == row }) {
				t.Errorf("%s: there is no row %s", target.name, row)
			}
		}
	}
}

// sampleTargets returns the results of a run with one round, in which most benchmarks are missing.
func sampleTargets() comparisonDocument {
	table := &loadgen.Table{Rounds: []round{{
		"write_single_p50_follower": {"p50_us": 1200}, "write_single_p50_3voters": {"p50_us": 1000},
		"base/write_single_p50_follower": {"p50_us": 12_500}, "base/write_single_p50_3voters": {"p50_us": 1250},
		"revoke": {"rate": 9000}, "base/revoke": {"rate": 3000},
		"code_login":               {"cpu_us": 100}, // the old build's benchmark failed
		"peer_oidc_provider_rs256": {"cpu_us": 900}, "jwt_client_credentials_rs256": {"cpu_us": 1000},
		"base/jwt_client_credentials_rs256": {"cpu_us": 1800},
		"tls_bare":                          {"cpu_us": 400}, "sig_es256": {"cpu_us": 40},
	}}}
	d := comparisonDocument{Commit: "abc1234", Rounds: 1}
	for _, target := range allTargets() {
		d.Targets = append(d.Targets, target.evaluate(table))
	}
	return d
}

func TestTargetLines(t *testing.T) {
	t.Parallel()
	got := map[string]string{}
	for _, l := range sampleTargets().ListTargetLines() {
		got[l.Name] = strings.Join([]string{l.Goal, l.Reached, l.Met, l.Since}, "|")
	}
	for name, want := range map[string]string{
		"follower_write":       "≤ 1.5|1.2|yes|10 → 1.2 (now 1200 : 1000 µs)",
		"single_write_3voters": "≤ 0.7|0.8|no|1250 → 1000 µs",
		"revocations":          "≥ 2.5|3|yes|3000 → 9000 a second",
		"sign_in":              "≤ 0.7|not measured||",
		"rs256":                "≥ 0.95|0.9|no|0.5 → 0.9 (now 900 : 1000 µs)",
		"rs256_external":       "≥ 1.5|not measured||",
		"tls_full_limit":       "|1.1||new (440 : 400 µs)",
	} {
		assert.Equal(t, want, got[name], name)
	}
}

func TestOnlyABrokenFloorIsAnError(t *testing.T) {
	t.Parallel()
	err := sampleTargets().checkFloors()
	want := "single_write_3voters is 0.8, but its floor is ≤ 0.7\nrs256 is 0.9, but its floor is ≥ 0.95"
	require.Error(t, err)
	assert.Equal(t, want, err.Error())
}

func TestGroupRows(t *testing.T) {
	t.Parallel()
	got := groupRows([][]string{{"a", "b"}, {"c"}, {"d", "e"}, {"b", "e"}, {"c"}})
	want := [][]string{{"a", "b", "d", "e"}, {"c"}}
	assert.Equal(t, want, got)
}

// TestFailedBenchmarkSparesOthers checks that a benchmark that fails in its second turn leaves no half result.
func TestFailedBenchmarkSparesOthers(t *testing.T) {
	t.Parallel()
	broken, calls := errors.New("broken"), 0
	rows := []loadgen.Row{
		{Name: "good", Run: func(context.Context) (loadgen.Metrics, error) { return loadgen.Metrics{"rate": 8}, nil }},
		{Name: "bad", Run: func(context.Context) (loadgen.Metrics, error) {
			if calls++; calls == 2 {
				return nil, broken
			}
			return loadgen.Metrics{"rate": 8}, nil
		}},
	}
	results := round{}
	err := runInTurns(t.Context(), rows, 0, 4, results)
	assert.ErrorIs(t, err, broken)
	assert.Equal(t, round{"good": {"rate": 8}}, results)
}

// TestPublishTargets checks that only the section of the targets changes, and that later runs keep it.
func TestPublishTargets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := options{
		doc: filepath.Join(dir, "performance.md"), from: filepath.Join(dir, "bench.json"), targets: filepath.Join(dir, "compare.json"),
	}
	read := func() string {
		text, err := os.ReadFile(o.doc)
		require.NoError(t, err)
		return string(text)
	}
	require.NoError(t, sampleDocument().save(o.from))
	require.NoError(t, publishPage(o))
	d := sampleTargets()
	require.NoError(t, save(o.targets, d))
	require.NoError(t, publishTargets(o))
	published := read()
	for _, want := range []string{"| since commit 18cc050 |", "| 1 | ≥ 2.5 | 3 | 3–3 | yes | 3000 → 9000 a second |", "**Missed: one write alone, three voters"} {
		assert.Contains(t, published, want)
	}
	require.NoError(t, publishPage(o))
	assert.Equal(t, published, read(), "the whole page differs from the page in which only the targets were replaced")
	d.Targets = d.Targets[:1]
	require.NoError(t, save(o.targets, d))
	require.NoError(t, publishTargets(o))
	assert.Equal(t, published, read(), "a run of one target removed the others")
	d.Small = true
	require.NoError(t, save(o.targets, d))
	assert.Error(t, publishTargets(o), "a smoke test was published")
}

// TestPublishCurves checks that a run of some curves replaces one curve, adds another and keeps the rest.
func TestPublishCurves(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := options{doc: filepath.Join(dir, "performance.md"), curves: filepath.Join(dir, "scale.json")}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "performance"), 0o700))
	require.NoError(t, os.WriteFile(o.doc, []byte("\n### Connections\n\nstale\n\n### Clients\n\nkept\n\n## Where the next limit is\n\nend\n"), 0o600))
	c := sampleCurves()
	c.Curves = c.Curves[:2]
	require.NoError(t, save(o.curves, c))
	require.NoError(t, publishCurves(o))
	text, err := os.ReadFile(o.doc)
	require.NoError(t, err)
	for _, want := range []string{"| 16,000 |", ".svg)\n\n### Clients\n\nkept\n\n### Simulated connections\n", "| 100,000 |", ".svg)\n\n## Where the next limit is\n\nend\n"} {
		assert.Contains(t, string(text), want, "want %q and no stale text in", want)
		assert.NotContains(t, string(text), "stale", "want %q and no stale text in", want)
	}
	_, err = os.Stat(filepath.Join(dir, "performance", "scale_simulated_connections_cpu.svg"))
	require.NoError(t, err)
}
