package gatewayserver

import (
	"net/http"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// serveMCPCall is the proxy's step for an MCP server. The body says which tool is called, so it is read before the decision.
func (c *proxiedCall) serveMCPCall() *core.Refusal {
	c.in.isForMCP = true
	refused := c.readMCPCall()
	if refused != nil && isAboutBody(refused) {
		c.w.Header().Set(headerRequestID, c.proxy.server.logRefusal(c.in, refused))
		writeRPCError(c.w, refused.Status, codeInvalidRequest, refused.Message)
		return nil
	}
	if refused != nil {
		return refused
	}

	if refused := c.decide(c.admitMCPCaller); refused != nil {
		return refused
	}

	x, endpoints := c.newExchange(), &c.proxy.endpoints
	if x.target, refused = endpoints.admit(c.r, c.route, c.who, x.request); refused != nil {
		x.refund()
		return refused
	}
	x.onAnswer = func(response *http.Response) { endpoints.watch(response, x.guard, c.who) }
	delete(c.r.Header, "Upgrade") // the proxy could not check the calls on an upgraded connection
	return x.forward()
}

func (c *proxiedCall) readMCPCall() *core.Refusal {
	body, refused := c.readBody(c.proxy.MaxBody)
	if refused != nil {
		return refused
	}

	header := c.r.Header
	c.in.mcp = c.in.mcp.WithBody(body, strings.Join(header.Values("Content-Type"), ","), strings.Join(header.Values("Content-Encoding"), ","))
	return nil
}

func (c *proxiedCall) admitMCPCaller(who *core.Identity) *core.Refusal {
	if who.Anonymous && c.r.ContentLength != 0 { // a server that ignores the path or the method would run the call
		return newBadRequest("a request with a body needs an access token")
	}
	return c.admitCaller(who)
}
