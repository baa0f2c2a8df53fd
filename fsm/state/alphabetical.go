package state

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// UsersInNameOrder returns up to limit users of a tenant, sorted by their normalized name (User.Key), starting
// after the given normalized name. more is true if further users may follow.
func (v *View) UsersInNameOrder(tenant, after string, limit int) (users []*User, more bool, err error) {
	return rowsInNameOrder(v, tableUsersByName, tenant, after, limit, func(key string) (*User, error) {
		u, err := v.UserByName(tenant, key)
		if err == nil && u.GetKey() != key { // renamed during the read
			return nil, ErrNotFound
		}
		return u, err
	})
}

// APIsInNameOrder returns up to limit APIs of a tenant, sorted by name, starting after the given name. more is
// true if further APIs may follow.
func (v *View) APIsInNameOrder(tenant, after string, limit int) (apis []*API, more bool, err error) {
	return rowsInNameOrder(v, tableAPIs, tenant, after, limit, func(name string) (*API, error) { return v.API(tenant, name) })
}

// rowsInNameOrder reads the rows for the next names of a table. It leaves out rows that were deleted meanwhile.
func rowsInNameOrder[R any](
	v *View, table byte, tenant, after string, limit int, read func(name string) (R, error),
) (rows []R, more bool, err error) {
	names, err := sortedNames(v.db.Scan, storage.Key(table, tenant), after, limit)
	if err != nil {
		return nil, false, err
	}
	for _, name := range names {
		row, err := read(name)
		if err == nil {
			rows = append(rows, row)
		} else if !errors.Is(err, ErrNotFound) {
			return nil, false, err
		}
	}
	return rows, len(names) == limit, nil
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
