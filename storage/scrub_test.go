package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// openColdStore returns a store with one table of many blocks, and the path of that table.
func openColdStore(t *testing.T) (*DB, string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "db")
	require.NoError(t, BuildStore(dir, Options{}, func(put func(key, value []byte) error) error {
		for i := range 500 {
			if err := put(fmt.Appendf(nil, "key-%04d", i), []byte(rand.Text()+rand.Text())); err != nil {
				return err
			}
		}
		return nil
	}))
	db, err := Open(dir, Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.CloseDirty() })
	// Pebble reads a table's metadata in the background. Load it now, so that only the scrub meets the damage.
	testwait.Until(t, "the statistics of the table", func() bool {
		return pebbleOf(db).Metrics().Table.InitialStatsCollectionComplete
	})
	tables, err := db.tableFiles()
	require.NoError(t, err, "tables")
	require.Len(t, tables, 1, "tables")
	return db, tables[0]
}

// TestScrubFindsEveryFlip flips one bit in every 500th byte of a table, and in each byte of its footer.
// The scrub must read the file, although the block cache holds the table.
func TestScrubFindsEveryFlip(t *testing.T) {
	db, path := openColdStore(t)
	require.NoError(t, db.Scan(nil, nil, func(_, _ []byte) error { return nil }))
	good, err := os.ReadFile(path)
	require.NoError(t, err)

	read := 0
	require.NoError(t, db.Scrub(t.Context(), func(bytes int) { read += bytes }))
	if read < len(good) {
		t.Errorf("the scrub has read %d of %d bytes", read, len(good))
	}

	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer file.Close()
	for at := range good {
		if at%500 != 0 && at < len(good)-64 {
			continue
		}
		_, err := file.WriteAt([]byte{good[at] ^ 1}, int64(at))
		require.NoError(t, err)
		if err := db.Scrub(t.Context(), func(int) {}); !errors.Is(err, ErrDamaged) {
			t.Errorf("a flip in byte %d of %d: %v", at, len(good), err)
		}
		_, err = file.WriteAt(good[at:at+1], int64(at))
		require.NoError(t, err)
	}

	require.NoError(t, file.Truncate(int64(len(good)/2)))
	assert.ErrorIs(t, db.Scrub(t.Context(), func(int) {}), ErrDamaged, "a table that is cut short")
	require.NoError(t, db.Err())
}

// TestDeletedFilesOfTheStoreAreFound deletes each kind of file under an open store.
func TestDeletedFilesOfTheStoreAreFound(t *testing.T) {
	for _, pattern := range []string{"*.sst", "MANIFEST-*", "marker.manifest.*", "."} {
		db, _ := openColdStore(t)
		require.NoError(t, db.CheckFiles(t.Context()))
		files, err := filepath.Glob(filepath.Join(db.dir, pattern))
		require.NoError(t, err)
		for _, file := range files {
			require.NoError(t, os.RemoveAll(file))
		}
		assert.ErrorIs(t, db.CheckFiles(t.Context()), ErrDamaged, "%s is deleted", pattern)
	}
}

// TestAReplacedTableIsNoDamage lets a compaction replace a table while that table is checked.
func TestAReplacedTableIsNoDamage(t *testing.T) {
	db, first := openColdStore(t)
	checked := false
	require.NoError(t, db.checkTables(t.Context(), func(path string) error {
		checked = path == first
		require.NoError(t, pebbleOf(db).Set([]byte("key-0001"), nil, pebble.NoSync))
		require.NoError(t, pebbleOf(db).Compact(t.Context(), []byte("a"), []byte("z"), false))
		return os.ErrNotExist
	}))
	assert.True(t, checked, "the table was not checked")
	ctx, cancel := context.WithCancel(t.Context())
	err := db.Scrub(ctx, func(int) { cancel() })
	assert.ErrorIs(t, err, context.Canceled, "a canceled scrub")
	assert.False(t, IsDamaged(err), "a canceled scrub: %v", err)
}
