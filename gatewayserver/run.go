package gatewayserver

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/gossip"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/internal/tracing/export"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
)

// minSyncStop is the least time that a stopping gateway gets to write its cache file.
const minSyncStop = 10 * time.Second

// listener is one address on which Keyraft's gateway serves token checks for reverse proxies.
type listener struct {
	key   string // the setting, and the member of the ready line
	addr  string // empty: the listener is off
	tls   *tls.Config
	serve func(net.Listener) error
}

// Run runs the gateway until ctx ends. It then drains the requests and deregisters from the
// cluster.
func Run(ctx context.Context, cfg config.Gateway, p process.Process) error {
	p.SetDefaults()
	level := process.NewLogLevel(cfg.LogLevel)
	log, flushLog := newQueuedLogger(cfg.LogFormat, level, p.Stderr)
	defer flushLog()
	defer p.Reload.Watch(level, log)()
	for _, warning := range config.UnknownEnv(p.Environ) {
		log.Warn(warning)
	}

	service := export.Service{Name: "keyraft-gateway", Version: p.Version, Instance: cfg.Name, Region: cfg.Region}
	tracer, stopTracing := export.Start(service, log)
	defer stopTracing()

	g, err := newValidator(cfg, log, tracer)
	if err != nil {
		return err
	}

	var serverConfig *tls.Config
	if cfg.TLS.CertFile != "" || cfg.TLS.KeyFile != "" {
		if serverConfig, _, err = process.LoadListenerTLS(cfg.TLS.CertFile, cfg.TLS.KeyFile, log); err != nil {
			return err
		}
	}
	var proxy *ProxyConfig
	if cfg.ProxyListen != "" {
		if proxy, err = newProxyConfig(cfg, g, log); err != nil {
			return err
		}
	}

	var accessLog *AccessLog
	if cfg.AccessLog != "" && cfg.AccessLog != "off" {
		if accessLog, err = OpenAccessLog(cfg.AccessLog, p.Stdout, p.Stderr, log); err != nil {
			return config.NewError("access_log", err.Error(), "name a file in a folder that the gateway may write to, or stdout, stderr or off")
		}
		defer accessLog.Close()
	}

	srv, err := New(Config{
		Check: g.Check, Status: g.Status, ReportRefusal: g.ReportRefusal, Logger: log,
		ClientCertHeader: cfg.ClientCertHeader, TenantHeader: cfg.TenantHeader, ErrorProfile: cfg.ErrorProfile,
		APIKeyHeaders: g.APIKeyHeaders, ClientAddressHeader: cfg.ClientAddressHeader, TrustedHops: cfg.TrustedHops,
		CheckPreflights: cfg.Preflights == "check", ExtAuthzPrefix: cfg.ExtAuthzPrefix, GRPCTLS: serverConfig,
		TokenSource: g.TokenSource, APIHeaders: g.APIHeaders, BackendKeys: g.BackendKeys, WSO2BackendKeys: g.WSO2BackendKeys,
		RequireAPI: len(cfg.Audience) == 0 && !cfg.AllowUnnamedAPI,
		Metadata:   g.BuildMetadata, Proxy: proxy, Tracer: tracer,
		FindAPI: g.FindAPI, IsPortalOrigin: g.IsPortalOrigin, AccessLog: accessLog, IdleTimeout: cfg.IdleTimeout,
		Collectors: []prometheus.Collector{
			process.NewBuildInfo(p.Version), process.CertificateMetrics{"api": process.ListenerExpires(serverConfig)},
		},
	})
	if err != nil {
		return err
	}

	listeners := []listener{
		{"listen", cfg.Listen, serverConfig, srv.Serve},
		{"ext_authz_listen", cfg.ExtAuthzListen, serverConfig, srv.ServeExtAuthz},
		{"ext_authz_grpc_listen", cfg.ExtAuthzGRPCListen, nil, srv.ServeGRPC}, // gRPC does its own TLS handshake
		{"proxy_listen", cfg.ProxyListen, offerHTTP2(serverConfig), srv.ServeProxy},
	}
	failed := make(chan error, len(listeners)+1)

	// The sync outlives ctx, because the requests that are being drained need current revocations.
	run, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	if p.OnStart != nil {
		go p.OnStart(run)
	}
	if proxy != nil {
		go warnOfUnservedAPIs(run, g, srv.proxy.router, log)
	}

	synced := make(chan error, 1) // receives when the core has saved its cache and ended
	go func() {
		err := g.Run(run)
		if run.Err() == nil { // it could not start
			failed <- err
			err = nil
		}
		synced <- err
	}()

	if err = startListeners(listeners, failed, p, log); err == nil {
		select {
		case <-ctx.Done():
			srv.drainFor(cfg.ShutdownDelay, p.Hurry)
		case err = <-failed:
		}
	}

	drain, cancel := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancel()
	shutdownErr := srv.Shutdown(drain)
	stop()
	select {
	case unsaved := <-synced:
		if unsaved != nil {
			log.Error("the cache file can't be written; it lacks the latest events", "error", unsaved)
		}
	case <-time.After(max(cfg.ShutdownTimeout, minSyncStop)): // a long response may have used up the time of the drain
		shutdownErr = errors.Join(shutdownErr, errors.New("the gateway did not stop in time; its cache file may lack the latest events"))
	}

	if deregisterErr := g.Deregister(context.Background()); deregisterErr != nil {
		log.Warn("the gateway could not deregister; receipts treat it like a gateway that has crashed", "error", deregisterErr)
	}
	if shutdownErr == nil {
		return err
	}
	return errors.Join(err, shutdownErr)
}

