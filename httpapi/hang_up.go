package httpapi

import (
	"context"
	"net"
	"syscall"
	"time"
)

// hangUpInterval is how often the connection of a costly request is looked at. fasthttp does not read while a handler runs.
const hangUpInterval = 250 * time.Millisecond

// socketAddr is the local address of a lazyConn. It is the only way to the socket through fasthttp's own wrappers.
type socketAddr struct {
	net.Addr
	socket net.Conn
}

// LocalAddr returns the local address, from which hasHungUp can tell the socket.
func (c *lazyConn) LocalAddr() net.Addr { return socketAddr{c.Conn.LocalAddr(), c.Conn} }

// hasHungUp reports whether the peer has closed its side of the connection. It reads nothing.
func hasHungUp(conn net.Conn) (isClosed bool) {
	address, _ := conn.LocalAddr().(socketAddr)
	socket, ok := address.socket.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	return err != nil || raw.Control(func(fd uintptr) { isClosed = isClosedByPeer(fd) }) != nil || isClosed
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
