// Package gatewayserver is the program "keyraft gateway", which authorizes requests with the decisions of package core.
// Run starts it from its settings. Its Server has four listeners, which decide alike.
//
// Serve answers nginx, Traefik, Caddy, HAProxy and APISIX:
//
//	GET /validate  204 with the headers for the backend, such as
//	               X-Keyraft-Subject; or 401, 403 or 503 with
//	               X-Keyraft-Reason and WWW-Authenticate; ?api=NAME names the
//	               API; other methods work too, because some proxies keep the
//	               original method
//	GET /status    the gateway's status as JSON
//	GET /livez     200 while the process runs
//	GET /readyz    200 while tokens can be validated, or 503 with the reason
//	GET /metrics   Prometheus metrics
//	GET /.well-known/jwks.json, /jwks, /.well-known/openid-configuration
//	               the keys with which backends verify the gateway's JWTs
//	GET /.well-known/oauth-protected-resource[/PATH]
//	               the metadata of an MCP server (RFC 9728)
//
// ServeProxy is a reverse proxy for clients. It needs no other proxy, and also checks the bodies of MCP requests.
//
// ServeExtAuthz answers the HTTP ext_authz filter of Envoy and Istio. It checks every request, whatever its
// path, and accepts with 200. ServeGRPC answers the same filter by gRPC. The route's context_extensions name
// the API ("api") and the tenant ("tenant").
//
// Tokens with cnf (RFC 8705, RFC 9449) require a DPoP proof for the forwarded method and URL, or the client
// certificate in Config.ClientCertHeader.
//
// Every response sets all identity headers, even if empty, so that the proxy overwrites values sent by the
// client. The server trusts X-Keyraft-Api, X-Forwarded-Method, -Uri, -Proto and -Host, and the tenant and
// certificate headers. The proxy must set them itself, and only the proxy may be able to reach this server.
// The folder docs/integrations has a tested configuration for each proxy.
//
// A Server is safe for concurrent use.
//
// Sources: RFC 6750 §3, RFC 9110, envoy.service.auth.v3.
package gatewayserver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/valyala/fasthttp"
	"google.golang.org/grpc"

	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/tracing"
)

// Limits per request and connection.
const (
	validateLimit      = 5 * time.Second // an opaque token may need a node
	readTimeout        = 10 * time.Second
	defaultIdleTimeout = 11 * time.Minute // Google's load balancer keeps its connections for ten
	maxHeader          = 32 << 10
	maxBody            = 64 << 10 // a proxy that forgets to drop the body
	maxConns           = 16384
)

// Config configures the server for a proxy's forward-auth requests. Check and Status are required.
type Config struct {
	Check      func(context.Context, core.Request) (core.Call, error)
	Status     func() core.Status
	Logger     *slog.Logger
	Collectors []prometheus.Collector // additional metrics for /metrics
	// ClientCertHeader names the header in which the proxy sends the client certificate (RFC 9440, PEM,
	// base64 DER or Envoy's format). The proxy must overwrite any client value. If empty, certificate-bound tokens are
	// rejected.
	ClientCertHeader string
	// TenantHeader optionally names the header in which the proxy sends the API's tenant. The proxy must
	// overwrite any client value, because the tenant selects the trusted issuers.
	TenantHeader string
	// APIKeyHeaders is Gateway.APIKeyHeaders. If it is nil, only Authorization is read.
	APIKeyHeaders func(tenant, api string) []string
	// TokenSource and the next three are the methods of Gateway. Without them, tokens come only from Authorization,
	// and backends get only the headers of the identity.
	TokenSource                  func(tenant, api string) core.TokenSource
	APIHeaders                   func(ctx context.Context, tenant, api string, who *core.Identity) ([]core.Header, error)
	BackendKeys, WSO2BackendKeys func() ([]byte, error)
	// ClientAddressHeader names the header to which the proxy adds the client's address. The default is
	// X-Forwarded-For. TrustedHops is the number of proxies that add to it; the default is 1. The address
	// matters only for API keys that are limited to networks. ServeProxy counts itself as the last proxy.
	ClientAddressHeader string
	TrustedHops         int
	// ErrorProfile selects the body of refusals: ProfileJSON (the default), ProfileWSO2 or ProfileNone.
	ErrorProfile string
	// RequireAPI refuses the requests for which the proxy names no API, since no subscription, scope or audience would apply to them.
	RequireAPI bool
	// CheckPreflights makes CORS preflights need a token, like other requests. By default preflights pass,
	// and refusals carry the CORS headers that let a browser read them.
	CheckPreflights bool
	// ExtAuthzPrefix is Envoy's path_prefix. ServeExtAuthz removes it from paths that begin with it.
	ExtAuthzPrefix string
	// GRPCTLS, if set, makes ServeGRPC use TLS. For the other listeners, pass a TLS listener instead.
	GRPCTLS *tls.Config
	// Metadata is Gateway.BuildMetadata. If it is nil, the server publishes no metadata of MCP servers.
	Metadata func(core.MetadataRequest) core.MetadataResponse
	// ReportRefusal is the method of Gateway. If it is nil, refusals are only logged.
	ReportRefusal func(requestID string, r core.Request, refusal *core.Refusal) (tenant string)
	// FindAPI is the method of Gateway. If it is nil, the metrics and the access log name no API.
	FindAPI func(tenant, name string) *match.API
	// IsPortalOrigin is the method of Gateway. If it is nil, the portal is a page like any other behind another proxy.
	IsPortalOrigin func(tenant, origin string) bool
	// AccessLog, if set, gets a line for each call. The server does not close it.
	AccessLog *AccessLog
	// IdleTimeout is how long an HTTP connection may wait for its next request. The default is 11 minutes.
	IdleTimeout time.Duration
	// Proxy is needed only for ServeProxy.
	Proxy *ProxyConfig
	// Tracer, if set, records a span for each check and each proxied request.
	Tracer *tracing.Tracer
}

