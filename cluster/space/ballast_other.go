//go:build !linux

package space

import (
	"errors"
	"io/fs"
	"os"
)

// allocate always fails, because space is reserved only on Linux.
func allocate(*os.File, int64) error { return errors.ErrUnsupported }

// allocatedBytes always returns 0, because space is reserved only on Linux.
func allocatedBytes(fs.FileInfo) int64 { return 0 }
