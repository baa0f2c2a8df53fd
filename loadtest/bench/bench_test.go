package main

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestEachRowIsComparedOrPublished checks that no benchmark is kept whose result nobody sees.
func TestEachRowIsComparedOrPublished(t *testing.T) {
	t.Parallel()
	s := &testbed{o: options{peers: "all"}}
	used := slices.Concat(pageLoadRows, pageClusterRows, pageStartRows, rowsOfPeerTable(s.o))
	for _, c := range allComparisons() {
		used = append(used, c.row)
	}

	slices.Sort(used)
	assert.ElementsMatch(t, slices.Compact(used), rowNames(s.rowSetups()))
}

// TestPatternWithoutMatchIsAnError checks that a pattern that matches no result is an error.
func TestPatternWithoutMatchIsAnError(t *testing.T) {
	t.Parallel()
	err := compareBuilds(t.Context(), options{only: regexp.MustCompile("^nothing$"), rounds: 1})
	assert.ErrorContains(t, err, "matches no metric")
}

func TestReadBenchmark(t *testing.T) {
	t.Parallel()
	out := []byte("goos: linux\nBenchmarkMintFast-2 \t 9 \t 1 ns/op\nBenchmarkMint-2 \t 1234\t 987.5 ns/op\t 6064 B/op\t 59 allocs/op\nPASS\n")
	values, err := readBenchmark(out, "BenchmarkMint")
	assert.EqualValues(t, 59, values["allocs/op"])
	assert.Equal(t, 987.5, values["ns/op"])
	assert.NoError(t, err)
	_, err = readBenchmark(out, "BenchmarkOther")
	assert.Error(t, err, "a benchmark that printed no line")
}
