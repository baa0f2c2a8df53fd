//go:build !linux

package proc

import "syscall"

// attributes puts a child in its own process group.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
