package e2e

import (
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// proxyNetwork puts a TCP proxy in front of each node's cluster port. Nodes advertise the proxy's address, so
// all peer traffic passes through it. It identifies senders by their sockets, so a link can be cut in one
// direction.
type proxyNetwork struct {
	t       *testing.T
	mu      sync.Mutex
	proxies map[string]*nodeProxy // by target node
	nodes   func() []*node        // to find the sender
	cut     map[[2]string]bool
	closed  bool // a connection that was accepted before may still wait to be admitted
	wg      sync.WaitGroup
}

// nodeProxy is the proxy for one node.
type nodeProxy struct {
	net    *proxyNetwork
	to     string // node behind it
	target string
	l      net.Listener
	conns  map[net.Conn]string // client side, with the node that dialled
}

func newProxyNetwork(w *testEnv) *proxyNetwork {
	k := &proxyNetwork{t: w.t, proxies: map[string]*nodeProxy{}, cut: map[[2]string]bool{}, nodes: func() []*node {
		w.mu.Lock()
		defer w.mu.Unlock()
		return append([]*node(nil), w.nodes...)
	}}
	w.t.Cleanup(k.close)
	return k
}

// addProxy puts a proxy in front of a node and returns the node's flags.
func (k *proxyNetwork) addProxy(name string) []string {
	k.t.Helper()
	target := freePort(k.t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(k.t, err)
	p := &nodeProxy{net: k, to: name, target: target, l: l, conns: map[net.Conn]string{}}
	k.mu.Lock()
	k.proxies[name] = p
	k.mu.Unlock()
	k.wg.Go(p.serve)
	return []string{"--cluster-addr", target, "--cluster-advertise-addr", l.Addr().String()}
}

// isolate cuts a node off from all others, both ways; heal joins all again.
func (k *proxyNetwork) isolate(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for other := range k.proxies {
		if other != name {
			k.cut[[2]string{name, other}], k.cut[[2]string{other, name}] = true, true
		}
	}
	for _, p := range k.proxies {
		for conn, from := range p.conns {
			if k.cut[[2]string{from, p.to}] {
				_ = conn.Close() // the copying ends with it
			}
		}
	}
}

func (k *proxyNetwork) heal() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.cut)
}

func (k *proxyNetwork) close() {
	k.mu.Lock()
	k.closed = true
	for _, p := range k.proxies {
		_ = p.l.Close()
		for conn := range p.conns {
			_ = conn.Close()
		}
	}
	k.mu.Unlock()
	k.wg.Wait()
}

func (p *nodeProxy) serve() {
	for {
		conn, err := p.l.Accept()
		if err != nil {
			return
		}
		p.net.wg.Go(func() { p.forwardConn(conn) })
	}
}

// forwardConn copies both ways until one side ends.
func (p *nodeProxy) forwardConn(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	from := p.net.sender(conn)
	if !p.admit(conn, from) {
		return
	}
	defer p.forget(conn)
	to, err := net.DialTimeout("tcp", p.target, testwait.Patience)
	if err != nil {
		return
	}
	var both sync.WaitGroup
	for _, way := range [][2]net.Conn{{conn, to}, {to, conn}} {
		both.Go(func() {
			_, _ = io.Copy(way[0], way[1]) // ends with the connection
			_ = way[0].Close()
			_ = way[1].Close()
		})
	}
	both.Wait()
}

func (p *nodeProxy) admit(conn net.Conn, from string) bool {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if p.net.closed || p.net.cut[[2]string{from, p.to}] {
		return false
	}
	p.conns[conn] = from
	return true
}

func (p *nodeProxy) forget(conn net.Conn) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	delete(p.conns, conn)
}

// sender names the node that opened a connection, by the owner of its socket.
func (k *proxyNetwork) sender(conn net.Conn) string {
	inode, err := proc.SocketInode(conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port)
	if err != nil {
		return ""
	}
	k.mu.Lock()
	nodes := k.nodes()
	k.mu.Unlock()
	for _, n := range nodes {
		n.w.mu.Lock()
		running := n.proc
		n.w.mu.Unlock()
		if running != nil && proc.OwnsSocket(running.PID(), inode) {
			return n.name
		}
	}
	return ""
}

// TestHarnessProxyFindsItsSender checks that the proxy identifies senders correctly, which the partition
// tests rely on.
func TestHarnessProxyFindsItsSender(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	k := newProxyNetwork(w)
	n := w.newNode("n1", nil, k.addProxy("n1")...).run()
	w.loadCredentials(n)
	conn := must(dial(k.proxies["n1"].l.Addr().String()))(t)
	defer func() { _ = conn.Close() }()
	inode := must(proc.SocketInode(port(conn.LocalAddr()), port(conn.RemoteAddr())))(t)
	assert.False(t, proc.OwnsSocket(n.proc.PID(), inode), "a connection of this test counts as the node's")
	own := must(proc.SocketInode(port(conn.RemoteAddr()), port(conn.LocalAddr())))(t)
	assert.NotEqual(t, own, inode, "both ends of a connection have one socket")
}
