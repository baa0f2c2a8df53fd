package core

import (
	"net/http"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// BadMCPRequest is the reason for a request whose MCP headers are missing, malformed or differ from its body.
const BadMCPRequest = Reason(match.BadMCPRequest)

// MCPRequest holds what a request says about its MCP operation. Get one from ReadMCPHeaders. If you have read
// the request's body, add it with the method WithBody.
type MCPRequest = match.MCPRequest

// ReadMCPHeaders returns the value for Request.MCP, which is nil for a request without MCP headers. Validate
// reports malformed headers.
func ReadMCPHeaders(header http.Header) *MCPRequest {
	var m *MCPRequest
	for name, values := range header {
		if !match.IsMCPHeader(name) {
			continue
		}
		for _, value := range values {
			m = m.WithHeader(name, value)
		}
	}
	return m
}

// addMCPChallenge returns the refusal with what a client of an MCP server needs for its next step: where the
// metadata is, and which scopes to ask for. It returns the refusals of other APIs unchanged.
func (g *Gateway) addMCPChallenge(refusal *Refusal, r *Request) *Refusal {
	if r.API == "" {
		return refusal
	}
	keys := g.view.Load().keys
	tenant, _ := g.resolveTenant(keys, r.Tenant)
	api := keys.table.API(tenant, r.API)
	servesMCP := api != nil && api.MCP != nil && !api.Disabled
	if !servesMCP || len(api.Audience) == 0 || refusal.Status == http.StatusServiceUnavailable {
		return refusal
	}
	out := *refusal // it may be shared
	origin, path := oauth.SplitAddress(r.URL)
	_, host, _ := strings.Cut(origin, "://")
	path, _, _ = strings.Cut(path, "?")
	address, _ := api.ChooseAddress(host)
	out.ResourceMetadata = metadataURL(matchEnding(address, path))
	needs, problem := api.MCPScopes(match.Request{Method: r.Method, MCP: r.MCP})
	switch {
	case out.Status == http.StatusUnauthorized:
		out.Scope = strings.Join(needs, " ")
	case out.Reason == BadMCPRequest && problem != "":
		out.Message = problem
	}
	return &out
}

// matchEnding adds or removes the slash at the end of an address, if the client's path differs only in that.
// A client compares the metadata's resource with the URL that it uses (RFC 9728 §3.3).
func matchEnding(address, path string) string {
	if _, own := oauth.SplitAddress(address); len(path) > 1 && oauth.ToggleTrailingSlash(own) == path {
		return oauth.ToggleTrailingSlash(address)
	}
	return address
}

// findAPIs returns the tenant's APIs with these names. Without names, it returns the tenant's MCP servers.
func (k *keyring) findAPIs(tenant string, names []string) []*match.API {
	if len(names) == 0 {
		return k.table.MCPServers(tenant)
	}
	var apis []*match.API
	for _, name := range names {
		if api := k.table.API(tenant, name); api != nil {
			apis = append(apis, api)
		}
	}
	return apis
}
