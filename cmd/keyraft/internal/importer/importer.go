// Package importer stores the records of another server through the admin API, and collects a report. Its
// subpackages convert the exports of Keycloak, Ory Hydra, WSO2, Kong and APISIX.
package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/admin"
)

// Workers is the number of rows sent concurrently, so that the cluster can batch the writes.
const Workers = apply.Workers

// SubscriberRole lets WSO2's users manage their own applications, as the scope keyraft:applications does here.
const SubscriberRole = "Internal/subscriber"

// Row is a record, such as a client or user, converted from another server's export, with the result of its import.
type Row struct {
	Line    int      `json:"line,omitempty"`
	Kind    string   `json:"kind"` // one of Kinds, or kindServer
	Name    string   `json:"name"`
	Result  string   `json:"result,omitempty"`
	Details []string `json:"details,omitempty"` // adjustments made, or the reason for refusal
	Gaps    []Gap    `json:"gaps,omitempty"`    // used by a migration in place of Details

	Body  map[string]any `json:"-"` // for the admin API; it may hold secrets
	Roles []string       `json:"-"` // users only
	ID    string         `json:"-"` // of a stored application

	// Initial holds more members for the record's creation. An existing record may differ in them, and still count as the same.
	Initial map[string]any `json:"-"`
	newer   []string       // those of Initial that a cluster may not be able to store yet

	// These are for a record that has no name of its own in a collection.
	path        string                                        // where it is created
	origin      string                                        // by which the server remembers its creation
	find        func(context.Context) (map[string]any, error) // returns the existing one, or nil
	isNotUnique bool                                          // a creation would not fail at the existing one
}

// Possible results of importing a row.
const (
	ResultCreated = "created"
	ResultExists  = "exists"  // exists and matches the file
	ResultDiffers = "differs" // exists but differs from the file
	ResultRefused = "refused"
)

// NoteChange adds an adjustment to the details, once.
func (r *Row) NoteChange(format string, args ...any) {
	if detail := fmt.Sprintf(format, args...); !slices.Contains(r.Details, detail) {
		r.Details = append(r.Details, detail)
	}
}

// MarkRefused marks the row as refused and replaces its details with the reason.
func (r *Row) MarkRefused(format string, args ...any) {
	r.Result = ResultRefused
	r.Details = []string{fmt.Sprintf(format, args...)}
}

// Importer sends exported clients and users to the admin API concurrently and collects the results.
type Importer struct {
	// Send returns the body of a 2xx response. For any other status, its error wraps an *admin.Error.
	Send          func(context.Context, admin.Operation) (json.RawMessage, error)
	StartProgress func(what string, totalBytes int64) *progress.Line
	Tenant        string   // the ID of the tenant that Send addresses
	DryRun        bool     // only for the report: Send decides where the records go
	Recreate      []string // records, as KIND/NAME or NAME, to create although an earlier import has; "*" stands for all

	migration       *Migration          // if set, storeRow stores clients and users too
	kindsOfName     map[string][]string // for the bare names in Recreate
	done            atomic.Int64
	mu              sync.Mutex
	count           map[string]map[string]int // by kind and result
	rows            []*Row                    // rows with details to report
	exported        map[[2]string]bool        // the kind and onceKey of each user and client
	noted           map[Gap]bool              // about the whole export
	earlier         earlierUsers
	knownRoles      sync.Map          // names of the roles known to exist
	privilegedRoles map[string]string // role to the administrative scope that it grants; nil until loaded
}

// ImportFile imports a file of clients or users; kind says which. read converts the file to import rows. The
// import stops if the cluster is unreachable or rejects the caller. Running it again resumes it. The report names
// the columns that are neither read nor harmless.
func (m *Importer) ImportFile(ctx context.Context, path, kind string, read func(*Table, func(*Row)), harmless Harmless) error {
	f, err := os.Open(path)
	if err != nil {
		return usage.Errorf("%v; name a readable file", err)
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}

	pr := m.StartProgress("importing "+kind+"s", info.Size())
	defer pr.Stop()
	t := NewTable(pr.WrapReader(f, func() {}))
	err = m.sendRows(ctx, pr, func(emit func(*Row) bool) {
		read(t, func(r *Row) {
			r.Kind = kind
			if !emit(r) {
				t.stop()
			}
		})
	}, func(r *Row) string { return fmt.Sprintf("line %d of %s", r.Line, path) })
	if err == nil && t.Err != nil {
		return t.explainFailure(path)
	}

	m.noteColumns(path, t, harmless)
	return err
}

func (m *Importer) noteColumns(path string, t *Table, harmless Harmless) {
	for _, gap := range t.ListGaps(harmless) {
		m.rows = append(m.rows, &Row{Kind: kindServer, Name: filepath.Base(path), Details: []string{gap.What + ": " + gap.Fix}})
	}
}

