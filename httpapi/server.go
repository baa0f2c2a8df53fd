package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/limit/admission"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/tenants/outage"
)

// DefaultTarget is the default maximum length of an HTTP request target (path and query), in bytes. URLs that
// the server generates for its own endpoints must not be longer.
const DefaultTarget = 8 << 10

// Limits restricts the server resources that clients can use. A zero field selects its default.
type Limits struct {
	Body           int           // bytes of a request body; 64 KiB
	Headers        int           // bytes of request line and headers, a buffer of each connection; 16 KiB
	Target         int           // bytes of the request target, less than Headers; DefaultTarget
	ReadTimeout    time.Duration // for a whole request, headers and body; 10 s
	WriteTimeout   time.Duration // for a whole response, counted from the handler's return; 20 s
	IdleTimeout    time.Duration // between two requests; 90 s
	RequestTimeout time.Duration // default deadline of Context; 10 s
	Connections    int           // open at once; 65 536
	PerIP          int           // concurrent connections per address, except those of Config.Proxies; 32 768
	PerConnection  int           // requests until a connection is closed; 1 000 000
}

func (l Limits) withDefaults() (Limits, error) {
	for _, n := range []int{l.Body, l.Headers, l.Target, l.Connections, l.PerIP, l.PerConnection} {
		if n < 0 {
			return l, errors.New("httpapi: a limit is negative; leave it 0 for its default")
		}
	}
	for _, d := range []time.Duration{l.ReadTimeout, l.WriteTimeout, l.IdleTimeout, l.RequestTimeout} {
		if d < 0 {
			return l, errors.New("httpapi: a timeout is negative; leave it 0 for its default")
		}
	}
	setDefault(&l.Body, 64<<10)
	setDefault(&l.Headers, 16<<10)
	setDefault(&l.Target, DefaultTarget)
	setDefault(&l.ReadTimeout, 10*time.Second)
	setDefault(&l.WriteTimeout, 20*time.Second)
	setDefault(&l.IdleTimeout, 90*time.Second)
	setDefault(&l.RequestTimeout, 10*time.Second)
	setDefault(&l.Connections, 65_536)
	setDefault(&l.PerIP, 32_768)
	setDefault(&l.PerConnection, 1_000_000)
	return l, nil
}

func setDefault[T int | time.Duration](at *T, value T) {
	if *at == 0 {
		*at = value
	}
}

// Config configures a node's HTTP server. Routes and View are required.
type Config struct {
	Routes []Route
	// View returns a view with the freshness that a route requires. Its errors become 503 with Retry-After,
	// unless they are an *oauth.Error or come from NewProblem.
	View state.ViewFunc
	// Fresh, if set, returns an error when a Local view is no longer fresh enough. It is called after Serve
	// and before the response is sent.
	Fresh func() error
	// LocalView, if set, returns the node's latest state. If a read of its store fails during a request, the response is 503.
	LocalView func() *state.View
	// Outage, if set, is the gate behind View. Without it, no request is served in outage mode.
	Outage *outage.Gate
	// Host, if set, maps the whole Host header to a tenant's own host, or to nil if no tenant owns it. It
	// must not retain the slice.
	Host func(host []byte) *state.TenantHost
	// Issuer, if set, returns the cluster's issuer. The issuer's path is the server's base path (see BasePath).
	Issuer func() string
	// PageBrand, if set, gives error pages the look of the request's tenant. PageStyle is the path of their style sheet, below the
	// base path.
	PageBrand func(c *fasthttp.RequestCtx) *Brand
	PageStyle string
	// PageTexts, if set, gives error pages their words in the user's language.
	PageTexts Catalogues
	// Translate, if set, converts an error from a lower layer (no leader, outcome unknown) to an *oauth.Error
	// or a problem. A nil result keeps the original error.
	Translate func(err error) error
	Limits    Limits
	// Admission configures how requests wait, and when they are refused, while the node is overloaded.
	Admission admission.Config
	// HasTenant, if set, reports whether a tenant exists. It is not called for an ordinary request.
	HasTenant func(id string) bool
	// Tracer, if set, records a span for each request.
	Tracer *tracing.Tracer
	// TLS, if set, enables TLS 1.2 or later. HTTP/2 is not offered.
	TLS *tls.Config
	// Proxies are trusted to report their clients' addresses and certificates.
	Proxies Proxies
	// AdminNetworks limits from where CheckAdminNetwork admits a request. Empty admits all.
	AdminNetworks []netip.Prefix
	// ClientCerts configures the source of client certificates. nil disables them.
	ClientCerts *ClientCerts
	// Session, if set, is called for requests without an Authorization header. It returns the caller's session
	// on this server, or the zero value.
	Session func(c *fasthttp.RequestCtx) Session
	// Logger gets internal errors and panics with their request id; nil discards.
	Logger *slog.Logger
	// Observe, if set, is called for each response, for metrics. It must not block.
	Observe func(Observation)
	// Access, if set, is called for each response, for the access log. It must not block.
	Access func(Access)
	// ShouldLog reports whether to build an entry and call Access for a status. nil logs all responses.
	ShouldLog func(status int) bool
	// Refused, if set, gets the record of each refused request, not yet cleaned. byOutsider means that the caller has
	// authenticated, but not in the record's tenant. It must not block.
	Refused func(record *refusals.Record, byOutsider bool)
	// IsKnown, if set, reports whether a record may show a value that the refused request has sent. Without it, none does.
	IsKnown func(record *refusals.Record, value string) bool
	// NameClient, if set, adds the client and grant that a refused OAuth or page request names to its record.
	NameClient func(c *fasthttp.RequestCtx, record *refusals.Record)
}

