package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/keymanagers/match"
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
	if api == nil || api.MCP == nil || api.Disabled || len(api.Audience) == 0 || refusal.Status == http.StatusServiceUnavailable {
		return refusal
	}
	out := *refusal // it may be shared
	origin, path := oauth.SplitAddress(r.URL)
	_, host, _ := strings.Cut(origin, "://")
	path, _, _ = strings.Cut(path, "?")
	address, _ := chooseAddress(api, host)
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

// chooseAddress returns the MCP server's address on a host, or else its first address and false. The host comes
// from the client, so it only selects among the registered addresses. The API must have an address.
func chooseAddress(api *match.API, host string) (address string, onHost bool) {
	for _, address := range api.Audience {
		origin, _ := oauth.SplitAddress(address)
		if scheme, _, _ := strings.Cut(origin, "://"); oauth.SameAudience(origin, scheme+"://"+host) {
			return address, true
		}
	}
	return api.Audience[0], false
}

// matchEnding adds or removes the slash at the end of an address, if the client's path differs only in that.
// A client compares the metadata's resource with the URL that it uses (RFC 9728 §3.3).
func matchEnding(address, path string) string {
	if _, own := oauth.SplitAddress(address); len(path) > 1 && oauth.OtherEnding(own) == path {
		return oauth.OtherEnding(address)
	}
	return address
}

// Route names the API that serves a request.
type Route struct {
	API     string
	Context string // the API's base path, without a slash at its end
	MCP     bool   // the API is an MCP server
	Origin  string // the registered origin of an MCP server, such as https://mcp.example
}

// FindRoute returns the API that serves a request's host and escaped path, among the named APIs of the gateway's
// tenant. An MCP server with an address on the host comes first, then the longest context. Without names, the
// tenant must have exactly one MCP server, because a client must not choose whose rules apply.
//
// The error is a *Refusal. Its reason is UnknownAPI if no API fits, or if several fit equally well. It is
// AmbiguousPath if a server could take the path for that of an API with a longer context.
func (g *Gateway) FindRoute(names []string, host, path string) (Route, error) {
	keys := g.view.Load().keys
	tenant, _ := g.resolveTenant(keys, "")
	apis := keys.findAPIs(tenant, names)
	if len(names) == 0 && len(apis) > 1 {
		refusal := newRefusal(UnknownAPI)
		refusal.Message = "the tenant has several MCP servers; start the gateway with --upstream NAME=URL"
		return Route{}, refusal
	}
	var best Route
	bestRank, ties := -1, 0
	for _, api := range apis {
		route := Route{API: api.Name, Context: strings.TrimSuffix(api.Context, "/"), MCP: api.MCP != nil}
		if !isBelow(path, route.Context) {
			continue
		}
		rank := len(route.Context)
		if route.MCP && len(api.Audience) > 0 {
			address, onHost := chooseAddress(api, host)
			route.Origin, _ = oauth.SplitAddress(address)
			if onHost {
				rank += len(path) + 1
			}
		}
		switch {
		case rank > bestRank:
			best = route
			bestRank = rank
			ties = 0
		case rank == bestRank:
			ties++
		}
	}
	if bestRank >= 0 && ties == 0 {
		if mayMeanInnerAPI(apis, best.Context, path) {
			return Route{}, newRefusal(AmbiguousPath)
		}
		return best, nil
	}
	if outdated := g.checkFreshness(g.cfg.Clock.Now(), false); outdated != "" {
		return Route{}, newRefusal(outdated)
	}
	refusal := newRefusal(UnknownAPI)
	refusal.Message = "the gateway has no API for this host and path"
	return Route{}, refusal
}

// isBelow reports whether path is base or lies below it. base has no slash at its end.
func isBelow(path, base string) bool {
	rest, found := strings.CutPrefix(path, base)
	return found && (rest == "" || rest[0] == '/')
}

// mayMeanInnerAPI reports whether path is another spelling of a path of an API whose context lies below outer.
// Both APIs may have the same server. A path such as /%6dcp would then reach /mcp under the rules of /.
func mayMeanInnerAPI(apis []*match.API, outer, path string) bool {
	return slices.ContainsFunc(apis, func(api *match.API) bool {
		inner := strings.TrimSuffix(api.Context, "/")
		return len(inner) > len(outer) && isBelow(inner, outer) && !isBelow(path, inner) && isBelow(foldPath(path), foldPath(inner))
	})
}

// foldPath returns a path as a generous server reads it: decoded, in lower case, and without parameters, empty
// segments and "." segments.
func foldPath(path string) string {
	if decoded, err := url.PathUnescape(path); err == nil {
		path = decoded
	}
	var folded strings.Builder
	for segment := range strings.FieldsFuncSeq(strings.ToLower(path), func(c rune) bool { return c == '/' || c == '\\' }) {
		if name, _, _ := strings.Cut(segment, ";"); name != "" && name != "." {
			folded.WriteString("/" + name)
		}
	}
	return folded.String()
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