// ReadFile calls visit for each row of a table that has these columns, and reports the columns that visit does not read. It fails at
// a row that is unreadable or whose TENANT_ID is not that of the first. An empty path stands for no file.
func (m *Importer) ReadFile(path string, columns []string, visit func(*Table)) error {
	if path == "" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return usage.Errorf("%v; name a readable file", err)
	}
	defer func() { _ = f.Close() }() // only read

	t := NewTable(f)
	if err := t.ReadHeader(columns...); err != nil {
		return usage.Errorf("%s: %v", path, err)
	}

	tenants := map[string]bool{}
	for t.Next() {
		if t.RowErr == nil {
			visit(t)
		}
		if t.RowErr != nil {
			return usage.Errorf("%s: line %d: %v", path, t.Line, t.RowErr)
		}
		tenants[t.GetDigits("TENANT_ID")] = true
		if len(tenants) > 1 {
			return usage.Errorf("%s: line %d belongs to another tenant than the first row; use one file for each tenant", path, t.Line)
		}
	}
	if t.Err != nil {
		return usage.Errorf("%s: %v", path, t.Err)
	}

	m.noteColumns(path, t, nil)
	return nil
}

// Report is the result of an import.
type Report struct {
	Count  map[string]map[string]int `json:"count"` // by kind and result
	DryRun bool                      `json:"dry_run"`
	Rows   []*Row                    `json:"rows"` // those with details or gaps
}

// Report returns the results. No import may be running.
func (m *Importer) Report() Report {
	// The rows about the server have one name, so only a stable sort keeps their order.
	slices.SortStableFunc(m.rows, func(x, y *Row) int {
		if x.Kind != y.Kind {
			return strings.Compare(x.Kind, y.Kind)
		}
		return cmp.Or(x.Line-y.Line, strings.Compare(x.Name, y.Name))
	})
	return Report{Count: m.count, DryRun: m.DryRun, Rows: append([]*Row{}, m.rows...)}
}

// sendRows imports rows concurrently. It stops at the first error that would affect the following rows too.
// locate names a row in that error.
func (m *Importer) sendRows(ctx context.Context, pr *progress.Line, all iter.Seq[*Row], locate func(*Row) string) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	rows := make(chan *Row)
	var workers sync.WaitGroup
	for range Workers {
		workers.Go(func() {
			for r := range rows {
				if err := m.send(ctx, r); err != nil {
					stop(fmt.Errorf("stopped at %s: %w; run it again to resume", locate(r), err))
				}
				pr.SetStatus(fmt.Sprintf("%d rows", m.done.Add(1)))
			}
		})
	}
	all(func(r *Row) bool {
		select {
		case rows <- r:
			return true
		case <-ctx.Done():
			return false
		}
	})
	close(rows)
	workers.Wait()
	return context.Cause(ctx)
}

// send imports one row and records the result. It returns only errors that would affect the following rows
// too.
func (m *Importer) send(ctx context.Context, r *Row) error {
	var err error
	switch {
	case r.Result != "":
	case m.migration != nil || r.Kind != KindClient && r.Kind != KindUser:
		err = m.storeRow(ctx, r)
	default:
		err = m.createRecord(ctx, r)
	}
	if err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	r.Result = cmp.Or(r.Result, ResultCreated)
	if m.count == nil {
		m.count, m.exported = map[string]map[string]int{}, map[[2]string]bool{}
	}
	if r.Kind == KindUser || r.Kind == KindClient {
		m.exported[[2]string{r.Kind, r.onceKey()}] = true
	}
	if m.count[r.Kind] == nil {
		m.count[r.Kind] = map[string]int{}
	}
	m.count[r.Kind][r.Result]++

	if len(r.Details)+len(r.Gaps) > 0 && r.Result != ResultExists {
		r.Body = nil // it may hold a secret, and is no longer needed
		m.rows = append(m.rows, r)
	}
	return nil
}