// Observation describes one response for metrics. Its label values come from small fixed sets.
type Observation struct {
	Route    string // route pattern; "" if no route matched
	Class    string
	Method   string // "other" when we serve no such method
	Status   int
	Duration time.Duration
	Panicked bool
}

// Access is one entry of the access log. It contains no query string and no header except the request ID.
type Access struct {
	Observation
	RequestID string
	Tenant    string
	Remote    string // see ClientIP
}

// Server is a node's HTTP server. It is safe for concurrent use.
type Server struct {
	cfg    Config
	limits Limits
	router *router
	http   *fasthttp.Server
	log    *slog.Logger
	ids    *idGenerator
	pool   *sync.Pool // *request

	largeBodies *largeBodies
	places      *places

	admission *admission.Controller
	callers   *admission.Callers

	certWarnings clientcert.Warnings

	closesConnections atomic.Bool // see DisableKeepAlives

	base     context.Context // cancelled when the shutdown times out
	endBase  context.CancelFunc
	polls    context.Context // cancelled when the shutdown begins
	endPolls context.CancelFunc
	stopOnce sync.Once
}

// New checks the configuration and compiles the routing table. It starts nothing.
func New(cfg Config) (*Server, error) {
	limits, err := cfg.Limits.withDefaults()
	if err != nil {
		return nil, err
	}
	if cfg.View == nil {
		return nil, errors.New("httpapi: Config.View is missing")
	}
	if limits.Target >= limits.Headers {
		return nil, errors.New("httpapi: Limits.Target must be less than Limits.Headers, which holds it")
	}
	table, err := newRouter(append([]Route(nil), cfg.Routes...))
	if err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, limits: limits, router: table, log: cfg.Logger, ids: newIDGenerator()}
	s.log = cmp.Or(s.log, slog.New(slog.DiscardHandler))
	s.admission = admission.New(cfg.Admission)
	s.largeBodies = newLargeBodies()
	s.places = newPlaces()
	s.callers = admission.NewCallers()
	s.pool = &sync.Pool{New: func() any { return new(request) }}
	s.base, s.endBase = context.WithCancel(context.Background())
	s.polls, s.endPolls = context.WithCancel(s.base)
	s.http = s.newHTTPServer()
	return s, nil
}

