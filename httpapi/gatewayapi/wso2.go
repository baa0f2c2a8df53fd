package gatewayapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"io"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/oauth"
)

// wso2Path is the prefix of the endpoints that a WSO2 API Manager gateway calls at startup. Other gateways
// should not use them: the responses have no event number from which to poll for later changes.
const wso2Path = "/internal/data/v1/"

// passwordAsToken rewrites a Basic Authorization header to a Bearer header with the password as the token.
func passwordAsToken(c *fasthttp.RequestCtx) {
	scheme, coded, _ := bytes.Cut(c.Request.Header.Peek(fasthttp.HeaderAuthorization), []byte(" "))
	if !strings.EqualFold(string(scheme), "Basic") {
		return
	}
	raw, err := base64.StdEncoding.DecodeString(string(coded))
	if _, password, found := strings.Cut(string(raw), ":"); found && err == nil {
		c.Request.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+password)
	}
}

// requestedTenants returns the tenant that a WSO2 request names, every tenant for "ALL", or the default
// tenant. It omits tenants that the caller may not see or that lack wso2_gateways, and returns 404 if none is left. WSO2's
// gateways ask for revocations once and name no tenant, so that request means all.
func (a *api) requestedTenants(c *fasthttp.RequestCtx, v *state.View, gw *caller) ([]string, error) {
	domain, err := domainOf(c)
	if err != nil {
		return nil, err
	}
	if domain == "" && bytes.HasSuffix(c.Path(), []byte("/revokedjwt")) {
		domain = "ALL"
	}
	var out []string
	detail := "there is no such tenant"
	for _, t := range v.Tenants() {
		switch {
		case !gw.servesTenant(t.GetId()), domain != "ALL" && t.GetId() != oauth.FromWSO2Domain(domain):
		case t.GetSettings().GetWso2Gateways():
			out = append(out, t.GetId())
		default:
			detail = "the lists for WSO2's gateways are a preview that is off; an administrator can turn on the tenant's setting wso2_gateways"
		}
	}
	if len(out) == 0 {
		return nil, httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "tenantDomain", "%s", detail)
	}
	return out, nil
}

// withWSO2Caller returns a handler that authenticates a WSO2 gateway and then calls serve. serve receives the
// requested tenants that the gateway may see.
func (a *api) withWSO2Caller(serve func(c *fasthttp.RequestCtx, v *state.View, tenants []string) error) routeHandler {
	next := a.withCaller(func(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
		tenants, err := a.requestedTenants(c, v, gw)
		if err != nil {
			return err
		}
		return serve(c, v, tenants)
	})
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		passwordAsToken(c)
		return next(c, v)
	}
}

// wso2RevokedJWT handles GET /internal/data/v1/revokedjwt. It returns the unexpired revocations that WSO2's
// format can express. The response is streamed, because it has no pagination and may have millions of
// entries.
func (a *api) wso2RevokedJWT(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/json")
	if c.IsHead() {
		return nil
	}
	owner := strings.Join(tenants, " ")
	if err := a.Pollers.beginSnapshot(owner); err != nil {
		return err
	}
	selected := make(map[string]bool, len(tenants))
	for _, t := range tenants {
		selected[t] = true
	}
	now := a.Now().UnixMilli()
	a.streamSnapshot(c, owner, func(to io.Writer) error { return wso2.WriteRevoked(to, v, selected, now) })
	return nil
}

// domainOf returns the WSO2 tenant domain from the tenantDomain parameter or, if that is empty, the
// xWSO2Tenant header.
func domainOf(c *fasthttp.RequestCtx) (string, error) {
	query, err := httpapi.ParseQuery(c)
	return cmp.Or(query.Get("tenantDomain"), string(c.Request.Header.Peek("xWSO2Tenant"))), err
}
