package contract

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
)

// Table stores a fake server's clients as JSON objects by ID. The zero value is ready and safe for concurrent
// use.
type Table struct {
	mu   sync.Mutex
	rows map[string]map[string]any
}

// Get returns a copy of a client, and whether there is one.
func (t *Table) Get(id string) (map[string]any, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	row, ok := t.rows[id]
	return maps.Clone(row), ok
}

// Set merges fields into a client, and creates the client if necessary.
func (t *Table) Set(id string, members map[string]any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rows == nil {
		t.rows = map[string]map[string]any{}
	}
	row := maps.Clone(t.rows[id])
	if row == nil {
		row = map[string]any{}
	}
	maps.Copy(row, members)
	t.rows[id] = row
}

// Replace stores members as the only fields of the fake server's client with this id.
func (t *Table) Replace(id string, members map[string]any) {
	t.Delete(id)
	t.Set(id, members)
}

// Delete removes a client and reports whether it existed.
func (t *Table) Delete(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.rows[id]
	delete(t.rows, id)
	return ok
}

// All returns all clients in the order of their ids.
func (t *Table) All() []map[string]any {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := []map[string]any{}
	for _, id := range slices.Sorted(maps.Keys(t.rows)) {
		out = append(out, maps.Clone(t.rows[id]))
	}
	return out
}

// WatchField sets the field member of client id in the fake server's client table. Tests call the returned
// function to check that the field still has that value, that is, that the connector did not overwrite it.
func (t *Table) WatchField(id, member string, value any) (isUnchanged func() bool) {
	t.Set(id, map[string]any{member: value})
	want, _ := json.Marshal(value)
	return func() bool {
		row, _ := t.Get(id)
		got, _ := json.Marshal(row[member])
		return string(got) == string(want)
	}
}
