package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func open(t *testing.T, dir string, o Options) *DB {
	t.Helper()
	db, err := Open(dir, o)
	require.NoError(t, err, "open")
	t.Cleanup(func() { _ = db.CloseDirty() })
	return db
}

func put(t *testing.T, db *DB, rows ...string) {
	t.Helper()
	b := db.NewBatch()
	defer b.Close()
	for i := 0; i < len(rows); i += 2 {
		b.Set([]byte(rows[i]), []byte(rows[i+1]))
	}
	require.NoError(t, b.Commit(), "commit")
}

type scanner interface {
	Scan(lower, upper []byte, fn func(key, value []byte) error) error
}

func dump(t *testing.T, s scanner) string {
	t.Helper()
	var out []string
	err := s.Scan(nil, nil, func(k, v []byte) error {
		out = append(out, fmt.Sprintf("%s=%s", k, v))
		return nil
	})
	require.NoError(t, err, "scan")
	return strings.Join(out, " ")
}

func TestBatchIsSeenByItselfAndThenByAll(t *testing.T) {
	t.Parallel()
	db := open(t, "db", Options{FS: vfs.NewMem()})
	put(t, db, "a", "1", "b", "2", "c", "3")
	before, err := db.Snapshot()
	require.NoError(t, err)

	b := db.NewBatch()
	defer b.Close()
	assert.True(t, b.IsEmpty(), "a new batch is not empty")
	b.Set([]byte("a"), []byte("one"))
	b.Delete([]byte("b"))
	b.Set([]byte("x1"), nil)
	b.DeleteRange([]byte("x"), []byte("y"))
	b.Set([]byte("d"), nil)
	assert.False(t, b.IsEmpty(), "a written batch is empty")

	got, want := dump(t, b), "a=one c=3 d="
	assert.Equal(t, want, got)
	_, err = b.Get([]byte("b"))
	assert.ErrorIs(t, err, ErrNotFound, "a row that the batch deleted")
	got, want = dump(t, db), "a=1 b=2 c=3"
	assert.Equal(t, want, got)

	require.NoError(t, b.Commit())
	assert.Error(t, b.Commit(), "a batch was committed twice")
	got, want = dump(t, db), "a=one c=3 d="
	assert.Equal(t, want, got)
	got, want = dump(t, before), "a=1 b=2 c=3"
	assert.Equal(t, want, got)
	v, err := before.Get([]byte("a"))
	require.NoError(t, err, "%q", v)
	assert.Equal(t, "1", string(v))

	assert.NoError(t, errors.Join(before.Close(), before.Close()), "close the snapshot")
	_, err = before.Get([]byte("a"))
	assert.ErrorIs(t, err, ErrClosed, "read a closed snapshot")
}

func TestScanBoundsAndEnds(t *testing.T) {
	t.Parallel()
	db := open(t, "db", Options{FS: vfs.NewMem()})
	put(t, db, "a", "", "b", "", "c", "", "d", "")

	boom := errors.New("boom")
	tests := []struct {
		name         string
		lower, upper string
		stopAt       string
		stop         error
		want         string
		err          error
	}{
		{name: "the lower bound is in, the upper is not", lower: "b", upper: "d", want: "bc"},
		{name: "ErrStop ends early without an error", stopAt: "b", stop: ErrStop, want: "ab"},
		{name: "another error ends early and is given back", stopAt: "a", stop: boom, want: "a", err: boom},
		{name: "a range whose end lies before its beginning calls nothing", lower: "c", upper: "b", want: ""},
		{name: "an empty range calls nothing", lower: "x", want: ""},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var got bytes.Buffer
			var upper []byte
			if tt.upper != "" {
				upper = []byte(tt.upper)
			}

			err := db.Scan([]byte(tt.lower), upper, func(k, _ []byte) error {
				got.Write(k)
				if string(k) == tt.stopAt {
					return tt.stop
				}
				return nil
			})

			assert.ErrorIs(t, err, tt.err)
			assert.Equal(t, tt.err == nil, err == nil, "%v %v", err, tt.err)
			assert.Equal(t, tt.want, got.String())
		})
	}
}

func TestCloseMakesAllDurableAndEverythingAfterItIsRefused(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "db")
	db := open(t, dir, Options{})
	put(t, db, "a", "1")
	b := db.NewBatch()
	b.Set([]byte("z"), nil)
	snap, err := db.Snapshot()
	require.NoError(t, err)

	s := db.Stats()
	assert.NotZero(t, s.DiskBytes, "stats of an open store")
	assert.NotZero(t, s.MemTableBytes, "stats of an open store")
	assert.Equal(t, 1, s.OpenSnapshots, "stats of an open store")

	require.NoError(t, db.Close(), "close")
	assert.NoError(t, db.Close(), "close again")

	none := func([]byte, []byte) error { return nil }
	late := db.NewBatch()
	late.Set([]byte("a"), nil)
	_, getErr := db.Get([]byte("a"))
	_, snapErr := db.Snapshot()
	_, snapGetErr := snap.Get([]byte("a"))
	_, batchGetErr := b.Get([]byte("a"))
	_, flushErr := db.AsyncFlush()
	for what, err := range map[string]error{
		"get": getErr, "scan": db.Scan(nil, nil, none), "flush": db.Flush(), "async flush": flushErr,
		"snapshot": snapErr, "get of an open snapshot": snapGetErr, "scan of an open snapshot": snap.Scan(nil, nil, none),
		"get of an open batch": batchGetErr, "scan of an open batch": b.Scan(nil, nil, none),
		"commit of an open batch": b.Commit(), "commit of a late batch": late.Commit(),
	} {
		assert.ErrorIs(t, err, ErrClosed, "%s after close", what)
	}

	b.Close()
	late.Close()
	assert.NoError(t, snap.Close(), "close a snapshot after its store")
	assert.Equal(t, Stats{}, db.Stats(), "stats of a closed store")

	again := open(t, dir, Options{})
	assert.Equal(t, "a=1", dump(t, again), "after close and open")
}

