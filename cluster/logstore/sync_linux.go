package logstore

import (
	"errors"
	"os"
	"syscall"
)

// syncData makes the content and the size of f durable. Unlike fsync, fdatasync does not wait for the file's
// modification time.
func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		if !errors.Is(err, syscall.EINTR) {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}
