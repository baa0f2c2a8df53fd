package httpapi

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// fasthttp sets three deadlines per request. Each one updates a runtime timer, and the next request usually
// extends it before it fires. lazyConn stores the requested deadline and leaves an earlier deadline armed.
// When the earlier deadline fires, lazyConn moves it and retries the call. Timeouts stay exact, and a busy
// connection updates a timer only once per ReadTimeout.

// lazyListener wraps accepted connections so that extending their deadlines needs fewer timer updates.
type lazyListener struct{ net.Listener }

// Accept returns the next connection, wrapped so that extending its deadlines needs fewer timer updates.
func (l lazyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conn := &lazyConn{Conn: c}
	conn.read.arm = c.SetReadDeadline
	conn.write.arm = c.SetWriteDeadline
	return conn, nil
}

// lazyConn is a net.Conn that avoids resetting a timer each time a deadline is extended. When the old
// deadline expires, it applies the new one and retries the read or write. It is safe for concurrent use.
type lazyConn struct {
	net.Conn
	read, write lazyDeadline
}

// Read reads from the connection. It retries after a timeout if the deadline has since been extended.
func (c *lazyConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err == nil || n > 0 || !c.read.rearmIfEarly(err) {
			return n, err
		}
	}
}

// Write writes p to the connection. It continues after a timeout if the deadline has since been extended.
func (c *lazyConn) Write(p []byte) (written int, err error) {
	for {
		n, err := c.Conn.Write(p[written:])
		written += n
		if err == nil || !c.write.rearmIfEarly(err) {
			return written, err
		}
	}
}

// SetDeadline sets both the read and the write deadline of the connection.
func (c *lazyConn) SetDeadline(t time.Time) error {
	return errors.Join(c.read.set(t), c.write.set(t))
}

// SetReadDeadline sets the time after which reads from the connection fail.
func (c *lazyConn) SetReadDeadline(t time.Time) error { return c.read.set(t) }

// SetWriteDeadline sets the time after which writes to the connection fail.
func (c *lazyConn) SetWriteDeadline(t time.Time) error { return c.write.set(t) }

// lazyDeadline is the read or write deadline of a lazyConn. The zero time means no deadline.
type lazyDeadline struct {
	arm func(time.Time) error

	mu            sync.Mutex
	wanted, armed time.Time // armed is never after wanted
}

func (d *lazyDeadline) set(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = t
	if !d.armed.IsZero() && (t.IsZero() || !t.Before(d.armed)) {
		return nil
	}
	d.armed = t
	return d.arm(t)
}

// rearmIfEarly reports whether err is a timeout caused by an outdated, earlier deadline. If so, it sets the
// current deadline on the connection, and the caller must retry the read or write.
func (d *lazyDeadline) rearmIfEarly(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.wanted.IsZero() && !time.Now().Before(d.wanted) {
		return false
	}
	d.armed = d.wanted
	return d.arm(d.wanted) == nil
}
