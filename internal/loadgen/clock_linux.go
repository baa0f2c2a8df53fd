package loadgen

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// spinThreshold is the shortest wait for which sleep sets a timer. Shorter waits yield the processor in a
// loop, because setting a timer takes about this long.
const spinThreshold = 15 * time.Microsecond

// realClock sleeps on a kernel timerfd. Go's own timers round up to a millisecond in an idle process, which
// can exceed a server's response time.
type realClock struct {
	begun time.Time
	timer *os.File
	fd    int
}

func newClock() (clock, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	return &realClock{begun: time.Now(), timer: os.NewFile(uintptr(fd), "timerfd"), fd: fd}, nil
}

func (c *realClock) now() time.Duration { return time.Since(c.begun) }

func (c *realClock) sleep(_ context.Context, until time.Duration) {
	var expirations [8]byte
	for {
		left := until - c.now()
		switch {
		case left <= 0:
			return
		case left <= spinThreshold:
			runtime.Gosched()
			continue
		}
		at := unix.ItimerSpec{Value: unix.NsecToTimespec((left - spinThreshold/2).Nanoseconds())}
		if err := unix.TimerfdSettime(c.fd, 0, &at, nil); err != nil {
			time.Sleep(left)
			continue
		}
		if _, err := c.timer.Read(expirations[:]); err != nil {
			time.Sleep(left)
		}
	}
}

func (c *realClock) close() { _ = c.timer.Close() } // nothing was written
