package state

import (
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/keyraft/keyraft/storage"
)

// nameOrder describes a table whose rows can be read in the byte order of a unique name.
type nameOrder struct {
	table byte
	index byte // its keys are the names and its values the IDs; the table itself if the names are the IDs
	field protowire.Number
}

// nameBatch is how many rows in name order a search reads at a time.
const nameBatch = 128

// findInNameOrder is findRows in name order. Following the names costs a lookup for each row, which pays only while
// matches are frequent. So after a batch without one, it scans the table instead.
func findInNameOrder[T any, P recordPointer[T]](v *View, o nameOrder, tenant string, q Query, test rowTest) ([]P, string, error) {
	first := firstRows[[]byte]{limit: q.Limit}
	batch := nameBatch
	if test == nil {
		batch = q.Limit + 1
	}

	for after := q.After; !first.hasMore; {
		names, err := sortedNames(v.db.Scan, storage.Key(o.index, tenant), after, batch)
		if err != nil {
			return nil, "", err
		}

		before := len(first.rows)
		for _, after = range names {
			record, err := o.read(v, tenant, after)
			if err != nil {
				return nil, "", err
			}
			if record != nil && test.accepts(record) && first.admits(after) {
				first.add(after, record)
			}
		}

		if len(names) < batch {
			break
		}
		if len(first.rows) == before && !first.hasMore {
			if err := o.scan(v, tenant, after, test, &first); err != nil {
				return nil, "", err
			}
			break
		}
	}

	found := make([]P, len(first.rows))
	for i, record := range first.rows {
		var err error
		if found[i], err = decodeRow[T, P](o.table, record); err != nil {
			return nil, "", err
		}
	}
	return found, first.next(), nil
}

// read returns the encoded record with this name, or nil if it was deleted or renamed meanwhile.
func (o nameOrder) read(v *View, tenant, name string) ([]byte, error) {
	value, err := v.valueAt(storage.Key(o.index, tenant, name))
	if value == nil || o.index == o.table {
		return value, err
	}

	record, err := v.valueAt(storage.Key(o.table, tenant, string(value)))
	if current, _ := cutField(record, o.field); string(current) != name {
		return nil, err
	}
	return record, err
}

// scan offers first all records that pass the test and whose names follow after.
func (o nameOrder) scan(v *View, tenant, after string, test rowTest, first *firstRows[[]byte]) error {
	prefix := storage.Key(o.table, tenant)
	return v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, record []byte) error {
		if !test.accepts(record) {
			return nil
		}
		if name, _ := cutField(record, o.field); string(name) > after && first.admits(string(name)) {
			first.add(string(name), slices.Clone(record))
		}
		return nil
	})
}

// FirstByName returns the limit rows whose names follow after in byte order, without sorting the others. Its result
// next is as for a Query.
func FirstByName[R any](all []R, nameOf func(R) string, after string, limit int) (found []R, next string) {
	first := firstRows[R]{limit: limit}
	for _, row := range all {
		if name := nameOf(row); (after == "" || name > after) && first.admits(name) {
			first.add(name, row)
		}
	}
	return first.rows, first.next()
}

// firstRows keeps the rows with the lowest names, sorted. limit must be positive.
type firstRows[R any] struct {
	limit   int
	names   []string
	rows    []R
	hasMore bool // it was offered more than limit rows
}

// admits offers a row, and reports whether the caller should add it.
func (f *firstRows[R]) admits(name string) bool {
	f.hasMore = len(f.names) == f.limit
	return !f.hasMore || name < f.names[f.limit-1]
}

func (f *firstRows[R]) add(name string, row R) {
	kept := min(len(f.names), f.limit-1)
	at, _ := slices.BinarySearch(f.names[:kept], name)
	f.names = slices.Insert(f.names[:kept], at, name)
	f.rows = slices.Insert(f.rows[:kept], at, row)
}

func (f *firstRows[R]) next() string {
	if !f.hasMore {
		return ""
	}
	return f.names[f.limit-1]
}

// sortedNames returns the first limit key parts below prefix that are greater than after, in byte order.
//
// The store sorts key parts by length first. So this function seeks once for each length that occurs, and merges
// the results. It reads at most limit+2 keys for each length, however large the table is.
func sortedNames(scan scanner, prefix []byte, after string, limit int) ([]string, error) {
	var names []string
	for length := 1; limit > 0 && length <= math.MaxUint16; {
		lower := binary.BigEndian.AppendUint16(slices.Clone(prefix), uint16(length))
		lower = append(lower, after[:min(len(after), length)]...)
		before := len(names)
		next := math.MaxUint16 + 1 // the length to continue with

		err := scan(lower, storage.PrefixEnd(prefix), func(key, _ []byte) error {
			name, _, ok := storage.CutString(key[len(prefix):])
			switch {
			case ok && len(name) > length:
				next = len(name)
				return storage.ErrStop
			case !ok || name <= after:
				return nil
			case len(names)-before == limit || before == limit && name > names[before-1]:
				next = length + 1
				return storage.ErrStop
			}
			names = append(names, name)
			return nil
		})
		if err != nil {
			return nil, err
		}

		slices.Sort(names)
		names = names[:min(len(names), limit)]
		length = next
	}
	return names, nil
}
