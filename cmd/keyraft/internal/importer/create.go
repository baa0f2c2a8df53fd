package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/identity"
)

var errDeleted = errors.New("the tenant has had it before, and it has been deleted or renamed here")

// qualifyName returns the form KIND/NAME, by which --recreate names one record.
func qualifyName(kind, name string) string { return strings.ReplaceAll(kind, " ", "-") + "/" + name }

// isBareName reports whether an entry of Recreate leaves the kind of its record open.
func isBareName(entry string) bool {
	hasKind := func(kind string) bool { return strings.HasPrefix(entry, qualifyName(kind, "")) }
	return entry != "*" && !slices.ContainsFunc(Kinds(), hasKind)
}

// AnnounceName says that the export has a record of this kind and name. Call it for all records before the first is
// imported, because a bare name in Recreate counts only if records of a single kind have it.
func (m *Importer) AnnounceName(kind, name string) {
	if !slices.Contains(m.Recreate, name) || !isBareName(name) {
		return
	}
	if m.kindsOfName == nil {
		m.kindsOfName = map[string][]string{}
	}
	m.kindsOfName[name] = SortedSet(append(m.kindsOfName[name], kind))
}

// AnnounceFile calls AnnounceName for the records that ImportFile would import. An empty path stands for no file.
func (m *Importer) AnnounceFile(path, kind string, read func(*Table, func(*Row))) error {
	if path == "" || !slices.ContainsFunc(m.Recreate, isBareName) {
		return nil
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return usage.Errorf("%s cannot be read twice, so --recreate needs KIND/NAME, such as user/ann", path)
	}

	f, err := os.Open(path)
	if err != nil {
		return usage.Errorf("%v; name a readable file", err)
	}
	defer func() { _ = f.Close() }() // only read

	t := NewTable(f)
	read(t, func(r *Row) {
		m.AnnounceName(kind, r.Name)
		for _, role := range r.Roles {
			m.AnnounceName(KindRole, role)
		}
	})
	if t.Err != nil {
		return t.explainFailure(path)
	}
	return nil
}

func (m *Importer) mayRecreate(r *Row) bool {
	onlyReading := slices.Equal(m.kindsOfName[r.Name], []string{r.Kind})
	return onlyReading || slices.Contains(m.Recreate, qualifyName(r.Kind, r.Name)) || slices.Contains(m.Recreate, "*")
}

// adviseOnDeleted returns the advice for errDeleted.
func (m *Importer) adviseOnDeleted(r *Row) string {
	advice := "import with --recreate " + qualifyName(r.Kind, "NAME") + " to give it its access back"
	if r.Kind == KindAPI {
		return "take it out of the export, or get it back with its subscriptions by 'keyraft api undelete' and 'keyraft api enable'; " +
			"--recreate api/NAME creates it without subscribers"
	}
	if len(m.kindsOfName[r.Name]) > 1 {
		return "records of several kinds have this name, so " + advice
	}
	return "take it out of the export, or " + advice
}

// onceKey returns what identifies the row's record in every export of its source.
func (r *Row) onceKey() string {
	imported, _ := r.Body["imported"].(map[string]any)
	id, _ := imported["id"].(string) // it outlasts a new name at the other server
	if id == "" && r.Kind == KindUser {
		id, _ = identity.FoldName(r.Name) // the server refuses an invalid name
	}
	return cmp.Or(id, r.origin, r.Name)
}

// onceQuery returns the query by which the server remembers a creation.
func onceQuery(key string) url.Values { return url.Values{"once": {identity.ImportMark(key)}} }

// createOnce creates the row's record. It returns errDeleted if an earlier import has done so, and the record is gone.
func (m *Importer) createOnce(ctx context.Context, r *Row) (json.RawMessage, error) {
	creation := NewCreation(r.Kind, r.fieldsToCreate())
	creation.Path = cmp.Or(r.path, creation.Path)
	creation.Query = onceQuery(r.onceKey())
	if r.Kind == KindSubscription { // it is no new subscriber
		creation.Query.Set("ignore_deprecation", "true")
	}

	answer, err := m.sendCreation(ctx, r, creation)
	if !wasCreatedBefore(err) {
		return answer, err
	}

	if r.Kind == KindUser {
		m.earlier.areKnown.Store(true)
	}
	existing, errFind := m.findRecord(ctx, r)
	if errFind != nil {
		return nil, errFind
	}
	if existing != nil {
		return nil, err
	}

	if m.mayRecreate(r) {
		creation.Query.Del("once")
		if r.Kind == KindProvider {
			creation.Query.Set("ignore_bin", "true")
		}
		return m.sendCreation(ctx, r, creation)
	}
	return nil, errDeleted
}
