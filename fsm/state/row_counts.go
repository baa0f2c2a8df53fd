package state

import (
	"bytes"

	"github.com/keyraft/keyraft/storage"
)

// NamedTable identifies a table whose rows can be counted, with the name shown to operators.
type NamedTable struct {
	Name  string
	table byte
}

// ExpiringTables returns the tables whose rows expire, with their metric labels. If the size of such a
// table only grows, expiry has stopped working.
func ExpiringTables() (counted []NamedTable) {
	for _, t := range tables {
		if t.metric != "" {
			counted = append(counted, NamedTable{t.metric, t.Number})
		}
	}
	return counted
}

// Count counts up to limit rows of a table, starting after the given key (nil for the beginning). last is the
// key to pass to the next call, or nil at the end. Rows may change between calls.
func (v *View) Count(t NamedTable, after []byte, limit int) (n int, last []byte, err error) {
	lower := []byte{t.table}
	if after != nil {
		lower = append(bytes.Clone(after), 0)
	}
	err = v.db.Scan(lower, []byte{t.table + 1}, func(key, _ []byte) error {
		if n == limit {
			return storage.ErrStop
		}
		if n++; n == limit {
			last = bytes.Clone(key)
		}
		return nil
	})
	return n, last, err
}
