// Package transport multiplexes traffic between nodes on one TLS 1.3 port. ALPN selects the protocol:
// "keyraft-raft/1" for raft, "keyraft-snapshot/1" for the files of a snapshot, "h2" for gRPC, and "keyraft-join/1" for nodes without
// a certificate. Other connections are closed. This includes an empty protocol, which Go's TLS allows for http/1.1 clients of an
// h2 server.
//
// Peers pass two checks. The certificate must come from this cluster's CA and name this cluster, and
// Config.Check must accept its identity. The checks run for incoming and outgoing connections, and again in
// RecheckPeers. A removed member therefore loses its open connections.
//
// A handshake may take 10 seconds, and each address may have a limited number of unauthenticated connections.
//
// Mux and RaftTransport are safe for concurrent use.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"

	"github.com/keyraft/keyraft/cluster/ca"
)

// The ALPN names (RFC 7301) of the protocols that share a node's cluster port.
const (
	protoRaft = "keyraft-raft/1"
	protoGRPC = "h2" // grpc-go refuses a TLS peer with any other
	protoJoin = "keyraft-join/1"

	protoSnapshot = "keyraft-snapshot/1"
)

const (
	defaultHandshake = 10 * time.Second
	defaultPerIP     = 64
	maxUnknown       = 1024             // total unauthenticated connections
	joinTimeout      = 30 * time.Second // default deadline of a join connection
	maxBackoff       = time.Second      // between failed accepts, e.g. when out of file descriptors
)

// PeerCheck returns an error if a peer may not connect, for example because it was removed. It runs during
// handshakes, so it must be fast and must not block or call the Mux.
type PeerCheck func(ca.Identity) error

// Config configures the listener and dialer for connections between nodes. Optional fields may be left zero.
type Config struct {
	// BindAddr is the host:port to listen on; port 0 picks a free one.
	BindAddr string
	// AdvertiseAddr is the host:port by which other nodes reach this one. Empty
	// means BindAddr, which then must name one address. Port 0 means the port
	// that was bound.
	AdvertiseAddr string
	// Certificate returns the node's certificate chain (see ca.NodeCertificate). It is called for every
	// handshake, so a renewal needs no restart.
	Certificate func() (*tls.Certificate, error)
	// Authorities returns the cluster's CA pool (see ca.NewPool). It is called for every handshake.
	Authorities func() *x509.CertPool
	ClusterID   string
	Check       PeerCheck
	Logger      *slog.Logger // nil: nothing is logged
	// HandshakeTimeout limits dialing and the handshake; 0 means 10 s.
	HandshakeTimeout time.Duration
	// MaxConnsPerIP limits the handshaking or joining connections per address or IPv6 /64; 0 means 64.
	MaxConnsPerIP int
	// Dial opens the underlying connection; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Listen binds the port; nil means TCP.
	Listen func(addr string) (net.Listener, error)
	// Lookup returns the IP addresses of a host name; nil means the system's resolver, unless Dial is
	// set. Dial then gets the names.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Now returns the time for certificate validation; nil means time.Now.
	Now func() time.Time
	// Curves lists the key exchanges; nil means those of crypto/tls.
	Curves []tls.CurveID
	// VerifyChain verifies a peer's certificate; nil means x509.Certificate.Verify.
	VerifyChain func(*x509.Certificate, x509.VerifyOptions) ([][]*x509.Certificate, error)
}

// Mux listens on the cluster port and dials other nodes' ports.
type Mux struct {
	cfg       Config
	listener  net.Listener
	advertise address
	names     *names
	warn      *rate.Limiter // stops unauthenticated callers from flooding the log

	raft, grpc, join, snapshots *queue

	wg   sync.WaitGroup // accept loop and handshakes
	done chan struct{}

	mu      sync.Mutex // guards the fields below; never held during I/O or callbacks
	conns   map[*conn]struct{}
	unknown map[netip.Addr]int
	total   int // sum of unknown
	closed  bool
}

