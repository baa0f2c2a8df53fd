package proc

import "syscall"

// attributes puts a child in its own process group and kills it when this process exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
