package gatewayserver

import (
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
)

type peerConn struct {
	net.Conn
	peer     netip.Addr
	request  *http.Request
	isClosed bool
}

func (c *peerConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.peer, 1))
}

func (c *peerConn) Close() error {
	c.isClosed = true
	return nil
}

func connectFrom(t *testing.T, all *clientConnections, peer netip.Addr) *peerConn {
	conn := &peerConn{peer: peer}
	conn.request = new(http.Request).WithContext(all.add(t.Context(), conn))
	return conn
}

func TestThePeerWithTheMostIdleConnectionsLosesItsOldest(t *testing.T) {
	all := newClientConnections(200, new(atomic.Int64), slog.New(slog.DiscardHandler))
	var innocent, flood []*peerConn
	for range 30 {
		innocent = append(innocent, connectFrom(t, all, netip.MustParseAddr("192.0.2.1")))
	}
	peer := netip.MustParseAddr("2001:db8::1")
	running := connectFrom(t, all, peer)
	useConnection(running.request)
	useConnection(running.request).release() // another stream of HTTP/2

	for i := range 500 {
		peer = peer.Next()
		flood = append(flood, connectFrom(t, all, peer))
		if i == 65 {
			assert.False(t, flood[0].isClosed, "there is still room")
		}
	}

	for _, conn := range append(innocent, running) {
		assert.False(t, conn.isClosed)
	}
	assert.True(t, flood[0].isClosed)
	assert.False(t, flood[499].isClosed)
	assert.LessOrEqual(t, len(all.open), 100)
}

func TestIdleConnectionsAreBoundedWhateverTheFileLimit(t *testing.T) {
	all := newClientConnections(1<<20, new(atomic.Int64), slog.New(slog.DiscardHandler))
	for range maxIdleClients + 100 {
		connectFrom(t, all, netip.MustParseAddr("192.0.2.1"))
	}
	assert.LessOrEqual(t, len(all.open), maxIdleClients)
}

func TestAConnectionIsForgottenHoweverItEnds(t *testing.T) {
	all := newClientConnections(200, new(atomic.Int64), slog.New(slog.DiscardHandler))
	peer := netip.MustParseAddr("192.0.2.1")

	upgraded := connectFrom(t, all, peer)
	used := useConnection(upgraded.request)
	all.noteState(upgraded, http.StateHijacked)
	used.release()

	closed := connectFrom(t, all, peer)
	all.noteState(closed, http.StateClosed)
	useConnection(closed.request).release() // in HTTP/2, a handler may start that late

	assert.Empty(t, all.open)
	assert.Zero(t, all.idle.Load())
}
