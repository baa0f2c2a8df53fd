package gatewayserver

import (
	"net/http"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/tracing"
)

// proxiedCall is one request of a client on its way through the reverse proxy.
type proxiedCall struct {
	proxy  *proxy
	answer *answer
	w      http.ResponseWriter // the answer, or a corsWriter around it
	r      *http.Request
	client *http.ResponseController

	route core.Route // the zero value if the request has none
	in    *inputs
	large largeBody
	who   *core.Identity // set once the call is accepted
}

// ServeHTTP takes one request of a client through the steps of the proxy.
func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := p.beginCall(w, r)
	defer c.finish()

	if c.serveMetadata() || !c.findRoute() || !c.claimShare() {
		return
	}
	defer c.in.claim.release()
	defer useConnection(r).release()
	defer c.large.returnTo(p.bodies)
	if c.in.trace != nil {
		tracing.SpanOf(c.in.trace).SetRequest(r.Method, c.route.API.Context)
	}

	var refused *core.Refusal
	switch api := c.route.API; {
	case api.MCP != nil:
		refused = c.serveMCPCall()
	case servesModels(api):
		refused = c.serveModelCall()
	default:
		refused = c.servePlainCall()
	}
	if refused != nil {
		c.refuse(refused)
	}
}

// servePlainCall decides on a call whose body the proxy need not read, and forwards it.
func (c *proxiedCall) servePlainCall() *core.Refusal {
	if refused := c.decide(c.admitCaller); refused != nil {
		return refused
	}
	return c.newExchange().forward()
}

// beginCall returns the call of a request. Call its finish when the handler ends.
func (p *proxy) beginCall(w http.ResponseWriter, r *http.Request) *proxiedCall {
	answer := p.beginAnswer(w, r)
	c := &proxiedCall{proxy: p, answer: answer, w: answer, r: r, client: http.NewResponseController(answer)}

	// net/http reads the rest of a body before it sends a refusal, so every body needs this limit.
	if r.ContentLength != 0 {
		_ = c.client.SetReadDeadline(time.Now().Add(bodyTimeout)) // fails only on a closed connection
	}
	return c
}

func (c *proxiedCall) finish() {
	if c.who == nil && c.r.ContentLength != 0 { // the wait for the rest of the body counts against no address
		_ = c.client.SetReadDeadline(time.Now().Add(unreadGrace))
	}
	c.answer.finish()
}

func (c *proxiedCall) refuse(refused *core.Refusal) { c.proxy.writeRefusal(c.w, c.in, refused) }

// serveMetadata answers a request for the metadata of an MCP server. It returns false for any other request.
func (c *proxiedCall) serveMetadata() bool {
	p := c.proxy
	if !core.IsMetadataPath(match.SentPath(c.r.URL)) || len(p.router.APIs()) == 0 {
		return false
	}
	p.Gateway.MetadataHandler(p.router.APIs()...).ServeHTTP(c.w, c.r)
	return true
}

// findRoute finds the request's API, reads its headers, and applies its rules for web pages. If it returns false, it has sent the response.
func (c *proxiedCall) findRoute() bool {
	p, path := c.proxy, match.SentPath(c.r.URL)
	var err error
	c.route, err = p.router.FindRoute(c.r.Host, path, false)
	if err != nil && p.serveKeys(c.w, c.r) {
		return false
	}

	c.in = p.readRequest(c.r, c.route)
	c.answer.in = c.in

	// A page must be able to read that there is no route, too.
	if cors := p.newCORSWriter(c.w, c.r, c.route, path); cors != nil {
		c.w = cors
		if !p.admitPage(cors, c.r, c.in) {
			return false
		}
	}
	if err != nil {
		c.refuse(asRefusal(err))
		return false
	}
	return true
}

// claimShare counts the request against its network address. If it returns false, it has sent the response.
func (c *proxiedCall) claimShare() bool {
	c.in.claim = c.proxy.shares.open(c.in.callerAddress())
	if refused := c.in.claim.take(addressShare{requests: 1}); refused != nil {
		c.refuse(refused)
		return false
	}
	return true
}

// decide checks and counts the call. admit may still refuse the caller before the call counts, and must include admitCaller.
func (c *proxiedCall) decide(admit func(*core.Identity) *core.Refusal) *core.Refusal {
	who, refused := c.proxy.server.decide(c.in, admit)
	if refused != nil {
		return refused
	}

	c.who = who
	c.allowUpload()
	return nil
}

// admitCaller counts a caller without a credential against its address, and chooses the backend.
func (c *proxiedCall) admitCaller(who *core.Identity) (refused *core.Refusal) {
	if who.Anonymous {
		if refused := c.in.claim.take(addressShare{anonymous: 1}); refused != nil {
			return refused
		}
	}

	c.route, refused = c.proxy.chooseBackend(c.r, c.route, who)
	return refused
}

// allowUpload lifts the limit on the time for the body. A caller without a credential must keep up a pace instead.
func (c *proxiedCall) allowUpload() {
	if c.r.ContentLength != 0 && c.r.GetBody == nil && c.who.Anonymous {
		c.r = c.r.WithContext(c.r.Context()) // net/http must find its own body in its own request
		c.r.Body = &pacedUpload{ReadCloser: c.r.Body, client: c.client}
	} else {
		_ = c.client.SetReadDeadline(time.Time{})
	}

	// Otherwise net/http discards the rest of the request's body when the response begins.
	_ = c.client.EnableFullDuplex() // all its writers support it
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
