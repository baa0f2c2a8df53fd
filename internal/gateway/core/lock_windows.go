package core

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// lockFile locks f until it is closed, or returns errFileInUse. It returns the file's number on its disk, which
// a copy does not share.
func lockFile(f *os.File) (number uint64, err error) {
	handle := windows.Handle(f.Fd())
	err = windows.LockFileEx(handle, windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return 0, errFileInUse
	}
	if err != nil {
		return 0, err
	}

	var info windows.ByHandleFileInformation
	err = windows.GetFileInformationByHandle(handle, &info)
	return uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow), err
}

func unlockFile(f *os.File) { _ = f.Close() }