func (m *Importer) createRecord(ctx context.Context, r *Row) error {
	if r.Kind == KindUser {
		kept := []string{}
		for _, role := range r.Roles {
			scope, err := m.AdminScopeOfRole(ctx, role)
			if err != nil {
				return err
			}
			if hadTheRight := role == SubscriberRole && scope == oauth.ScopeApplications; scope != "" && !hadTheRight {
				r.NoteChange("the role %s was left out: here it gives the scope %s; assign it manually where intended", role, scope)
				continue
			}

			switch err := m.ensureRole(ctx, role); {
			case err == nil:
				kept = append(kept, role)
			case isRowError(err), errors.Is(err, errDeleted):
				r.NoteChange("the role %s was left out: %v", role, err)
			default:
				return err
			}
		}
		r.Body["roles"] = kept
	}
	if err := m.compareWithEarlier(ctx, r); err != nil || r.Result != "" {
		return err
	}

	if redirects, _ := r.Body["redirect_uris"].([]string); slices.ContainsFunc(redirects, NeedsAllowedScheme) {
		err := m.fitClient(ctx, r, true)
		for _, gap := range r.Gaps {
			r.NoteChange("%s: %s", gap.What, gap.Fix)
		}
		if r.Gaps = nil; err != nil && !isRowError(err) {
			return err
		}
		if r.Result != "" {
			return nil
		}
	}

	answer, err := m.createOnce(ctx, r)
	var client admin.ClientWithSecret
	_ = json.Unmarshal(answer, &client) // other responses report no scopes
	for _, name := range client.UnknownScopes {
		r.NoteChange("no token gets the scope %s until you register it with 'keyraft scope create'", name)
	}

	switch {
	case admin.StatusOf(err) == http.StatusConflict:
		return m.compare(ctx, r, err)
	case errors.Is(err, errDeleted):
		r.MarkRefused("%v; %s", err, m.adviseOnDeleted(r))
		return nil
	case isRowError(err):
		r.MarkRefused("%v", err)
		return nil
	}
	return err
}

// isRowError reports whether err affects only one row, so that the import can continue.
func isRowError(err error) bool {
	return slices.Contains([]int{http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge}, admin.StatusOf(err))
}

// AdminScopeOfRole returns an administrative scope that the role grants, or "" if there is none. The import
// skips such roles so that it never creates administrators.
func (m *Importer) AdminScopeOfRole(ctx context.Context, role string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.privilegedRoles == nil {
		answer, err := m.Send(ctx, admin.ListScopes(&admin.ListScopesParams{Limit: 1000, Search: oauth.OwnScopes}))
		if err != nil {
			return "", err
		}
		var found admin.ScopeList
		if err := json.Unmarshal(answer, &found); err != nil {
			return "", fmt.Errorf("read the scopes: %w", err)
		}

		m.privilegedRoles = map[string]string{
			oauth.RoleAdmin: oauth.ScopeAdmin, oauth.RoleAPIDeveloper: oauth.ScopeAPIs, oauth.RoleDeveloper: oauth.ScopeApplications,
			oauth.RolePartner: oauth.ScopeApplications, oauth.RoleReader: oauth.ScopeRead,
		}
		for _, scope := range found.Items {
			for _, name := range scope.Roles {
				widerScope := scope.Name == oauth.ScopeApplications && m.privilegedRoles[name] != ""
				if strings.HasPrefix(scope.Name, oauth.OwnScopes) && !widerScope {
					m.privilegedRoles[name] = scope.Name
				}
			}
		}
	}
	return m.privilegedRoles[role], nil
}

// ensureRole creates the role unless it already exists.
func (m *Importer) ensureRole(ctx context.Context, name string) error {
	if _, ok := m.knownRoles.Load(name); ok {
		return nil
	}

	body := map[string]any{"name": name, "description": "came with users of another server"}
	_, err := m.createOnce(ctx, &Row{Kind: KindRole, Name: name, Body: body})
	if err != nil && admin.StatusOf(err) != http.StatusConflict { // a conflict means that the role already exists
		return err
	}

	m.knownRoles.Store(name, true)
	return nil
}

// compare handles a row whose import failed with a conflict. If no record has the row's name, the row is
// rejected.
func (m *Importer) compare(ctx context.Context, r *Row, conflict error) error {
	existing, err := m.findRecord(ctx, r)
	switch {
	case err != nil:
		return err
	case existing == nil:
		r.MarkRefused("%v", conflict) // the conflict is not about the name
		return nil
	}
	return r.compareWith(existing)
}

// findRecord returns the existing record with the row's kind and name, or nil.
func (m *Importer) findRecord(ctx context.Context, r *Row) (map[string]any, error) {
	if r.find != nil {
		return r.find(ctx)
	}

	var lookup admin.Operation
	switch r.Kind {
	case KindClient:
		lookup = admin.GetClient(r.Name)
	case KindUser:
		lookup = admin.ListUsers(&admin.ListUsersParams{Username: &r.Name})
	default:
		lookup = admin.Request{Method: http.MethodGet, Path: collectionOf(r.Kind) + "/" + admin.EscapeName(r.Name)}
	}

	answer, err := m.Send(ctx, lookup)
	if admin.StatusOf(err) == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	if r.Kind == KindUser {
		var page struct{ Items []json.RawMessage }
		if err := json.Unmarshal(answer, &page); err != nil {
			return nil, fmt.Errorf("the response is not a list: %w", err)
		}
		if len(page.Items) == 0 {
			return nil, nil
		}
		answer = page.Items[0]
	}

	existing := map[string]any{}
	if err := json.Unmarshal(answer, &existing); err != nil {
		return nil, fmt.Errorf("decode the response for %s: %w", r.Name, err)
	}
	return existing, nil
}
