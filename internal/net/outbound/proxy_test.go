package outbound

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// proxied is a client behind a proxy that leads every tunnel to one server for example.com.
type proxied struct {
	*Client
	targets chan string // of the tunnels
}

// newProxied returns a client for which every name has the given addresses.
func newProxied(t *testing.T, start func(http.Handler) *httptest.Server, password string, addresses ...string) proxied {
	site := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Empty(t, r.Header.Get("Proxy-Authorization"))
		io.WriteString(w, "{}")
	}))
	t.Cleanup(site.Close)

	targets := make(chan string, 16)
	server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic dTpwQHNz" { // u:p@ss
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}

		targets <- r.Host
		far, err := net.Dial("tcp", site.Listener.Addr().String())
		if !assert.NoError(t, err) {
			return
		}

		near, _, _ := http.NewResponseController(w).Hijack()
		defer near.Close()
		io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { io.Copy(far, near); far.Close() }()
		io.Copy(near, far)
	}))
	t.Cleanup(server.Close)

	proxy, err := ParseProxy(strings.Replace(server.URL, "://", "://u:"+password+"@", 1), nil)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(site.Certificate())
	c := New(Config{Proxy: proxy, RootCAs: roots})
	t.Cleanup(c.Close)
	c.lookup = func(context.Context, string, string) (all []netip.Addr, err error) {
		for _, address := range addresses {
			all = append(all, netip.MustParseAddr(address))
		}
		if all == nil {
			err = errors.New("no such host")
		}
		return all, err
	}

	return proxied{c, targets}
}

func errorOf[T any](_ T, err error) error { return err }

func TestEveryCallGivesTheProxyACheckedAddress(t *testing.T) {
	t.Parallel()
	const at = "https://example.com/"
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		c, ctx := newProxied(t, start, "p%40ss", "10.0.0.1", "2606:2800::1", "93.184.216.34"), t.Context()
		for _, err := range []error{
			errorOf(c.Get(ctx, at, 9)), errorOf(c.GetCacheable(ctx, at, "", 9)), c.PostForm(ctx, at, nil),
			errorOf(c.Call(ctx, Request{Method: "GET", URL: at, Limit: 9, Repeatable: true})),
			errorOf(c.GetDocument(ctx, XML, at, 9, Access{RootCAs: c.cfg.RootCAs})),
		} {
			require.NoError(t, err)
			assert.Equal(t, "93.184.216.34:443", <-c.targets)
		}
		assert.ErrorIs(t, errorOf(c.Get(ctx, "https://other.example/", 9)), ErrUnreachable, "a certificate for another name")
	}
}

func TestTheProxyIsNoWayToInternalAddresses(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"10.0.0.1", "127.0.0.1", "169.254.169.254", "::ffff:192.168.0.1", "fd00::1"} {
		c := newProxied(t, httptest.NewServer, "p%40ss", address)
		assert.ErrorIs(t, errorOf(c.Get(t.Context(), "https://example.com/", 9)), ErrAddress, address)
		c.cfg.ProxyHosts = []string{"*"}
		assert.ErrorIs(t, errorOf(c.Get(t.Context(), "https://example.com/", 9)), ErrAddress, address)
		assert.Empty(t, c.targets)
	}
}

func TestTheProxyResolvesOnlyListedNames(t *testing.T) {
	t.Parallel()
	c := newProxied(t, httptest.NewServer, "p%40ss")
	for host, pattern := range map[string]string{
		"example.com": "*.example.com", "badexample.com": "example.com", "2130706433": "*", "0x7f.1": "*", "0xa9fea9fe": "*", "10.0.0.1.": "*",
	} {
		c.cfg.ProxyHosts = []string{pattern}
		assert.ErrorContains(t, errorOf(c.Get(t.Context(), "https://"+host, 9)), "outbound_proxy_hosts", host)
	}
	require.Empty(t, c.targets)
	for _, pattern := range []string{"Example.com", "*.com", "*"} {
		c.cfg.ProxyHosts = []string{pattern}
		require.NoError(t, errorOf(c.Get(t.Context(), "https://example.com/", 9)))
		assert.Equal(t, "example.com:443", <-c.targets)
	}
}

func TestAWrongProxyPasswordIsNamedButNotShown(t *testing.T) {
	t.Parallel()
	_, err := newProxied(t, httptest.NewServer, "hunter2", "93.184.216.34").Get(t.Context(), "https://example.com/", 9)
	require.ErrorIs(t, err, ErrUnreachable)
	assert.ErrorContains(t, err, "407")
	assert.NotContains(t, err.Error(), "hunter2")
}

func TestExceptionsAndLoopbackBypassTheProxy(t *testing.T) {
	t.Parallel()
	proxy, err := ParseProxy("proxy:3128", []string{".corp", "10.0.0.0/8"})
	require.NoError(t, err)
	for target, want := range map[string]bool{"a.corp:443": false, "10.1.1.1:443": false, "127.0.0.1:1": false, "example.com:443": true} {
		assert.Equal(t, want, proxy.serves(target), target)
	}
}

func FuzzParseProxy(f *testing.F) {
	for _, seed := range []string{"none", "proxy:3128", "https://u:p%40@[::1]/", "http://u:a/b@proxy", "socks5://proxy"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if proxy, _ := ParseProxy(text, nil); proxy != nil {
			assert.True(t, proxy.serves("example.com:443"), "an accepted proxy is ignored")
		}
	})
}

func FuzzParseTokenFiles(f *testing.F) {
	for _, seed := range []string{"default /t https://a/k", "default /t https://a/k /ca", "default t http://a", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if files, err := ParseTokenFiles([]string{text}); err == nil {
			assert.Regexp(t, "^https://", files[0].URL)
		}
	})
}
