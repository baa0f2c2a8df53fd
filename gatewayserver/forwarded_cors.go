package gatewayserver

import "github.com/valyala/fasthttp"

// Another proxy asks by headerCORS to be told what an API's allowed origins mean for a request. If they apply, the answer has the same
// header, which says whether the backend gets Origin.
const (
	headerCORS = "X-Keyraft-Cors"
	keepOrigin = "keep-origin"
	hideOrigin = "hide-origin"
)

// exposedBehindProxy has a wildcard, since the gateway does not see the backend's answer. That means nothing to a page that sends
// cookies, so the gateway's own headers are named too.
const exposedBehindProxy = "*, " + refusalNames + ", " + deprecationNames

// findForwardedRule is findPageRule for a request that another proxy asks about.
func (s *Server) findForwardedRule(c *fasthttp.RequestCtx, in *inputs) (rule pageRule, applies bool) {
	if !in.replacesCORS || s.cfg.FindAPI == nil {
		return pageRule{}, false
	}

	tenant, origin := in.values[inTenant], in.values[inOrigin]
	isFromPortal := origin != "" && s.cfg.IsPortalOrigin != nil && s.cfg.IsPortalOrigin(tenant, origin) &&
		len(findRawCookies(c.Request.Header.RawHeaders())) == 0
	return findPageRule(s.cfg.FindAPI(tenant, in.values[inAPI]), origin, isFromPortal)
}

// respondByRule is respond for a request to which allowed origins apply. It adds the CORS headers for the proxy to pass on.
func (s *Server) respondByRule(c *fasthttp.RequestCtx, in *inputs, rule pageRule) {
	answer := &c.Response.Header
	origin, host := in.values[inOrigin], in.values[inHost]

	switch refused := rule.checkPage(in, origin, host); {
	case refused != nil:
		s.writeRefusal(c, in, refused)
	case in.isPreflight():
		// The proxy turns this into 204. On a 2xx it would call the backend, and any client can send headerCORS.
		c.SetStatusCode(fasthttp.StatusForbidden)
		allowPreflight(answer.Set, in.values[inRequestMethod], peekAll(&c.Request.Header, headerRequestHeaders))
		s.recordCall(in, fasthttp.StatusNoContent)
	default:
		s.respond(c, in, fasthttp.StatusNoContent)
	}

	answer.Del(headerAllowOrigin)
	answer.Del(headerExpose)
	if rule.allowed != "" {
		answer.Set(headerAllowOrigin, rule.allowed)
		answer.Set(headerExpose, exposedBehindProxy)
	}
	if rule.allowsCookies() {
		answer.Set(headerAllowCookies, "true")
	}

	if rule.hidesOrigin() {
		answer.Set(headerCORS, hideOrigin)
	} else {
		answer.Set(headerCORS, keepOrigin)
	}
	if rule.hidesCookies(origin, host) {
		answer.Del("Cookie")
	}
}
