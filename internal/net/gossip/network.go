package gossip

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// bindTries is the number of attempts to find a port that is free for both TCP and UDP.
const bindTries = 10

// network wraps memberlist's transport and closes outgoing connections at shutdown. Otherwise Close would
// wait for unresponsive members.
type network struct {
	*memberlist.NetTransport
	dial   func(addr string, timeout time.Duration) (net.Conn, error)
	cancel context.CancelFunc // cancels dials in progress

	mu     sync.Mutex
	conns  map[*trackedConn]struct{}
	closed bool
}

var _ memberlist.NodeAwareTransport = (*network)(nil)

func newNetwork(ip netip.Addr, port int, logger *log.Logger) (*network, error) {
	tries := 1
	if port == 0 {
		tries = bindTries
	}
	var inner *memberlist.NetTransport
	var err error
	for range tries {
		inner, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{ip.String()}, BindPort: port, Logger: logger})
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("listen for gossip: %w", err)
	}

	life, cancel := context.WithCancel(context.Background())
	return &network{
		NetTransport: inner, cancel: cancel, conns: make(map[*trackedConn]struct{}),
		dial: func(addr string, timeout time.Duration) (net.Conn, error) {
			ctx, stop := context.WithTimeout(life, timeout)
			defer stop()
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		},
	}, nil
}

// DialTimeout opens a connection to a gossip member and tracks it, so that Shutdown can close it.
func (n *network) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	c, err := n.dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = c.Close()
		return nil, ErrClosed
	}
	d := &trackedConn{Conn: c, of: n}
	n.conns[d] = struct{}{}
	return d, nil
}

// DialAddressTimeout opens a connection to a gossip member and tracks it, so that Shutdown can close it.
func (n *network) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return n.DialTimeout(a.Addr, timeout)
}

// Shutdown closes the gossip listeners and all outgoing connections. It can be called more than once.
func (n *network) Shutdown() error {
	n.cancel()
	n.mu.Lock()
	n.closed = true
	for d := range n.conns {
		_ = d.Conn.Close()
	}
	clear(n.conns)
	n.mu.Unlock()
	return n.NetTransport.Shutdown()
}

// trackedConn is an outgoing connection that removes itself from network.conns when closed.
type trackedConn struct {
	net.Conn
	of *network
}

func (d *trackedConn) Close() error {
	d.of.mu.Lock()
	delete(d.of.conns, d)
	d.of.mu.Unlock()
	return d.Conn.Close()
}
