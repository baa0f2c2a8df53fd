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
	"math"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/server/process"
)

const (
	// smallBody is the size in bytes up to which the proxy reads a body before it has checked the token.
	smallBody = 64 << 10
	// maxReserved is the most memory in bytes that a body gets before it has arrived.
	maxReserved = 256 << 10
	bodyTimeout = time.Minute // for reading the body of a request to an MCP server or a model

	// JSON-RPC error codes.
	codeHeaderMismatch = -32020 // MCP 2026-07-28, Streamable HTTP, "Server Validation"
	codeInvalidRequest = -32600
	codeInternalError  = -32603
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

// ServeHTTP checks one request of a client and passes it on.
func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer := p.beginAnswer(w, r)
	defer answer.finish()
	w = answer

	// net/http reads the rest of a body before it sends a refusal, so every body needs this limit.
	control := http.NewResponseController(w)
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(bodyTimeout)) // fails only on a closed connection
	}
	forwarded := false
	defer func() {
		if !forwarded && r.ContentLength != 0 { // that wait counts against no address
			_ = control.SetReadDeadline(time.Now().Add(unreadGrace))
		}
	}()

	path := match.SentPath(r.URL)
	if core.IsMetadataPath(path) && len(p.router.APIs()) > 0 {
		p.Gateway.MetadataHandler(p.router.APIs()...).ServeHTTP(w, r)
		return
	}
	route, err := p.router.FindRoute(r.Host, path, false)
	if err != nil && p.serveKeys(w, r) {
		return
	}
	in := p.readRequest(r, route)
	answer.in = in
	if cors := p.newCORSWriter(w, r, route, path); cors != nil {
		w = cors
		if !p.admitPage(cors, r, in) {
			return
		}
	}
	if err != nil {
		p.writeRefusal(w, in, asRefusal(err))
		return
	}

	in.claim = p.shares.open(in.callerAddress())
	if refused := in.claim.take(addressShare{requests: 1}); refused != nil {
		p.writeRefusal(w, in, refused)
		return
	}
	defer in.claim.release()
	connection := useConnection(r)
	defer connection.release()

	if in.trace != nil {
		tracing.SpanOf(in.trace).SetRequest(r.Method, route.API.Context)
	}
	isMCP := route.API.MCP != nil
	in.isForMCP = isMCP
	var large largeBody
	defer large.returnTo(p.bodies)
	if isMCP && !p.readMCPCall(w, r, in, &large) {
		return
	}
	if servesModels(route.API) {
		if refused := p.readModelCall(w, r, route, in, &large); refused != nil {
			p.writeRefusal(w, in, refused)
			return
		}
	}
	if in.model != nil {
		defer func() { in.model.reservation.Release(0) }() // unless its meter has, for whatever reason the call ends
	}

	who, refused := p.server.decide(in, func(who *core.Identity) (refused *core.Refusal) {
		if who.Anonymous && isMCP && r.ContentLength != 0 { // a server that ignores the path or the method would run the call
			return newBadRequest("a request with a body needs an access token")
		}
		if who.Anonymous {
			if refused := in.claim.take(addressShare{anonymous: 1}); refused != nil {
				return refused
			}
		}
		route, refused = p.chooseBackend(r, route, who)
		if refused != nil {
			return refused
		}
		return p.checkModelCall(route.API, in)
	})
	if refused != nil {
		p.writeRefusal(w, in, adviseOnWebSocket(in, refused))
		return
	}

	forwarded = true
	if r.ContentLength != 0 && r.GetBody == nil && who.Anonymous {
		r = r.WithContext(r.Context()) // net/http must find its own body in its own request
		r.Body = &pacedUpload{ReadCloser: r.Body, client: control}
	} else {
		_ = control.SetReadDeadline(time.Time{})
	}
	// Otherwise net/http discards the rest of the request's body when the response begins.
	_ = control.EnableFullDuplex() // all its writers support it
	p.forward(w, r, route, who, in)
}

