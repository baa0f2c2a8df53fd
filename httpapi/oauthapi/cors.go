package oauthapi

import (
	"context"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// corsPolicy decides which web origins may call the endpoints that applications in a browser need (RFC 9700
// §2.6, OpenID Connect Core §5.3). See ADR 55.
type corsPolicy struct {
	view  state.ViewFunc
	index clients.OriginIndex
}

// enableCORS sets the CORS rule of each route in place and returns the routes. Introspection and CIBA are for
// servers only, so they get no rule.
func enableCORS(view state.ViewFunc, routes []httpapi.Route) []httpapi.Route {
	p := &corsPolicy{view: view}
	for i := range routes {
		route := &routes[i]
		switch route.Path {
		case JWKSPath, guessedJWKSPath, OpenIDPath, MetadataPath, wso2OpenIDPath, wso2TokenOpenIDPath:
			route.AnyOrigin = true
		case TokenPath, RevokePath, PARPath, UserinfoPath, DeviceAuthorizationPath, wso2TokenPath, wso2RevokePath, wso2DevicePath,
			RegisterPath, RegisterPath + "/{client_id}":
			route.AllowOrigin = p.allowOrigin
		}
	}
	return routes
}

// allowOrigin reports whether a page of the origin may read the response. If the request names a registered
// client, that client must allow the origin. Otherwise any client of the tenant may allow it: a preflight
// request names no client, and a page must be able to read errors such as invalid_token.
func (p *corsPolicy) allowOrigin(c *fasthttp.RequestCtx, origin string) bool {
	// A stale view is enough: a page must also be able to read the 503 of a node without a leader.
	v, err := p.view(context.Background(), state.Stale)
	if err != nil {
		return false
	}
	tenant := httpapi.TenantID(c)
	if strings.HasPrefix(httpapi.RelativePath(c), RegisterPath) {
		t := v.Tenant(tenant)
		if clients.MatchesOrigin(t.GetSettings().GetRegistration().GetAllowedOrigins(), origin) {
			return true
		}
	}
	if client := v.Client(tenant, namedClient(c)); client != nil {
		return clients.AllowsOrigin(client, origin)
	}
	return p.index.Allows(v, tenant, origin)
}

// tokenClientKey is the key under which a handler stores the client ID of the request's access token.
type tokenClientKey struct{}

// namedClient returns the ID of the client that a request names, or "". The client need not be authenticated.
func namedClient(c *fasthttp.RequestCtx) string {
	if id, ok := c.UserValue(tokenClientKey{}).(string); ok {
		return id
	}
	if id := httpapi.PathParam(c, "client_id"); id != "" {
		return id
	}
	if basic, ok := clients.ParseBasic(c.Request.Header.Peek(fasthttp.HeaderAuthorization)); ok {
		return basic.ID
	}
	if !c.IsPost() || c.Request.IsBodyStream() { // the body of a rejected request must stay unread
		return ""
	}
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return ""
	}
	return form.Get("client_id")
}