// newHTTPServer returns a fasthttp server with all limits set. It streams bodies to readBody, so that a
// request can be rejected before its body is read.
func (s *Server) newHTTPServer() *fasthttp.Server {
	return &fasthttp.Server{
		Handler:                      s.handle,
		ExpectHandler:                s.handleExpect,
		HeaderReceived:               s.handleHeaders,
		ErrorHandler:                 s.handleParseError,
		Logger:                       redactingLogger{s.log},
		StreamRequestBody:            true,
		MaxRequestBodySize:           s.limits.Body,
		ReadBufferSize:               s.limits.Headers,
		WriteBufferSize:              6 << 10, // the discovery document fits, and so takes one system call
		ReadTimeout:                  s.limits.ReadTimeout,
		WriteTimeout:                 s.limits.WriteTimeout,
		IdleTimeout:                  s.limits.IdleTimeout,
		Concurrency:                  s.limits.Connections,
		MaxRequestsPerConn:           s.limits.PerConnection,
		DisablePreParseMultipartForm: true,
		NoDefaultServerHeader:        true,
		NoDefaultContentType:         true,
		SecureErrorLogMessage:        true,
		CloseOnShutdown:              true,
	}
}

// Serve accepts connections until the listener fails or Shutdown is called. After Shutdown it returns nil. It
// closes the listener. Call it only once.
func (s *Server) Serve(ln net.Listener) error {
	stopAdmission, err := s.admission.Start(s.polls)
	if err != nil {
		_ = ln.Close()
		return err
	}
	defer stopAdmission()
	ln = s.limitAddresses(lazyListener{listen.Until(s.polls, ln)})
	if s.cfg.TLS != nil {
		conf := s.cfg.TLS.Clone()
		conf.MinVersion = max(conf.MinVersion, tls.VersionTLS12)
		conf.NextProtos = []string{"http/1.1"}
		ln = tls.NewListener(ln, conf)
	}
	if err := s.http.Serve(ln); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// ConnectionCounts returns the number of open connections, and the number rejected since startup because
// Limits.Connections was reached.
func (s *Server) ConnectionCounts() (open int, rejected uint64) {
	return int(s.http.GetOpenConnectionsCount()), uint64(s.http.GetRejectedConnectionsCount())
}

// DisableKeepAlives makes each further response close its connection, so that clients move to other nodes before Shutdown. Idle
// connections stay open, since a request may be on its way on any of them.
func (s *Server) DisableKeepAlives() { s.closesConnections.Store(true) }

// cancelGrace is how long a handler may take to respond after shutdown has cancelled its context.
const cancelGrace = 2 * time.Second

// Shutdown stops accepting connections, cancels long-polls and waits for active requests. If ctx is done
// first, it cancels the requests and waits another cancelGrace. If some are still running then, it returns
// ctx's error. Further calls only wait for the first.
func (s *Server) Shutdown(ctx context.Context) (err error) {
	s.stopOnce.Do(func() {
		if err = s.drain(ctx); err != nil {
			return
		}
		s.dropHandlers()
	})
	return err
}

// dropHandlers lets the garbage collector free all that the routes point to. fasthttp's own server outlives its
// shutdown, because the cleaner of its workers sleeps for ten seconds. No connection may be open.
func (s *Server) dropHandlers() {
	s.http.Handler = nil
	s.http.ExpectHandler = nil
	s.http.HeaderReceived = nil
	s.http.ErrorHandler = nil
}

func (s *Server) drain(ctx context.Context) error {
	s.endPolls()
	defer s.endBase()
	hard, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var last *time.Timer
	var mu sync.Mutex
	stop := context.AfterFunc(ctx, func() {
		s.endBase()
		mu.Lock()
		defer mu.Unlock()
		last = time.AfterFunc(cancelGrace, cancel)
	})
	err := s.http.ShutdownWithContext(hard)
	stop()
	mu.Lock()
	defer mu.Unlock()
	if last != nil {
		last.Stop()
	}
	if errors.Is(err, context.Canceled) {
		return context.Cause(ctx)
	}
	return err
}

// redactingLogger is the logger for fasthttp. It drops all format arguments, because they may quote client
// input.
type redactingLogger struct{ log *slog.Logger }

// Printf logs a fasthttp message without its arguments, which may contain secrets.
func (q redactingLogger) Printf(format string, _ ...any) {
	message, _, _ := strings.Cut(format, "%")
	level := slog.LevelDebug
	if strings.HasPrefix(message, "Permanent") || strings.HasPrefix(message, "The ") {
		level = slog.LevelWarn
	}
	q.log.Log(context.Background(), level, "http connection: "+strings.TrimRight(message, " :"))
}
