package signers

import (
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// startWithSlack starts a program whose timers may fire 2 ms late. Go's monitor thread would otherwise wake thousands of times a
// second while a signature is being made. It exists before the program runs, so it must inherit the setting.
func startWithSlack(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	if before, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err == nil {
		setTimerSlack(2 * time.Millisecond)
		defer setTimerSlack(time.Duration(before))
	}
	return cmd.Start()
}

func setTimerSlack(slack time.Duration) {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0) // a failure costs only speed
}
