package gatewayserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// exchange is the part of an accepted call that lies between the proxy and the backend.
type exchange struct {
	*proxiedCall
	request    core.Request // as it was checked
	credential *Credential  // the backend's key, or nil
	guard      *guard
	isComplete bool // ReverseProxy panics to abort a response

	// The steps for MCP and for models may change these before forward.
	ctx       context.Context // ends the request to the backend
	transport http.RoundTripper
	target    *url.URL // takes the place of the route's URL, and stays hidden from the client
	onRequest func(*http.Request) *http.Request
	onAnswer  func(*http.Response)
	onEnd     func()
}

func (c *proxiedCall) newExchange() *exchange {
	p := c.proxy
	x := &exchange{
		proxiedCall: c, credential: p.findCredential(c.route), ctx: c.r.Context(), transport: p.server.cfg.Tracer.WrapTransport(p.transport),
	}

	x.request, _ = p.server.buildRequest(c.in) // decide has accepted it
	if c.who.Anonymous {                       // the request has passed without its credentials, so their end must not stop it
		x.request.Token = ""
		x.request.APIKey = ""
	}
	c.in.call.Vouch(&x.request)
	return x
}

// forward sends the call to its backend, and streams the response for as long as the token is valid. It returns a refusal only
// if it has sent nothing.
func (x *exchange) forward() *core.Refusal {
	var err error
	if x.guard, err = x.proxy.startGuard(x.ctx, x.w, x.r, x.newBackend(), x.request); err != nil {
		x.refund()
		return asRefusal(err)
	}
	defer x.guard.finish()
	if x.onEnd != nil {
		defer x.onEnd()
	}
	defer x.noteEnd()

	reverse := httputil.ReverseProxy{
		Transport: x.guard.backend, ErrorLog: x.proxy.http.ErrorLog, BufferPool: x.proxy.buffers,
		Rewrite: x.rewriteRequest, ModifyResponse: x.passAnswer, ErrorHandler: x.reportFailure,
	}
	dropOtherUpgrade(x.r)
	x.in.outcome.sentAt = time.Now()
	reverse.ServeHTTP(x.w, lendBody(x.r.WithContext(x.guard.delivery.watch(x.guard.ctx))))

	x.isComplete = true
	x.guard.endUpload(x.r.Body)
	return nil
}

func (x *exchange) newBackend() backend {
	transport := x.transport
	if x.credential != nil && mayCarryCredential(&x.request, x.who) {
		x.proxy.warnOfDeveloper(x.route.API)
		transport = credentialTransport{transport, x.credential}
	}
	if x.who.Anonymous && x.request.Preflight {
		transport = preflightTransport{transport}
	}

	return backend{transport: transport, route: x.route, isMessage: x.target != nil, router: x.proxy.router, publicHost: x.in.values[inHost]}
}

// rewriteRequest makes the backend's request out of the client's.
func (x *exchange) rewriteRequest(pr *httputil.ProxyRequest) {
	// ReverseProxy has dropped from its own copy of the query whatever Go cannot parse.
	pr.Out.URL = cmp.Or(x.target, x.route.RequestURL(pr.In.URL))
	pr.Out.Host = chooseHost(pr.In, x.in, x.route)
	if pr.Out.Body != nil && pr.Out.GetBody != nil {
		// ReverseProxy hides that the body is in memory. The transport would send the headers in a packet of their own.
		pr.Out.Body, _ = pr.Out.GetBody() // from setBody
		pr.Out.Header.Del("Expect")       // the caller has already sent it
	}
	pr.Out.Close = mayStayUnread(x.r, x.who)

	removeToken(pr.Out, x.in.source)
	x.removeHeaders(pr.Out)
	x.addHeaders(pr.Out.Header, pr.In.Header)

	if x.onRequest != nil {
		pr.Out = x.onRequest(pr.Out)
	}
	x.guard.watchRequest(pr.Out, x.who)
}

// passAnswer prepares the backend's response for the client.
func (x *exchange) passAnswer(response *http.Response) error {
	x.in.outcome.noteAnswer(response.StatusCode)
	replaceFigures(response, x.in)
	addDeprecation(response, x.in)
	preventBuffering(response)
	core.RefuseOwnCookies(response)
	if x.in.source.WebSocket {
		confirmProtocol(response, x.r)
	}

	if x.onAnswer != nil {
		x.onAnswer(response)
	}
	return x.guard.watchResponse(response)
}

// reportFailure answers in the place of a backend whose response has not begun.
func (x *exchange) reportFailure(w http.ResponseWriter, _ *http.Request, err error) {
	x.in.outcome.noteNoAnswer(x.r, x.guard, err)
	if x.guard.delivery.hasFailed(err) {
		x.refund()
	}

	if x.r.ContentLength != 0 {
		w.Header().Set("Connection", "close") // a part of the body may be unread
	}
	if refused, ok := errors.AsType[*core.Refusal](context.Cause(x.guard.ctx)); ok {
		x.refuse(refused)
		return
	}
	x.proxy.writeBackendError(w, x.r, x.in, x.route, err)
}

// refund takes back the count of a call that the backend has not got.
func (x *exchange) refund() { x.in.call.Fail(x.in.call.Calls) }

// noteEnd records why a response was cut or aborted.
func (x *exchange) noteEnd() {
	if cut, ok := errors.AsType[*core.Refusal](context.Cause(x.guard.ctx)); ok {
		x.proxy.server.logRefusal(x.in, cut)
	}
	if x.isComplete {
		return
	}

	x.in.outcome.noteAbort(x.r)
	if !x.r.ProtoAtLeast(1, 1) {
		resetConnection(x.guard.client)
	}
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
