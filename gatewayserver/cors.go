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

// WrongOrigin is the reason for which the reverse proxy refuses a web page that an API's allowed origins do not cover.
const WrongOrigin core.Reason = "wrong_origin"

const (
	corsPrefix           = "Access-Control-"
	headerRequestMethod  = corsPrefix + "Request-Method"
	headerRequestHeaders = corsPrefix + "Request-Headers"

	// preflightLifetime is how many seconds a browser may keep the answer to a preflight. Until then, a page that has left the list
	// can still send requests, though it cannot read their answers.
	preflightLifetime = "600"
)

// corsWriter gives each answer at an API that lists origins the CORS headers of that list (Fetch Standard §3.2), in the place of any
// that the backend or a refusal has. It does the same for the portal's calls at any API.
type corsWriter struct {
	http.ResponseWriter
	isMCP       bool
	keepsOrigin bool   // the backend gets Origin in any case
	cookies     bool   // the page may send cookies
	isOwn       bool   // the page is at the API's own origin
	allowed     string // the value of Access-Control-Allow-Origin, or "" if the request is from no page that may call
	getsID      bool   // the next writer adds a request ID
	hasBegun    bool   // the final status is written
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

	c := corsWriter{ResponseWriter: w, isMCP: api != nil && api.MCP != nil, getsID: p.server.cfg.AccessLog != nil}
	c.keepsOrigin = api != nil && api.Backend.KeepOrigin
	listsOrigins := api != nil && len(api.CORS.Origins) > 0
	switch {
	case listsOrigins && origin != "" && isListed(api, origin):
		c.allowed = origin
		c.cookies = api.CORS.Cookies
		c.isOwn = isOwnOrigin(api, origin)
	case origin != "" && r.Header["Cookie"] == nil && p.router.IsPortalOrigin(origin):
		c.allowed = origin
	case !listsOrigins:
		return nil
	case origin != "" && slices.Contains(api.CORS.Origins, match.AnyOrigin):
		c.allowed = match.AnyOrigin
	}
	return new(c) // only now, so that other requests allocate nothing
}

func isListed(api *match.API, origin string) bool {
	return slices.Contains(api.CORS.Origins, origin) || isOwnOrigin(api, origin)
}

// isOwnOrigin reports whether an origin is that of the API's address, or of an MCP server's audiences.
func isOwnOrigin(api *match.API, origin string) bool {
	sameOrigin := func(address string) bool { return address != "" && oauth.Origin(address) == origin }
	return sameOrigin(api.Address) || api.MCP != nil && slices.ContainsFunc(api.Audience, sameOrigin)
}

func (c *corsWriter) isNamed() bool { return c.allowed != "" && c.allowed != match.AnyOrigin }

// admitPage answers a preflight, and refuses a page that CORS alone would not stop. If it returns false, it has sent the response.
func (p *proxy) admitPage(c *corsWriter, r *http.Request, in *inputs) bool {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return true
	}

	preflight := r.Method == http.MethodOptions && in.hasPreflightHeaders()
	// Libraries for WebSockets send the server's own origin. It stays in the request, since the caller chooses Host.
	isSameHost := strings.EqualFold(oauth.HostOf(origin), oauth.NormalizeHost(r.Host))
	foreignSocket := in.upgrades && !isSameHost
	if (preflight || foreignSocket || c.isMCP) && c.allowed == "" {
		p.writeRefusal(c, in, &core.Refusal{
			Reason: WrongOrigin, Status: http.StatusForbidden,
			Message: "pages at this origin may not call this API; ask its developer to add the origin to allowed_origins",
		})
		return false
	}
	if preflight {
		c.answerPreflight(r)
		return false
	}

	if c.isNamed() && !c.keepsOrigin { // many backends refuse every origin that they do not know themselves
		delete(r.Header, "Origin")
	}
	if c.isNamed() && !c.cookies && !c.isOwn && !isSameHost { // the backend may not see that they come from another site
		delete(r.Header, "Cookie")
	}
	return true
}

// answerPreflight allows whatever the page asks for. The request itself is checked, and a page can read the refusal of that.
func (c *corsWriter) answerPreflight(r *http.Request) {
	header := c.Header()
	header.Set("Vary", "Origin, "+headerRequestMethod+", "+headerRequestHeaders)
	c.allowOrigin(header)
	header.Set(corsPrefix+"Allow-Methods", r.Header.Get(headerRequestMethod))
	if names := strings.Join(r.Header[headerRequestHeaders], ","); names != "" {
		header.Set(corsPrefix+"Allow-Headers", names)
	}
	header.Set(corsPrefix+"Max-Age", preflightLifetime)

	c.hasBegun = true
	c.ResponseWriter.WriteHeader(http.StatusNoContent)
}

func (c *corsWriter) allowOrigin(header http.Header) {
	header[corsPrefix+"Allow-Origin"] = []string{c.allowed}
	if c.cookies && c.isNamed() {
		header[corsPrefix+"Allow-Credentials"] = []string{"true"}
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
