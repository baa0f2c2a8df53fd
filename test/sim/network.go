package sim

import (
	"context"
	"io"
	"math/bits"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
)

// link is one direction between two hosts.
type link struct{ from, to string }

// What a held link still lets through, as a number of packets at the start of each connection.
const (
	holdAll  = 0 // also blocks new connections
	holdData = 2 // lets TLS handshakes finish
)

// network carries byte streams between hosts, like TCP. A packet is late or its connection breaks, but bytes
// are never reordered. A write never blocks.
type network struct {
	dice *dice

	mu        sync.Mutex // guards all fields, and those of every endpoint and conn
	listeners map[string]*listener
	conns     []*conn // open ends, oldest first
	held      map[link]int
	refused   map[link]bool          // the port of link.to refuses link.from
	healed    chan struct{}          // closed when links are released
	latency   time.Duration          // the longest delay of a packet
	distances map[link]time.Duration // added to each delay between regions; fixed before the first packet
	cuts      map[string]int
	trace     uint64
}

const normalLatency = time.Millisecond

func newNetwork(d *dice) *network {
	return &network{
		dice: d, listeners: map[string]*listener{}, held: map[link]int{}, refused: map[link]bool{}, cuts: map[string]int{},
		healed: make(chan struct{}), latency: normalLatency, distances: map[link]time.Duration{},
	}
}

// hold delays the packets from one host to another until heal.
func (n *network) hold(from, to string, passing int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held[link{from, to}] = passing
}

// split holds all packets between the two groups of hosts.
func (n *network) split(side, otherSide []string, passing int) {
	for _, a := range side {
		for _, b := range otherSide {
			n.hold(a, b, passing)
			n.hold(b, a, passing)
		}
	}
}

// refuse breaks the connections that one host has opened to another, and refuses its new ones until heal, as a firewall would.
func (n *network) refuse(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.refused[link{from, to}] = true
	for _, c := range n.conns {
		if c.accepted && c.owner.host == to && c.peer.owner.host == from {
			c.fail(syscall.ECONNRESET)
			c.peer.fail(syscall.ECONNRESET)
		}
	}
}

func (n *network) setLatency(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = d
}

// cutAnswers makes the next packets to a host end at a random byte, together with their connections.
func (n *network) cutAnswers(host string, count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[host] = count
}

// heal ends all network faults and delivers the held packets.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.held)
	clear(n.refused)
	clear(n.cuts)
	n.latency = normalLatency
	close(n.healed)
	n.healed = make(chan struct{})
	for _, c := range n.conns {
		c.arm()
	}
}

// releaseOne delivers, after a delay, the held packets of one connection that was dialled to host. It prefers
// the newest connection, and reports whether there was one.
func (n *network) releaseOne(host string, delay time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	var waiting []*conn
	for _, c := range n.conns {
		if c.owner.host == host && c.accepted && len(c.inbox) > 0 && c.isHeld() {
			waiting = append(waiting, c)
		}
	}
	if len(waiting) == 0 {
		return false
	}

	c := waiting[len(waiting)-1]
	if n.dice.chance(30) {
		c = pick(n.dice, waiting)
	}
	c.inbox[0].due = time.Now().Add(delay)
	c.released = true
	c.arm()
	return true
}

// reset breaks a share of a host's connections, and drops the packets that are on their way.
func (n *network) reset(host string, percent int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		if c.owner.host == host && n.dice.chance(percent) {
			c.fail(syscall.ECONNRESET)
			c.peer.fail(syscall.ECONNRESET)
		}
	}
}

func (n *network) traceHash() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.trace
}

// endpoint is the access of one process to the network.
type endpoint struct {
	net  *network
	host string
	dead bool
}

// disconnect closes the ports and connections of a process that has ended. Its goroutines may still run, but
// reach nobody.
func (e *endpoint) disconnect() {
	n := e.net
	n.mu.Lock()
	defer n.mu.Unlock()
	e.dead = true
	for _, c := range slices.Clone(n.conns) {
		if c.owner == e {
			c.shut()
		}
	}
}

func (e *endpoint) listen(addr string) (net.Listener, error) {
	n := e.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{
		owner: e, addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)), backlog: make(chan *conn, 256), done: make(chan struct{}),
	}
	if !e.dead {
		n.listeners[addr] = l
	}
	return l, nil
}

// dial waits while the link is held, like a TCP client that repeats its SYN.
func (e *endpoint) dial(ctx context.Context, addr string) (net.Conn, error) {
	n := e.net
	host, _, _ := net.SplitHostPort(addr)

	n.mu.Lock()
	defer n.mu.Unlock()
	for !e.dead && (n.blocksDial(link{e.host, host}) || n.blocksDial(link{host, e.host})) {
		healed := n.healed
		n.mu.Unlock()
		select {
		case <-healed:
		case <-ctx.Done():
		}
		n.mu.Lock()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}

	l := n.listeners[addr]
	accepting := l != nil && !l.owner.dead && len(l.backlog) < cap(l.backlog)
	if e.dead || !accepting || n.refused[link{e.host, host}] {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}

	near := &conn{owner: e, addr: &net.TCPAddr{IP: net.ParseIP(e.host), Port: 40000}, wake: time.NewTimer(0), dice: n.dice.fork()}
	far := &conn{owner: l.owner, addr: l.addr, wake: time.NewTimer(0), accepted: true, peer: near, dice: n.dice.fork()}
	near.peer = far
	n.conns = append(n.conns, near, far)
	l.backlog <- far
	return near, nil
}

