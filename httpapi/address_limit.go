package httpapi

import (
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const tooManyConnections = "HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: 39\r\n\r\n" +
	"this address has too many connections\r\n"

// addressLimiter limits the open connections of each address. Unlike fasthttp's own limit, it spares the trusted proxies, each of
// which stands for many callers.
type addressLimiter struct {
	net.Listener
	limit   int
	proxies Proxies
	hasTLS  bool
	log     *slog.Logger
	warning rate.Sometimes

	mu   sync.Mutex
	open map[netip.Addr]int
}

func (s *Server) limitAddresses(ln net.Listener) net.Listener {
	return &addressLimiter{
		Listener: ln, limit: s.limits.PerIP, proxies: s.cfg.Proxies, hasTLS: s.cfg.TLS != nil, log: s.log,
		warning: rate.Sometimes{Interval: time.Minute}, open: map[netip.Addr]int{},
	}
}

// Accept returns the next connection that is within the limit.
func (l *addressLimiter) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		remote, _ := conn.RemoteAddr().(*net.TCPAddr)
		address := remote.AddrPort().Addr().Unmap()
		if !address.IsValid() || l.proxies.containsAddr(address) {
			return conn, nil
		}
		if l.take(address) {
			return &countedConn{conn, sync.OnceFunc(func() { l.release(address) })}, nil
		}

		l.warning.Do(func() {
			l.log.Warn("an address has more connections than limits.conns_per_ip; if it is your load balancer, add it to proxy.trusted", "address", address)
		})
		if !l.hasTLS { // an answer would have to wait for the handshake
			_, _ = io.WriteString(conn, tooManyConnections) // it fits the empty buffer of the socket
		}
		_ = conn.Close() // nobody is left to tell
	}
}

func (l *addressLimiter) take(address netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[address] >= l.limit {
		return false
	}
	l.open[address]++
	return true
}

func (l *addressLimiter) release(address netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[address]--; l.open[address] == 0 {
		delete(l.open, address)
	}
}

// countedConn gives its place back when it is closed.
type countedConn struct {
	net.Conn
	release func()
}

// Close closes the connection.
func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
