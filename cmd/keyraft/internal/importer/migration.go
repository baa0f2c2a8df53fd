package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/sdk/admin"
)

// MaxExportFile limits the size of one JSON file of an export, in bytes.
const MaxExportFile = 1 << 30

// Kinds of imported records.
const (
	KindRole     = "role"
	KindGroup    = "group"
	KindScope    = "scope"
	KindProvider = "identity provider"
	KindClient   = "client"
	KindUser     = "user"

	KindPlan         = "plan"
	KindAPI          = "api"
	KindApplication  = "application"
	KindKey          = "key" // makes a client the key of an application
	KindAPIKey       = "api key"
	KindSubscription = "subscription"

	kindServer = "server" // a row about the whole export; it stores nothing
)

// Kinds returns the kinds of records in the order of the report. Up to users, a record refers only to earlier kinds.
func Kinds() []string {
	return []string{
		KindRole, KindGroup, KindScope, KindProvider, KindClient, KindUser,
		KindPlan, KindAPI, KindApplication, KindKey, KindAPIKey, KindSubscription,
	}
}

// collectionOf returns the admin API's path for a kind of records.
func collectionOf(kind string) string {
	return "/admin/v1/" + strings.ReplaceAll(kind, " ", "-") + "s"
}

// NewCreation returns the request that creates a record of this kind.
func NewCreation(kind string, fields map[string]any) admin.Request {
	return admin.Request{Method: http.MethodPost, Path: collectionOf(kind), Body: fields}
}

// Gap is something that cannot come along from the other server, and what the operator can do about it.
type Gap struct {
	What string `json:"what"`
	Fix  string `json:"fix"`
}

// newGap returns a gap without the passwords of URLs. Both texts may quote a URL of the export.
func newGap(what, fix string) Gap {
	return Gap{apply.HideURLPasswords(what), apply.HideURLPasswords(fix)}
}

// NoteGap records what the import leaves out or changes in this row.
func (r *Row) NoteGap(what, fix string) {
	if gap := newGap(what, fix); r.Result != ResultRefused && !slices.Contains(r.Gaps, gap) {
		r.Gaps = append(r.Gaps, gap)
	}
}

// Refuse marks the row as refused. The first reason replaces all other gaps.
func (r *Row) Refuse(what, fix string) {
	if r.Result != ResultRefused {
		r.Result = ResultRefused
		r.Gaps = []Gap{newGap(what, fix)}
	}
}

// IsUsable reports whether the tenant has the record as the export describes it, or would have it after a dry
// run. Other records may refer only to such a record, because a different one could give them more rights.
func (r *Row) IsUsable() bool {
	return r != nil && (r.Result == ResultCreated || r.Result == ResultExists)
}

// FixSource is the advice for a record that the server refuses.
const FixSource = "correct it in the export and import again, or create it by hand"

// Migration imports an export in JSON or YAML.
type Migration struct {
	*Importer
	newSecrets bool // a client whose secret cannot come along gets a new one
}

// NewMigration returns a migration that takes over base. With newSecrets, it also imports the clients whose secret
// cannot come along.
func NewMigration(base *Importer, newSecrets bool) *Migration {
	base.migration = &Migration{Importer: base, newSecrets: newSecrets}
	return base.migration
}

// NoteServerGap reports something about the whole export, once. name is the realm or the file.
func (m *Importer) NoteServerGap(name, what, fix string) {
	if m.noted == nil {
		m.noted = map[Gap]bool{}
	}
	if gap := newGap(what, fix); !m.noted[gap] {
		m.noted[gap] = true
		m.rows = append(m.rows, &Row{Kind: kindServer, Name: name, Gaps: []Gap{gap}})
	}
}

// NoteServerGaps calls NoteServerGap for each gap.
func (m *Importer) NoteServerGaps(name string, gaps []Gap) {
	for _, gap := range gaps {
		m.NoteServerGap(name, gap.What, gap.Fix)
	}
}

// ImportRows imports rows of one kind and sets their results. It refuses a row whose name an earlier row has.
func (m *Importer) ImportRows(ctx context.Context, kind string, rows []*Row) error {
	seen := map[string]bool{}
	for _, r := range rows {
		r.Kind = kind
		switch {
		case r.Name == "":
			r.Refuse("it has no name", FixSource)
		case seen[r.Name]:
			r.Refuse("an earlier "+kind+" of the export has the same name", "rename one of them in the export")
		}
		seen[r.Name] = true
	}
	pr := m.StartProgress("importing "+kind+"s", 0)
	defer pr.Stop()
	return m.sendRows(ctx, pr, slices.Values(rows), func(r *Row) string { return fmt.Sprintf("the %s %q", kind, r.Name) })
}

