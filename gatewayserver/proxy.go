package gatewayserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/server/process"
)

// ProxyConfig configures the reverse proxy of ServeProxy.
type ProxyConfig struct {
	// Gateway finds the API of each request, and watches the tokens and API keys of open responses.
	Gateway *core.Gateway
	// AllowedBackends describes the backends that an API's record may name. Without it, only Backends are served.
	AllowedBackends []match.BackendPattern
	// Backends maps API names to backends that take the place of those in their records. A path in the URL replaces the API's context.
	Backends map[string]*url.URL
	// Credentials holds the keys of the backends that need one, each under a name of Backends, or else under a URL. That covers
	// the backends at or below it, and the longest counts.
	Credentials map[string]*Credential
	// SandboxBackends and SandboxCredentials take the place of both for sandbox keys.
	SandboxBackends    map[string]*url.URL
	SandboxCredentials map[string]*Credential
	// MaxBody limits the body of a request to an MCP server, in bytes. Default 4 MiB. A model call may have 32 MiB in any case.
	MaxBody int64
	// BackendCAs verifies the certificates of backends. If it is nil, the system's CAs do.
	BackendCAs *process.CAFile
	// AddressRequests limits the running requests of one network address, a quarter of which may be without a credential. Default 4,000.
	AddressRequests int
	// AddressMemory limits the bytes of the bodies that the proxy holds for one network address. Default 256 MiB. It is raised to what
	// the largest body needs.
	AddressMemory int64
	// ForwardProxy, if set, chooses the forward proxy for a request to a backend.
	ForwardProxy func(*http.Request) (*url.URL, error)
}

// proxy checks the requests of clients and passes the accepted ones to a backend.
type proxy struct {
	ProxyConfig
	server            *Server
	router            *core.Router
	keys, sandboxKeys keyRing
	warnedAPIs        sync.Map // the names for which warnOfDeveloper has logged
	warnings          backendWarnings
	removed           []string // headers that no backend gets
	http              *http.Server
	transport         *backendPool
	buffers           copyBuffers
	bodies            *sync.Pool // of *bytes.Buffer, for largeBody
	shares            *addressShares
	endpoints         sseEndpoints
	calls             runningCalls
	abandoned         atomic.Int64    // bytes of the calls that are watched without a client
	open              atomic.Int64    // guarded requests; http.Server forgets those with an upgrade
	serving           context.Context // ends when the time for a drain is over
	cutAll            context.CancelFunc
	accepting         context.Context // ends when no new connection is wanted
	stopAccepting     context.CancelFunc
}

func newProxy(s *Server, cfg ProxyConfig) (*proxy, error) {
	if cfg.Gateway == nil || cfg.Backends[""] != nil {
		return nil, errors.New("gateway: the proxy needs a gateway, and each backend the name of its API")
	}
	cfg.MaxBody = cmp.Or(cfg.MaxBody, 4<<20)
	p := &proxy{ProxyConfig: cfg, server: s, buffers: newCopyBuffers(), bodies: &sync.Pool{New: func() any { return new(bytes.Buffer) }}}
	p.warnings.log = s.cfg.Logger
	p.serving, p.cutAll = context.WithCancel(context.Background())
	p.accepting, p.stopAccepting = context.WithCancel(s.running)
	memory := max(cmp.Or(cfg.AddressMemory, defaultAddressMemory), 2*cfg.MaxBody, 2*minModelBody)
	p.shares = newAddressShares(int64(cmp.Or(cfg.AddressRequests, defaultAddressRequests)), memory)
	p.router = cfg.Gateway.NewRouter(core.Backends{Allowed: cfg.AllowedBackends, Production: cfg.Backends, Sandbox: cfg.SandboxBackends})
	p.keys = newKeyRing(cfg.Credentials, cfg.Backends)
	p.sandboxKeys = newKeyRing(cfg.SandboxCredentials, cfg.SandboxBackends)
	p.removed = slices.Concat(cfg.Gateway.APIKeyHeaders("", ""), routingHeaders, []string{
		s.names[inAuthorization], s.names[inDPoP], s.names[inTenant], s.names[inCertificate],
		match.HeaderAPIKey, match.HeaderXAPIKey, s.addressHeader(), "X-Real-IP",
		"Client-Cert", "Client-Cert-Chain", // RFC 9440 §2.4
		// A backend that stood behind Kong or APISIX takes its caller from these.
		"X-Consumer-ID", "X-Consumer-Custom-ID", "X-Consumer-Username", "X-Consumer-Groups", "X-Anonymous-Consumer",
		"X-Credential-Identifier", "X-Credential-Username", "X-Authenticated-Groups",
	})
	p.transport = newBackendPool(&p.ProxyConfig, p.buffers.dial)
	connections := newClientConnections(listen.FitConnections(math.MaxInt32), &p.open, s.cfg.Logger)
	p.http = &http.Server{
		Handler: traceRequests(s.cfg.Tracer, p), ReadHeaderTimeout: readTimeout, IdleTimeout: s.cfg.IdleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
		HTTP2:    &http.HTTP2Config{WriteByteTimeout: stalledConnection},

		ConnContext: connections.add, ConnState: connections.noteState,
	}
	return p, nil
}

// ServeProxy serves clients on ln as a reverse proxy until Shutdown is called. It needs Config.Proxy.
func (s *Server) ServeProxy(ln net.Listener) error {
	if s.proxy == nil {
		return errors.New("gateway: Config.Proxy is not set")
	}
	if err := s.proxy.http.Serve(s.proxy.closeAfterDrain(ln)); !errors.Is(err, http.ErrServerClosed) && s.proxy.accepting.Err() == nil {
		return fmt.Errorf("reverse proxy on %s: %w", ln.Addr(), err)
	}
	return nil
}

// shutdown waits for open requests until ctx ends, and then cuts them. p may be nil.
func (p *proxy) shutdown(ctx context.Context) error {
	if p == nil {
		return nil
	}
	defer p.transport.CloseIdleConnections()
	p.drain(ctx)
	open := p.open.Load()
	p.cutAll()
	if open > 0 {
		p.server.cfg.Logger.Warn("the gateway cuts responses that are still open; raise shutdown_timeout to let them finish", "count", open)
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), clientGrace+cancelTimeout)
		defer cancel()
		p.drain(grace)
	}
	return p.http.Close()
}

// drain waits until no request is open, or ctx ends.
func (p *proxy) drain(ctx context.Context) {
	_ = p.http.Shutdown(ctx) // the error is that of ctx, or of a listener that is already closed
	for p.open.Load() > 0 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
}