// Server handles the requests in which a proxy asks whether a client's request may pass.
type Server struct {
	cfg      Config
	names    [inputCount]string
	http     *fasthttp.Server
	extAuthz *fasthttp.Server
	grpc     *grpc.Server
	proxy    *proxy // nil without Config.Proxy
	metrics  *metrics
	refusals *refusals.Log
	running  context.Context // ends when Shutdown is called
	stop     context.CancelFunc

	isDraining   atomic.Bool
	certWarnings clientcert.Warnings
}

// New creates a server for a proxy's forward-auth requests. Call Serve, ServeExtAuthz or ServeGRPC to start a
// listener, and Shutdown to release the server.
func New(cfg Config) (*Server, error) {
	if cfg.Check == nil || cfg.Status == nil {
		return nil, errors.New("gateway: Config.Check and Config.Status are required")
	}
	if !slices.Contains([]string{"", ProfileJSON, ProfileWSO2, ProfileNone}, cfg.ErrorProfile) {
		return nil, fmt.Errorf("gateway: unknown error profile %q; use json, wso2 or none", cfg.ErrorProfile)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, defaultIdleTimeout)
	m, err := newMetrics(&cfg)
	if err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, names: inputNames(&cfg), metrics: m, refusals: refusals.NewLog(cfg.Logger)}
	s.running, s.stop = context.WithCancel(context.Background())
	if cfg.Proxy != nil {
		if s.proxy, err = newProxy(s, *cfg.Proxy); err != nil {
			return nil, err
		}
	}
	s.http = s.newHTTPServer(viaValidate, s.route)
	s.extAuthz = s.newHTTPServer(viaExtAuthz, s.handleExtAuthz)
	s.grpc = s.newGRPCServer()
	return s, nil
}

// newHTTPServer returns an HTTP server that calls handle, and refuses a request if handle panics.
func (s *Server) newHTTPServer(via string, handle fasthttp.RequestHandler) *fasthttp.Server {
	serve := func(c *fasthttp.RequestCtx) {
		defer func() {
			if p := recover(); p != nil {
				s.logPanic(p)
				c.Response.Reset()
				s.writeRefusal(c, &inputs{proxy: c.RemoteAddr(), outcome: s.beginCheck(via)}, newInternalRefusal())
			}
			if s.isDraining.Load() {
				c.SetConnectionClose()
			}
		}()
		handle(c)
	}
	return &fasthttp.Server{
		Handler:               serve,
		ReadTimeout:           readTimeout,
		WriteTimeout:          readTimeout,
		IdleTimeout:           s.cfg.IdleTimeout,
		ReadBufferSize:        maxHeader,
		MaxRequestBodySize:    maxBody,
		Concurrency:           maxConns,
		NoDefaultServerHeader: true,
		CloseOnShutdown:       true,
		Logger:                redactingLogger{s.cfg.Logger},
		ErrorHandler:          func(c *fasthttp.RequestCtx, err error) { s.handleReadError(c, via, err) },

		DisablePreParseMultipartForm: true, // a proxy may pass on the Content-Type without the body
	}
}

// Serve handles /validate and the status endpoints on ln until Shutdown is called.
func (s *Server) Serve(ln net.Listener) error {
	if err := s.http.Serve(listen.Until(s.running, ln)); err != nil {
		return fmt.Errorf("forward-auth server on %s: %w", ln.Addr(), err)
	}
	return nil
}

// ServeExtAuthz handles the requests of Envoy's HTTP ext_authz filter on ln until Shutdown is called.
func (s *Server) ServeExtAuthz(ln net.Listener) error {
	if err := s.extAuthz.Serve(listen.Until(s.running, ln)); err != nil {
		return fmt.Errorf("ext_authz server on %s: %w", ln.Addr(), err)
	}
	return nil
}

// ServeGRPC handles the requests of Envoy's gRPC ext_authz filter on ln until Shutdown is called.
func (s *Server) ServeGRPC(ln net.Listener) error {
	if err := s.grpc.Serve(ln); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("ext_authz gRPC server on %s: %w", ln.Addr(), err)
	}
	return nil
}

