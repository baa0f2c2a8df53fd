//go:build unix

package gobench

import (
	"syscall"
	"time"
)

// used returns the user and system CPU time of this process so far, or false if it cannot be read.
func used() (time.Duration, bool) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0, false
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), true
}
