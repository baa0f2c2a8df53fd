package outbound

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"
)

// briefLookup limits the lookup of a name that the proxy resolves. In a closed network it may never be answered.
const briefLookup = time.Second

// Proxy is a forward proxy for HTTPS requests. A nil Proxy sends everything directly.
type Proxy struct {
	url     *url.URL
	noProxy string
	choose  func(*url.URL) (*url.URL, error)
}

// ParseProxy reads a proxy's URL and its exceptions, in the forms of HTTPS_PROXY and NO_PROXY. It returns nil for
// "" and "none". The error does not quote the URL, which may hold a password.
func ParseProxy(address string, exceptions []string) (*Proxy, error) {
	if address == "" || address == "none" {
		return nil, nil
	}
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || defaultPort(u.Scheme) == "" {
		return nil, errors.New("is not an http or https URL")
	}
	if strings.Trim(u.Path, "/") != "" || strings.ContainsAny(address, "?#") {
		return nil, errors.New("has a path, a query or a fragment")
	}
	settings := httpproxy.Config{HTTPSProxy: address, NoProxy: strings.Join(exceptions, ",")}
	return &Proxy{url: u, noProxy: settings.NoProxy, choose: settings.ProxyFunc()}, nil
}

func defaultPort(scheme string) string {
	return map[string]string{"http": "80", "https": "443"}[scheme]
}

// ForRequest is an http.Transport.Proxy for servers that the operator has chosen, so it applies no address rules.
// Plain HTTP goes directly, because the proxy could read its tokens.
func (p *Proxy) ForRequest(r *http.Request) (*url.URL, error) {
	if p == nil {
		return nil, nil
	}
	return p.choose(r.URL)
}

// Environ returns the variables that make a child process use the proxy.
func (p *Proxy) Environ() []string {
	if p == nil {
		return nil
	}
	return []string{"HTTPS_PROXY=" + p.url.String(), "NO_PROXY=" + p.noProxy}
}

// serves reports whether host:port is reached through the proxy. A loopback address never is.
func (p *Proxy) serves(address string) bool {
	proxy, _ := p.ForRequest(&http.Request{URL: &url.URL{Scheme: "https", Host: address}}) // only plain HTTP can fail
	return proxy != nil
}

// dialHTTP connects to an allowed host:port, through the proxy if there is one. The proxy is given the checked
// address, because its own lookup of the name could lead into a private network (ADR 35).
func (c *Client) dialHTTP(ctx context.Context, _, target string) (net.Conn, error) {
	if !c.cfg.Proxy.serves(target) {
		return c.Dial(ctx, target)
	}
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	forbidden := func(address netip.Addr) bool { return !c.isAllowed(address) }
	if c.isLeftToProxy(host) {
		lookup, cancel := context.WithTimeout(ctx, briefLookup)
		defer cancel()
		if addresses, _ := c.lookup(lookup, "ip", host); slices.ContainsFunc(addresses, forbidden) {
			return nil, ErrAddress
		}
		return c.openTunnel(ctx, target)
	}

	lookup, cancel := context.WithTimeout(ctx, timeout-time.Second) // so that the request ends with the advice below
	defer cancel()
	addresses, err := c.lookup(lookup, "ip", host)
	if err != nil {
		return nil, unreachable("the name does not resolve here; if only the forward proxy can resolve it, an operator can list it in outbound_proxy_hosts")
	}
	return c.dialFirst(ctx, slices.DeleteFunc(addresses, forbidden), port)
}

// dialFirst connects to the first of the allowed addresses that answers. It returns ErrAddress if there are none.
func (c *Client) dialFirst(ctx context.Context, addresses []netip.Addr, port string) (net.Conn, error) {
	if len(addresses) == 0 {
		return nil, ErrAddress
	}

	// The resolver has sorted them by this machine's routes, but many proxies lack IPv6.
	slices.SortStableFunc(addresses, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() })

	var firstErr error
	for i, address := range addresses {
		target, dial, limit := net.JoinHostPort(address.Unmap().String(), port), c.Dial, timeout
		if c.cfg.Proxy.serves(target) {
			dial = c.openTunnel
		}
		if i < len(addresses)-1 {
			limit /= 2
		}

		attempt, cancel := context.WithTimeout(ctx, limit)
		conn, err := dial(attempt, target)
		cancel()
		if err == nil {
			return conn, nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, firstErr
}

// isLeftToProxy reports whether the operator lets the proxy resolve host. That never holds for what a proxy could
// read as an address, such as 0x7f.1.
func (c *Client) isLeftToProxy(host string) bool {
	name := strings.TrimSuffix(strings.ToLower(host), ".")
	lastLabel := name[strings.LastIndexByte(name, '.')+1:]
	if lastLabel < "a" || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return false
	}
	return slices.ContainsFunc(c.cfg.ProxyHosts, func(pattern string) bool {
		suffix, isWildcard := strings.CutPrefix(strings.ToLower(pattern), "*")
		return name == suffix || isWildcard && strings.HasSuffix(name, suffix)
	})
}

// openTunnel asks the proxy for a connection to host:port (RFC 9110 §9.3.6).
func (c *Client) openTunnel(ctx context.Context, target string) (net.Conn, error) {
	proxy := c.cfg.Proxy.url
	dial := new(net.Dialer).DialContext
	if proxy.Scheme == "https" {
		dial = (&tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: c.cfg.RootCAs}}).DialContext
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), defaultPort(proxy.Scheme))))
	if err != nil {
		return nil, unreachable("the forward proxy could not be reached; an operator must check outbound_proxy")
	}
	keep := context.AfterFunc(ctx, func() { _ = conn.Close() })
	status, err := sendConnect(conn, target, proxy.User)
	switch {
	case !keep() || err != nil:
		err = unreachable("the forward proxy did not answer; try again later")
	case status == http.StatusProxyAuthRequired:
		err = unreachable("the forward proxy answered 407; an operator must put the right user and password into outbound_proxy")
	case status/100 != 2:
		err = unreachable(fmt.Sprintf("the forward proxy answered %d; if it admits servers by name, an operator must list this one in outbound_proxy_hosts", status))
	default:
		return conn, nil
	}
	_ = conn.Close()
	return nil, err
}

// sendConnect sends a CONNECT request and returns the status of the response. user may be nil.
func sendConnect(conn net.Conn, target string, user *url.Userinfo) (int, error) {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target, Header: http.Header{}}
	req.Header.Set("User-Agent", "keyraft")
	if user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return 0, err
	}
	// The buffer takes nothing from the tunnel, because a TLS server waits for its client.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHeaders)), req) //nolint:bodyclose // the body is the tunnel
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, nil
}

func unreachable(text string) error { return &explained{text, ErrUnreachable} }