// Listen binds the cluster port and serves it until Close.
func Listen(cfg Config) (*Mux, error) {
	if err := cfg.applyDefaults(); err != nil {
		return nil, err
	}
	listener, err := cfg.Listen(cfg.BindAddr)
	if err != nil {
		return nil, fmt.Errorf("listen on the cluster port: %w", err)
	}
	m, err := serve(cfg, listener)
	if err != nil {
		_ = listener.Close()
		return nil, err
	}
	return m, nil
}

// keepAlive returns TCP keepalive settings that detect a dead peer within 30 s.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
}

func (c *Config) applyDefaults() error {
	switch {
	case c.Certificate == nil:
		return errors.New("transport: Certificate is missing")
	case c.Authorities == nil:
		return errors.New("transport: Authorities is missing")
	case c.Check == nil:
		return errors.New("transport: Check is missing; without it every certificate of the cluster would be accepted, removed nodes' too")
	}
	if err := ca.ValidID(c.ClusterID); err != nil {
		return fmt.Errorf("transport: cluster id: %w", err)
	}

	cert, err := c.Certificate()
	if err != nil {
		return fmt.Errorf("transport: the node's certificate: %w", err)
	}
	if len(cert.Certificate) < 2 {
		return errors.New("transport: the node's certificate comes without its authority's; a joining node could not verify it")
	}

	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.HandshakeTimeout <= 0 {
		c.HandshakeTimeout = defaultHandshake
	}
	if c.MaxConnsPerIP <= 0 {
		c.MaxConnsPerIP = defaultPerIP
	}

	if c.Dial == nil && c.Lookup == nil {
		c.Lookup = net.DefaultResolver.LookupHost
	}
	if c.Dial == nil {
		dialer := &net.Dialer{KeepAliveConfig: keepAlive()}
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }
	}
	if c.Listen == nil {
		lc := net.ListenConfig{KeepAliveConfig: keepAlive()}
		c.Listen = func(addr string) (net.Listener, error) { return lc.Listen(context.Background(), "tcp", addr) }
	}

	if c.VerifyChain == nil {
		c.VerifyChain = (*x509.Certificate).Verify
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	return nil
}

// serve runs the accept loop on a listener that is already bound.
func serve(cfg Config, listener net.Listener) (*Mux, error) {
	advertise, err := advertisedAddr(cfg.AdvertiseAddr, listener.Addr().String())
	if err != nil {
		return nil, err
	}
	m := &Mux{
		cfg: cfg, listener: listener, advertise: advertise, names: newNames(cfg.Lookup),
		warn: rate.NewLimiter(5, 20),
		raft: newQueue(advertise), grpc: newQueue(advertise), join: newQueue(advertise), snapshots: newQueue(advertise),
		done:  make(chan struct{}),
		conns: make(map[*conn]struct{}), unknown: make(map[netip.Addr]int),
	}
	m.wg.Add(1)
	go m.accept()
	return m, nil
}

// advertisedAddr derives the address to announce to other nodes from the configured and the bound address.
func advertisedAddr(want, bound string) (address, error) {
	boundHost, boundPort, err := net.SplitHostPort(bound)
	if err != nil {
		return "", fmt.Errorf("the bound address %q: %w", bound, err)
	}
	if want == "" {
		if ip, err := netip.ParseAddr(boundHost); err == nil && ip.IsUnspecified() {
			return "", fmt.Errorf("the cluster port is bound to %s, which other nodes can't dial; set the advertised address", bound)
		}
		return address(bound), nil
	}

	host, port, err := net.SplitHostPort(want)
	if err != nil || host == "" {
		return "", fmt.Errorf("the advertised address %q is not host:port", want)
	}
	if port == "0" {
		port = boundPort
	}
	return address(net.JoinHostPort(host, port)), nil
}

// Addr returns the address that this node advertises to other nodes.
func (m *Mux) Addr() net.Addr { return m.advertise }

// RaftLayer returns the listener and dialer for Raft traffic on the cluster port. Pass it to NewRaft.
func (m *Mux) RaftLayer() raft.StreamLayer { return raftLayer{m.raft, m} }

// JoinListener returns the listener for nodes that have no certificate yet. Its connections are encrypted,
// but the client is not authenticated. They have a default deadline of 30 s and count against MaxConnsPerIP
// until closed.
func (m *Mux) JoinListener() net.Listener { return m.join }