func (n *network) blocksDial(l link) bool {
	passing, held := n.held[l]
	return held && passing == holdAll
}

type listener struct {
	owner   *endpoint
	addr    *net.TCPAddr
	backlog chan *conn
	done    chan struct{}
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: net.ErrClosed}
	}
}

func (l *listener) Close() error {
	n := l.owner.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	close(l.done)
	if n.listeners[l.addr.String()] == l {
		delete(n.listeners, l.addr.String())
	}
	for {
		select {
		case c := <-l.backlog:
			c.shut()
		default:
			return nil
		}
	}
}

// packet holds the bytes of one write. A packet without data ends the stream.
type packet struct {
	data   []byte
	due    time.Time
	number int // in its direction of the connection
}

// conn is one end of a connection. Only one goroutine may read at a time.
type conn struct {
	owner    *endpoint
	addr     *net.TCPAddr
	peer     *conn
	accepted bool
	// dice draws the delays of its packets. A node closes its connections in the order of their addresses in memory, which differs
	// between two runs, so shared dice would give them other delays each time.
	dice *dice

	inbox    []packet
	received int
	released bool // ignores held links
	deadline time.Time
	err      error
	wake     *time.Timer // fires when Read may have something to return
}

func (c *conn) LocalAddr() net.Addr              { return c.addr }
func (c *conn) RemoteAddr() net.Addr             { return c.peer.addr }
func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	c.deadline = t
	c.arm()
	return nil
}

// isHeld reports whether the first packet of the inbox waits at a held link.
func (c *conn) isHeld() bool {
	passing, held := c.owner.net.held[link{c.peer.owner.host, c.owner.host}]
	return held && !c.released && c.inbox[0].number >= passing
}

// arm sets the timer to the next moment at which Read can return.
func (c *conn) arm() {
	at := c.deadline
	if len(c.inbox) > 0 && !c.isHeld() && (at.IsZero() || c.inbox[0].due.Before(at)) {
		at = c.inbox[0].due
	}
	switch {
	case c.err != nil:
		c.wake.Reset(0)
	case at.IsZero():
		c.wake.Stop()
	default:
		c.wake.Reset(time.Until(at))
	}
}

func (c *conn) Read(p []byte) (int, error) {
	n := c.owner.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		now := time.Now()
		switch {
		case c.err != nil:
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: c.err}
		case !c.deadline.IsZero() && !now.Before(c.deadline):
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
		case len(c.inbox) > 0 && !now.Before(c.inbox[0].due) && !c.isHeld():
			return c.take(p)
		}
		c.arm()
		n.mu.Unlock()
		<-c.wake.C
		n.mu.Lock()
		if c.released { // the packet arrives in the middle of the other work of this instant
			n.mu.Unlock()
			runtime.Gosched()
			n.mu.Lock()
		}
	}
}

func (c *conn) take(p []byte) (int, error) {
	first := &c.inbox[0]
	if len(first.data) == 0 {
		return 0, io.EOF
	}
	count := copy(p, first.data)
	first.data = first.data[count:]
	if len(first.data) == 0 {
		c.inbox = slices.Delete(c.inbox, 0, 1)
	}
	return count, nil
}

func (c *conn) Write(p []byte) (int, error) {
	n := c.owner.net
	n.mu.Lock()
	defer n.mu.Unlock()
	switch to := c.peer.owner.host; {
	case c.err != nil:
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: c.err}
	case len(p) == 0:
	case n.cuts[to] > 0:
		n.cuts[to]--
		c.send(slices.Clone(p[:n.dice.below(len(p))]))
		c.shut()
	default:
		c.send(slices.Clone(p))
	}
	return len(p), nil
}

func (c *conn) send(data []byte) {
	n := c.owner.net
	to := c.peer
	if to.err != nil {
		return
	}
	due := time.Now().Add(n.distances[link{c.owner.host, to.owner.host}] + c.dice.between(50*time.Microsecond, n.latency))
	n.trace += bits.RotateLeft64(uint64(due.UnixNano())*0x9e3779b97f4a7c15, len(data)) // a sum ignores the order within an instant
	to.inbox = append(to.inbox, packet{data: data, due: due, number: to.received})
	to.received++
	if len(to.inbox) == 1 {
		to.arm()
	}
}

func (c *conn) Close() error {
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	c.shut()
	return nil
}

// shut closes this end. The other end reads the packets that are on their way, and then the end of the stream.
func (c *conn) shut() {
	if c.err == nil {
		c.send(nil)
	}
	c.fail(net.ErrClosed)
	n := c.owner.net
	if at := slices.Index(n.conns, c); at >= 0 {
		n.conns = slices.Delete(n.conns, at, at+1)
	}
}

func (c *conn) fail(err error) {
	if c.err != nil {
		return
	}
	c.err = err
	c.inbox = nil
	c.arm()
}
