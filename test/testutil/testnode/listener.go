package testnode

import (
	"net"
	"os"
)

// timeoutListener makes in-memory connections report a timeout as net.Conn prescribes. fasthttp 1.78 has its own error for
// that, on which the server would close a busy connection at its first deadline.
type timeoutListener struct{ net.Listener }

// Accept returns the next connection.
func (l timeoutListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return timeoutConn{c}, nil
}

type timeoutConn struct{ net.Conn }

func (c timeoutConn) Read(p []byte) (int, error)  { return withStandardTimeout(c.Conn.Read(p)) }
func (c timeoutConn) Write(p []byte) (int, error) { return withStandardTimeout(c.Conn.Write(p)) }

func withStandardTimeout(n int, err error) (int, error) {
	if os.IsTimeout(err) {
		return n, os.ErrDeadlineExceeded
	}
	return n, err
}
