package integrations

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const (
	indexPage = "../../docs/integrations/README.md"
	tableHead = "| program | version | result | checks |\n|---|---|---|---|\n"
	indexHead = "| program | tested version |\n|---|---|\n"
)

var update = flag.Bool("update", false, "write the rows of the passed pages into docs/integrations/README.md")

// result is the outcome of one page's test.
type result struct {
	page    string
	title   string
	version string
	checks  []string // the checks that passed
	skipped string   // the reason, if a program is missing
	failed  bool
}

// results holds the outcomes of this run. The pages' tests never run in parallel.
var results []*result

func recordResult(t *testing.T, page, title string) *result {
	r := &result{page: page, title: title}
	results = append(results, r)
	t.Cleanup(func() {
		if len(r.checks) == 0 && !t.Skipped() && !t.Failed() {
			t.Error("the test has checked nothing")
		}
		r.failed = t.Failed()
	})
	return r
}

func (r *result) link() string { return "(" + r.page + ".md)" }

func (r *result) formatRow() string {
	outcome := "passed"
	switch {
	case r.failed:
		outcome = "FAILED"
	case r.skipped != "":
		outcome = "skipped: " + r.skipped
	}
	return fmt.Sprintf("| [%s]%s | %s | %s | %s |\n", r.title, r.link(), r.version, outcome, strings.Join(r.checks, ", "))
}

// updateTable replaces the rows of the passed pages in the table at the end of the index page. Other rows stay.
func updateTable(index string, results []*result) string {
	text, table, _ := strings.Cut(index, indexHead)
	rows := slices.Collect(strings.Lines(table))
	for _, r := range results {
		if !r.failed && r.skipped == "" {
			rows = slices.DeleteFunc(rows, func(row string) bool { return strings.Contains(row, r.link()) })
			rows = append(rows, fmt.Sprintf("| [%s]%s | %s |\n", r.title, r.link(), r.version))
		}
	}
	slices.SortFunc(rows, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
	return text + indexHead + strings.Join(rows, "")
}

func TestUpdateTable(t *testing.T) {
	kept := "| [B](b.md) | 1 |\n"
	got := updateTable("Text\n"+indexHead+"| [A](a.md) | 1 |\n"+kept, []*result{
		{page: "a", title: "A", version: "2", checks: []string{"x", "y"}},
		{page: "b", title: "B", skipped: "install b"},
	})
	want := "Text\n" + indexHead + "| [A](a.md) | 2 |\n" + kept
	assert.Equal(t, want, got)
}

func TestMain(m *testing.M) {
	code := m.Run()
	if len(results) > 0 {
		fmt.Print("\n" + tableHead)
		for _, r := range results {
			fmt.Print(r.formatRow())
		}
	}
	if *update {
		index, err := os.ReadFile(indexPage)
		if err == nil {
			err = os.WriteFile(indexPage, []byte(updateTable(string(index), results)), 0o644)
		}
		if err != nil {
			fmt.Println(err)
			code = 1
		}
	}
	os.Exit(code)
}