// TestCloseUnderLoad looks for Pebble panics, deadlocks when a scan callback reads, and readers that outlive
// Close.
func TestCloseUnderLoad(t *testing.T) {
	t.Parallel()
	db := open(t, "db", Options{FS: vfs.NewMem()})
	for i := range 100 {
		put(t, db, strconv.Itoa(i), "v")
	}

	var group sync.WaitGroup
	started := make(chan struct{}, 8)
	for range 8 {
		group.Go(func() {
			for first := true; ; first = false {
				err := db.Scan(nil, nil, func(k, _ []byte) error {
					if _, err := db.Get(k); err != nil {
						return err
					}
					b := db.NewBatch()
					defer b.Close()
					b.Set(k, []byte("w"))
					return b.Commit()
				})
				if first {
					started <- struct{}{}
				}
				if errors.Is(err, ErrClosed) {
					return
				}
				if err != nil {
					t.Errorf("scan: %v", err)
					return
				}
			}
		})
	}

	for range 8 {
		<-started
	}
	assert.NoError(t, db.Close(), "close")
	group.Wait()
}

func TestSecondOpenNamesTheHolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	open(t, dir, Options{})
	_, err := Open(dir, Options{})
	require.Error(t, err, "two stores in one directory")
	if _, statErr := os.Stat("/proc/locks"); statErr == nil {
		assert.ErrorContains(t, err, fmt.Sprintf("process %d has it open", os.Getpid()))
	}
}

func TestLockHolder(t *testing.T) {
	t.Parallel()
	const locks = "1: POSIX  ADVISORY  WRITE 11 08:01:77 0 EOF\n" +
		"2: FLOCK  ADVISORY  WRITE 22 08:01:78 0 EOF\n2: -> FLOCK  ADVISORY  WRITE 33 08:01:79 0 EOF\n" +
		"3: FLOCK  ADVISORY  WRITE -1 08:01:80 0 EOF\ngarbage\n"
	for file, want := range map[string]int{"08:01:77": 11, "08:01:78": 22, "08:01:79": 0, "08:01:80": 0, "08:01:8": 0} {
		assert.Equal(t, want, lockHolder(strings.NewReader(locks), file), "holder of %s", file)
	}
	assert.Zero(t, LockHolder(filepath.Join(t.TempDir(), "none")), "holder of a file that is not there")
}

func TestMisusedBatchesAreRefusedAtCommit(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		write func(b *Batch)
		want  error
	}{
		{"a row without a key", func(b *Batch) { b.Set(nil, []byte("v")) }, errEmptyKey},
		{"a range without an end", func(b *Batch) { b.DeleteRange([]byte("a"), PrefixEnd([]byte{0xFF})) }, errNoUpper},
		{"a closed batch", func(b *Batch) { b.Close(); b.Close() }, errBatchDone},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			db := open(t, "db", Options{FS: vfs.NewMem()})
			put(t, db, "z", "1")
			b := db.NewBatch()
			defer b.Close()
			b.Set([]byte("a"), nil)
			tt.write(b)
			b.Set([]byte("b"), nil)
			assert.ErrorIs(t, b.Commit(), tt.want, "commit")
			assert.Equal(t, "z=1", dump(t, db), "half of a refused batch is there")
		})
	}
}

func TestEmptyKeysAndRangesMatchNothing(t *testing.T) {
	t.Parallel()
	db := open(t, "db", Options{FS: vfs.NewMem()})
	put(t, db, "a", "1", "b", "2")
	_, err := db.Get(nil)
	assert.ErrorIs(t, err, ErrNotFound, "get of an empty key")
	b := db.NewBatch()
	defer b.Close()
	b.Delete(nil)
	b.DeleteRange([]byte("b"), []byte("b"))
	b.DeleteRange([]byte("c"), []byte("a"))
	b.DeleteRange(nil, []byte("b"))
	require.NoError(t, errors.Join(b.Commit(), db.Flush()))
	assert.Equal(t, "b=2", dump(t, db), "left")
}

func TestOptionsAreChecked(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"stall": {Stall: -1}, "cache": {CacheBytes: -1}, "memtable": {MemTableBytes: -1}} {
		o.FS = vfs.NewMem()
		_, err := Open("db", o)
		assert.Error(t, err, "%s: a negative value was taken", name)
	}
}

func pebbleOf(db *DB) *pebble.DB { return db.engine.(*pebbleEngine).db }
