package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// openCached opens a store in memory that caches the given tables.
func openCached(t testing.TB, tables ...byte) *DB {
	db, err := Open("db", Options{FS: vfs.NewMem(), CachedTables: tables})
	require.NoError(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// describeReads returns the results of all kinds of reads of key.
func describeReads(db *DB, b *Batch, key []byte) string {
	stored, storedErr := db.Get(key)
	pending, pendingErr := b.Get(key)
	out := fmt.Sprintf("%#v %v, in the batch %#v %v, below it", stored, storedErr, pending, pendingErr)
	clear(stored) // the caller owns the results
	clear(pending)
	err := db.ScanPrefix(key, func(key, value []byte) error {
		out += fmt.Sprintf(" %x=%x", key, value)
		return nil
	})
	return fmt.Sprint(out, err)
}

// A store with a cache and a store without one get the same random operations, and must answer alike.
func TestTheCacheChangesNoResult(t *testing.T) {
	t.Parallel()
	stores := []*DB{openCached(t, 1, 3), openCached(t)}
	keys := rapid.SliceOfN(rapid.ByteRange(1, 3), 1, 2)
	values := rapid.SampledFrom([][]byte{nil, {1}, {2, 2}, bytes.Repeat([]byte{3}, maxCachedRow)})
	rapid.Check(t, func(t *rapid.T) {
		batches := []*Batch{stores[0].NewBatch(), stores[1].NewBatch()}
		inBoth := func(do func(b *Batch)) {
			do(batches[0])
			do(batches[1])
		}
		discard := func(*rapid.T) {
			inBoth((*Batch).Close)
			batches = []*Batch{stores[0].NewBatch(), stores[1].NewBatch()}
		}
		defer func() { inBoth((*Batch).Close) }()

		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				key, value := keys.Draw(t, "key"), values.Draw(t, "value")
				inBoth(func(b *Batch) { b.Set(key, value) })
			},
			"delete": func(t *rapid.T) {
				key := keys.Draw(t, "key")
				inBoth(func(b *Batch) { b.Delete(key) })
			},
			"delete a range": func(t *rapid.T) {
				lower, upper := keys.Draw(t, "lower"), keys.Draw(t, "upper")
				inBoth(func(b *Batch) { b.DeleteRange(lower, upper) })
			},
			"commit": func(t *rapid.T) {
				require.NoError(t, errors.Join(batches[0].Commit(), batches[1].Commit()))
				discard(t)
			},
			"discard": discard,
			"": func(t *rapid.T) {
				for range 3 {
					key := keys.Draw(t, "read")
					got, want := describeReads(stores[0], batches[0], key), describeReads(stores[1], batches[1], key)
					require.Equal(t, want, got, "%x", key)
				}
			},
		})
	})
}

// Each commit writes its number to three rows. No read may return less than an acknowledged commit or an
// earlier read, whichever row that read was for.
func TestTheCacheNeverGoesBack(t *testing.T) {
	t.Parallel()
	db := openCached(t, 1, 3)
	keys := [][]byte{{1, 1}, {2, 1}, {3, 1}}

	var known atomic.Uint64
	var stop atomic.Bool
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			var seen uint64
			for i := 0; !stop.Load(); i++ {
				seen = max(seen, known.Load())
				var got uint64
				if raw, err := db.Get(keys[i%len(keys)]); err == nil {
					got = binary.BigEndian.Uint64(raw)
				}
				if got < seen {
					t.Errorf("row %x has %d after %d", keys[i%len(keys)], got, seen)
					return
				}
				seen = got
				if i%7 == 0 { // as a collision would
					db.cache.slotOf(keys[0]).Store(nil)
				}
			}
		})
	}

	for n := uint64(1); n <= 3000; n++ {
		b := db.NewBatch()
		for _, key := range keys {
			b.Set(key, binary.BigEndian.AppendUint64(nil, n))
		}
		assert.NoError(t, b.Commit())
		b.Close()
		known.Store(n)
	}

	stop.Store(true)
	readers.Wait()
}

func TestAReadFromBeforeACommitIsNotCached(t *testing.T) {
	t.Parallel()
	db := openCached(t, 1)
	key := []byte{1, 1}
	before := db.cache.commits.Load()
	b := db.NewBatch()
	defer b.Close()
	b.Set(key, []byte("new"))
	require.NoError(t, b.Commit())
	db.cache.add(key, []byte("old"), rowPresent, before)
	row := db.cache.findRow(key)
	require.NotNil(t, row)
	assert.Equal(t, "new", string(row.value))
}

func TestAClosedStoreAnswersNothingFromItsCache(t *testing.T) {
	t.Parallel()
	db := openCached(t, 1)
	key := []byte{1, 1}
	_, _ = db.Get(key)
	require.NoError(t, db.Close())
	_, err := db.Get(key)
	assert.ErrorIs(t, err, ErrClosed)
}