// chooseBackend returns the route for the caller's key type, at the API whose rules the request has passed.
func (p *proxy) chooseBackend(r *http.Request, checked core.Route, who *core.Identity) (core.Route, *core.Refusal) {
	switch sandbox := who.KeyType == core.KeyTypeSandbox; {
	case sandbox == checked.IsSandbox:
		return checked, nil
	case !sandbox:
		return checked, &core.Refusal{Reason: BackendDown, Status: http.StatusBadGateway, Message: "this API has only a sandbox; use a sandbox key"}
	}

	route, err := p.router.FindRoute(r.Host, match.SentPath(r.URL), true)
	switch {
	case err != nil:
		return route, asRefusal(err)
	case route.API.Name != checked.API.Name:
		return route, &core.Refusal{
			Reason: core.Stale, Status: http.StatusServiceUnavailable, Code: "temporarily_unavailable", Message: "the APIs have just changed; try again",
		}
	case !route.IsSandbox:
		return route, &core.Refusal{
			Reason: core.NoSandbox, Status: http.StatusForbidden, Code: "invalid_token", Tenant: who.Tenant, ClientID: who.ClientID,
			Message: "this API has no backend for sandbox keys; use a production key, or ask its developer to name one",
		}
	}
	return route, nil
}

// readRequest collects what the decision depends on. The peer is a client, so no header may name the API, the
// URL, the tenant or a certificate. route is the zero value if the request has none.
func (p *proxy) readRequest(r *http.Request, route core.Route) *inputs {
	in := &inputs{peer: r.RemoteAddr, canRemove: true, address: addressSource{server: p.server, header: r.Header}}
	if p.server.cfg.Tracer != nil {
		in.trace = context.WithoutCancel(r.Context())
	}

	for name, values := range r.Header {
		forBackend := match.IsMCPHeader(name) || name == "Origin" || name == "Access-Control-Request-Method"
		if forBackend && httpguts.HeaderValuesContainsToken(r.Header["Connection"], name) { // so it never gets there
			continue
		}
		for _, value := range values {
			readHeader(p.server, in, name, value)
		}
	}

	scheme, host := p.findPublicOrigin(r, route)
	in.setTarget(r.Method, scheme, host, match.SentPath(r.URL))
	in.readQuery(r.URL.RawQuery)

	if r.Method != strings.ToUpper(r.Method) { // a backend may take it for a method that this proxy treats with more care
		in.problem = "the method must be in capital letters"
	}
	if !fitsHTTP1(r) {
		in.problem = "the method, the host or the URL has a character that HTTP does not allow there; encode it"
	}
	if !isPlainHost(r.Host) {
		in.problem = "the Host header must name one host, with an optional port"
	}

	if r.ContentLength != 0 { // it is no preflight
		in.values[inRequestMethod] = ""
	}
	in.values[inAPI] = ""
	in.values[inTenant] = ""
	in.values[inCertificate] = ""
	if route.API != nil {
		in.values[inAPI] = route.API.Name
		in.source = p.Gateway.TokenSource("", route.API.Name)
	}

	if in.source != (core.TokenSource{}) {
		in.takeToken("?"+r.URL.RawQuery, r.Header.Values)
	}
	p.server.takeOtherKey(in, "?"+r.URL.RawQuery, r.Header.Values)
	return in
}

// isPlainHost reports whether a Host header is a name or an IP address, with an optional port (RFC 3986, section 3.2.2).
// net/http lets more pass, which a backend might read as another host than we do, or as a list.
func isPlainHost(host string) bool {
	name := oauth.WithoutPort(host)
	port := strings.TrimPrefix(host[len(name):], ":")
	if strings.Trim(port, "0123456789") != "" {
		return false
	}

	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		address, err := netip.ParseAddr(name[1 : len(name)-1])
		return err == nil && address.Is6() && address.Zone() == ""
	}
	return strings.Trim(name, hostNameCharacters) == ""
}

const hostNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

