package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
)

// Kinds of imported records.
const (
	kindRole     = "role"
	kindGroup    = "group"
	kindScope    = "scope"
	kindProvider = "identity provider"
	kindClient   = "client"
	kindUser     = "user"
	kindServer   = "server" // a row about the whole export; it stores nothing
)

// importKinds returns the kinds of records in the order of their import. A record refers only to earlier kinds.
func importKinds() []string {
	return []string{kindRole, kindGroup, kindScope, kindProvider, kindClient, kindUser}
}

// collectionOf returns the admin API's path for a kind of records.
func collectionOf(kind string) string {
	return "/admin/v1/" + strings.ReplaceAll(kind, " ", "-") + "s"
}

// importGap is something that cannot come along from the other server, and what the operator can do about it.
type importGap struct {
	What string `json:"what"`
	Fix  string `json:"fix"`
}

// newGap returns a gap without the passwords of URLs. Both texts may quote a URL of the export.
func newGap(what, fix string) importGap {
	return importGap{apply.HideURLPasswords(what), apply.HideURLPasswords(fix)}
}

// noteGap records what the import leaves out or changes in this row.
func (r *importRow) noteGap(what, fix string) {
	if gap := newGap(what, fix); r.Result != resultRefused && !slices.Contains(r.Gaps, gap) {
		r.Gaps = append(r.Gaps, gap)
	}
}

// refuse marks the row as refused. The first reason replaces all other gaps.
func (r *importRow) refuse(what, fix string) {
	if r.Result != resultRefused {
		r.Result = resultRefused
		r.Gaps = []importGap{newGap(what, fix)}
	}
}

// isUsable reports whether the tenant has the record as the export describes it, or would have it after a dry
// run. Other records may refer only to such a record, because a different one could give them more rights.
func (r *importRow) isUsable() bool {
	return r != nil && (r.Result == resultCreated || r.Result == resultExists)
}

// fixSource is the advice for a record that the server refuses.
const fixSource = "correct it in the export and import again, or create it by hand"

// migration imports the JSON export of Keycloak or Hydra. Its dry run reads the tenant, and so predicts the
// real run.
type migration struct {
	importer
	console    console
	newSecrets bool // a client whose secret cannot come along gets a new one
}

// migrationFlags holds the flags that all migrations have.
type migrationFlags struct{ dry, newSecrets bool }

func (f *migrationFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "report what would happen and what cannot come along; change nothing")
	cmd.Flags().BoolVar(&f.newSecrets, "new-secrets", false, "also import clients whose secret cannot come along; each needs 'keyraft client rotate-secret' afterwards")
}

// run connects to the cluster, calls work and prints the report.
func (f *migrationFlags) run(cmd *cobra.Command, c console, dial dialer, work func(context.Context, *migration) error) error {
	api, err := dial(cmd)
	if err != nil {
		return err
	}
	m := &migration{importer: importer{api: *api, dry: f.dry}, console: c, newSecrets: f.newSecrets}
	m.migration = m
	m.api.io.Err = io.Discard // one line of progress is enough
	err = work(cmd.Context(), m)
	if err != nil && m.count == nil {
		return err
	}
	if reported := m.printReport(api.out); err == nil {
		err = reported
	}
	return err
}

// noteServerGap reports something about the whole export. name is the realm or the file.
func (m *migration) noteServerGap(name, what, fix string) {
	m.rows = append(m.rows, &importRow{Kind: kindServer, Name: name, Gaps: []importGap{{what, fix}}})
}

// importRows imports rows of one kind and sets their results. It refuses a row whose name an earlier row has.
func (m *migration) importRows(ctx context.Context, kind string, rows []*importRow) error {
	seen := map[string]bool{}
	for _, r := range rows {
		r.Kind = kind
		switch {
		case r.Name == "":
			r.refuse("it has no name", fixSource)
		case seen[r.Name]:
			r.refuse("an earlier "+kind+" of the export has the same name", "rename one of them in the export")
		}
		seen[r.Name] = true
	}
	pr := m.console.startProgress("importing "+kind+"s", 0)
	defer pr.stop()
	return m.sendRows(ctx, pr, slices.Values(rows), func(r *importRow) string { return fmt.Sprintf("the %s %q", kind, r.Name) })
}

