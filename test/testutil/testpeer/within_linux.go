package testpeer

import (
	"errors"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// dialWithin opens a TCP connection from inside another network namespace. It restores the OS thread's
// namespace afterwards, because ending the thread would kill child processes that use PR_SET_PDEATHSIG.
func dialWithin(network *os.File, address string) (net.Conn, error) {
	runtime.LockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	defer func() { _ = home.Close() }() // only read
	if err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	conn, err := net.DialTimeout("tcp", address, peerTimeout)
	if restoreErr := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); restoreErr != nil {
		return nil, errors.Join(err, restoreErr) // the thread stays locked, so no other goroutine uses it
	}
	runtime.UnlockOSThread()
	return conn, err
}
