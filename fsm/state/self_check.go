package state

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// CheckMemory reloads the in-memory tables from the store and returns an error for the first difference from
// this view. It is slow and meant for tests and debugging. It must not run concurrently with Apply.
func (v *View) CheckMemory() error {
	fresh, err := Load(v.db.DB)
	if err != nil {
		return err
	}
	if fresh.applied != v.applied || fresh.counters != v.counters {
		return fmt.Errorf("the view is at %+v, the store at %+v", v.counters, fresh.counters)
	}
	if err := v.largeTables.checkEqual(fresh.largeTables); err != nil {
		return err
	}
	memory, store := treeOf(v).Root().Iterator(), treeOf(fresh).Root().Iterator()
	for {
		key, mem, more := memory.Next()
		want, row, moreRows := store.Next()
		switch {
		case more != moreRows || !bytes.Equal(key, want):
			return fmt.Errorf("memory goes on with key %q, the store with %q", key, want)
		case !more:
			return nil
		case !sameRow(mem, row):
			return fmt.Errorf("the row of key %q differs in memory and in the store", key)
		}
	}
}

// checkEqual returns an error for the first row that differs between t and want.
func (t rows) checkEqual(want rows) error {
	var all []string
	want.scanFrom(nil, func(row string) bool { all = append(all, row); return true })

	var err error
	t.scanFrom(nil, func(row string) bool {
		switch {
		case len(all) == 0:
			err = fmt.Errorf("memory goes on with key %q, the store has ended", rowKey(row))
		case row != all[0]:
			err = fmt.Errorf("memory has the row of key %q, where the store has that of key %q, or another value of it", rowKey(row), rowKey(all[0]))
		default:
			all = all[1:]
		}
		return err == nil
	})
	if err != nil {
		return err
	}

	if len(all) > 0 {
		return fmt.Errorf("memory has ended, the store goes on with key %q", rowKey(all[0]))
	}
	return nil
}

func sameRow(a, b any) bool {
	if m, ok := a.(proto.Message); ok {
		n, ok := b.(proto.Message)
		return ok && proto.Equal(m, n)
	}
	return a == b
}

// CheckLookups derives the lookups and the counts of lifetimes from all records, and returns an error for the first difference from
// the stored ones. It is slow and meant for tests and debugging. It must not run concurrently with Apply.
func (v *View) CheckLookups() error {
	var want, counted []string
	for _, t := range tables {
		if !hasLookups(t.Number) {
			continue
		}
		err := v.db.Scan([]byte{t.Number}, []byte{t.Number + 1}, func(key, value []byte) error {
			record, err := t.DecodeRecord(value)
			want = append(want, lookupKeys(key, record)...)
			counted = append(counted, lifetimeKeys(key, record)...)
			return err
		})
		if err != nil {
			return err
		}
	}
	want = slices.Concat(counted, want)
	slices.Sort(want)

	for _, table := range []byte{tableLifetimes, tableLookups} {
		err := v.db.Scan([]byte{table}, []byte{table + 1}, func(key, value []byte) error {
			count, _ := strconv.Atoi(string(value)) // a lookup has no value
			for range max(count, 1) {
				if len(want) == 0 || want[0] > string(key) {
					return fmt.Errorf("the index row %q stands for more records than there are", key)
				}
				if want[0] < string(key) {
					return storage.ErrStop
				}
				want = want[1:]
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	if len(want) > 0 {
		return fmt.Errorf("a record is missing from the index row %q", want[0])
	}
	return nil
}
