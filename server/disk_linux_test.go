package server

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestANetworkFileSystemIsRefused takes the magic numbers from the kernel's headers.
func TestANetworkFileSystemIsRefused(t *testing.T) {
	t.Parallel()
	for _, magic := range []int64{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.V9FS_MAGIC} {
		if err := checkFileSystem(magic, false); err == nil || !strings.Contains(err.Error(), "storage.allow_network_fs") {
			t.Errorf("%#x: %v", magic, err)
		}
		if err := checkFileSystem(magic, true); err != nil {
			t.Errorf("%#x is allowed, but: %v", magic, err)
		}
	}
	for _, magic := range []int64{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC} {
		if err := checkFileSystem(magic, false); err != nil {
			t.Errorf("%#x is local, but: %v", magic, err)
		}
	}
}