// storeRow creates the row's record, unless it exists. It returns only errors that would
// affect the following rows too.
func (m *Importer) storeRow(ctx context.Context, r *Row) error {
	if err := m.compareWithEarlier(ctx, r); err != nil || r.Result != "" {
		return err
	}

	existing, err := m.findRecord(ctx, r)
	if r.Kind == KindClient && (err == nil || isRowError(err)) { // the preview explains an ID that no path can hold
		err = m.fitClient(ctx, r, existing != nil)
	}

	if wouldRepeat := existing != nil && r.isNotUnique; err == nil && r.Result == "" && !wouldRepeat {
		var answer json.RawMessage
		answer, err = m.createOnce(ctx, r) // even if it exists, so that the server remembers it
		var created struct{ ID string }
		_ = json.Unmarshal(answer, &created) // most kinds have no ID
		r.ID = created.ID
	}

	if isRowError(err) { // it may exist by now, since the answer to a first attempt may have been lost
		if existing, _ = m.findRecord(ctx, r); existing != nil {
			err = nil
		}
	}

	switch {
	case errors.Is(err, errDeleted):
		r.Refuse(err.Error(), m.adviseOnDeleted(r))
		return nil
	case err == nil && r.Result == "" && existing != nil:
		r.ID, _ = existing["id"].(string)
		err = r.compareWith(existing)
	}
	if isRowError(err) {
		r.Refuse(err.Error(), FixSource)
		return nil
	}
	return err
}

// AdoptLifetimes gives the tenant each of these settings, in seconds, unless it has its own value. It returns the
// values that the tenant has now, and reports those that differ. name is the realm or the file. The result is nil if
// the settings cannot be read or changed.
func (m *Migration) AdoptLifetimes(ctx context.Context, name string, wanted map[string]int64) (map[string]int64, error) {
	noteGap := func(setting, why string) {
		m.NoteServerGap(name, fmt.Sprintf("the %s of %d seconds, because %s", setting, wanted[setting], why),
			fmt.Sprintf("run 'keyraft tenant set TENANT %s=%d' if you want it", setting, wanted[setting]))
	}

	actual, err := m.fillInLifetimes(ctx, wanted)
	denied := slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, admin.StatusOf(err))
	if err != nil && !denied && !isRowError(err) {
		return nil, err
	}

	for _, setting := range slices.Sorted(maps.Keys(wanted)) {
		if err != nil {
			noteGap(setting, "the tenant's settings cannot be changed: "+err.Error())
		} else if actual[setting] != wanted[setting] {
			noteGap(setting, fmt.Sprintf("the tenant has its own, of %d seconds", actual[setting]))
		}
	}
	return actual, nil
}

func (m *Migration) fillInLifetimes(ctx context.Context, wanted map[string]int64) (map[string]int64, error) {
	answer, err := m.Send(ctx, admin.GetTenant(m.Tenant))
	if err != nil {
		return nil, err
	}
	var tenant map[string]any
	if err := json.Unmarshal(answer, &tenant); err != nil {
		return nil, fmt.Errorf("read the tenant: %w", err)
	}
	actual, missing := maps.Clone(wanted), map[string]any{}
	for setting, seconds := range wanted {
		if own, isSet := tenant[setting].(float64); isSet {
			actual[setting] = int64(own)
		} else {
			missing[setting] = seconds
		}
	}
	if len(missing) > 0 {
		if _, err := m.Send(ctx, admin.PatchTenant(m.Tenant, nil, admin.TenantChange{}).WithBody(missing)); err != nil {
			return nil, err
		}
	}
	return actual, nil
}

// NamedRecord holds the fields of a tenant's role, group or scope that an import looks at.
type NamedRecord struct {
	Name, Description, API     string
	Includes, Roles, Audiences []string
}

// HasOwnRules reports whether a scope is more than a name: it gives further rights, needs a role, or belongs to an API.
func (r NamedRecord) HasOwnRules() bool {
	return len(r.Includes)+len(r.Roles)+len(r.Audiences) > 0 || r.API != ""
}

// ListRecords returns the tenant's roles, groups or scopes by name.
func (m *Importer) ListRecords(ctx context.Context, kind string) (map[string]NamedRecord, error) {
	records, err := listAll[NamedRecord](ctx, m, collectionOf(kind), url.Values{})
	all := map[string]NamedRecord{}
	for _, record := range records {
		all[record.Name] = record
	}
	return all, err
}

// listAll returns the items of all pages of a list. query is nil for a list that has no pages.
func listAll[T any](ctx context.Context, m *Importer, path string, query url.Values) (all []T, err error) {
	req := admin.Request{Method: http.MethodGet, Path: path, Query: query}
	if query != nil {
		query.Set("limit", "1000")
	}
	for {
		answer, err := m.Send(ctx, req)
		if err != nil {
			return nil, err
		}
		var page struct {
			Items []T    `json:"items"`
			Next  string `json:"next_cursor"`
		}
		if err := json.Unmarshal(answer, &page); err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		if all = append(all, page.Items...); page.Next == "" || query == nil {
			return all, nil
		}
		query.Set("cursor", page.Next)
	}
}

// SortedSet returns the distinct items in order. The result is never nil, so its JSON is a list.
func SortedSet(items []string) []string {
	out := append([]string{}, items...)
	slices.Sort(out)
	return slices.Compact(out)
}
