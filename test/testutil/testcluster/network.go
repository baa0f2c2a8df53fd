package testcluster

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// Network injects faults between the nodes of a test cluster. Each directed link, from dialer to listener,
// can be cut or delayed. Faults affect both raft and gRPC traffic.
type Network struct {
	faketime.Network // its own Dial bypasses the faults

	mu    sync.Mutex
	names map[string]string // address → node
	cut   map[link]bool     // from → to
	held  map[flow]bool
	conns []linkConn
}

// linkConn is the dialing side of a connection.
type linkConn struct {
	*faketime.Conn
	from string // the dialing node
	addr string
}

type link struct{ from, to string }

// flow identifies one direction of traffic on a link: requests or responses.
type flow struct {
	link
	answers bool
}

var errCut = errors.New("the link is cut")

func newNetwork() *Network {
	return &Network{names: map[string]string{}, cut: map[link]bool{}, held: map[flow]bool{}}
}

// name records which node listens at addr. The address is known only after the node has started, so other nodes
// may already have connections to it. All faults apply to these connections from now on.
func (w *Network) name(node, addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.names[addr] = node
	w.applyFaults(w.conns...)
}

// findLink returns the link of a connection from a node to an address. The caller must hold w.mu.
func (w *Network) findLink(from, addr string) link { return link{from, w.names[addr]} }

// CutLink closes the connections that node "from" opened to node "to", and blocks new ones.
func (w *Network) CutLink(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[link{from, to}] = true
	w.applyFaults(w.conns...)
}

// applyFaults closes, holds or releases connections. The caller must hold w.mu.
func (w *Network) applyFaults(conns ...linkConn) {
	for _, c := range conns {
		l := w.findLink(c.from, c.addr)
		if w.cut[l] { // both ends, so that packets on their way are lost
			_ = c.Close()
			_ = c.Peer().Close()
		}
		c.Hold(w.held[flow{l, true}])
		c.Peer().Hold(w.held[flow{l, false}])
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
	w.held[f] = true
	w.applyFaults(w.conns...)
}

// HealAll restores all links and releases delayed traffic.
func (w *Network) HealAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cut)
	clear(w.held)
	w.applyFaults(w.conns...)
}

func (w *Network) dial(ctx context.Context, from, addr string) (net.Conn, error) {
	conn, err := w.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := linkConn{Conn: conn.(*faketime.Conn), from: from, addr: addr}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.applyFaults(c)
	if w.cut[w.findLink(from, addr)] {
		return nil, errCut
	}
	w.conns = append(w.conns, c)
	return conn, nil
}