// forward sends an accepted request to its backend, and streams the response for as long as the token is valid.
func (p *proxy) forward(w http.ResponseWriter, r *http.Request, route core.Route, who *core.Identity, in *inputs) {
	request, _ := p.server.buildRequest(in) // decide has accepted it
	if who.Anonymous {                      // the request has passed without its credentials, so their end must not stop it
		request.Token = ""
		request.APIKey = ""
	}
	in.call.Vouch(&request)

	endpoint, refused := p.endpoints.admit(r, route, who, request)
	if refused != nil {
		in.call.Fail(in.call.Calls)
		p.writeRefusal(w, in, refused)
		return
	}

	backend := backend{
		transport: p.server.cfg.Tracer.WrapTransport(p.transport), route: route, isMessage: endpoint != nil,
		router: p.router, publicHost: in.values[inHost],
	}
	ctx := r.Context()
	var meter *modelMeter
	if in.model.isCharged() {
		meter = startModelMeter(ctx, in)
		defer meter.close()
		ctx = meter.ctx
		if in.model.openOwnBody != nil {
			backend.transport = optionalUsage{backend.transport, meter}
		}
	}

	credential := p.findCredential(route)
	if credential != nil && mayCarryCredential(&request, who) {
		p.warnOfDeveloper(route.API)
		backend.transport = credentialTransport{backend.transport, credential}
	}
	if who.Anonymous && request.Preflight {
		backend.transport = preflightTransport{backend.transport}
	}

	guard, err := p.startGuard(ctx, w, r, backend, request)
	if err != nil {
		in.call.Fail(in.call.Calls)
		p.writeRefusal(w, in, asRefusal(err))
		return
	}
	defer guard.finish()
	if meter != nil {
		defer func() { meter.Finish(guard.ctx.Err() != nil && !guard.hasTimedOut()) }()
	}

	aborted := true // ReverseProxy panics to abort a response
	defer func() {
		if cut, ok := errors.AsType[*core.Refusal](context.Cause(guard.ctx)); ok {
			p.server.logRefusal(in, cut)
		}
		if aborted {
			in.outcome.noteAbort(r)
		}
		if aborted && !r.ProtoAtLeast(1, 1) {
			resetConnection(guard.client)
		}
	}()

	reverse := httputil.ReverseProxy{
		Transport: guard.backend, ErrorLog: p.http.ErrorLog, BufferPool: p.buffers,
		ModifyResponse: func(response *http.Response) error {
			in.outcome.noteAnswer(response.StatusCode)
			replaceFigures(response, in)
			addDeprecation(response, in)
			preventBuffering(response)
			core.RefuseOwnCookies(response)

			if meter != nil {
				meter.watch(response)
				if r.Context().Err() != nil { // the answer has come only for its usage
					in.outcome.noteCallerGone()
				}
			}

			p.endpoints.watch(response, guard, who)
			if in.source.WebSocket {
				confirmProtocol(response, r)
			}
			return guard.watchResponse(response)
		},
		Rewrite: func(pr *httputil.ProxyRequest) {
			// ReverseProxy has dropped from its own copy of the query whatever Go cannot parse.
			pr.Out.URL = cmp.Or(endpoint, route.RequestURL(pr.In.URL))
			pr.Out.Host = chooseHost(pr.In, in, route)
			if pr.Out.Body != nil && pr.Out.GetBody != nil {
				// ReverseProxy hides that the body is in memory. The transport would send the headers in a packet of their own.
				pr.Out.Body, _ = pr.Out.GetBody() // from setBody
				pr.Out.Header.Del("Expect")       // the caller has already sent it
			}
			pr.Out.Close = mayStayUnread(r, who)

			removeToken(pr.Out, in.source)
			p.replaceHeaders(pr.Out, route)
			core.ReplaceBackendHeaders(pr.Out.Header, who, in.ofAPI)
			if in.call.PassesToken() {
				restoreToken(pr.Out.Header, pr.In.Header, route.API, &request)
			} else if in.source.Off && route.API.Token.Off && route.API.Backend.PassToken { // both agree unless the API has just changed
				restoreAuthorization(pr.Out.Header, pr.In.Header, in.source)
			}
			setForwarded(pr.Out.Header, in, route)
			if p.server.cfg.AccessLog != nil {
				pr.Out.Header.Set(headerRequestID, in.chooseRequestID())
			}
			if credential != nil && route.API.Backend.HidesCaller {
				hideCaller(pr.Out.Header, who, route.API)
			}

			if meter != nil {
				pr.Out = pr.Out.WithContext(meter.Prepare(pr.Out.Context(), pr.Out.Header))
			}
			guard.watchRequest(pr.Out, who)
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			in.outcome.noteNoAnswer(r, guard, err)
			if guard.delivery.hasFailed(err) {
				in.call.Fail(in.call.Calls)
			}

			if r.ContentLength != 0 {
				w.Header().Set("Connection", "close") // a part of the body may be unread
			}
			if refused, ok := errors.AsType[*core.Refusal](context.Cause(guard.ctx)); ok {
				p.writeRefusal(w, in, refused)
				return
			}
			p.writeBackendError(w, r, in, route, err)
		},
	}

	dropOtherUpgrade(r, route)
	in.outcome.sentAt = time.Now()
	reverse.ServeHTTP(w, lendBody(r.WithContext(guard.delivery.watch(guard.ctx))))
	aborted = false
	guard.endUpload(r.Body)
}

