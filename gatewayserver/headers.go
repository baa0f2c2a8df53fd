package gatewayserver

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/crypto/clientcert"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/anyquery"
)

// input identifies a request header, such as Authorization, that is used to allow or deny a request. A
// request may contain each such header at most once.
type input int

const (
	inAuthorization input = iota
	inDPoP
	inAPI
	inMethod
	inURI
	inProto
	inHost
	inOrigin
	inRequestMethod
	inTenant
	inCertificate
	inputCount
)

// inputNames returns the names of the request headers that are used to allow or deny a request. The names of
// the tenant and client certificate headers come from cfg and are empty if not configured.
func inputNames(cfg *Config) [inputCount]string {
	return [inputCount]string{
		inAuthorization: "Authorization",
		inDPoP:          "DPoP",
		inAPI:           headerAPI,
		inMethod:        "X-Forwarded-Method",
		inURI:           "X-Forwarded-Uri",
		inProto:         "X-Forwarded-Proto",
		inHost:          "X-Forwarded-Host",
		inOrigin:        "Origin",
		inRequestMethod: "Access-Control-Request-Method",
		inTenant:        cfg.TenantHeader,
		inCertificate:   cfg.ClientCertHeader,
	}
}

// overrideHeaders are the headers that some frameworks use to override the HTTP method.
var overrideHeaders = [...]string{"X-Http-Method-Override", "X-Http-Method", "X-Method-Override"}

// routingHeaders are those that some frameworks route by. A proxy must remove them.
var routingHeaders = []string{"X-Original-URL", "X-Rewrite-URL", "X-Original-Method"}

// cgiVariables are the variables of RFC 3875 §4.1 and their usual additions, with hyphens for underscores. A backend
// takes the path and the caller from them. Other names with an underscore pass, since clients send such as session_id.
var cgiVariables = strings.Fields(`
	Auth-Type Content-Length Content-Type Gateway-Interface Path-Info Path-Translated Query-String Remote-Addr Remote-Host
	Remote-Ident Remote-User Request-Method Script-Name Server-Name Server-Port Server-Protocol Server-Software
	Document-Root Document-Uri Raw-Uri Remote-Port Request-Scheme Request-Uri Script-Filename Script-Url Server-Addr`)

// inputs holds the header values of one request that a proxy asks the gateway to authorize. The forward-auth
// listener and Envoy's HTTP and gRPC ext_authz listeners all use it.
type inputs struct {
	call     core.Call // set once the token has passed
	proxy    net.Addr  // for log messages
	values   [inputCount]string
	seen     [inputCount]bool
	override string // the method from a method override header, or from _method in the query
	problem  string // why the request is ambiguous; empty if it is not
	mcp      *core.MCPRequest
	upgrades bool // the request asks for another protocol
	isSocket bool // that protocol is WebSocket. Some clients offer h2c or TLS with every request, and go on without
	isGRPC   bool
	isForMCP bool // our own proxy has found that the API is an MCP server

	// For plans.
	counted     string        // what follows countedPath
	isAtCounted bool          // the proxy asks there
	figures     []core.Header // of the caller's limit, once the request is accepted
	deprecation []core.Header // likewise, if the API is deprecated
	model       *modelRequest // nil unless the reverse proxy charges the answer's tokens

	source       core.TokenSource // of the API
	claimHeaders []string         // the names of the client's headers that look like those for claims
	oddNames     []string         // of the client's headers that have a sign other than a hyphen
	canRemove    bool             // the answer can remove headers of the client, and not only replace them
	ofAPI        []core.Header    // for the backend, once the request is accepted

	replacesCredentials bool // the proxy asks which of the caller's credentials and cookies the backend gets
	replacesCORS        bool // the proxy asks what the API's allowed origins mean for the request

	forwarded *fasthttp.RequestHeader // the client's headers, if another proxy has sent them by HTTP

	// For the log of refusals.
	requestID string
	peer      string         // the address of the reverse proxy's client
	who       *core.Identity // once the request is accepted
	isLogged  bool

	credential  string // the token or API key of who
	hasChosenID bool   // requestID may be logged
	outcome     outcome

	keys    keyHeaders
	address addressSource
	claim   claim // of a request to our own proxy

	trace context.Context // holds the span, and never ends; nil while tracing is off
}

