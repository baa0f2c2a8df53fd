//go:build unix

package ntlm

import (
	"os/exec"
	"syscall"
)

// killChildrenOnCancel makes the end of the command's context also kill the processes that it has started.
func killChildrenOnCancel(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
