package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/internal/oauth"
)

// importWorkers is the number of rows sent concurrently, so that the cluster can batch the writes.
const importWorkers = 64

// newImportCommand builds "keyraft import", which imports clients and users from other servers.
func newImportCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("import", "Import clients and users from another server", "  keyraft import keycloak export/ --dry-run\n  keyraft import hydra clients.json --secrets secrets.csv\n  keyraft import wso2 --clients apps.csv --users users.csv",
		newImportKeycloakCommand(c, dial), newImportHydraCommand(c, dial), newImportWSO2Command(c, dial))
	addClientFlags(cmd)
	return cmd
}

func newImportWSO2Command(c console, dial dialer) *cobra.Command {
	var from wso2
	var clients, users string
	var dry bool
	cmd := &cobra.Command{
		Use:   "wso2",
		Short: "Import clients and users from a WSO2 database, with their secrets and passwords",
		Long: `Import clients and users from the database of WSO2 API Manager or Identity Server.
Applications keep their ids and secrets, and users keep their passwords. See
docs/guides/migrate/from-wso2.md for the SQL statements that export the files.

You can repeat the import at any time; existing records are not changed. The report lists
each row that was adjusted, differs from the existing record, or was refused. The exit code
is 1 if a row differs or was refused.`,
		Example: "  keyraft import wso2 --clients apps.csv --scope \"openid orders:read\" --dry-run\n" +
			"  keyraft import wso2 --clients apps.csv --users users.csv --tenant acme\n" +
			"  keyraft import wso2 --users users.csv --password-hash pbkdf2-sha256,i=10000 --output json > report.json",
		Args: requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if clients == "" && users == "" {
				return usageErrorf("nothing to import; name a file with --clients or --users")
			}
			if err := from.check(); err != nil {
				return err
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			run := &importer{api: *api, dry: dry, roles: map[string]bool{}}
			run.api.io.Err = io.Discard // one line of progress is enough
			for _, f := range []struct {
				path, kind string
				read       func(*table, func(*importRow))
			}{{clients, "client", from.readClients}, {users, "user", from.readUsers}} {
				if f.path != "" && err == nil {
					err = run.importFile(cmd.Context(), c, f.path, f.kind, f.read)
				}
			}
			if reported := run.printReport(api.out); err == nil {
				err = reported
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&clients, "clients", "", "CSV file with the rows of IDN_OAUTH_CONSUMER_APPS")
	f.StringVar(&users, "users", "", "CSV file with the rows of UM_USER")
	f.StringVar(&from.scope, "scope", "", "scopes that the clients may request, separated by spaces (default: the OpenID Connect scopes)")
	f.StringVar(&from.hash, "password-hash", "sha256", "hash format of UM_USER_PASSWORD: sha256, sha512, or pbkdf2-sha256,i=ITERATIONS (or pbkdf2-sha512)")
	f.BoolVar(&from.trusted, "skip-consent", false, "treat the clients as first-party: do not ask users for consent")
	f.BoolVar(&dry, "dry-run", false, "report the adjustments without importing anything")
	return cmd
}

// importRow is a record, such as a client or user, converted from another server's export, with the result of its import.
type importRow struct {
	Line    int         `json:"line,omitempty"`
	Kind    string      `json:"kind"` // one of importKinds, or kindServer
	Name    string      `json:"name"`
	Result  string      `json:"result,omitempty"`
	Details []string    `json:"details,omitempty"` // adjustments made, or the reason for refusal
	Gaps    []importGap `json:"gaps,omitempty"`    // used by a migration in place of Details

	body  map[string]any
	roles []string // users only
}

// Possible results of importing a row.
const (
	resultCreated = "created"
	resultExists  = "exists"  // exists and matches the file
	resultDiffers = "differs" // exists but differs from the file
	resultRefused = "refused"
)

func (r *importRow) noteChange(format string, args ...any) {
	if detail := fmt.Sprintf(format, args...); !slices.Contains(r.Details, detail) {
		r.Details = append(r.Details, detail)
	}
}

// markRefused marks the row as refused and replaces its details with the reason.
func (r *importRow) markRefused(format string, args ...any) {
	r.Result, r.Details = resultRefused, []string{fmt.Sprintf(format, args...)}
}

// importer sends exported clients and users to the admin API concurrently and collects the results.
type importer struct {
	api             api
	dry             bool
	migration       *migration // if set, it stores the rows and prints the table
	done            atomic.Int64
	mu              sync.Mutex
	count           map[string]map[string]int // by kind and result
	rows            []*importRow              // rows with details to report
	roles           map[string]bool           // roles known to exist
	privilegedRoles map[string]string         // role to the administrative scope that it grants; nil until loaded
}

// importFile imports a file of clients or users; kind says which. read converts the file to import rows. The
// import stops if the cluster is unreachable or rejects the caller. Running it again resumes it.
func (m *importer) importFile(ctx context.Context, c console, path, kind string, read func(*table, func(*importRow))) error {
	f, err := os.Open(path)
	if err != nil {
		return usageErrorf("%v; name a readable file", err)
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	pr := c.startProgress("importing "+kind+"s", info.Size())
	defer pr.stop()
	t, err := readTable(pr.wrapReader(f, func() {}))
	if err != nil {
		return usageErrorf("%s: %v", path, err)
	}
	err = m.sendRows(ctx, pr, func(emit func(*importRow) bool) {
		read(t, func(r *importRow) {
			r.Kind = kind
			if !emit(r) {
				t.stop()
			}
		})
	}, func(r *importRow) string { return fmt.Sprintf("line %d of %s", r.Line, path) })
	if err == nil && t.err != nil {
		return fmt.Errorf("%s: %w", path, t.err)
	}
	return err
}

// sendRows imports rows concurrently. It stops at the first error that would affect the following rows too.
// locate names a row in that error.
func (m *importer) sendRows(ctx context.Context, pr *progress, all iter.Seq[*importRow], locate func(*importRow) string) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	rows := make(chan *importRow)
	var workers sync.WaitGroup
	for range importWorkers {
		workers.Go(func() {
			for r := range rows {
				if err := m.send(ctx, r); err != nil {
					stop(fmt.Errorf("stopped at %s: %w; run it again to resume", locate(r), err))
				}
				pr.setStatus(fmt.Sprintf("%d rows", m.done.Add(1)))
			}
		})
	}
	all(func(r *importRow) bool {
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
func (m *importer) send(ctx context.Context, r *importRow) error {
	var err error
	switch {
	case r.Result != "":
	case m.migration != nil:
		err = m.migration.storeRow(ctx, r)
	case !m.dry:
		err = m.createRecord(ctx, r)
	}
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r.Result = cmp.Or(r.Result, resultCreated)
	if m.count == nil {
		m.count = map[string]map[string]int{}
	}
	if m.count[r.Kind] == nil {
		m.count[r.Kind] = map[string]int{}
	}
	m.count[r.Kind][r.Result]++
	if len(r.Details)+len(r.Gaps) > 0 && r.Result != resultExists {
		r.body = nil // it may hold a secret, and is no longer needed
		m.rows = append(m.rows, r)
	}
	return nil
}

func (m *importer) createRecord(ctx context.Context, r *importRow) error {
	path := clientsPath
	if r.Kind == "user" {
		path = usersPath
		kept := []string{}
		for _, role := range r.roles {
			scope, err := m.adminScopeOfRole(ctx, role)
			if err != nil {
				return err
			}
			if scope != "" {
				r.noteChange("the role %s was left out: here it gives the scope %s; assign it manually where intended", role, scope)
				continue
			}
			switch err := m.ensureRole(ctx, role); {
			case err == nil:
				kept = append(kept, role)
			case isRowError(err):
				r.noteChange("the role %s was left out: %v", role, err)
			default:
				return err
			}
		}
		r.body["roles"] = kept
	}
	answer, err := m.api.post(ctx, path, r.body)
	for _, name := range unknownScopesOf(answer) {
		r.noteChange("no token gets the scope %s until you register it with 'keyraft scope create'", name)
	}
	var refused *apiError
	switch {
	case errors.As(err, &refused) && refused.status == http.StatusConflict:
		return m.compare(ctx, r, err)
	case isRowError(err):
		r.markRefused("%v", err)
		return nil
	}
	return err
}

// isRowError reports whether err affects only one row, so that the import can continue.
func isRowError(err error) bool {
	var refused *apiError
	return errors.As(err, &refused) && slices.Contains([]int{http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge}, refused.status)
}

// adminScopeOfRole returns an administrative scope that the role grants, or "" if there is none. The import
// skips such roles so that it never creates administrators.
func (m *importer) adminScopeOfRole(ctx context.Context, role string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.privilegedRoles == nil {
		answer, err := m.api.get(ctx, "/admin/v1/scopes?limit=1000&search="+oauth.OwnScopes)
		if err != nil {
			return "", err
		}
		var found struct {
			Items []struct {
				Name  string   `json:"name"`
				Roles []string `json:"roles"`
			} `json:"items"`
		}
		if err := json.Unmarshal(answer, &found); err != nil {
			return "", fmt.Errorf("read the scopes: %w", err)
		}
		m.privilegedRoles = map[string]string{"admin": oauth.ScopeAdmin, oauth.RoleDeveloper: oauth.ScopeApplications}
		for _, scope := range found.Items {
			for _, name := range scope.Roles {
				if strings.HasPrefix(scope.Name, oauth.OwnScopes) {
					m.privilegedRoles[name] = scope.Name
				}
			}
		}
	}
	return m.privilegedRoles[role], nil
}

// ensureRole creates the role unless it already exists.
func (m *importer) ensureRole(ctx context.Context, name string) error {
	m.mu.Lock()
	known := m.roles[name]
	m.mu.Unlock()
	if known {
		return nil
	}
	_, err := m.api.post(ctx, "/admin/v1/roles", map[string]any{"name": name, "description": "came with users of another server"})
	if refused := new(apiError); errors.As(err, &refused) && refused.status == http.StatusConflict {
		err = nil // the role already exists
	}
	if err == nil {
		m.mu.Lock()
		m.roles[name] = true
		m.mu.Unlock()
	}
	return err
}

// compare handles a row whose import failed with a conflict. If no record has the row's name, the row is
// rejected.
func (m *importer) compare(ctx context.Context, r *importRow, conflict error) error {
	there, err := m.findRecord(ctx, r)
	switch {
	case err != nil:
		return err
	case there == nil:
		r.markRefused("%v", conflict) // the conflict is not about the name
		return nil
	}
	differs, err := r.listDifferences(there)
	if r.Result = resultExists; len(differs) > 0 {
		r.Result, r.Details = resultDiffers, []string{describeDifferences(differs)}
	}
	return err
}

func describeDifferences(fields []string) string {
	return "it already exists with a different " + strings.Join(fields, ", ") + " and was not changed"
}

// findRecord returns the existing record with the row's kind and name, or nil.
func (m *importer) findRecord(ctx context.Context, r *importRow) (map[string]any, error) {
	path := collectionOf(r.Kind) + "/~" + base64.RawURLEncoding.EncodeToString([]byte(r.Name))
	switch r.Kind {
	case kindClient:
		path = clientPath(r.Name)
	case kindUser:
		path = usersPath + "?username=" + url.QueryEscape(r.Name)
	}
	answer, err := m.api.get(ctx, path)
	if r.Kind == kindUser && err == nil {
		var items []json.RawMessage
		if items, _, err = readPage(answer); len(items) == 0 {
			return nil, err
		}
		answer = items[0]
	}
	if refused := new(apiError); errors.As(err, &refused) && refused.status == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	there := map[string]any{}
	if err := json.Unmarshal(answer, &there); err != nil {
		return nil, fmt.Errorf("decode the response for %s: %w", r.Name, err)
	}
	return there, nil
}

// listDifferences returns the sorted names of the row's fields that differ in an existing record. It ignores
// secrets, passwords and descriptions.
func (r *importRow) listDifferences(there map[string]any) (differs []string, err error) {
	wanted := map[string]any{}
	text, err := json.Marshal(r.body)
	if err = errors.Join(err, json.Unmarshal(text, &wanted)); err != nil {
		return nil, fmt.Errorf("encode %s: %w", r.Name, err)
	}
	if imported, ok := wanted["imported"].(map[string]any); ok && imported["id"] != nil {
		wanted["id"] = imported["id"]
		if wanted["password_hash"] != nil { // an interrupted import leaves a user without a password
			wanted["has_password"] = true
		}
	}
	unseen := []string{"client_secret", "client_secret_sha256", "client_secret_hash", "password_hash", "must_change_password", "imported", "description"}
	for name, value := range wanted {
		if !slices.Contains(unseen, name) && !sameValue(value, there[name]) {
			differs = append(differs, name)
		}
	}
	slices.Sort(differs)
	return differs, nil
}

// sameValue reports whether two JSON values are equal. A missing value equals an empty one.
func sameValue(x, y any) bool {
	a, _ := json.Marshal(x) // were decoded from JSON
	b, _ := json.Marshal(y)
	empty := func(text []byte) bool {
		return slices.Contains([]string{"null", `""`, "[]", "false"}, string(text))
	}
	return string(a) == string(b) || empty(a) && empty(b)
}

// printReport prints the import results. It returns an error if any row was refused or differs from the
// existing record.
func (m *importer) printReport(out printer) error {
	// The rows about the server have one name, so only a stable sort keeps their order.
	slices.SortStableFunc(m.rows, func(x, y *importRow) int {
		if x.Kind != y.Kind {
			return strings.Compare(x.Kind, y.Kind)
		}
		return cmp.Or(x.Line-y.Line, strings.Compare(x.Name, y.Name))
	})
	bad := 0
	for _, results := range m.count {
		bad += results[resultRefused] + results[resultDiffers]
	}
	if err := m.printResults(out); err != nil || bad == 0 {
		return err
	}
	return fmt.Errorf("rows that differ or were refused: %d; see the report", bad)
}

func (m *importer) printResults(out printer) error {
	if out.json {
		rows := m.rows
		if rows == nil {
			rows = []*importRow{}
		}
		return out.value(map[string]any{"dry_run": m.dry, "count": m.count, "rows": rows})
	}
	var lines []json.RawMessage
	for _, r := range m.rows {
		text, err := json.Marshal(r)
		if err != nil {
			return fmt.Errorf("encode the report: %w", err)
		}
		lines = append(lines, text)
	}
	if m.migration != nil {
		if err := printGaps(out, m.rows); err != nil {
			return err
		}
	} else if len(lines) > 0 {
		columns := []column{{"LINE", "line", nil}, {"KIND", "kind", nil}, {"NAME", "name", nil}, {"RESULT", "result", nil}, {"DETAILS", "details", formatDetails}}
		if err := out.printTable(lines, columns, ""); err != nil {
			return err
		}
	}
	verb := ""
	if m.dry {
		verb = "would be "
	}
	for _, kind := range importKinds() {
		if n := m.count[kind]; n != nil {
			if err := out.write(fmt.Sprintf("%ss: %d %screated, %d already exist, %d differ, %d refused\n", kind, n[resultCreated], verb, n[resultExists], n[resultDiffers], n[resultRefused])); err != nil {
				return err
			}
		}
	}
	return nil
}

func formatDetails(value json.RawMessage) string {
	var list []string
	_ = json.Unmarshal(value, &list) // encoded by this program
	return oneLine(strings.Join(list, "; "))
}
