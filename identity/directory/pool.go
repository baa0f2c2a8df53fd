package directory

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"
)

const (
	// probeAfterIdle is the idle time after which a connection is probed before reuse. Network devices
	// silently drop idle connections.
	probeAfterIdle = 30 * time.Second
	// probeTime is the timeout for probing an idle connection.
	probeTime = time.Second
	// minBackoff and maxBackoff limit how long a failed server is skipped.
	minBackoff = 500 * time.Millisecond
	maxBackoff = 10 * time.Second
	// responseLimit is the maximum number of bytes read in response to one request.
	responseLimit = 8 << 20
)

// server is one LDAP server with its idle connections and failure state.
type server struct {
	url, address, name string
	tls, startTLS      bool

	mu       sync.Mutex
	idle     [2][]*conn // indexed by connUse
	closed   bool
	failures int
	until    time.Time // skipped until this time
}

// connUse selects an LDAP connection pool: for searches or for password checks. The pools are separate
// because a password check binds the connection as the user instead of the service account.
type connUse int

const (
	search connUse = iota
	userBind
)

// conn is a pooled LDAP connection.
type conn struct {
	*ldap.Conn
	limit *limitedConn
	used  time.Time
}

// resetLimits sets the response size limit and timeout for the next request.
func (c *conn) resetLimits(deadline time.Time) {
	c.limit.left.Store(responseLimit)
	c.SetTimeout(max(time.Until(deadline), time.Millisecond))
}

// limitedConn limits the bytes read from a server. This guards against huge packets, endless results and deep
// nesting.
type limitedConn struct {
	net.Conn
	left atomic.Int64
}

var errTooMuch = errors.New("the server's response is too large")

func (l *limitedConn) Read(p []byte) (int, error) {
	if l.left.Load() <= 0 {
		return 0, errTooMuch
	}
	n, err := l.Conn.Read(p)
	l.left.Add(-int64(n))
	return n, err
}

// call is an LDAP operation that has exclusive use of a connection while it runs.
type call func(c *conn, deadline time.Time) error

// do runs the LDAP operation on the first server that responds, and returns its error unchanged. u
// selects the connection pool: for searches or for password checks. do returns ErrUnavailable if no server
// responds.
func (d *Directory) do(ctx context.Context, u connUse, operation call) error {
	done, err := d.acquireSlot(ctx)
	if err != nil {
		return err
	}
	defer done()

	last := errors.New("all servers failed a moment ago")
	for _, s := range d.servers {
		if !s.allowCall(d.cfg.Now()) {
			continue
		}

		err := d.callServer(ctx, s, u, operation)
		// A user who can edit her entry must not be able to make a sound server look down.
		if errors.Is(err, errTooMuch) && !isServerFailure(d.callServer(ctx, s, u, readRoot)) {
			err = fmt.Errorf("%w: %w", ErrUnusable, err)
		}
		if !isServerFailure(err) {
			s.recordSuccess()
			return err
		}

		s.recordFailure(d.cfg.Now())
		last = fmt.Errorf("%s: %w", s.url, err)
		if ctx.Err() != nil {
			break
		}
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, last)
}

