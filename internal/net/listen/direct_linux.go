//go:build !race

package listen

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// directConn is a TCP connection whose system calls bypass Go's scheduler. That is safe, because Go's sockets
// never block. An ordinary system call wakes the scheduler's monitor thread if the process was idle. In a busy
// process, the monitor hands the processor to another thread when a call takes long. Both cost CPU time.
type directConn struct {
	*net.TCPConn
	raw         syscall.RawConn
	read, write directCall
}

// directCall holds the arguments and results of the current read or write.
type directCall struct {
	mu     sync.Mutex
	number uintptr
	try    func(fd uintptr) bool // tryOnce, stored so that a request allocates nothing
	busy   int                   // reads since the connection last had to wait
	buffer []byte
	count  int
	errno  syscall.Errno
}

// busyReads is the number of reads without a wait after which a directConn makes an ordinary system call. Only
// the monitor thread can interrupt a goroutine, so a client that never pauses would otherwise delay all others.
const busyReads = 16

// Direct returns a connection that reads and writes with less CPU time than conn. It behaves like conn, and it is
// safe for concurrent use. Direct returns conn itself unless it is a TCP connection on Linux.
func Direct(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	c := &directConn{TCPConn: tcp, raw: raw}
	c.read.number = syscall.SYS_READ
	c.read.try = c.read.tryOnce
	c.write.number = syscall.SYS_WRITE
	c.write.try = c.write.tryOnce
	return c
}

// tryOnce reads or writes once. It returns false if the socket is not ready.
func (c *directCall) tryOnce(fd uintptr) bool {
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

// end releases the caller's buffer and lets the next call begin.
func (c *directCall) end() {
	c.buffer = nil
	c.mu.Unlock()
}

func (c *directConn) Read(p []byte) (int, error) {
	call := &c.read
	call.mu.Lock()
	defer call.end()
	call.busy++
	if len(p) == 0 || call.busy%busyReads == 0 {
		return c.TCPConn.Read(p)
	}
	call.buffer = p
	switch err := c.raw.Read(call.try); {
	case err != nil:
		return 0, err
	case call.errno != 0:
		return 0, c.wrapErrno("read", call.errno)
	case call.count == 0:
		return 0, io.EOF
	}
	return call.count, nil
}

func (c *directConn) Write(p []byte) (written int, err error) {
	call := &c.write
	call.mu.Lock()
	defer call.end()
	for ; written < len(p); written += call.count {
		call.buffer = p[written:]
		if err := c.raw.Write(call.try); err != nil {
			return written, err
		}
		if call.errno != 0 {
			return written, c.wrapErrno("write", call.errno)
		}
	}
	return written, nil
}

// wrapErrno returns errno in the form that package net uses.
func (c *directConn) wrapErrno(op string, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}