const aliasProblem = "a header name uses an underscore or another sign instead of a hyphen; let the proxy drop it"

// readHeader copies a request header's value to `in` if the gateway needs it to allow or deny the request. It
// sets in.problem if such a header is repeated or ambiguous.
func readHeader[Text string | []byte](s *Server, in *inputs, name, value Text) {
	for i, known := range &s.names {
		if known == "" || !equalName(name, known) {
			continue
		}
		if in.seen[i] {
			in.problem = "the " + known + " header appears more than once"
		}
		in.seen[i] = true
		in.values[i] = string(value)
		return
	}

	if equalName(name, headerRequestID) {
		in.requestID = string(value)
	}
	if equalName(name, "Content-Type") {
		in.isGRPC = isGRPCType(value)
	}
	if equalName(name, "Upgrade") {
		in.upgrades = true
		in.isSocket = in.isSocket || strings.Contains(strings.ToLower(string(value)), "websocket")
	}
	if equalName(name, "Sec-WebSocket-Key") || equalName(name, "Sec-WebSocket-Version") { // proxies keep Upgrade to themselves
		in.upgrades = true
		in.isSocket = true
	}
	if equalName(name, headerCredentials) {
		in.replacesCredentials = true
	}
	if equalName(name, headerCORS) {
		in.replacesCORS = true
	}

	if match.IsMCPHeader(name) {
		in.mcp = in.mcp.WithHeader(string(name), string(value))
		return
	}
	noteAPIKey(&in.keys, name, value)
	if isOverrideHeader(name) && len(value) > 0 {
		in.noteOverride(string(value))
		return
	}

	for i := range len(name) {
		if plainInName[name[i]] {
			continue
		}
		if s.isAlias(string(name)) {
			in.problem = aliasProblem
		}
		in.oddNames = append(in.oddNames, string(name))
		return
	}
	if n := len(match.ClaimHeaderPrefix); len(name) > n && equalName(name[:n], match.ClaimHeaderPrefix) {
		in.claimHeaders = append(in.claimHeaders, string(name))
	}
}

func (in *inputs) noteOverride(method string) {
	if in.override != "" && !strings.EqualFold(in.override, method) || strings.Contains(method, ",") {
		in.problem = "the request asks for several methods; let the proxy drop X-HTTP-Method-Override and _method"
	}
	in.override = method
}

// overrideParameter matches the name _method as lenient backends read it.
var overrideParameter = lazyregexp.New(`(?i)^[^\pL\pN]*[] _.[]method(\W|$)`)

// readQuery notes a method override in the raw query of the request.
func (in *inputs) readQuery(query string) {
	for _, method := range anyquery.Find(query, overrideParameter.Compiled()) {
		if method != "" {
			in.noteOverride(method)
		}
	}
}

// plainInName marks the bytes that match.PlainHeaderName keeps.
var plainInName = func() (marks [256]bool) {
	for i := range marks {
		marks[i] = match.PlainHeaderName(string(rune(i))) == string(rune(i))
	}
	return marks
}()

// findSource looks up where the request's API takes its token from. It reports whether that is more than Authorization.
func (s *Server) findSource(in *inputs) bool {
	if s.cfg.TokenSource != nil && in.values[inAPI] != "" {
		in.source = s.cfg.TokenSource(in.values[inTenant], in.values[inAPI])
	}
	return in.source != core.TokenSource{}
}

// takeToken puts a token from one of the API's own places where that of Authorization would be. target has the request's
// query, and values returns all values of one of its headers.
func (in *inputs) takeToken(target string, values func(name string) []string) {
	_, query, _ := strings.Cut(target, "?")
	authorization, err := in.source.Find(in.values[inMethod], query, values)
	if err != nil {
		in.problem = err.Error()
	}
	for _, name := range in.oddNames {
		if !equalName(name, in.source.Header) && equalName(match.PlainHeaderName(name), match.PlainHeaderName(in.source.Header)) {
			in.problem = aliasProblem
		}
	}
	in.values[inAuthorization] = cmp.Or(authorization, in.values[inAuthorization])
}

