package loadgen

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

const (
	dialTimeout = 10 * time.Second
	// maxResponseBytes limits the size of a response.
	maxResponseBytes = 1 << 20
	// idleBefore is the idle time after which a broken connection is retried instead of counted, because
	// servers close idle connections.
	idleBefore = time.Second
)

// server is the address of one server under load.
type server struct {
	addr string // host:port
	host string // for the Host header
	path string // base path of all endpoints
	tls  *tls.Config
}

func parseServer(text string, conf *tls.Config) (server, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return server{}, fmt.Errorf("bench: %q is not a URL with http or https", text)
	}
	s := server{addr: u.Host, host: u.Host, path: u.EscapedPath()}
	port := "80"
	if u.Scheme == "https" {
		port = "443"
		if conf == nil {
			conf = new(tls.Config)
		}
		s.tls = conf.Clone()
		s.tls.NextProtos = []string{"http/1.1"}
		s.tls.ServerName = cmp.Or(s.tls.ServerName, u.Hostname())
	}
	if u.Port() == "" {
		s.addr = net.JoinHostPort(u.Hostname(), port)
	}
	return s, nil
}

// endpoint holds the precomputed HTTP request header of one path, for each server under test. A POST header
// ends with "Content-Length: ", so that the sender can append the length and the body.
type endpoint [][]byte

func newEndpoint(servers []server, path, authorization string) endpoint {
	e := make(endpoint, len(servers))
	for i, s := range servers {
		head := "POST " + s.path + path + " HTTP/1.1\r\nHost: " + s.host + "\r\nAccept: application/json\r\n"
		if authorization != "" {
			head += "Authorization: " + authorization + "\r\n"
		}
		e[i] = []byte(head + "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: ")
	}
	return e
}

// newPage precomputes, for each server, a GET request for path with the given cookies.
func newPage(servers []server, path, cookies string) endpoint {
	e := make(endpoint, len(servers))
	for i, s := range servers {
		e[i] = []byte("GET " + s.path + path + " HTTP/1.1\r\nHost: " + s.host + "\r\nAccept: text/html\r\nCookie: " + cookies + "\r\n\r\n")
	}
	return e
}

// conn is a minimal keep-alive HTTP connection, usually with one write and one read per request. If its
// server fails, it moves to the next one.
type conn struct {
	servers []server
	timeout time.Duration // of one request
	at      int           // the server in use

	in      *bufio.Reader
	readErr error // last network error, which the parser's errors would hide
	out     []byte
	resp    fasthttp.Response
	last    time.Time // end of the last request

	mu     sync.Mutex // guards what Close touches
	net    net.Conn   // nil: there is none
	closed bool
}

func newConn(servers []server, first int, timeout time.Duration) *conn {
	return &conn{servers: servers, at: first % len(servers), timeout: timeout, in: bufio.NewReaderSize(nil, 16<<10)}
}

// Close closes the connection permanently. A request in flight fails.
func (c *conn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.net != nil {
		_ = c.net.Close() // the next use reports the error
	}
}

// dial connects to the currently selected server in c.servers, with TLS if that server uses it.
func (c *conn) dial(ctx context.Context) error {
	s := c.servers[c.at]
	ctx, cancel := context.WithTimeout(ctx, min(dialTimeout, c.timeout))
	defer cancel()
	nc, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err != nil {
		return err
	}
	if s.tls != nil {
		secure := tls.Client(nc, s.tls)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = nc.Close() // the error is the handshake's
			return err
		}
		nc = secure
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		_ = nc.Close()
		return net.ErrClosed
	}
	c.net = nc
	c.readErr = nil
	c.in.Reset(reader{c})
	return nil
}

// reader reads from the connection and records any read error.
type reader struct{ *conn }

func (r reader) Read(b []byte) (n int, err error) {
	n, err = r.net.Read(b)
	if err != nil {
		r.readErr = err
	}
	return n, err
}

// dropConn closes the network connection, so the next request reconnects.
func (c *conn) dropConn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.net != nil {
		_ = c.net.Close()
	}
	c.net = nil
}

// next switches to the next server.
func (c *conn) next() {
	c.dropConn()
	c.at = (c.at + 1) % len(c.servers)
}

// response is the result of one request.
type response struct {
	status  int
	body    []byte
	failure string // the error kind if no response arrived
}

// roundTrip posts form, or sends a GET if form is nil. The response is valid until the next call.
func (c *conn) roundTrip(e endpoint, form []byte) response {
	idle := c.net != nil && time.Since(c.last) >= idleBefore
	resp := c.sendOnce(e, form)
	if idle && resp.failure == KindBroken {
		resp = c.sendOnce(e, form)
	}
	if resp.failure != "" {
		c.next()
	}
	c.last = time.Now()
	return resp
}

func (c *conn) sendOnce(e endpoint, form []byte) response {
	if c.net == nil {
		if err := c.dial(context.Background()); err != nil {
			return response{failure: KindConnect}
		}
	}

	c.out = append(c.out[:0], e[c.at]...)
	if form != nil {
		c.out = strconv.AppendInt(c.out, int64(len(form)), 10)
		c.out = append(append(c.out, "\r\n\r\n"...), form...)
	}
	if err := c.net.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		c.dropConn()
		return response{failure: kindOf(err)}
	}
	if _, err := c.net.Write(c.out); err != nil {
		c.dropConn()
		return response{failure: kindOf(err)}
	}

	c.resp.Reset()
	if err := c.resp.ReadLimitBody(c.in, maxResponseBytes); err != nil {
		kind := KindBad
		if c.readErr != nil {
			kind = kindOf(c.readErr)
		}
		c.dropConn()
		return response{failure: kind}
	}
	if c.resp.ConnectionClose() {
		c.dropConn()
	}
	return response{status: c.resp.StatusCode(), body: c.resp.Body()}
}

// kindOf classifies a connection error as KindTimeout or KindBroken.
func kindOf(err error) string {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return KindTimeout
	}
	return KindBroken
}