// warnOfUnservedAPIs logs each time that a backend turns out to have no API, or an API a backend that is not allowed, until ctx ends.
func warnOfUnservedAPIs(ctx context.Context, g *core.Gateway, router *core.Router, log *slog.Logger) {
	warnOfNew := func(names, reported []string, text string) {
		for _, name := range slices.Compact(slices.Clone(names)) {
			if _, isReported := slices.BinarySearch(reported, name); !isReported {
				log.Warn(text, "api", name)
			}
		}
	}
	var wasUnknown, wasNotAllowed []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(250 * time.Millisecond):
		}
		if !g.IsFresh() {
			continue
		}
		unknown, notAllowed := router.Unserved()
		warnOfNew(unknown, wasUnknown, "a backend names an API that does not exist, and gets no requests; create the API, or correct --backend")
		warnOfNew(notAllowed, wasNotAllowed, "an API names a backend that gets no requests from this gateway; if it should, add it to --allow-backend")
		wasUnknown, wasNotAllowed = unknown, notAllowed
	}
}

func newProxyConfig(cfg config.Gateway, g *core.Gateway, log *slog.Logger) (*ProxyConfig, error) {
	forwardProxy, err := cfg.ForwardProxy()
	if err != nil {
		return nil, err
	}
	proxy := &ProxyConfig{Gateway: g, MaxBody: int64(cfg.ProxyMaxBody), ForwardProxy: forwardProxy.ForRequest}
	proxy.AddressRequests = cfg.ProxyAddressRequests
	proxy.AddressMemory = int64(cfg.ProxyAddressMemory)
	if proxy.AllowedBackends, err = cfg.AllowedBackends(); err != nil {
		return nil, err
	}
	if proxy.Backends, err = cfg.Backends(); err != nil {
		return nil, err
	}
	if proxy.SandboxBackends, err = cfg.SandboxBackends(); err != nil {
		return nil, err
	}
	if proxy.BackendCAs, err = loadBackendCAs(cfg.BackendCACert, log); err != nil {
		return nil, config.NewError("backend_cacert", err.Error(), "give a PEM file with the CAs that verify the backends' certificates")
	}
	production, sandbox := cfg.BackendCredentials()
	if proxy.Credentials, err = loadCredentials("backend_credential_file", production, log); err != nil {
		return nil, err
	}
	proxy.SandboxCredentials, err = loadCredentials("sandbox_backend_credential_file", sandbox, log)
	return proxy, err
}

// loadCredentials reads the files that the setting key names.
func loadCredentials(key string, sources map[string]config.BackendCredential, log *slog.Logger) (map[string]*Credential, error) {
	credentials := map[string]*Credential{}
	for name, source := range sources {
		var err error
		if credentials[name], err = LoadCredential(source.File, source.Header, log); err != nil {
			problem := fmt.Sprintf("the file for %s is unusable: %v", name, err)
			return nil, config.NewError(key, problem, "name a readable file that holds only the backend's key")
		}
	}
	return credentials, nil
}

