package storage

import (
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// OpenUntouched opens the store in dir for reading. It takes no lock, since even that changes a file, so its reads may fail if another
// process writes to the store.
func OpenUntouched(dir string) (*DB, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	return Open(dir, Options{FS: unlockedFS{vfs.Default}, ReadOnly: true, Fatal: func(error) {}})
}

type unlockedFS struct{ vfs.FS }

func (unlockedFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
