package testcluster

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// Network injects faults between the nodes of a test cluster. Each directed link, from dialer to listener,
// can be cut or delayed. Faults affect both raft and gRPC traffic.
type Network struct {
	mu    sync.Mutex
	names map[string]string      // address → node
	cut   map[link]bool          // from → to
	held  map[flow]chan struct{} // closed when the traffic is released
	conns map[*linkConn]struct{} // open ones
}

type link struct{ from, to string }

// flow identifies one direction of traffic on a link: requests or responses.
type flow struct {
	link
	answers bool
}

var errCut = errors.New("the link is cut")

func newNetwork() *Network {
	return &Network{
		names: map[string]string{}, cut: map[link]bool{}, held: map[flow]chan struct{}{}, conns: map[*linkConn]struct{}{},
	}
}

// name records which node listens at addr. The address is known only after the node has started, so other nodes
// may already have connections to it. All faults apply to these connections from now on.
func (w *Network) name(node, addr string) {
	w.mu.Lock()
	w.names[addr] = node
	w.mu.Unlock()
	w.closeCutConns()
}

// findLink returns the link of a connection from a node to an address. The caller must hold w.mu.
func (w *Network) findLink(from, addr string) link { return link{from, w.names[addr]} }

// CutLink closes the connections that node "from" opened to node "to", and blocks new ones.
func (w *Network) CutLink(from, to string) {
	w.mu.Lock()
	w.cut[link{from, to}] = true
	w.mu.Unlock()
	w.closeCutConns()
}

func (w *Network) closeCutConns() {
	w.mu.Lock()
	var open []*linkConn
	for c := range w.conns {
		if w.cut[w.findLink(c.from, c.addr)] {
			open = append(open, c)
		}
	}
	w.mu.Unlock()
	for _, c := range open {
		_ = c.Close()
	}
}

// CutBoth disconnects two nodes in both directions.
func (w *Network) CutBoth(a, b string) {
	w.CutLink(a, b)
	w.CutLink(b, a)
}

// IsolateNode disconnects a node from all other nodes in both directions.
func (w *Network) IsolateNode(node string) {
	for _, o := range w.otherNodes(node) {
		w.CutBoth(node, o)
	}
}

func (w *Network) otherNodes(node string) (out []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.names {
		if n != node {
			out = append(out, n)
		}
	}
	return out
}

// MuteNode delays everything that a node sends until HealAll. Its connections stay open, and it still
// receives data.
func (w *Network) MuteNode(node string) {
	for _, o := range w.otherNodes(node) {
		w.holdFlow(flow{link{node, o}, false})
		w.holdFlow(flow{link{o, node}, true})
	}
}

// FreezeNode delays all traffic to and from a node until HealAll, as if the node were paused. No data is
// lost.
func (w *Network) FreezeNode(node string) {
	for _, o := range w.otherNodes(node) {
		for _, l := range []link{{node, o}, {o, node}} {
			w.holdFlow(flow{l, false})
			w.holdFlow(flow{l, true})
		}
	}
}

// HoldResponses delays the responses that node "to" sends to node "from" until HealAll. No data is lost.
func (w *Network) HoldResponses(from, to string) { w.holdFlow(flow{link{from, to}, true}) }

func (w *Network) holdFlow(f flow) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held[f] == nil {
		w.held[f] = make(chan struct{})
	}
}

// HealAll restores all links and releases delayed traffic.
func (w *Network) HealAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cut)
	for f, held := range w.held {
		close(held)
		delete(w.held, f)
	}
}

func (w *Network) dial(ctx context.Context, from, addr string) (net.Conn, error) {
	w.mu.Lock()
	cut := w.cut[w.findLink(from, addr)]
	w.mu.Unlock()
	if cut {
		return nil, errCut
	}
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	out := &linkConn{Conn: c, net: w, from: from, addr: addr, closed: make(chan struct{})}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut[w.findLink(from, addr)] {
		_ = c.Close()
		return nil, errCut
	}
	w.conns[out] = struct{}{}
	return out, nil
}

// linkConn is the dialing side of a connection that the Network can cut or delay.
type linkConn struct {
	net.Conn
	net    *Network
	from   string // the dialing node
	addr   string
	once   sync.Once
	closed chan struct{}

	mu       sync.Mutex
	deadline [2]time.Time // of reads, of writes
}

// Read reads from the connection, and withholds the data while the test network delays responses.
func (c *linkConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil {
		err = c.waitWhileHeld(true)
	}
	return n, err
}

// Write waits while the test network delays requests, and then writes to the connection.
func (c *linkConn) Write(p []byte) (int, error) {
	if err := c.waitWhileHeld(false); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// waitWhileHeld blocks while the test network delays responses (if answers is true) or requests (if false).
func (c *linkConn) waitWhileHeld(answers bool) error {
	for {
		c.net.mu.Lock()
		held := c.net.held[flow{c.net.findLink(c.from, c.addr), answers}]
		c.net.mu.Unlock()
		if held == nil {
			return nil
		}
		look := time.NewTimer(10 * time.Millisecond) // the deadline may move
		select {
		case <-held:
		case <-c.closed:
			look.Stop()
			return net.ErrClosed
		case <-look.C:
		}
		look.Stop()
		c.mu.Lock()
		end := c.deadline[1]
		if answers {
			end = c.deadline[0]
		}
		c.mu.Unlock()
		if !end.IsZero() && time.Now().After(end) {
			return os.ErrDeadlineExceeded
		}
	}
}

// SetDeadline sets the read and write deadlines, which also apply during simulated network delays.
func (c *linkConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline sets the read deadline, which also applies during simulated network delays.
func (c *linkConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.deadline[0] = t
	c.mu.Unlock()
	return c.Conn.SetReadDeadline(t)
}

// SetWriteDeadline sets the write deadline, which also applies during simulated network delays.
func (c *linkConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	c.deadline[1] = t
	c.mu.Unlock()
	return c.Conn.SetWriteDeadline(t)
}

// Close closes the connection, unblocks delayed reads and writes, and removes it from the test network.
func (c *linkConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		close(c.closed)
		c.net.mu.Lock()
		defer c.net.mu.Unlock()
		delete(c.net.conns, c)
	})
	return err
}
