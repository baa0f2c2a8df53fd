package core

import (
	"time"

	"golang.org/x/sys/unix"
)

// bootTime returns the time since boot. Unlike Go's monotonic clock, it includes time spent suspended.
func bootTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		return time.Duration(time.Now().UnixNano()) // only a kernel before 2.6.39 lacks it
	}
	return time.Duration(ts.Nano())
}
