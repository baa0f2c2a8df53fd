package space

import (
	"io/fs"
	"os"
	"syscall"
)

// allocate reserves the blocks for the first size bytes of f.
func allocate(f *os.File, size int64) error { return syscall.Fallocate(int(f.Fd()), 0, 0, size) }

// allocatedBytes returns the space that a file takes on its disk.
func allocatedBytes(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * 512
	}
	return info.Size()
}
