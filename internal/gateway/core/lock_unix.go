//go:build unix

package core

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// lockFile locks f until it is closed, or returns errFileInUse. It returns the file's number on its disk, which
// a copy does not share.
func lockFile(f *os.File) (number uint64, err error) {
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return 0, errFileInUse
	}
	if err != nil {
		return 0, err
	}

	var info unix.Stat_t
	err = unix.Fstat(int(f.Fd()), &info)
	return info.Ino, err
}

// unlockFile closes f. It unlocks it first, because a child process that is just starting shares the lock.
func unlockFile(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	_ = f.Close()
}