// startListeners opens all configured addresses, serves them and prints the ready line. Each listener
// sends its result to failed when it ends. If one address cannot be opened, no listener is served.
func startListeners(listeners []listener, failed chan<- error, p process.Process, log *slog.Logger) error {
	listeners = slices.DeleteFunc(slices.Clone(listeners), func(l listener) bool { return l.addr == "" })
	ready := map[string]string{"msg": "ready"}
	var opened []net.Listener
	for _, l := range listeners {
		ln, err := net.Listen("tcp", l.addr)
		if err != nil {
			for _, other := range opened {
				_ = other.Close() // the error above is the one to report
			}
			return config.NewError(l.key, err.Error(), "stop the process that uses the address, or choose another address (port 0 picks a free one)")
		}
		ready[l.key] = ln.Addr().String()
		ln = listen.Retrying(ln, log)
		if l.tls != nil {
			ln = tls.NewListener(ln, l.tls)
		}
		opened = append(opened, ln)
	}

	var err error
	if p.Terminal {
		text := "The gateway is listening. It accepts tokens once it has reached a node; /readyz tells when."
		for _, l := range listeners {
			text += "\n  " + l.key + ": " + ready[l.key]
		}
		_, err = fmt.Fprintln(p.Stdout, text)
	} else {
		err = json.NewEncoder(p.Stdout).Encode(ready)
	}

	for i, l := range listeners { // only now, so that the ready line comes before those of the access log
		go func() { failed <- l.serve(opened[i]) }()
	}
	if err != nil {
		return fmt.Errorf("print the ready line: %w", err)
	}
	return nil
}

// NewValidator creates the part that decides on tokens from the settings of "keyraft gateway". log may be nil.
func NewValidator(cfg config.Gateway, log *slog.Logger) (*core.Gateway, error) {
	return newValidator(cfg, log, nil)
}

func newValidator(cfg config.Gateway, log *slog.Logger, tracer *tracing.Tracer) (*core.Gateway, error) {
	var certs *process.CertFiles
	if cfg.ClientCertFile != "" {
		var err error
		if certs, err = process.LoadCertFiles(cfg.ClientCertFile, cfg.ClientKeyFile, log); err != nil {
			return nil, config.NewError("client_cert_file", err.Error(), "give the PEM files of a client certificate and its private key")
		}
	} else if _, err := textfile.ReadFile(cfg.CredentialFile); err != nil {
		return nil, config.NewError("credential_file", err.Error(), "name the file that contains the credential from 'keyraft gateway register'")
	}

	c := core.Config{
		CredentialFile: cfg.CredentialFile, Instance: cfg.Name, CacheFile: cfg.CacheFile, Tenant: cfg.Tenant,
		ForeignTTL: cfg.ForeignTTL, FailMode: core.FailMode(cfg.FailMode),
		MaxStaleness: cfg.MaxStaleness, CacheBytes: int64(cfg.DecisionCache), ContextRemoved: cfg.ContextRemoved,
		Audience: cfg.Audience, Skew: cfg.ClockSkew, Logger: log, Region: cfg.Region, WrapTransport: tracer.WrapTransport,
	}
	forwardProxy, err := cfg.ForwardProxy()
	if err != nil {
		return nil, err
	}
	c.Proxy = forwardProxy.ForRequest
	c.CredentialsFor = describeCredentials(cfg)
	c.Backends = describeBackends(cfg)
	c.TrustMCPHeaders = cfg.TrustMCPHeaders
	c.APIKeyHeaders = cfg.APIKeyHeader
	if c.BackendKeys, c.BackendCertificates, err = loadBackendKeys(cfg.BackendKeyFile); err != nil {
		return nil, config.NewError("backend_key_file", err.Error(), "name a PEM file with a private key, such as one from 'openssl genpkey -algorithm RSA'")
	}

	for _, n := range cfg.Nodes {
		if !strings.Contains(n, "://") {
			n = "http://" + n
		}
		c.Nodes = append(c.Nodes, strings.TrimSuffix(n, "/"))
	}

	if cfg.ClientCertFile != "" {
		c.TLS = &tls.Config{
			MinVersion:           tls.VersionTLS12,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certs.Get(nil) },
		}
	}
	if cfg.CACert != "" {
		cas, err := process.LoadCAFile(cfg.CACert, nil, log)
		if err != nil {
			return nil, config.NewError("cacert", err.Error(), "give a PEM file with the CAs that verify the nodes' certificates")
		}
		c.RootCAs = cas.GetRecent
	}

	if cfg.GossipAddr != "" {
		key, err := gossipKey(cfg.GossipKeyFile)
		if err != nil {
			return nil, err
		}
		c.Gossip, err = gossip.New(gossip.Config{BindAddr: cfg.GossipAddr, AdvertiseAddr: cfg.GossipAdvertise, Key: key})
		if err != nil {
			return nil, err
		}
	}

	return core.New(c)
}

func gossipKey(file string) ([]byte, error) {
	const fix = "name the file with the gossip_key that came with the credential"
	raw, err := textfile.ReadFile(file)
	if err != nil {
		return nil, config.NewError("gossip_key_file", err.Error(), fix)
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(raw)))
	if err != nil || len(key) != 32 {
		return nil, config.NewError("gossip_key_file", "holds no 32-byte key in base64", fix)
	}
	return key, nil
}
