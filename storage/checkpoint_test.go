package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestACheckpointAndItsCloneSurviveAPowerLoss(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	db := open(t, "db", Options{FS: fs})
	put(t, db, "a", "1")
	require.NoError(t, db.Flush())
	put(t, db, "b", "not flushed")

	require.NoError(t, db.Checkpoint("snapshots/1"))
	require.NoError(t, LinkStore(Options{FS: fs}, "snapshots/1", "clones/1"))

	after := Options{FS: fs.CrashClone(vfs.CrashCloneCfg{})}
	clone := open(t, "clones/1", after)
	put(t, clone, "c", "3")
	require.NoError(t, clone.Flush())
	assert.Equal(t, "a=1 c=3", dump(t, clone))

	checkpoint, err := OpenCheckpoint("snapshots/1", after)
	require.NoError(t, err)
	assert.Equal(t, "a=1", dump(t, checkpoint))
	require.NoError(t, checkpoint.CloseDirty())
}

func TestACheckpointSharesItsTables(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	db := open(t, filepath.Join(dir, "db"), Options{})
	put(t, db, "a", "1")
	require.NoError(t, db.Flush())
	require.NoError(t, db.Checkpoint(filepath.Join(dir, "checkpoint")))
	require.NoError(t, LinkStore(Options{}, filepath.Join(dir, "checkpoint"), filepath.Join(dir, "clone")))

	tables, err := filepath.Glob(filepath.Join(dir, "*", "*.sst"))
	require.NoError(t, err)
	require.Len(t, tables, 3)
	first, err := os.Stat(tables[0])
	require.NoError(t, err)
	for _, table := range tables[1:] {
		other, err := os.Stat(table)
		require.NoError(t, err)
		assert.True(t, os.SameFile(first, other), table)
	}
}