// equalName reports whether two header names are equal, ignoring case.
func equalName[Text string | []byte](a Text, b string) bool {
	return len(a) == len(b) && strings.EqualFold(string(a), b)
}

// isOverrideHeader reports whether name is an HTTP method override header.
func isOverrideHeader[Text string | []byte](name Text) bool {
	for _, known := range &overrideHeaders {
		if equalName(name, known) {
			return true
		}
	}
	return false
}

// isAlias reports whether a CGI-style server could take a name with underscores or other signs for a trusted header,
// or for one of its own variables.
func (s *Server) isAlias(name string) bool {
	n := match.PlainHeaderName(name)
	is := func(known string) bool { return equalName(n, known) }
	return slices.ContainsFunc(s.names[:], is) || slices.ContainsFunc(cgiVariables, is) || slices.ContainsFunc(routingHeaders, is) ||
		core.IsBackendHeader(n) || isOverrideHeader(n)
}

// buildRequest converts the header values that a proxy sent into a core.Request. problem is "" for a valid
// request. Otherwise it says what is wrong, such as two tokens in the Authorization header.
func (s *Server) buildRequest(in *inputs) (r core.Request, problem string) {
	if _, query, hasQuery := strings.Cut(in.values[inURI], "?"); hasQuery {
		in.readQuery(query)
	}
	if in.problem != "" {
		return r, in.problem
	}

	v := &in.values
	if in.seen[inURI] && v[inURI] == "" { // or it would count as a proxy that does not tell the path
		return r, "the request has no path"
	}
	if strings.EqualFold(v[inMethod], "CONNECT") { // a backend could take what follows for further requests
		return r, "the method CONNECT opens a tunnel, in which nothing can be checked"
	}

	r = core.Request{DPoP: v[inDPoP], API: v[inAPI], Tenant: v[inTenant], Method: v[inMethod], URL: v[inURI], MethodOverride: in.override}
	r.Scheme, r.Token, _ = strings.Cut(v[inAuthorization], " ")
	r.Token = strings.TrimLeft(r.Token, " ")
	if isTokenScheme(r.Scheme) && hasSeparator(r.Token) {
		return r, "the Authorization header holds more than one token"
	}
	if problem = s.addAPIKey(in, &r); problem != "" {
		return r, problem
	}

	if strings.HasPrefix(r.URL, "/") && v[inProto] != "" && v[inHost] != "" {
		// The client chooses the host. A host with a delimiter would change the path that is checked.
		if strings.ContainsAny(v[inProto], `/?#\:`) || strings.ContainsAny(v[inHost], `/?#\`) {
			return r, "the host or the protocol of the request contains a character that belongs to a path"
		}
		r.URL = v[inProto] + "://" + v[inHost] + r.URL
	}

	r.MCP = in.mcp
	r.Preflight = !s.cfg.CheckPreflights && r.Method == "OPTIONS" && in.hasPreflightHeaders()
	r.FiltersPreflight = in.peer != ""
	r.WebSocket = in.isSocket

	certs, err := clientcert.ParseHeader(v[inCertificate])
	if err != nil {
		s.certWarnings.Log(s.cfg.Logger, s.cfg.ClientCertHeader, fmt.Sprint(in.proxy), err)
		return r, "the client certificate is not readable: " + err.Error()
	}
	if len(certs) > 0 {
		r.ClientCert = certs[0].Raw
	}
	return r, ""
}

// hasPreflightHeaders reports whether the request has the two headers that a browser sends with every CORS
// preflight (Fetch Standard §3.2.2), and is no handshake.
func (in *inputs) hasPreflightHeaders() bool {
	return in.values[inOrigin] != "" && in.values[inRequestMethod] != "" && !in.upgrades
}

func isTokenScheme(scheme string) bool {
	return strings.EqualFold(scheme, "Bearer") || strings.EqualFold(scheme, "DPoP")
}

// hasSeparator reports whether token contains a space, a comma or a tab. Three vectorized searches are much
// faster on a long token than strings.ContainsAny.
func hasSeparator(token string) bool {
	return strings.IndexByte(token, ' ') >= 0 || strings.IndexByte(token, ',') >= 0 || strings.IndexByte(token, '\t') >= 0
}