// mayStayUnread reports whether r has a body that its backend need not expect. Such a request is the last on its connection,
// since some servers take an unread body for the next one (RFC 9110 §9.3.1).
func mayStayUnread(r *http.Request, who *core.Identity) bool {
	takesBody := r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch
	return r.ContentLength != 0 && (who.Anonymous || !takesBody)
}

// findCredential returns the key of a route's backend, or nil.
func (p *proxy) findCredential(route core.Route) *Credential {
	if route.IsSandbox {
		return p.sandboxKeys.find(route.Backend)
	}
	return p.keys.find(route.Backend)
}

func (p *proxy) writeBackendError(w http.ResponseWriter, r *http.Request, in *inputs, route core.Route, err error) {
	failure := &core.Refusal{Reason: BackendDown, Status: http.StatusBadGateway, Message: "the API's server does not answer; try again later"}
	switch {
	case hasStalled(r):
		failure = newStalledRefusal()
	case errors.Is(err, errCredentialRefused):
		failure.Reason = BackendUnauthorized
		failure.Message = "the API's server refuses the gateway's own credential; tell the gateway's operator"
		p.warnings.warn(route.API.Name, "a backend refuses its credential", "error", err)
	case r.Context().Err() != nil:
		in.isLogged = true // the client has gone, and nobody has refused it
	case in.outcome.hasBackendFailed:
		p.warnings.warn(route.API.Name, "a backend does not answer", "error", err)
	}
	p.writeRefusal(w, in, failure)
}

// resetConnection aborts a response in HTTP/1.0, where an orderly close means that the body is complete. nginx
// speaks that version to its backends by default.
func resetConnection(client *http.ResponseController) {
	conn, _, err := client.Hijack()
	if err != nil {
		return
	}
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only on a closed connection
	}
	_ = conn.Close()
}