// Shutdown closes all listeners and waits for active requests until ctx ends. The reverse proxy then takes up to
// three more seconds to tell clients and MCP servers about the responses that it cuts.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	defer s.refusals.Flush()
	var validateErr, extAuthzErr, proxyErr error
	var wg sync.WaitGroup
	wg.Go(func() { validateErr = s.http.ShutdownWithContext(ctx) })
	wg.Go(func() { extAuthzErr = s.extAuthz.ShutdownWithContext(ctx) })
	wg.Go(func() { proxyErr = s.proxy.shutdown(ctx) })
	cancelStop := context.AfterFunc(ctx, s.grpc.Stop)
	defer cancelStop()
	s.grpc.GracefulStop()
	wg.Wait()
	return errors.Join(validateErr, extAuthzErr, proxyErr)
}

// redactingLogger replaces fasthttp's log messages with a generic line, because they may quote a request.
type redactingLogger struct{ log *slog.Logger }

func (q redactingLogger) Printf(string, ...any) { q.log.Debug("a connection failed") }

func (s *Server) route(c *fasthttp.RequestCtx) {
	if !bytes.HasPrefix(c.Request.Header.RequestURI(), []byte("/")) { // a proxy may have let its client choose such a target
		setIdentityHeaders(c, &core.Identity{})
		writeText(c, fasthttp.StatusBadRequest, "the request's target must be a path\n")
		return
	}

	path := string(c.URI().PathOriginal()) // as it was sent: nothing here is decoded
	if s.cfg.Metadata != nil && core.IsMetadataPath(path) {
		s.handleMetadata(c)
		return
	}
	if path == "/validate" || strings.HasPrefix(path, countedPath) {
		s.handleValidate(c, path)
		return
	}

	if !c.IsGet() && !c.IsHead() {
		setIdentityHeaders(c, &core.Identity{})
		c.Response.Header.Set("Allow", "GET, HEAD")
		c.SetStatusCode(fasthttp.StatusMethodNotAllowed)
		return
	}
	switch path {
	case "/status":
		s.handleStatus(c)
	case "/livez":
		writeText(c, fasthttp.StatusOK, "ok\n")
	case "/readyz":
		s.handleReady(c)
	case "/metrics":
		s.metrics.serve(c)
	case keysPath:
		s.handleKeys(c, s.cfg.BackendKeys)
	case wso2KeysPath:
		s.handleKeys(c, s.cfg.WSO2BackendKeys)
	case discoveryPath:
		handleDiscovery(c)
	default:
		writeNotFound(c)
	}
}

func writeNotFound(c *fasthttp.RequestCtx) {
	setIdentityHeaders(c, &core.Identity{})
	writeText(c, fasthttp.StatusNotFound, "not found; the paths are /validate, /status, /livez, /readyz, /metrics and "+keysPath+"\n")
}

// handleReadError responds to an HTTP request that could not be read. It sends 408 for a timeout, and denies
// a malformed or oversized request.
func (s *Server) handleReadError(c *fasthttp.RequestCtx, via string, err error) {
	c.SetConnectionClose()
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		// There may have been no request, so this response must not look like a decision.
		writeText(c, fasthttp.StatusRequestTimeout, "no request arrived in time\n")
		return
	}
	in := &inputs{proxy: c.RemoteAddr(), outcome: s.beginCheck(via)}
	s.writeRefusal(c, in, newBadRequest("the request is not well-formed HTTP, or too large"))
}

func (s *Server) handleStatus(c *fasthttp.RequestCtx) {
	body, err := json.Marshal(s.cfg.Status())
	if err != nil {
		writeText(c, fasthttp.StatusInternalServerError, "the status can't be written\n")
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.SetContentType("application/json")
	c.SetBody(append(body, '\n'))
}

// handleReady serves /readyz. A fail-open gateway is ready after its first sync. A fail-closed gateway is
// ready only while its data is fresh.
func (s *Server) handleReady(c *fasthttp.RequestCtx) {
	st := s.cfg.Status()
	switch {
	case s.isDraining.Load():
		writeText(c, fasthttp.StatusServiceUnavailable, "not ready: the gateway is stopping\n")
	case st.OutageTenants > 0 && string(c.QueryArgs().Peek("allow")) == "outage":
		writeText(c, fasthttp.StatusOK, "ready for the tenants in outage mode\n")
	case st.State == core.Starting:
		writeText(c, fasthttp.StatusServiceUnavailable, "not ready: no contact with the cluster yet\n")
	case st.Refusing && st.HeadAgeMS <= st.MaxStalenessMS, st.Refusing && st.FailMode == core.FailOpen:
		writeText(c, fasthttp.StatusServiceUnavailable, "not ready: the gateway has signed off, or its credential is refused\n")
	case st.Refusing:
		writeText(c, fasthttp.StatusServiceUnavailable, fmt.Sprintf("not ready: the head is %d ms old, the limit is %d ms\n", st.HeadAgeMS, st.MaxStalenessMS))
	default:
		writeText(c, fasthttp.StatusOK, "ready\n")
	}
}

func writeText(c *fasthttp.RequestCtx, status int, body string) {
	c.Response.Header.Set("Cache-Control", "no-store")
	c.SetContentType("text/plain; charset=utf-8")
	c.SetStatusCode(status)
	c.SetBodyString(body)
}
