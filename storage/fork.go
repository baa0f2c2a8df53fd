package storage

import (
	"bytes"
	"errors"
	"sync/atomic"

	"github.com/google/btree"
)

// forkRowOverhead is about how many bytes a row of a fork takes besides its key and value.
const forkRowOverhead = 96

var errForked = errors.New("storage: a fork has no snapshots")

// fork holds the rows that were written on top of a snapshot.
type fork struct {
	base *Snapshot
	rows atomic.Pointer[forkRows] // a published tree is never changed
	size atomic.Int64
}

// forkRows is a sorted set of rows. It hides the type of its tree, for the reason given in engine.go.
type forkRows struct{ tree any }

func treeOf(rows *forkRows) *btree.BTreeG[forkRow] { return rows.tree.(*btree.BTreeG[forkRow]) }

// Clone returns a copy in constant time.
func (r *forkRows) Clone() *forkRows { return &forkRows{treeOf(r).Clone()} }

type forkRow struct {
	key, value []byte
	isDeleted  bool
}

// Fork returns a store that begins with the snapshot's rows and keeps its own writes in memory. It supports only Get,
// Scan, ForkedBytes, and one batch at a time. Closing the snapshot ends it.
func (s *Snapshot) Fork() *DB {
	f := &fork{base: s}
	f.rows.Store(&forkRows{btree.NewG(16, func(a, b forkRow) bool { return bytes.Compare(a.key, b.key) < 0 })})
	return &DB{fork: f, guard: s.db.guard, faults: s.db.faults, cache: newRowCache(nil, nil)}
}

// ForkedBytes returns about how many bytes were written to a fork.
func (d *DB) ForkedBytes() int64 { return d.fork.size.Load() }

func (f *fork) put(rows *forkRows, key, value []byte, isDeleted bool) {
	treeOf(rows).ReplaceOrInsert(forkRow{append([]byte{}, key...), append([]byte{}, value...), isDeleted})
	f.size.Add(int64(len(key) + len(value) + forkRowOverhead))
}

func (f *fork) get(rows *forkRows, key []byte) ([]byte, error) {
	switch row, isWritten := treeOf(rows).Get(forkRow{key: key}); {
	case !isWritten:
		return f.base.Get(key)
	case row.isDeleted:
		return nil, ErrNotFound
	default:
		return bytes.Clone(row.value), nil
	}
}

// scan merges rows into the scan of the snapshot.
func (f *fork) scan(rows *forkRows, lower, upper []byte, fn func(key, value []byte) error) error {
	var err error
	next := firstRowFrom(rows, lower)
	visitWrittenBelow := func(end []byte) {
		for err == nil && next.isBelow(end) {
			if !next.isDeleted {
				err = fn(next.key, next.value)
			}
			next = firstRowFrom(rows, append(bytes.Clone(next.key), 0))
		}
	}
	scanErr := f.base.Scan(lower, upper, func(key, value []byte) error {
		if visitWrittenBelow(key); err == nil && !bytes.Equal(key, next.key) {
			err = fn(key, value)
		}
		return err
	})
	if scanErr != nil {
		return scanErr
	}
	if visitWrittenBelow(upper); errors.Is(err, ErrStop) {
		return nil
	}
	return err
}

// firstRowFrom returns the first row at or after key, or a row without a key.
func firstRowFrom(rows *forkRows, key []byte) (first forkRow) {
	treeOf(rows).AscendGreaterOrEqual(forkRow{key: key}, func(row forkRow) bool {
		first = row
		return false
	})
	return first
}

func (r forkRow) isBelow(end []byte) bool {
	return r.key != nil && (len(end) == 0 || bytes.Compare(r.key, end) < 0)
}