// RecheckPeers closes the connections of peers that no longer pass certificate verification or Config.Check.
// Call it periodically and after every membership change.
func (m *Mux) RecheckPeers() {
	type use struct {
		certificate string
		usage       x509.ExtKeyUsage
	}
	accepted := map[use]bool{} // a peer has many connections, and each check verifies a signature
	for _, c := range m.peerConns() {
		state := c.ConnectionState()
		key := use{string(state.PeerCertificates[0].Raw), c.usage}
		if accepted[key] {
			continue
		}
		err := m.verify(state, c.usage, "")
		accepted[key] = err == nil
		if err != nil {
			m.cfg.Logger.Warn("closing the connection of a peer that is no longer accepted",
				"peer", c.peer.NodeID, "addr", c.RemoteAddr().String(), "reason", err)
			c.forceClose()
		}
	}
}

// Close stops listening, closes every connection, accepted and dialled, and
// waits until the handshakes have ended. Safe to call again.
func (m *Mux) Close() error {
	m.mu.Lock()
	first := !m.closed
	m.closed = true
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()
	var err error
	if first {
		close(m.done)
		m.names.stop()
		err = m.listener.Close()
		for _, q := range []*queue{m.raft, m.grpc, m.join, m.snapshots} {
			_ = q.Close()
		}
	}
	for _, c := range conns {
		c.forceClose()
	}
	m.wg.Wait()
	return err
}

// accept runs the accept loop. After an error, such as too many open files, it retries with exponential
// backoff of up to one second.
func (m *Mux) accept() {
	defer m.wg.Done()
	var pause time.Duration
	for {
		raw, err := m.listener.Accept()
		if err == nil {
			pause = 0
			m.startHandshake(raw)
			continue
		}

		select {
		case <-m.done:
			return
		default:
		}

		pause = min(max(2*pause, 5*time.Millisecond), maxBackoff)
		m.logWarning("accepting on the cluster port failed", "err", err, "again_in", pause)
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-m.done:
			timer.Stop()
			return
		}
	}
}

// startHandshake starts the TLS handshake of an accepted connection, unless a connection limit is reached.
func (m *Mux) startHandshake(raw net.Conn) {
	c := &conn{Conn: tls.Server(raw, m.serverConfig()), mux: m, usage: x509.ExtKeyUsageClientAuth, slot: addressOf(raw)}
	if err := m.registerConn(c); err != nil {
		_ = raw.Close()
		m.logWarning("refused a connection on the cluster port", "addr", raw.RemoteAddr().String(), "reason", err)
		return
	}
	m.wg.Add(1)
	go m.handleConn(c)
}

// handleConn completes the TLS handshake and passes the connection to the listener for its protocol.
func (m *Mux) handleConn(c *conn) {
	defer m.wg.Done()
	ctx, cancel := context.WithTimeout(context.Background(), m.cfg.HandshakeTimeout)
	defer cancel()

	refuse := func(reason error) {
		c.forceClose()
		m.logWarning("refused a connection on the cluster port", "addr", c.RemoteAddr().String(), "reason", reason)
	}
	if err := c.HandshakeContext(ctx); err != nil {
		refuse(err)
		return
	}
	to, err := m.routeConn(c)
	if err != nil {
		refuse(err)
		return
	}

	if !to.deliverConn(ctx, c) {
		c.forceClose()
		m.logWarning("no listener accepted a connection on the cluster port in time; is this node still starting?", "addr", c.RemoteAddr().String())
	}
}

func (m *Mux) routeConn(c *conn) (*queue, error) {
	switch proto := c.ConnectionState().NegotiatedProtocol; proto {
	case protoRaft:
		return m.raft, m.authorizeConn(c)
	case protoGRPC:
		return m.grpc, m.authorizeConn(c)
	case protoSnapshot:
		return m.snapshots, m.authorizeConn(c)
	case protoJoin:
		return m.join, c.SetDeadline(time.Now().Add(joinTimeout))
	default:
		return nil, fmt.Errorf("negotiated protocol %q is not supported on this port", proto)
	}
}

func (m *Mux) logWarning(msg string, args ...any) {
	if m.warn.Allow() {
		m.cfg.Logger.Warn(msg, args...)
	}
}
