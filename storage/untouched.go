package storage

import (
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// OpenUntouched opens the store in dir for reading. It takes no lock, since even that changes a file, so its reads may fail if another
// process writes to the store.
func OpenUntouched(dir string) (*DB, error) {
	return OpenCheckpoint(dir, Options{})
}

type unlockedFS struct{ vfs.FS }

func (unlockedFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
