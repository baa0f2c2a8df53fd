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
	db, err := Open("db", Options{FS: vfs.NewMem(), CachedTables: tables, GroupedTables: tables})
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
	list := func(key, value []byte) error {
		out += fmt.Sprintf(" %x=%x", key, value)
		return nil
	}
	end := PrefixEnd(key[:min(len(key), len(Key(0, "a", "a")))]) // of key's group, if it has one
	storedErr = db.Scan(key, end, list)
	out += ", in the batch"
	pendingErr = b.Scan(key, end, list)
	return fmt.Sprint(out, storedErr, pendingErr)
}

// A store with a cache and a store without one get the same random operations, and must answer alike.
func TestTheCacheChangesNoResult(t *testing.T) {
	t.Parallel()
	stores := []*DB{openCached(t, 1, 3), openCached(t)}
	keys := rapid.Custom(func(t *rapid.T) []byte {
		parts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b"}), 0, 2).Draw(t, "parts")
		return Key(rapid.ByteRange(1, 3).Draw(t, "table"), append([]string{"a"}, parts...)...)
	})
	values := rapid.SampledFrom([][]byte{nil, {1}, {2, 2}, bytes.Repeat([]byte{3}, maxCachedRow), make([]byte, maxGroupBytes)})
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
		holder := stores[0].Holder()
		defer holder.Release()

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
			"delete a group": func(t *rapid.T) {
				prefix := keys.Draw(t, "prefix")
				inBoth(func(b *Batch) { b.DeleteRange(prefix, PrefixEnd(prefix)) })
			},
			"hold": func(t *rapid.T) {
				key := keys.Draw(t, "key")
				_, _ = holder.Get(key)
				require.NoError(t, holder.Scan(key, PrefixEnd(key), func(_, _ []byte) error { return nil }))
			},
			"release": func(*rapid.T) { holder.Release() },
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
				if i%7 == 0 {
					crowdOut(db.cache, keys[0])
				}
			}
		})
	}

	for n := uint64(1); n <= 3000; n++ {
		b := db.NewBatch()
		if n%5 == 0 {
			b.DeleteRange([]byte{3}, []byte{4})
		}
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

// crowdOut drops all that nobody holds from the bucket of key, as other rows would.
func crowdOut(c *rowCache, key []byte) {
	b := &c.buckets[hashOf(key)%cacheBuckets]
	b.mu.Lock()
	defer b.mu.Unlock()
	for range bucketCells {
		other := &cell{}
		other.next.Store(b.first.Load())
		b.first.Store(other)
	}
	b.makeRoom()
}

func commitChanges(t *testing.T, db *DB, change func(b *Batch)) {
	t.Helper()
	b := db.NewBatch()
	defer b.Close()
	change(b)
	require.NoError(t, b.Commit())
}

func TestAReadFromBeforeACommitIsNotCached(t *testing.T) {
	t.Parallel()
	key := []byte{1, 1}
	for name, change := range map[string]func(b *Batch){
		"a deletion":       func(b *Batch) { b.Delete(key) },
		"a range deletion": func(b *Batch) { b.DeleteRange([]byte{1}, []byte{2}) },
	} {
		db := openCached(t, 1)
		_, err := db.cache.fill(db.cache.hold(key, false), func() ([]byte, bool, error) {
			commitChanges(t, db, change)
			return []byte("old"), true, nil
		})
		require.NoError(t, err)
		_, err = db.Get(key)
		assert.ErrorIs(t, err, ErrNotFound, name)
	}
}

// Held rows need no read from Pebble, however large they are, and whatever is read or written meanwhile. After their release, the cache
// is within its limits.
func TestHeldRowsStayInABoundedCache(t *testing.T) {
	t.Parallel()
	var reads int
	db, err := Open("db", Options{FS: vfs.NewMem(), CachedTables: []byte{1, 2}, OnPebbleRead: func(byte) { reads++ }})
	require.NoError(t, err)
	defer db.Close()
	large, absent, changed := Key(1, "large"), Key(1, "absent"), Key(1, "changed")
	commitChanges(t, db, func(b *Batch) { b.Set(large, make([]byte, 10*maxCachedRow)) })

	holder := db.Holder()
	for _, key := range [][]byte{large, absent, changed} {
		_, _ = holder.Get(key)
	}
	commitChanges(t, db, func(b *Batch) {
		b.Set(changed, []byte("new"))
		b.DeleteRange([]byte{2}, []byte{3})
	})
	for i := range 4 * cacheBuckets * bucketCells {
		_, _ = db.Get(Key(1, fmt.Sprint(i)))
	}

	reads = 0
	value, _ := db.Get(large)
	assert.Len(t, value, 10*maxCachedRow)
	value, _ = db.Get(changed)
	assert.Equal(t, "new", string(value))
	_, err = db.Get(absent)
	assert.ErrorIs(t, err, ErrNotFound)
	assert.Zero(t, reads)

	holder.Release()
	cells := 0
	for i := range db.cache.buckets {
		for c := db.cache.buckets[i].first.Load(); c != nil; c = c.next.Load() {
			cells++
			require.LessOrEqual(t, len(c.content.Load().value), maxCachedRow)
		}
	}
	assert.LessOrEqual(t, cells, cacheBuckets*bucketCells+3)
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
