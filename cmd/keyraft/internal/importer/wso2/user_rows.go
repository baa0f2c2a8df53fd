package wso2

import (
	"hash/maphash"
	"os"
	"slices"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

func readUserHeader(t *importer.Table) error {
	return t.ReadHeader("UM_USER_NAME", "UM_USER_PASSWORD", "UM_SALT_VALUE")
}

// areUsersGrouped reports whether the rows of each user stand together, so that the import need not hold a large file in memory. It
// returns false if it cannot tell, as for a pipe. The import itself reports what is wrong with a file.
func areUsersGrouped(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read
	t := importer.NewTable(f)
	if readUserHeader(t) != nil {
		return false
	}

	seed, seen := maphash.MakeSeed(), map[uint64]bool{}
	last, areGrouped := "", true
	convertRows(t, "UM_TENANT_ID", func() *importer.Row { return &importer.Row{Name: t.Get("UM_USER_NAME")} }, func(r *importer.Row) {
		hash := maphash.String(seed, r.Name)
		if r.Name != "" && r.Name != last && seen[hash] {
			areGrouped = false
		}
		last, seen[hash] = r.Name, true
	})
	return areGrouped
}

// heldUsers are the users who may have further rows.
type heldUsers struct {
	names  []string                   // in the order of the file
	byName map[string][]*importer.Row // cells are trimmed, so two users can seem to have one name
}

// add merges a row into its user, or begins a new one.
func (h *heldUsers) add(r *importer.Row) {
	namesakes := h.byName[r.Name]
	if namesakes == nil {
		h.names = append(h.names, r.Name)
	}
	same := slices.IndexFunc(namesakes, func(user *importer.Row) bool {
		return user.Result == "" && r.Result == "" && user.Body["password_hash"] == r.Body["password_hash"]
	})

	// One unreadable row refuses all of hers, since it could say that she is locked.
	switch isNamed := r.Name != ""; {
	case isNamed && r.Body == nil:
		h.byName[r.Name] = []*importer.Row{r}
	case isNamed && namesakes != nil && namesakes[0].Body == nil:
	case same >= 0:
		mergeUser(namesakes[same], r)
	default:
		h.byName[r.Name] = append(namesakes, r)
	}
}

func mergeUser(user, r *importer.Row) {
	for _, role := range r.Roles {
		if !slices.Contains(user.Roles, role) {
			user.Roles = append(user.Roles, role)
		}
	}
	if r.Body["enabled"] == false {
		user.Body["enabled"] = false
	}
	for _, detail := range r.Details {
		user.NoteChange("%s", detail)
	}
}

// release passes on all users, and forgets them.
func (h *heldUsers) release(emit func(*importer.Row)) {
	for _, name := range h.names {
		for _, user := range h.byName[name] {
			emit(user)
		}
		delete(h.byName, name)
	}
	h.names = h.names[:0]
}
