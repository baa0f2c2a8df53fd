package main

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
)

func TestComparisonsHaveRows(t *testing.T) {
	t.Parallel()
	rows := map[string]bool{}
	for _, m := range (&testbed{}).rowSetups() {
		rows[m.row] = true
	}
	names := map[string]bool{}
	for _, c := range allComparisons() {
		assert.True(t, rows[c.row], "%s: there is no row %s", c.name, c.row)
		assert.False(t, names[c.name], "%s is listed twice", c.name)
		names[c.name] = true
	}
}

// TestCompareRounds checks that ratios are computed per round, so one slow round does not change the ratio.
func TestCompareRounds(t *testing.T) {
	t.Parallel()
	table := &loadgen.Table{Rounds: []round{
		{"jwt": {"cpu_us": 110}, "base/jwt": {"cpu_us": 100}},
		{"jwt": {"cpu_us": 330}, "base/jwt": {"cpu_us": 300}},
		{"jwt": {"cpu_us": 120}, "base/jwt": {"cpu_us": 100}},
	}}
	d := comparisonDocument{Results: compareRounds(table, []comparison{{"jwt", "jwt", "cpu_us", "µs CPU"}})}
	r := d.Results[0]
	assert.Equal(t, 1.1, r.Ratio.Median)
	assert.Equal(t, 1.2, r.Ratio.Max)
	assert.EqualValues(t, 330, r.Value)
	assert.EqualValues(t, 300, r.Base)
	var out strings.Builder
	err := d.printTable(&out)
	require.NoError(t, err)
	assert.Contains(t, out.String(), "1.100")
}

// TestBothBuildsRunOnTheSameCore checks that the second testbed of a comparison gets the cores of the first.
// On the load generator's core, a request costs less CPU time.
func TestBothBuildsRunOnTheSameCore(t *testing.T) {
	cores, err := loadgen.Cores()
	require.NoError(t, err)
	threads := runtime.GOMAXPROCS(0)
	first, err := newTestbed(options{data: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() {
		runtime.GOMAXPROCS(threads)
		if first.pinned {
			require.NoError(t, (&loadgen.Process{PID: os.Getpid()}).Pin(cores...))
		}
	})
	second, err := newTestbed(options{data: t.TempDir()})
	require.NoError(t, err)
	assert.Equal(t, second.coreLayout, first.coreLayout)
}

// TestRunInTurnsCancelsDrift checks that two equal builds get equal results on a machine that keeps slowing down.
func TestRunInTurnsCancelsDrift(t *testing.T) {
	t.Parallel()
	cost := 0.0
	run := func(context.Context) (loadgen.Metrics, error) {
		cost++
		return loadgen.Metrics{"cpu_us": cost}, nil
	}
	results := round{}
	require.NoError(t, runInTurns(t.Context(), []loadgen.Row{{Name: "new", Run: run}, {Name: "base", Run: run}}, 0, 4, results))
	assert.Equal(t, 4.5, results["new"]["cpu_us"])
	assert.Equal(t, 4.5, results["base"]["cpu_us"])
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
