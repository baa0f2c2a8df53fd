package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/server/process"
)

const (
	maxIdle = 256 // idle connections to each backend
	// A request fails if the backend closes its connection at that moment. gunicorn does so after two idle seconds, Node.js and
	// uvicorn after five.
	backendIdleTimeout = 1500 * time.Millisecond
	// maxConnectionAge is how long a connection takes new requests. A busy one would never notice that its backend's name has moved.
	maxConnectionAge = 30 * time.Second
)

// backendPool holds the connections to all backends. net/http knows no greatest age for them, so the pool replaces its whole
// transport. The connections of the old one finish their requests, and close once they are idle.
type backendPool struct {
	cas          *process.CAFile
	newTransport func() *http.Transport
	current      atomic.Pointer[datedTransport]
}

type datedTransport struct {
	*http.Transport
	created time.Time
	cas     *x509.CertPool
}

func newBackendPool(cfg *ProxyConfig, dial func(ctx context.Context, network, address string) (net.Conn, error)) *backendPool {
	pool := &backendPool{cas: cfg.BackendCAs, newTransport: func() *http.Transport {
		return &http.Transport{
			DialContext: dial, Proxy: cfg.ForwardProxy, DisableCompression: true,
			TLSHandshakeTimeout: readTimeout, ForceAttemptHTTP2: true,
			MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: backendIdleTimeout,
		}
	}}
	pool.replaceTransport(nil, pool.cas.Get())
	return pool
}

func (p *backendPool) replaceTransport(old *datedTransport, cas *x509.CertPool) {
	next := p.newTransport()
	next.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: cas}
	p.current.CompareAndSwap(old, &datedTransport{next, time.Now(), cas}) // another request may have been faster
}

func (p *backendPool) RoundTrip(r *http.Request) (*http.Response, error) {
	if old, cas := p.current.Load(), p.cas.GetRecent(); time.Since(old.created) >= maxConnectionAge || cas != old.cas {
		p.replaceTransport(old, cas)
	}
	return p.current.Load().RoundTrip(r)
}

func (p *backendPool) CloseIdleConnections() { p.current.Load().CloseIdleConnections() }

// loadBackendCAs returns the system's CAs together with those of a PEM file, or nil if no file is named.
func loadBackendCAs(file string, log *slog.Logger) (*process.CAFile, error) {
	if file == "" {
		return nil, nil
	}
	system, _ := x509.SystemCertPool() // nil if the system has none
	return process.LoadCAFile(file, system, log)
}
