package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/keyraft/keyraft/cluster/ca"
)

// conn is a TLS connection that the Mux tracks from before its handshake until it is closed.
type conn struct {
	*tls.Conn
	mux   *Mux
	usage x509.ExtKeyUsage // what the peer's certificate is used for

	// The fields below are guarded by mux.mu. Once known is set, only slot changes.
	known bool        // the peer's certificate was accepted
	peer  ca.Identity // of a known peer
	slot  netip.Addr  // counts in mux.unknown while valid
}

// Close unregisters the connection and closes it with a TLS close_notify alert.
func (c *conn) Close() error {
	c.mux.unregisterConn(c)
	return c.Conn.Close()
}

// forceClose closes the connection without a TLS close_notify alert, which could block on a dead peer.
func (c *conn) forceClose() {
	c.mux.unregisterConn(c)
	_ = c.NetConn().Close()
}

// registerConn starts tracking c and enforces the limits on unauthenticated connections.
func (m *Mux) registerConn(c *conn) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return fmt.Errorf("the cluster port is closed: %w", net.ErrClosed)
	}
	if c.slot.IsValid() {
		if m.unknown[c.slot] >= m.cfg.MaxConnsPerIP {
			return fmt.Errorf("%d connections of this address are still in their handshake", m.unknown[c.slot])
		}
		if m.total >= maxUnknown {
			return fmt.Errorf("%d connections are still in their handshake", m.total)
		}
		m.unknown[c.slot]++
		m.total++
	}
	m.conns[c] = struct{}{}
	return nil
}

// authorizeConn marks c as authenticated and checks again that its peer is a cluster member. The second check
// catches a member that was removed during the TLS handshake.
func (m *Mux) authorizeConn(c *conn) error {
	state := c.ConnectionState()
	if len(state.PeerCertificates) == 0 {
		return errors.New("the peer presented no certificate")
	}
	peer, err := ca.IdentityOf(state.PeerCertificates[0])
	if err != nil {
		return err
	}
	m.mu.Lock()
	c.peer = peer
	c.known = true
	m.releaseSlot(c)
	m.mu.Unlock()
	return m.cfg.Check(peer)
}

// peerConns returns a copy of the list of authenticated connections.
func (m *Mux) peerConns() []*conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := make([]*conn, 0, len(m.conns))
	for c := range m.conns {
		if c.known {
			known = append(known, c)
		}
	}
	return known
}

func (m *Mux) unregisterConn(c *conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.conns, c)
	m.releaseSlot(c)
}

// releaseSlot stops counting c against the limits on unauthenticated connections. The caller must hold m.mu.
func (m *Mux) releaseSlot(c *conn) {
	if !c.slot.IsValid() {
		return
	}
	m.total--
	if m.unknown[c.slot]--; m.unknown[c.slot] == 0 {
		delete(m.unknown, c.slot)
	}
	c.slot = netip.Addr{}
}

// addressOf returns the key for per-address connection limits: the remote IPv4 address or IPv6 /64 prefix.
func addressOf(raw net.Conn) netip.Addr {
	at, err := netip.ParseAddrPort(raw.RemoteAddr().String())
	if err != nil {
		return netip.IPv6Unspecified() // pipes in tests share one limit
	}
	ip := at.Addr().Unmap().WithZone("")
	if ip.Is6() {
		if p, err := ip.Prefix(64); err == nil {
			return p.Addr()
		}
	}
	return ip
}

// queue is an in-memory listener for connections whose handshake is done.
type queue struct {
	addr  net.Addr
	conns chan net.Conn // unbuffered, so a connection always has an owner
	done  chan struct{}
	once  sync.Once
}

func newQueue(addr net.Addr) *queue {
	return &queue{addr: addr, conns: make(chan net.Conn), done: make(chan struct{})}
}

// Accept waits for the next connection. It returns net.ErrClosed after Close, which grpc.Server.Stop relies
// on.
func (q *queue) Accept() (net.Conn, error) {
	select {
	case <-q.done: // checked first, because select picks at random
		return nil, net.ErrClosed
	default:
	}
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept. Accepted connections stay open.
func (q *queue) Close() error {
	q.once.Do(func() { close(q.done) })
	return nil
}

func (q *queue) Addr() net.Addr { return q.addr }

// deliverConn passes c to a caller of Accept. It returns false if the listener closes or ctx ends first.
func (q *queue) deliverConn(ctx context.Context, c net.Conn) bool {
	select {
	case q.conns <- c:
		return true
	case <-q.done:
		return false
	case <-ctx.Done():
		return false
	}
}

// address is a net.Addr for an unresolved host:port. Raft compares addresses as strings.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
