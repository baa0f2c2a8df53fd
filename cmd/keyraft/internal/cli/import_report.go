package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

// printReport prints the import results. It returns an error if any row was refused or differs from the
// existing record.
func printReport(out printer, report importer.Report, printRows func(printer, []*importer.Row) error) error {
	failures := 0
	for _, results := range report.Count {
		failures += results[importer.ResultRefused] + results[importer.ResultDiffers]
	}
	if err := printResults(out, report, printRows); err != nil || failures == 0 {
		return err
	}
	return fmt.Errorf("rows that differ or were refused: %d; see the report", failures)
}

func printResults(out printer, report importer.Report, printRows func(printer, []*importer.Row) error) error {
	if out.json {
		return out.value(report)
	}
	if err := printRows(out, report.Rows); err != nil {
		return err
	}
	verb := ""
	if report.DryRun {
		verb = "would be "
	}
	for _, kind := range importer.Kinds() {
		if n := report.Count[kind]; n != nil {
			summary := fmt.Sprintf("%ss: %d %screated, %d already exist, %d differ, %d refused\n", kind,
				n[importer.ResultCreated], verb, n[importer.ResultExists], n[importer.ResultDiffers], n[importer.ResultRefused])
			if err := out.write(summary); err != nil {
				return err
			}
		}
	}
	return nil
}

// printDetails prints the table of adjusted and refused rows, if there are any. Each note has a line of its own.
func printDetails(out printer, rows []*importer.Row) error {
	if len(rows) == 0 {
		return nil
	}
	var lines []json.RawMessage
	for _, r := range rows {
		notes, line := slices.Clone(r.Details), map[string]any{"kind": r.Kind, "name": r.Name, "result": describeResult(r)}
		for _, gap := range r.Gaps {
			notes = append(notes, strings.TrimSuffix(gap.What+": "+gap.Fix, ": "))
		}
		if r.Line > 0 {
			line["line"] = r.Line
		}
		for _, note := range notes {
			line["details"] = note
			text, err := json.Marshal(line)
			if err != nil {
				return fmt.Errorf("encode the report: %w", err)
			}
			lines = append(lines, text)
		}
	}
	columns := []column{
		{"LINE", "line", nil}, {"KIND", "kind", nil}, {"NAME", "name", nil}, {"RESULT", "result", nil}, {"DETAILS", "details", nil},
	}
	return out.printTable(lines, columns, "")
}

func describeResult(r *importer.Row) string {
	if r.Result == importer.ResultCreated && len(r.Gaps) > 0 {
		return "in part"
	}
	return r.Result
}

// gapNames is the number of names in one line of the table of gaps.
const gapNames = 3

// printGaps prints the table of what cannot come along. Records with the same gap share a line.
func printGaps(out printer, rows []*importer.Row) error {
	type line struct {
		kind, result string
		importer.Gap
	}
	var order []line
	names := map[line][]string{}
	for _, r := range rows {
		for _, gap := range r.Gaps {
			l := line{r.Kind, describeResult(r), gap}
			if names[l] == nil {
				order = append(order, l)
			}
			names[l] = append(names[l], r.Name)
		}
	}

	var items []json.RawMessage
	for _, l := range order {
		nameList := strings.Join(names[l][:min(len(names[l]), gapNames)], ", ")
		if more := len(names[l]) - gapNames; more > 0 {
			nameList += fmt.Sprintf(" and %d more (see --output json)", more)
		}
		item, err := json.Marshal(map[string]string{"kind": l.kind, "name": nameList, "result": l.result, "what": l.What, "fix": l.Fix})
		if err != nil {
			return fmt.Errorf("encode the report: %w", err)
		}
		items = append(items, item)
	}

	columns := []column{
		{"KIND", "kind", nil}, {"NAME", "name", nil}, {"RESULT", "result", nil}, {"WHAT CANNOT COME ALONG", "what", nil},
		{"WHAT TO DO", "fix", nil},
	}
	return out.printTable(items, columns, "Nothing more is left out.")
}
