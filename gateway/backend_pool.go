package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"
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
	newTransport func() *http.Transport
	current      atomic.Pointer[datedTransport]
}

type datedTransport struct {
	*http.Transport
	created time.Time
}

func newBackendPool(cfg *ProxyConfig, dial func(ctx context.Context, network, address string) (net.Conn, error)) *backendPool {
	pool := &backendPool{newTransport: func() *http.Transport {
		return &http.Transport{
			DialContext: dial, Proxy: cfg.ForwardProxy, DisableCompression: true,
			TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: cfg.BackendCAs},
			TLSHandshakeTimeout: readTimeout, ForceAttemptHTTP2: true,
			MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: backendIdleTimeout,
		}
	}}
	pool.current.Store(&datedTransport{pool.newTransport(), time.Now()})
	return pool
}

func (p *backendPool) RoundTrip(r *http.Request) (*http.Response, error) {
	if old := p.current.Load(); time.Since(old.created) >= maxConnectionAge {
		p.current.CompareAndSwap(old, &datedTransport{p.newTransport(), time.Now()}) // another request may have been faster
	}
	return p.current.Load().RoundTrip(r)
}

func (p *backendPool) CloseIdleConnections() { p.current.Load().CloseIdleConnections() }

// loadBackendCAs returns the system's CAs together with those of a PEM file, or nil if no file is named.
func loadBackendCAs(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	pool, err := x509.SystemCertPool()
	if err != nil { // the system has none
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, errors.New("holds no certificate")
	}
	return pool, nil
}
