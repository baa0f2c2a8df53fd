package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyACleanRunPasses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		results []string
		err     error
		ok      bool
		row     string
	}{
		"clean":             {[]string{passed, passed, review, skipped}, nil, true, "| 4 | 2 | 1 | 1 | 0 | 0 |"},
		"a warning":         {[]string{passed, warning}, nil, false, "| 2 | 1 | 0 | 0 | 1 | 0 |"},
		"a failure":         {[]string{passed, failed}, nil, false, "| 2 | 1 | 0 | 0 | 0 | 1 |"},
		"an unknown result": {[]string{"UNKNOWN"}, nil, false, "| 1 | 0 | 0 | 0 | 0 | 1 |"},
		"cut short":         {[]string{passed}, errors.New("the suite has exited"), false, "(not finished)"},
		"no module":         {nil, nil, false, "| 0 | 0 |"},
	} {
		r := planResult{err: c.err}
		for _, result := range c.results {
			r.modules = append(r.modules, moduleResult{result: result})
		}
		table, ok := formatTable([]planResult{r}, "c", "v")
		assert.Equal(t, c.ok, ok, name)
		assert.Contains(t, table, c.row, name)
	}
}

// TestThePageListsEveryPlan also checks that a run replaces only the table.
func TestThePageListsEveryPlan(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/security/conformance.md")
	require.NoError(t, err)
	for _, p := range allPlans() {
		assert.Contains(t, string(page), "| `"+p.id+"` |", "docs/security/conformance.md has no row for %s; run make conformance", p.id)
	}
	path := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(path, page, 0o600))
	require.NoError(t, replaceTable(path, "the new table\n"))
	changed, err := os.ReadFile(path)
	require.NoError(t, err)
	before, _, _ := strings.Cut(string(page), tableStart)
	_, after, _ := strings.Cut(string(page), tableEnd)
	want := before + tableStart + "the new table\n\n" + tableEnd + after
	assert.Equal(t, want, string(changed), "the page is now:\n%s", changed)
}
