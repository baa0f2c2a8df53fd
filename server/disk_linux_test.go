package server

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"
)

// TestANetworkFileSystemIsRefused takes the magic numbers from the kernel's headers.
func TestANetworkFileSystemIsRefused(t *testing.T) {
	t.Parallel()
	for _, magic := range []int64{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.V9FS_MAGIC} {
		assert.ErrorContains(t, checkFileSystem(magic, false), "storage.allow_network_fs", "%#x", magic)
		assert.NoError(t, checkFileSystem(magic, true), "%#x is allowed, but", magic)
	}
	for _, magic := range []int64{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC} {
		assert.NoError(t, checkFileSystem(magic, false), "%#x is local, but", magic)
	}
}