// storeRow creates the row's record, unless it exists or this is a dry run. It returns only errors that would
// affect the following rows too.
func (m *migration) storeRow(ctx context.Context, r *importRow) error {
	there, err := m.findRecord(ctx, r)
	if r.Kind == kindClient && (err == nil || isRowError(err)) { // the preview explains an ID that no path can hold
		err = m.fitClient(ctx, r, there != nil)
	}
	switch {
	case err != nil || r.Result != "":
	case there != nil:
		var differs []string
		differs, err = r.listDifferences(there)
		if r.Result = resultExists; len(differs) > 0 {
			r.Result = resultDiffers
			r.Gaps = []importGap{{describeDifferences(differs), "change it here by hand, or delete it here and import again"}}
		}
	case !m.dry:
		_, err = m.api.post(ctx, collectionOf(r.Kind), r.body)
	}
	if isRowError(err) {
		r.refuse(err.Error(), fixSource)
		return nil
	}
	return err
}

// namedRecord holds the fields of a tenant's role or scope that a migration looks at.
type namedRecord struct {
	Name, Description string
	Includes          []string
}

// listRecords returns the tenant's roles or scopes by name.
func (m *migration) listRecords(ctx context.Context, kind string) (map[string]namedRecord, error) {
	all := map[string]namedRecord{}
	for query := ""; ; {
		answer, err := m.api.get(ctx, collectionOf(kind)+"?limit=1000"+query)
		if err != nil {
			return nil, err
		}
		items, next, err := readPage(answer)
		if err != nil {
			return nil, err
		}
		for _, item := range items {
			var record namedRecord
			if err := json.Unmarshal(item, &record); err != nil {
				return nil, fmt.Errorf("read the %ss: %w", kind, err)
			}
			all[record.Name] = record
		}
		if next == "" {
			return all, nil
		}
		query = "&cursor=" + url.QueryEscape(next)
	}
}

// gapNames is the number of names in one line of the table of gaps.
const gapNames = 3

// printGaps prints the table of what cannot come along. Records with the same gap share a line.
func printGaps(out printer, rows []*importRow) error {
	type line struct {
		kind, result string
		importGap
	}
	var order []line
	names := map[line][]string{}
	for _, r := range rows {
		for _, gap := range r.Gaps {
			l := line{r.Kind, r.Result, gap}
			if r.Result == resultCreated {
				l.result = "in part"
			}
			if names[l] == nil {
				order = append(order, l)
			}
			names[l] = append(names[l], r.Name)
		}
	}
	var items []json.RawMessage
	for _, l := range order {
		who := strings.Join(names[l][:min(len(names[l]), gapNames)], ", ")
		if more := len(names[l]) - gapNames; more > 0 {
			who += fmt.Sprintf(" and %d more", more)
		}
		item, err := json.Marshal(map[string]string{"kind": l.kind, "name": who, "result": l.result, "what": l.What, "fix": l.Fix})
		if err != nil {
			return fmt.Errorf("encode the report: %w", err)
		}
		items = append(items, item)
	}
	columns := []column{{"KIND", "kind", nil}, {"NAME", "name", nil}, {"RESULT", "result", nil}, {"WHAT CANNOT COME ALONG", "what", nil}, {"WHAT TO DO", "fix", nil}}
	return out.printTable(items, columns, "Nothing more is left out.")
}

// sortedSet returns the distinct items in order. The result is never nil, so its JSON is a list.
func sortedSet(items []string) []string {
	out := append([]string{}, items...)
	slices.Sort(out)
	return slices.Compact(out)
}
