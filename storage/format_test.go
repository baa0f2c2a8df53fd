package storage

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestOpeningKeepsTheDiskFormat pins Pebble's format. Pebble cannot lower a format, so an older Keyraft could
// not open a folder with a higher one.
func TestOpeningKeepsTheDiskFormat(t *testing.T) {
	t.Parallel()
	const firstFormat = 21 // pebble.FormatTableFormatV6
	fs := vfs.NewMem()
	for _, folderKind := range []string{"a new folder", "an existing folder"} {
		db := open(t, "db", Options{FS: fs})
		put(t, db, "a", "1")
		assert.EqualValues(t, firstFormat, pebbleOf(db).FormatMajorVersion(), folderKind)
		require.NoError(t, db.Close())
	}
}
