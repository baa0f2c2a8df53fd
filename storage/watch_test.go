package storage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func covers(spans []Span, key []byte) bool {
	return slices.ContainsFunc(spans, func(s Span) bool { return bytes.Compare(s.Lower, key) <= 0 && bytes.Compare(key, s.Upper) < 0 })
}

func TestAKeySetCoversItsKeysWithinItsLimit(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for limit := 1; limit < 200; limit += 7 {
		set := NewKeySet(limit, []byte{'a'})
		var keys [][]byte
		for range 150 {
			key := []byte{'a'}
			for range random.IntN(6) {
				key = append(key, []byte{0, 1, 'x', 0xff}[random.IntN(4)])
			}
			keys = append(keys, key)
			set.Add(key)
		}

		spans := SpansOf('a', set)
		assert.LessOrEqual(t, len(spans), limit)
		for i := 1; i < len(spans); i++ {
			require.Negative(t, bytes.Compare(spans[i-1].Upper, spans[i].Lower))
		}
		for _, key := range keys {
			require.True(t, covers(spans, key) && set.MayHave(key), "limit %d, key %q", limit, key)
		}
	}
}

func TestAFullKeySetKeepsToTheEndsOfLogs(t *testing.T) {
	t.Parallel()
	set := NewKeySet(100, []byte{'a'})
	for _, log := range []string{"x", "a log with a long name"} {
		for seq := range uint64(1000) {
			set.Add(AppendUint64(Key('a', log), 1_000_000+seq))
		}
	}
	for _, log := range []string{"x", "a log with a long name"} {
		assert.False(t, covers(SpansOf('a', set), AppendUint64(Key('a', log), 999_000)), log)
	}
}

func TestAWatchLearnsOfEveryKindOfWrite(t *testing.T) {
	t.Parallel()
	db := open(t, "db", Options{FS: vfs.NewMem(), MemTableBytes: 256 << 10})
	put(t, db, "a0", "before", "a1", "", "a3", "", "a4", "", "a5", "")
	set := NewKeySet(10, []byte{'a'})
	stop := db.WatchWrites(set)

	b := db.NewBatch()
	defer b.Close()
	b.Delete([]byte("a1"))
	b.Set([]byte("a2"), make([]byte, 300<<10)) // more than a memtable
	b.DeleteRange([]byte("a4"), []byte("b"))
	b.Set([]byte("c1"), nil)
	require.NoError(t, b.Commit())
	stop()
	put(t, db, "a0", "after")

	assert.Equal(t, []Span{{[]byte("a1"), []byte("a3")}, {[]byte("a4"), []byte("b")}}, SpansOf('a', set))
	assert.Empty(t, SpansOf('c', set))
}

func TestScanSpansReadsOnlyItsSpans(t *testing.T) {
	t.Parallel()
	db := open(t, "db", Options{FS: vfs.NewMem()})
	put(t, db, "a", "", "b", "", "c", "", "d", "", "f", "", "g", "")

	var got string
	spans := []Span{{[]byte("b"), []byte("c")}, {[]byte("c1"), []byte("c2")}, {[]byte("d"), []byte("g")}, {[]byte("x"), []byte("y")}}
	require.NoError(t, db.ScanSpans(spans, func(key, _ []byte) error {
		got += string(key)
		return nil
	}))
	assert.Equal(t, "bdf", got)
}

func TestRunsFitTogetherWithoutCompaction(t *testing.T) {
	t.Parallel()
	o := Options{FS: vfs.NewMem(), NoCompactions: true}
	value := []byte(strings.Repeat("compressible", 100))
	var raw uint64
	run := func(tables string) Run {
		return func(put func(key, value []byte) error) error {
			for _, table := range tables {
				for i := range 500 {
					key := fmt.Appendf(nil, "%c%03d", table, i)
					raw += uint64(len(key) + len(value) + 8)
					if err := put(key, value); err != nil {
						return err
					}
				}
			}
			return nil
		}
	}
	require.NoError(t, BuildStoreInRuns("db", o, []byte("bd"), run("ace"), run("bd")))

	db := open(t, "db", o)
	rows := 0
	require.NoError(t, db.Scan(nil, nil, func(_, _ []byte) error { rows++; return nil }))
	assert.Equal(t, 2500, rows)
	assert.Equal(t, 1, db.Stats().ReadAmp, "all files lie in one level")
	estimate, err := db.RowBytes()
	require.NoError(t, err)
	assert.GreaterOrEqual(t, estimate, raw)
}
