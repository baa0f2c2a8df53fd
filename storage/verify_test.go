package storage

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestVerifyTableFindsEveryFlip(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	db := open(t, "db", Options{FS: fs})
	for i := range 60 {
		put(t, db, fmt.Sprint("key", i), strings.Repeat(fmt.Sprint(i), 100))
	}
	b := db.NewBatch()
	b.DeleteRange([]byte("a"), []byte("b"))
	require.NoError(t, b.Commit())
	require.NoError(t, db.Flush())
	paths, err := db.tableFiles()
	require.NoError(t, err)
	require.NoError(t, VerifyTable(t.Context(), fs, paths[0], nil))
	file, err := fs.Open(paths[0])
	require.NoError(t, err)
	good, err := io.ReadAll(file)
	require.NoError(t, err)

	verify := func(content []byte) error {
		file, err := fs.Create("changed.sst", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = file.Write(content)
		require.NoError(t, err)
		return VerifyTable(t.Context(), fs, "changed.sst", nil)
	}
	for at := range good {
		flipped := slices.Clone(good)
		flipped[at] ^= 1 << (at % 8)
		assert.ErrorIs(t, verify(flipped), ErrDamaged, "byte %d of %d", at, len(good))
	}
	assert.ErrorIs(t, verify(good[:len(good)/2]), ErrDamaged)
}