// acquireSlot waits for a free concurrency slot and returns a function that releases it.
func (d *Directory) acquireSlot(ctx context.Context) (done func(), err error) {
	done = func() { <-d.slots }
	select {
	case d.slots <- struct{}{}:
		return done, nil
	default:
	}
	select {
	case d.waiting <- struct{}{}:
		defer func() { <-d.waiting }()
	default:
		return nil, ErrBusy
	}
	timer := time.NewTimer(d.cfg.Timeout)
	defer timer.Stop()
	select {
	case d.slots <- struct{}{}:
		return done, nil
	case <-timer.C:
		return nil, ErrBusy
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
}

// callServer runs an operation on an idle connection to s, or on a new connection if none is usable.
func (d *Directory) callServer(ctx context.Context, s *server, u connUse, operation call) error {
	deadline := time.Now().Add(d.cfg.Timeout)
	if end, ok := ctx.Deadline(); ok && end.Before(deadline) {
		deadline = end
	}
	for c := s.getIdle(u); c != nil; c = s.getIdle(u) {
		if d.cfg.Now().Sub(c.used) > probeAfterIdle && isServerFailure(readRoot(c, deadline)) {
			_ = c.Close()
			continue
		}
		asked := time.Now()
		err := d.callOnConn(s, u, c, deadline, operation)
		// A quick failure means that the idle connection was closed, not that the server is down.
		if !isServerFailure(err) || errors.Is(err, errTooMuch) || time.Since(asked) > probeTime {
			return err
		}
	}
	c, err := d.openConn(ctx, s, u, deadline)
	if err != nil {
		return err
	}
	return d.callOnConn(s, u, c, deadline, operation)
}

// callOnConn runs the LDAP operation on connection c. Unless the connection or server failed, it then
// returns c to the pool of server s that u selects.
func (d *Directory) callOnConn(s *server, u connUse, c *conn, deadline time.Time, operation call) error {
	err := operation(c, deadline)
	if c.limit.left.Load() <= 0 {
		err = errTooMuch // the library does not wrap it
	}
	if isServerFailure(err) {
		_ = c.Close()
		return err
	}
	c.used = d.cfg.Now()
	s.putIdle(u, c)
	return err
}

// readRoot probes a connection by reading the root entry without attributes (RFC 4511 §4.5.1.8).
func readRoot(c *conn, deadline time.Time) error {
	if probe := time.Now().Add(probeTime); probe.Before(deadline) {
		deadline = probe
	}
	c.resetLimits(deadline)
	_, err := c.Search(&ldap.SearchRequest{Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{"1.1"}})
	return err
}

// openConn connects to the LDAP server s, with TLS if configured. A connection for searches also logs in with
// the configured service account.
func (d *Directory) openConn(ctx context.Context, s *server, u connUse, deadline time.Time) (*conn, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	plain, err := d.cfg.Dial(ctx, s.address)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}

	bound := &limitedConn{Conn: plain}
	bound.left.Store(responseLimit)
	var transport net.Conn = bound
	if s.tls {
		client := tls.Client(bound, d.tlsConfig(s))
		if err := client.HandshakeContext(ctx); err != nil {
			_ = plain.Close()
			return nil, fmt.Errorf("TLS: %w", err)
		}
		transport = client
	}

	c := &conn{Conn: ldap.NewConn(transport, s.tls), limit: bound}
	c.Start()
	c.resetLimits(deadline)
	if s.startTLS {
		// The library's handshake honors only the connection's deadline.
		err := errors.Join(plain.SetDeadline(deadline), c.StartTLS(d.tlsConfig(s)), plain.SetDeadline(time.Time{}))
		if err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("StartTLS: %w", err)
		}
	}

	if u == search && d.cfg.BindDN != "" {
		c.resetLimits(deadline)
		if err := d.bind(c, d.cfg.BindDN, d.cfg.BindPassword); err != nil {
			_ = c.Close()
			return nil, &bindError{err}
		}
	}
	return c, nil
}

// bindError means that the LDAP bind as the service account failed, so the operation never ran.
type bindError struct{ error }

func (e *bindError) Unwrap() error { return e.error }

func (d *Directory) tlsConfig(s *server) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, ServerName: s.name, RootCAs: d.cfg.Authorities}
}

// isServerFailure reports whether err is a connection or server failure rather than a normal LDAP result.
func isServerFailure(err error) bool {
	var bindErr *bindError
	var ldapErr *ldap.Error
	switch {
	case errors.As(err, &bindErr):
		return true
	case err == nil, errors.Is(err, ErrUnknownUser), errors.Is(err, ErrRefused), errors.Is(err, ErrMustChange),
		errors.Is(err, ldap.ErrSizeLimitExceeded):
		return false
	case !errors.As(err, &ldapErr):
		return true
	}
	switch ldapErr.ResultCode {
	case ldap.LDAPResultBusy, ldap.LDAPResultUnavailable, ldap.LDAPResultProtocolError:
		return true
	}
	return ldapErr.ResultCode >= ldap.ErrorNetwork // client-side codes of the library
}

// allowCall reports whether the server may be used now. After a failure the server is skipped for a while;
// then one caller probes it (half-open circuit breaker).
func (s *server) allowCall(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failures == 0 {
		return true
	}
	if now.Before(s.until) {
		return false
	}
	s.until = now.Add(maxBackoff)
	return true
}

func (s *server) recordSuccess() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = 0
}

func (s *server) recordFailure(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until = now.Add(min(minBackoff<<min(s.failures, 10), maxBackoff))
	s.failures++
}

func (s *server) getIdle(u connUse) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.idle[u])
	if n == 0 {
		return nil
	}
	c := s.idle[u][n-1]
	s.idle[u] = s.idle[u][:n-1]
	return c
}

func (s *server) putIdle(u connUse, c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = c.Close()
		return
	}
	s.idle[u] = append(s.idle[u], c)
}

func (s *server) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for u := range s.idle {
		for _, c := range s.idle[u] {
			_ = c.Close()
		}
		s.idle[u] = nil
	}
}
