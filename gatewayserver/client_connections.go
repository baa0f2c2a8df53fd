package gatewayserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxIdleClients bounds the memory of idle connections, about 20 KiB each, however many files the process may open.
	maxIdleClients = 10_000
	// minIdleClients is the least room for new connections, which are idle until their first request has arrived.
	minIdleClients = 16
)

// clientConnections keeps idle connections from using up the files and the memory of the reverse proxy. It refuses none, since all
// callers may come from one balancer. When room is short, it closes the oldest of the peers that have the most.
//
// A connection is idle unless one of its requests holds a part of an address's share. The states of net/http would not do: they let
// a stranger stay active for good by not reading a refusal.
type clientConnections struct {
	files     int           // for the connections to clients and backends
	forwarded *atomic.Int64 // running requests, including those with an upgrade, whose connections net/http gives away
	log       *slog.Logger
	idle      atomic.Int64

	mu     sync.Mutex // no request takes it
	open   map[net.Conn]*clientConnection
	warned time.Time
}

type clientConnection struct {
	all     *clientConnections
	conn    net.Conn
	network netip.Addr

	mu        sync.Mutex
	requests  int
	idleSince time.Time
	isGone    bool
}

type clientConnectionKey struct{}

func newClientConnections(files int, forwarded *atomic.Int64, log *slog.Logger) *clientConnections {
	return &clientConnections{files: files, forwarded: forwarded, log: log, open: map[net.Conn]*clientConnection{}}
}

// add is the ConnContext of an http.Server.
func (s *clientConnections) add(ctx context.Context, conn net.Conn) context.Context {
	c := &clientConnection{all: s, conn: conn, idleSince: time.Now()}
	if peer, isTCP := conn.RemoteAddr().(*net.TCPAddr); isTCP {
		c.network = networkOf(peer.AddrPort().Addr().Unmap())
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.makeRoom()
	s.open[conn] = c
	s.idle.Add(1)
	return context.WithValue(ctx, clientConnectionKey{}, c)
}

// noteState is the ConnState of an http.Server.
func (s *clientConnections) noteState(conn net.Conn, state http.ConnState) {
	if state != http.StateClosed && state != http.StateHijacked {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if c := s.open[conn]; c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		s.forget(c)
	}
}

// forget needs the locks of both s and c.
func (s *clientConnections) forget(c *clientConnection) {
	delete(s.open, c.conn)
	c.isGone = true
	if c.requests == 0 {
		s.idle.Add(-1)
	}
}

// makeRoom closes idle connections if there are too many. The caller holds the lock.
func (s *clientConnections) makeRoom() {
	idle := int(s.idle.Load())
	running := max(len(s.open)-idle, int(s.forwarded.Load()))
	// A running request needs two files, and so will the next request on each idle connection.
	room := min(max(s.files/2-running, s.files/16, minIdleClients), maxIdleClients)
	if idle < room {
		return
	}

	if time.Since(s.warned) > time.Minute {
		s.warned = time.Now()
		s.log.Warn("the reverse proxy has too many idle connections, and closes some of the peers that have the most", "limit", room)
	}

	excess := idle - room + room/16 // more than needed, so that few new connections pay for the search
	candidates := s.rankIdle()
	for _, candidate := range candidates[:min(excess, len(candidates))] {
		s.closeIfIdle(candidate.connection)
	}
}

type idleConnection struct {
	connection *clientConnection
	since      time.Time
	newer      int // how many idle connections of its peer are newer
}

// rankIdle returns the idle connections in the order in which to close them.
func (s *clientConnections) rankIdle() []idleConnection {
	var idle []idleConnection
	for _, c := range s.open {
		c.mu.Lock()
		if c.requests == 0 {
			idle = append(idle, idleConnection{connection: c, since: c.idleSince})
		}
		c.mu.Unlock()
	}

	slices.SortFunc(idle, func(a, b idleConnection) int { return b.since.Compare(a.since) })
	counts := map[netip.Addr]int{}
	for i := range idle {
		network := idle[i].connection.network
		idle[i].newer = counts[network]
		counts[network]++
	}

	slices.SortFunc(idle, func(a, b idleConnection) int { return cmp.Or(b.newer-a.newer, a.since.Compare(b.since)) })
	return idle
}

func (s *clientConnections) closeIfIdle(c *clientConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.requests > 0 {
		return
	}
	s.forget(c)

	conn := c.conn
	if secured, ok := conn.(*tls.Conn); ok { // its own Close waits for a peer that does not read
		conn = secured.NetConn()
	}
	_ = conn.Close() // fails only on a closed connection
}

// useConnection keeps the connection of a request open until release is called. It returns nil for a request without one.
func useConnection(r *http.Request) *clientConnection {
	c, ok := r.Context().Value(clientConnectionKey{}).(*clientConnection)
	if !ok {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.requests++
	if c.requests == 1 && !c.isGone {
		c.all.idle.Add(-1)
	}
	return c
}

func (c *clientConnection) release() {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.requests--
	if c.requests == 0 && !c.isGone {
		c.idleSince = time.Now()
		c.all.idle.Add(1)
	}
}
