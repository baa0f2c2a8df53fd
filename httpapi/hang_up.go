package httpapi

import (
	"context"
	"net"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"
)

// hangUpInterval is how often the connection of a costly request is looked at. fasthttp does not read while a handler runs.
const hangUpInterval = 250 * time.Millisecond

// longWait tells a caller that has given up from one that closes its side right after the request, and still reads the answer.
const longWait = 250 * time.Millisecond

// socketAddr is the local address of a lazyConn. It is the only way to the socket through fasthttp's own wrappers.
type socketAddr struct {
	net.Addr
	socket net.Conn
}

// LocalAddr returns the local address, from which hasHungUp can tell the socket.
func (c *lazyConn) LocalAddr() net.Addr { return socketAddr{c.Conn.LocalAddr(), c.Conn} }

// hasHungUp reports whether the peer has closed its side of the connection. It reads nothing.
func hasHungUp(conn net.Conn) bool { return askSocket(conn, isClosedByPeer) }

// HasGivenUp reports whether the caller has closed the connection after a long wait for this request, as at a time-out of its own.
// That wait includes the time in which the process was stalled, and the request lay unread.
func HasGivenUp(c *fasthttp.RequestCtx) bool {
	return askSocket(c.Conn(), func(fd uintptr) bool {
		return isClosedByPeer(fd) && max(time.Since(c.Time()), silenceOf(fd, c.IsTLS())) >= longWait
	})
}

// askSocket returns the answer of ask about the connection's socket. It returns true if the socket is closed, and false if there is none.
func askSocket(conn net.Conn, ask func(fd uintptr) bool) (answer bool) {
	if conn == nil {
		return false
	}
	address, _ := conn.LocalAddr().(socketAddr)
	socket, ok := address.socket.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	return err != nil || raw.Control(func(fd uintptr) { answer = ask(fd) }) != nil || answer
}

// watchHangUp calls cancel when the peer hangs up, unless stop was called before.
func watchHangUp(conn net.Conn, cancel func()) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		ticker := time.NewTicker(hangUpInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			if hasHungUp(conn) {
				cancel()
				return
			}
		}
	}()
	return stop
}
