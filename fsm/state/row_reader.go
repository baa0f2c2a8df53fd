package state

import (
	"bytes"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// valueAt reads a row from the store, and returns nil if there is none. The row may be newer than the view's index, but never older.
func (v *View) valueAt(key []byte) ([]byte, error) {
	value, err := v.db.Get(key)
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, v.failRead(err)
	case value == nil:
		return []byte{}, nil
	}
	return value, nil
}

// rowAt is valueAt for a record, which it decodes.
func rowAt[T proto.Message](v *View, into T, table byte, parts ...string) (T, error) {
	var none T
	raw, err := v.valueAt(storage.Key(table, parts...))
	if raw == nil {
		return none, err
	}

	if err := decode(table, raw, into); err != nil {
		return none, v.failRead(err)
	}
	return into, nil
}

// rowsAfter returns up to limit records of a tenant, starting after the given ID.
func rowsAfter[T any, P recordPointer[T]](v *View, table byte, tenant, after string, limit int) ([]P, error) {
	found, _, err := findRows[T, P](v, table, tenant, Query{After: after, Limit: limit}, nil)
	return found, err
}

// lastParts lists one page of IDs from a database index whose keys have the form (table, parts..., ID). It
// returns up to limit IDs that sort after the ID given in after.
func (v *View) lastParts(table byte, after string, limit int, parts ...string) ([]string, error) {
	return lastParts(v.db.Scan, table, after, limit, parts...)
}

type scanner func(lower, upper []byte, fn func(key, value []byte) error) error

func lastParts(scan scanner, table byte, after string, limit int, parts ...string) ([]string, error) {
	prefix := storage.Key(table, parts...)
	var out []string
	err := scan(storage.AppendString(append([]byte(nil), prefix...), after), storage.PrefixEnd(prefix), func(key, _ []byte) error {
		if len(out) == limit {
			return storage.ErrStop
		}
		if last, _, ok := storage.CutString(key[len(prefix):]); ok && (after == "" || last != after) {
			out = append(out, last)
		}
		return nil
	})
	return out, err
}

// getRecord looks up a record in the in-memory tables, and returns the zero value if there is none.
func getRecord[T any](v *View, key []byte) T {
	v.noteRead(key[0])
	got, ok := treeOf(v).Get(key)
	if !ok {
		var none T
		return none
	}
	return got.(T)
}

// eachRecord calls fn for each in-memory record with the key prefix, in key order, until fn returns false.
func eachRecord[T any](v *View, prefix []byte, fn func(T) bool) {
	it := treeOf(v).Root().Iterator()
	it.SeekPrefix(prefix)
	for _, got, ok := it.Next(); ok; _, got, ok = it.Next() {
		if v.noteRead(prefix[0]); !fn(got.(T)) {
			return
		}
	}
}

func allRecords[T any](v *View, prefix []byte) []T {
	var out []T
	eachRecord(v, prefix, func(r T) bool { out = append(out, r); return true })
	return out
}

// scanRecords decodes all rows whose keys begin with parts.
func scanRecords[T any, P recordPointer[T]](scan scanner, table byte, parts ...string) (rows []P, err error) {
	prefix := storage.Key(table, parts...)
	err = scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		row, err := decodeRow[T, P](table, value)
		rows = append(rows, row)
		return err
	})
	return rows, err
}

// rowIn reads a row from l's database snapshot and decodes it into the given message. table and parts form
// the row's key. It returns nil if the row does not exist.
func rowIn[T proto.Message](l *Log, into T, table byte, parts ...string) (T, error) {
	var none T
	raw, err := l.rows.Get(storage.Key(table, parts...))
	if errors.Is(err, storage.ErrNotFound) {
		return none, nil
	}
	if err != nil {
		return none, fmt.Errorf("row of table %#x: %w", table, err)
	}
	if err := decode(table, raw, into); err != nil {
		return none, l.rows.watch.note(err)
	}
	return into, nil
}

// liveRowIn is rowIn for a record that gateways keep. It is nil from the start of its tenant's deletion, which erases it
// without an event.
func liveRowIn[T proto.Message](l *Log, into T, table byte, tenant string, parts ...string) (none T, _ error) {
	t, err := rowIn(l, &Tenant{}, tableTenants, tenant)
	if t == nil || t.GetDeletion() != nil {
		return none, err
	}
	return rowIn(l, into, table, append([]string{tenant}, parts...)...)
}

// get returns the value of a row, which the caller must not modify, and whether the row exists. The value of an index row may be empty.
func (b *Batch) get(key []byte) ([]byte, bool) {
	value, err := b.w.Peek(key)
	if errors.Is(err, storage.ErrNotFound) {
		return nil, false
	}
	return must(value, err), true
}

// read decodes a row. If there is none, into stays as it is.
func (b *Batch) read(key []byte, into proto.Message) {
	if raw, ok := b.get(key); ok {
		abortOn(decode(key[0], raw, into))
	}
}

// readRecord returns the record in a row, or nil. The caller may modify it.
func readRecord[T any, P recordPointer[T]](b *Batch, key []byte) P {
	raw, ok := b.get(key)
	if !ok {
		return nil
	}
	if record, isReady := b.ready.take(key[0], raw).(P); isReady {
		return record
	}

	record := P(new(T))
	abortOn(decode(key[0], raw, record))
	return record
}

func (b *Batch) readString(key []byte) string {
	raw, _ := b.get(key)
	return string(raw)
}

// RowAfter returns the first row of a table behind the key after, which may be nil. The key is nil behind the last row. It sees the
// batch's own writes.
func (b *Batch) RowAfter(t *Table, after []byte) (key, value []byte) {
	lower := []byte{t.Number}
	if len(after) > 0 {
		lower = append(bytes.Clone(after), 0)
	}
	abortOn(b.w.Scan(lower, []byte{t.Number + 1}, func(k, v []byte) error {
		key, value = bytes.Clone(k), bytes.Clone(v)
		return storage.ErrStop
	}))
	return key, value
}
