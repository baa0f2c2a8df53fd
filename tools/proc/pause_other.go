//go:build !linux

package proc

// awaitStop waits only on Linux.
func awaitStop(int) error { return nil }
