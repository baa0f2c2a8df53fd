package gateway

import (
	"errors"
	"os"

	win32 "golang.org/x/sys/windows" // this package has a type called windows
)

// lockFile locks f until it is closed, or returns errFileInUse. It returns the file's number on its disk, which
// a copy does not share.
func lockFile(f *os.File) (number uint64, err error) {
	handle := win32.Handle(f.Fd())
	err = win32.LockFileEx(handle, win32.LOCKFILE_EXCLUSIVE_LOCK|win32.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(win32.Overlapped))
	if errors.Is(err, win32.ERROR_LOCK_VIOLATION) {
		return 0, errFileInUse
	}
	var info win32.ByHandleFileInformation
	if err == nil {
		err = win32.GetFileInformationByHandle(handle, &info)
	}
	return uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow), err
}

func unlockFile(f *os.File) { _ = f.Close() }