// replaceHeaders removes the client's credentials, and the headers of proxies that a backend might trust.
func (p *proxy) replaceHeaders(out *http.Request, route core.Route) {
	keyHeaders := p.Gateway.APIKeyHeaders("", route.API.Name)
	credential := p.findCredential(route)
	// Some clients repeat their key in a vendor's header.
	holdsKey := func(value string) bool { return match.LooksLikeAPIKey(strings.TrimPrefix(value, "Bearer ")) }

	for name, values := range out.Header {
		plain := match.PlainHeaderName(name)
		is := func(known string) bool { return equalName(plain, known) || equalName(name, known) }
		begins := func(prefix string) bool { return equalName(plain[:min(len(plain), len(prefix))], prefix) }

		removed := slices.ContainsFunc(p.removed, is) || slices.ContainsFunc(keyHeaders, is) || is(route.API.Token.Header)
		ofCredential := credential != nil && (is(credential.header) || accountHeader.MatchString(plain))
		// The backend must see the MCP headers that selected the rule.
		repeatsKey := slices.ContainsFunc(values, holdsKey) && !match.IsMCPHeader(name)
		if removed || begins("X-Forwarded-") || ofCredential || repeatsKey {
			delete(out.Header, name)
		}
	}

	out.Trailer = nil
	if route.API.MCP != nil && out.Method == http.MethodGet { // so that a stream's endpoint can be replaced
		out.Header.Set("Accept-Encoding", "identity")
	}
}

// dropOtherUpgrade removes any upgrade but that of a WebSocket handshake. The proxy cannot check what a client sends on an upgraded
// connection, such as MCP calls or HTTP/2 requests. It must come before ReverseProxy, which fails on a protocol that is not ASCII.
func dropOtherUpgrade(r *http.Request, route core.Route) {
	handshake := r.Method == http.MethodGet && equalName(r.Header.Get("Upgrade"), "websocket")
	if route.API.MCP != nil || !handshake || r.ContentLength != 0 { // a backend could take a body for a request
		delete(r.Header, "Upgrade")
	}
}

// confirmProtocol names the subprotocol that has announced the token, unless the backend has chosen another.
func confirmProtocol(response *http.Response, r *http.Request) {
	marker := core.SplitProtocols(r.Header.Values(core.HeaderProtocol)).Marker
	if response.StatusCode == http.StatusSwitchingProtocols && marker != "" && response.Header.Get(core.HeaderProtocol) == "" {
		response.Header.Set(core.HeaderProtocol, marker)
	}
}

func asRefusal(err error) *core.Refusal {
	if refused, ok := errors.AsType[*core.Refusal](err); ok {
		return refused
	}
	return newInternalRefusal()
}

// writeRefusal sends a refusal to the client. No other proxy reads the status, so it can be 400, 404 or 502 too.
func (p *proxy) writeRefusal(w http.ResponseWriter, in *inputs, refused *core.Refusal) {
	switch refused.Reason {
	case core.UnknownAPI:
		refused = &core.Refusal{Reason: refused.Reason, Status: http.StatusNotFound, Message: refused.Message}
	case core.BadMCPRequest:
		refused = new(*refused) // it may be shared
		refused.Status = http.StatusBadRequest
	}

	response := p.server.buildRefusal(in, refused)
	for _, h := range response.headers {
		w.Header().Set(h.name, h.value)
	}
	if refused.Reason == AddressBusy { // or the address could hold as many connections as before
		w.Header().Set("Connection", "close")
	}

	if refused.Reason == core.BadMCPRequest {
		writeRPCError(w, refused.Status, codeHeaderMismatch, refused.Message)
		return
	}
	if refused.Reason == BackendTimeout { // the libraries for models would send the call twice more
		w.Header().Set("X-Should-Retry", "false")
	}

	if !isAboutCredential(refused) {
		w.Header().Del("WWW-Authenticate") // another token would not help
		response.status = refused.Status
	}
	w.WriteHeader(response.status)
	_, _ = w.Write(response.body) // the client has gone
}

// isAboutCredential reports whether a refusal may be due to who calls, and not to the request or the backend.
func isAboutCredential(r *core.Refusal) bool {
	switch r.Status {
	case http.StatusNotFound, http.StatusUpgradeRequired, http.StatusBadGateway, http.StatusGatewayTimeout:
		return false
	}
	return !isAboutBody(r) && r.Reason != core.ModelNotAllowed
}

func writeRPCError(w http.ResponseWriter, status, code int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	reply := map[string]any{"jsonrpc": "2.0", "error": map[string]any{"code": code, "message": message}}
	_ = json.NewEncoder(w).Encode(reply) // the client has gone
}
