//go:build !race

package forwardauth

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// directConn is a TCP connection whose system calls bypass Go's scheduler. That is safe, because Go's sockets
// never block. An ordinary system call wakes the scheduler's monitor thread if the process was idle, and a
// gateway is idle before most requests. That wakeup costs about as much as the rest of a validation.
//
// Read and Write must not run at the same time. Deadlines and Close work as usual.
type directConn struct {
	*net.TCPConn
	raw  syscall.RawConn
	call func(fd uintptr) bool // tryCall, stored so that a request allocates nothing
	busy int                   // reads since the connection last had to wait

	// The arguments and results of the current system call.
	number uintptr
	buffer []byte
	count  int
	errno  syscall.Errno
}

// busyReads is the number of reads without a wait after which a directConn makes an ordinary system call. Only
// the monitor thread can interrupt a goroutine, so a client that never pauses would otherwise delay all others.
const busyReads = 16

// makeDirect returns a directConn for a TCP connection, and any other connection as it is.
func makeDirect(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	c := &directConn{TCPConn: tcp, raw: raw}
	c.call = c.tryCall
	return c
}

// tryCall reads or writes once. It returns false if the socket is not ready.
func (c *directConn) tryCall(fd uintptr) bool {
	for {
		count, _, errno := syscall.RawSyscall(c.number, fd, uintptr(unsafe.Pointer(&c.buffer[0])), uintptr(len(c.buffer)))
		switch errno {
		case syscall.EINTR:
		case syscall.EAGAIN:
			c.busy = 0
			return false
		default:
			c.count = int(count)
			c.errno = errno
			return true
		}
	}
}

func (c *directConn) Read(p []byte) (int, error) {
	c.busy++
	if len(p) == 0 || c.busy%busyReads == 0 {
		return c.TCPConn.Read(p)
	}
	c.number = syscall.SYS_READ
	c.buffer = p
	switch err := c.raw.Read(c.call); {
	case err != nil:
		return 0, err
	case c.errno != 0:
		return 0, os.NewSyscallError("read", c.errno)
	case c.count == 0:
		return 0, io.EOF
	}
	return c.count, nil
}

func (c *directConn) Write(p []byte) (written int, err error) {
	c.number = syscall.SYS_WRITE
	for ; written < len(p); written += c.count {
		c.buffer = p[written:]
		if err := c.raw.Write(c.call); err != nil {
			return written, err
		}
		if c.errno != 0 {
			return written, os.NewSyscallError("write", c.errno)
		}
	}
	return written, nil
}
