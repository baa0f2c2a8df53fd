package faketime

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// latency is the time that a dial or a packet takes. Without it, a loop of requests would stop the clock.
const latency = 500 * time.Microsecond

// Network carries byte streams in memory, like TCP on loopback. The zero value is ready for use.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener
	ports     uint16 // how many were handed out
}

func resolve(addr string) string { return strings.Replace(addr, "localhost:", "127.0.0.1:", 1) }

// Listen opens a port at an IP address. Port 0 picks one that was never used.
func (n *Network) Listen(addr string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(resolve(addr))
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		n.ports++
		at = netip.AddrPortFrom(at.Addr(), 20000+n.ports)
	}
	if n.listeners[at.String()] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: syscall.EADDRINUSE}
	}
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	l := &listener{net: n, addr: net.TCPAddrFromAddrPort(at), backlog: make(chan *Conn, 1024)}
	n.listeners[at.String()] = l
	return l, nil
}

// Dial connects to a listener, and returns a *Conn.
func (n *Network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	time.Sleep(latency)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[resolve(addr)]
	if l == nil || len(l.backlog) == cap(l.backlog) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	near := &Conn{addr: &net.TCPAddr{IP: l.addr.IP, Port: 10000}, wake: time.NewTimer(0)}
	near.peer = &Conn{addr: l.addr, wake: time.NewTimer(0), peer: near}
	l.backlog <- near.peer
	return near, nil
}

type listener struct {
	net     *Network
	addr    *net.TCPAddr
	backlog chan *Conn
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.backlog; ok {
		return c, nil
	}
	return nil, &net.OpError{Op: "accept", Net: "tcp", Err: net.ErrClosed}
}

func (l *listener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.listeners[l.addr.String()] != l {
		return nil
	}
	delete(l.net.listeners, l.addr.String())
	close(l.backlog)
	for c := range l.backlog {
		_ = c.Close()
	}
	return nil
}

// packet holds the bytes of one write. A packet without data ends the stream.
type packet struct {
	data []byte
	due  time.Time
}

// Conn is one end of a connection. Only one goroutine may read at a time. A write never blocks, because TLS
// holds a mutex while it writes.
type Conn struct {
	addr net.Addr
	peer *Conn
	wake *time.Timer // fires when Read may have something to return

	mu       sync.Mutex
	inbox    []packet
	deadline time.Time
	held     bool
	closed   bool
}

// Peer returns the other end.
func (c *Conn) Peer() *Conn { return c.peer }

// Hold stops or resumes the delivery of packets to this end. No data is lost.
func (c *Conn) Hold(held bool) { c.update(func() { c.held = held }) }

// update runs change under the lock, and lets a waiting Read see the change.
func (c *Conn) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	c.arm()
}

func (c *Conn) hasPacket() bool { return len(c.inbox) > 0 && !c.held }

// arm sets the timer to the next moment at which Read can return.
func (c *Conn) arm() {
	at := c.deadline
	if c.hasPacket() && (at.IsZero() || c.inbox[0].due.Before(at)) {
		at = c.inbox[0].due
	}
	switch {
	case c.closed:
		c.wake.Reset(0)
	case at.IsZero():
		c.wake.Stop()
	default:
		c.wake.Reset(time.Until(at))
	}
}

// Read waits for the next packet.
func (c *Conn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch now := time.Now(); {
		case c.closed:
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
		case !c.deadline.IsZero() && !now.Before(c.deadline):
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
		case c.hasPacket() && !now.Before(c.inbox[0].due):
			return c.take(p)
		}
		c.arm()
		c.mu.Unlock()
		<-c.wake.C
		c.mu.Lock()
	}
}

func (c *Conn) take(p []byte) (int, error) {
	first := &c.inbox[0]
	if len(first.data) == 0 {
		return 0, io.EOF
	}
	count := copy(p, first.data)
	first.data = first.data[count:]
	if len(first.data) == 0 {
		c.inbox = c.inbox[1:]
	}
	return count, nil
}

// Write sends p as one packet.
func (c *Conn) Write(p []byte) (int, error) { return c.WriteDelayed(p, latency) }

// WriteDelayed sends p as one packet that arrives after delay, but never before an earlier packet.
func (c *Conn) WriteDelayed(p []byte, delay time.Duration) (int, error) {
	c.mu.Lock()
	closed := c.closed
	c.mu.Unlock()
	if closed {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: net.ErrClosed}
	}
	if len(p) > 0 {
		c.peer.receive(slices.Clone(p), delay)
	}
	return len(p), nil
}

func (c *Conn) receive(data []byte, delay time.Duration) {
	c.update(func() {
		if !c.closed {
			c.inbox = append(c.inbox, packet{data, time.Now().Add(delay)})
		}
	})
}

// Close closes this end. The other end reads the packets that are on their way, and then io.EOF.
func (c *Conn) Close() error {
	c.update(func() {
		c.closed = true
		c.inbox = nil
	})
	c.peer.receive(nil, latency)
	return nil
}

// LocalAddr returns the address of this end.
func (c *Conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr returns the address of the other end.
func (c *Conn) RemoteAddr() net.Addr { return c.peer.addr }

// SetDeadline sets the deadline of reads.
func (c *Conn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because a write never blocks.
func (c *Conn) SetWriteDeadline(time.Time) error { return nil }

// SetReadDeadline sets the deadline of reads, including one that is waiting.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.update(func() { c.deadline = t })
	return nil
}
