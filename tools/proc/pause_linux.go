package proc

import (
	"errors"

	"golang.org/x/sys/unix"
)

// awaitStop waits until all threads of a child have stopped, or it has exited. It leaves the exit status to others.
func awaitStop(pid int) error {
	for {
		err := unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
