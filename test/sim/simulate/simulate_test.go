package main

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/sim/seed"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testtypes"
)

func checkSyntax(t *testing.T, o overlay) {
	t.Helper()
	for path, text := range o {
		_, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		require.NoError(t, err)
	}
}

// TestMutantsApplyAndCompile fails when a change of the product moves the place of a mutant, or a name that it uses.
// Adapt the mutant, and run `make mutants`.
func TestMutantsApplyAndCompile(t *testing.T) {
	o := overlay{}
	root := "../../.."
	require.NoError(t, o.addMutants(root))
	require.NoError(t, testtypes.Check(o))
	for _, m := range listMutants() {
		assert.Contains(t, m.edit.new, "DEFECT", "mutant %s would always be on", m.name)
	}
}

// TestRuntimeEditsApply checks the edits against the Go release for which they were written.
func TestRuntimeEditsApply(t *testing.T) {
	version, err := readOutput("go", "env", "GOVERSION")
	require.NoError(t, err)
	o := overlay{}
	err = o.seedRuntime()
	if err != nil && !strings.HasPrefix(version, "go1.27") {
		testsuite.Missing(t, "`make simulate` needs new edits for %s: %v", version, err)
	}
	require.NoError(t, err)
	checkSyntax(t, o)
}

func TestEditMustMatchOnce(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a.go"), []byte("one two two"), 0o600))
	for old, valid := range map[string]bool{"one": true, "two": false, "three": false} {
		err := (overlay{}).apply(dir, []edit{{"a.go", old, "new"}})
		assert.Equal(t, valid, err == nil, "replace %q: %v", old, err)
	}
}

func TestTablesSumTheRuns(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "runs.jsonl")
	result := seed.Result{Histories: 100, Operations: 7, CPU: 3 * time.Second, Simulated: time.Minute, Faults: map[string]int{"crash": 2}}
	require.NoError(t, recordOf(result).appendTo(path))
	result.Violation = &seed.Violation{Seed: 42, History: 101, Invariant: "I2", Faults: "crash", Detail: "a|b"}
	second := recordOf(result)
	second.Commit = "abc"
	require.NoError(t, second.appendTo(path))
	runs, err := os.Open(path)
	require.NoError(t, err)
	defer runs.Close()
	text, err := formatTables(runs)
	require.NoError(t, err)
	for _, want := range []string{"| 2 | 2 | 200 | 14 | 2m0s | 6s | 2000 | 1 |", "| crash | 4 |", `| abc | 42 | 101 | crash | I2 | a\|b |`} {
		assert.Contains(t, text, want, "the tables lack %q", want)
	}
}
