package main

import (
	"fmt"
	"os"
	"strings"
)

type planResult struct {
	plan    plan
	modules []moduleResult
	err     error // set if the plan did not run to its end
}

// formatTable returns the results in Markdown. ok is true if all plans ran to their end, at least one module
// ran, and no module failed or warned.
func formatTable(results []planResult, commit, suiteVersion string) (table string, ok bool) {
	var b strings.Builder
	fmt.Fprintf(&b, "Keyraft: commit %s. Suite: version %s.\n\n", commit, suiteVersion)
	b.WriteString("| plan | short name | modules | passed | review | skipped | warning | failed |\n|---|---|--:|--:|--:|--:|--:|--:|\n")
	var total, bad int
	for _, r := range results {
		count := map[string]int{}
		for _, m := range r.modules {
			count[m.result]++
		}
		// A result that this program does not know counts as a failure.
		failures := len(r.modules) - count[passed] - count[review] - count[skipped] - count[warning]
		title := r.plan.title
		if r.err != nil {
			title += " **(not finished)**"
			bad++
		}
		fmt.Fprintf(&b, "| %s | `%s` | %d | %d | %d | %d | %d | %d |\n",
			title, r.plan.id, len(r.modules), count[passed], count[review], count[skipped], count[warning], failures)
		total += len(r.modules)
		bad += failures + count[warning]
	}
	return b.String(), total > 0 && bad == 0
}

// The lines between which the page holds the table.
const (
	tableStart = "<!-- make conformance writes from here -->\n"
	tableEnd   = "<!-- to here -->\n"
)

func replaceTable(path, table string) error {
	page, err := os.ReadFile(path) //nolint:gosec // the user names the file
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(page), tableStart)
	_, after, found := strings.Cut(rest, tableEnd)
	if !found {
		return fmt.Errorf("%s has no place for the table; add the lines %q and %q", path, tableStart, tableEnd)
	}
	return os.WriteFile(path, []byte(before+tableStart+table+"\n"+tableEnd+after), 0o600) //nolint:gosec // likewise
}
