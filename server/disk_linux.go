package server

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/keyraft/keyraft/server/config"
)

// networkFS maps the magic numbers of network file systems to their names. Their locking and fsync are too
// unreliable for the Raft log.
var networkFS = map[int64]string{
	0x6969: "NFS", 0xff534d42: "CIFS", 0xfe534d42: "SMB", 0x517b: "SMB", 0x5346414f: "AFS", 0x01021997: "9P",
}

// diskSpace returns the size of the file system that holds dir and the space available to this user, in
// bytes.
func diskSpace(dir string) (size, free uint64, err error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, 0, fmt.Errorf("stat the file system of the data folder: %w", err)
	}
	block := uint64(fs.Frsize)
	return fs.Blocks * block, fs.Bavail * block, nil
}

// checkDisk returns an error if dir is on a network file system, unless allow is set.
func checkDisk(dir string, allow bool) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("stat the file system of the data folder: %w", err)
	}
	return checkFileSystem(int64(uint32(fs.Type)), allow)
}

// checkFileSystem is checkDisk for the magic number of a file system (see statfs(2)).
func checkFileSystem(magic int64, allow bool) error {
	if name, ok := networkFS[magic]; ok && !allow {
		return config.NewError("data_dir", "is on "+name+", a network file system", "use a local disk, or set storage.allow_network_fs if its locking and fsync are reliable")
	}
	return nil
}
