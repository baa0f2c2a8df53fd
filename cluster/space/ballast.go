package space

import (
	"errors"
	"os"
	"path/filepath"
)

// ballastFile takes disk space that the node gives back when the disk is nearly full. It holds no data.
const ballastFile = "ballast"

// ballastStep is the unit of the ballast's size. The size of some file systems changes a little all the
// time, and the ballast must not follow each change.
const ballastStep = 1 << 20

// ballastSize returns the bytes that deleting the ballast would free. A copy of the file can be sparse.
func ballastSize(dir string) uint64 {
	info, err := os.Stat(filepath.Join(dir, ballastFile))
	if err != nil {
		return 0
	}
	return uint64(min(info.Size(), allocatedBytes(info)))
}

// resizeBallast gives the ballast the given size in bytes, without writing data. The size 0 deletes the file.
func resizeBallast(dir string, size uint64) error {
	path := filepath.Join(dir, ballastFile)
	if size == 0 {
		return os.RemoveAll(path)
	}

	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := f.Truncate(int64(size)); err != nil {
		return errors.Join(err, f.Close())
	}
	return errors.Join(allocate(f, int64(size)), f.Close())
}
