package gatewayserver

import (
	"crypto/x509"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/server/process"
)

// maxConnectionAge is how long a connection takes new requests. A busy one would never notice that its backend's name has moved.
const maxConnectionAge = 30 * time.Second

// backendPool holds the connections to all backends. net/http knows no greatest age for them, so the pool replaces its whole
// transport. The connections of the old one finish their requests, and close once they are idle.
type backendPool struct {
	cfg     *ProxyConfig
	dial    dialFunc
	current atomic.Pointer[backendTransport]
}

func newBackendPool(cfg *ProxyConfig, dial dialFunc) *backendPool {
	pool := &backendPool{cfg: cfg, dial: dial}
	pool.replaceTransport(nil, cfg.BackendCAs.Get())
	return pool
}

func (p *backendPool) replaceTransport(old *backendTransport, cas *x509.CertPool) {
	p.current.CompareAndSwap(old, newBackendTransport(p.dial, p.cfg.ForwardProxy, cas)) // another request may have been faster
}

func (p *backendPool) RoundTrip(r *http.Request) (*http.Response, error) {
	if old, cas := p.current.Load(), p.cfg.BackendCAs.GetRecent(); time.Since(old.created) >= maxConnectionAge || cas != old.cas {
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
