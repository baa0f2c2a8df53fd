//go:build amd64 || arm64

package native

import "syscall"

// yieldCore lets a waiting thread of the node run. Linux would otherwise leave this one its time slice, of some milliseconds.
func yieldCore() { _, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }
