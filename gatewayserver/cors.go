package gatewayserver

import (
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// WrongOrigin is the reason for which the gateway refuses a web page that an API's allowed origins do not cover.
const WrongOrigin core.Reason = "wrong_origin"

const (
	corsPrefix           = "Access-Control-"
	headerRequestMethod  = corsPrefix + "Request-Method"
	headerRequestHeaders = corsPrefix + "Request-Headers"
	headerAllowOrigin    = corsPrefix + "Allow-Origin"
	headerAllowCookies   = corsPrefix + "Allow-Credentials"

	// preflightLifetime is how many seconds a browser may keep the answer to a preflight. Until then, a page that has left the list
	// can still send requests, though it cannot read their answers.
	preflightLifetime = "600"
)

// pageRule is what the allowed origins of an API mean for one request.
type pageRule struct {
	isMCP       bool
	keepsOrigin bool   // the backend gets Origin in any case
	cookies     bool   // the page may send cookies
	isOwn       bool   // the page is at the API's own origin
	allowed     string // the value of Access-Control-Allow-Origin, or "" if the request is from no page that may call
}

// findPageRule returns false unless the API lists origins, or the request comes from the portal without cookies. api may be nil.
func findPageRule(api *match.API, origin string, isFromPortal bool) (rule pageRule, applies bool) {
	rule = pageRule{isMCP: api != nil && api.MCP != nil, keepsOrigin: api != nil && api.Backend.KeepOrigin}
	listsOrigins := api != nil && len(api.CORS.Origins) > 0
	switch {
	case listsOrigins && origin != "" && isListed(api, origin):
		rule.allowed = origin
		rule.cookies = api.CORS.Cookies
		rule.isOwn = isOwnOrigin(api, origin)
	case isFromPortal:
		rule.allowed = origin
	case !listsOrigins:
		return pageRule{}, false
	case origin != "" && slices.Contains(api.CORS.Origins, match.AnyOrigin):
		rule.allowed = match.AnyOrigin
	}
	return rule, true
}

func isListed(api *match.API, origin string) bool {
	return slices.Contains(api.CORS.Origins, origin) || isOwnOrigin(api, origin)
}

// isOwnOrigin reports whether an origin is that of the API's address, or of an MCP server's audiences.
func isOwnOrigin(api *match.API, origin string) bool {
	sameOrigin := func(address string) bool { return address != "" && oauth.Origin(address) == origin }
	return sameOrigin(api.Address) || api.MCP != nil && slices.ContainsFunc(api.Audience, sameOrigin)
}

func (p pageRule) isNamed() bool { return p.allowed != "" && p.allowed != match.AnyOrigin }

func (p pageRule) allowsCookies() bool { return p.cookies && p.isNamed() }

// hidesOrigin reports whether the backend goes without Origin. Many refuse every origin that they do not know themselves.
func (p pageRule) hidesOrigin() bool { return p.isNamed() && !p.keepsOrigin }

// hidesCookies reports whether the backend goes without the page's cookies, since it may not see that they come from another site.
func (p pageRule) hidesCookies(origin, host string) bool {
	return p.isNamed() && !p.cookies && !p.isOwn && !isSameHost(origin, host)
}

// checkPage refuses a page that CORS alone would not stop. host is the one that the caller has named.
func (p pageRule) checkPage(in *inputs, origin, host string) *core.Refusal {
	if origin == "" || p.allowed != "" {
		return nil
	}

	// Libraries for WebSockets send the server's own origin. It stays in the request, since the caller chooses Host.
	foreignSocket := in.upgrades && !isSameHost(origin, host)
	if !in.isPreflight() && !foreignSocket && !p.isMCP {
		return nil
	}
	return &core.Refusal{
		Reason: WrongOrigin, Status: http.StatusForbidden,
		Message: "pages at this origin may not call this API; ask its developer to add the origin to allowed_origins",
	}
}

func isSameHost(origin, host string) bool {
	return strings.EqualFold(oauth.HostOf(origin), oauth.NormalizeHost(host))
}

func (in *inputs) isPreflight() bool {
	return in.values[inMethod] == http.MethodOptions && in.hasPreflightHeaders()
}

// allowPreflight allows whatever the page asks for. The request itself is checked, and a page can read the refusal of that.
func allowPreflight(set func(name, value string), method string, headers []string) {
	set("Vary", "Origin, "+headerRequestMethod+", "+headerRequestHeaders)
	set(corsPrefix+"Allow-Methods", method)
	if names := strings.Join(headers, ","); names != "" {
		set(corsPrefix+"Allow-Headers", names)
	}
	set(corsPrefix+"Max-Age", preflightLifetime)
}

// corsWriter gives each answer at an API that lists origins the CORS headers of that list (Fetch Standard §3.2), in the place of any
// that the backend or a refusal has. It does the same for the portal's calls at any API.
type corsWriter struct {
	http.ResponseWriter
	pageRule
	getsID   bool // the next writer adds a request ID
	hasBegun bool // the final status is written
}

// newCORSWriter returns nil unless the request is for an API that lists origins, or comes from the portal. route is the zero value if
// the request has none.
func (p *proxy) newCORSWriter(w http.ResponseWriter, r *http.Request, route core.Route, path string) *corsWriter {
	api := route.API
	if api == nil {
		api = p.router.FindAPI(r.Host, path)
	}
	var origin string
	if origins := r.Header["Origin"]; len(origins) == 1 {
		origin = origins[0]
	}

	isFromPortal := origin != "" && r.Header["Cookie"] == nil && p.Gateway.IsPortalOrigin("", origin)
	rule, applies := findPageRule(api, origin, isFromPortal)
	if !applies {
		return nil
	}
	return &corsWriter{ResponseWriter: w, pageRule: rule, getsID: p.server.cfg.AccessLog != nil}
}

// admitPage answers a preflight, and refuses a page that CORS alone would not stop. If it returns false, it has sent the response.
func (p *proxy) admitPage(c *corsWriter, r *http.Request, in *inputs) bool {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return true
	}

	if refused := c.checkPage(in, origin, r.Host); refused != nil {
		p.writeRefusal(c, in, refused)
		return false
	}
	if in.isPreflight() {
		c.answerPreflight(r)
		return false
	}

	if c.hidesOrigin() {
		delete(r.Header, "Origin")
	}
	if c.hidesCookies(origin, r.Host) {
		delete(r.Header, "Cookie")
	}
	return true
}

func (c *corsWriter) answerPreflight(r *http.Request) {
	header := c.Header()
	c.allowOrigin(header)
	allowPreflight(header.Set, r.Header.Get(headerRequestMethod), r.Header[headerRequestHeaders])

	c.hasBegun = true
	c.ResponseWriter.WriteHeader(http.StatusNoContent)
}

func (c *corsWriter) allowOrigin(header http.Header) {
	header[headerAllowOrigin] = []string{c.allowed}
	if c.allowsCookies() {
		header[headerAllowCookies] = []string{"true"}
	}
}

func (c *corsWriter) WriteHeader(status int) {
	if status >= http.StatusOK && !c.hasBegun {
		c.hasBegun = true
		c.replaceHeaders(status)
	}
	c.ResponseWriter.WriteHeader(status)
}

func (c *corsWriter) Write(data []byte) (int, error) {
	if !c.hasBegun {
		c.WriteHeader(http.StatusOK)
	}
	return c.ResponseWriter.Write(data)
}

// Unwrap lets an http.ResponseController reach the connection.
func (c *corsWriter) Unwrap() http.ResponseWriter { return c.ResponseWriter }

func (c *corsWriter) replaceHeaders(status int) {
	header := c.Header()
	exposed := make([]string, 0, 16) // by name, since * means nothing to a page that sends cookies
	for name := range header {
		if strings.HasPrefix(name, corsPrefix) {
			delete(header, name)
		} else if needsExposing(name) {
			exposed = append(exposed, name)
		}
	}

	// Also without an Origin, or a browser would give a page this answer from its cache.
	if !httpguts.HeaderValuesContainsToken(header["Vary"], "Origin") {
		header["Vary"] = append(header["Vary"], "Origin")
	}
	if c.allowed == "" {
		return
	}

	c.allowOrigin(header)
	if c.getsID && header[headerRequestID] == nil {
		exposed = append(exposed, headerRequestID)
	}
	if len(exposed) > 0 && status != http.StatusNotModified { // the list would replace that of the cached answer, which has more headers
		slices.Sort(exposed)
		header[headerExpose] = []string{strings.Join(exposed, ", ")}
	}
}

// needsExposing is false for the headers that a page can always read, and for those that are not for it. name is canonical.
func needsExposing(name string) bool {
	switch name {
	case "Cache-Control", "Content-Language", "Content-Length", "Content-Type", "Expires", "Last-Modified", "Pragma":
		return false
	case "Set-Cookie", "Connection", "Trailer":
		return false
	}
	return true
}
