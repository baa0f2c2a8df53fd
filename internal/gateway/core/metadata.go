package core

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// MetadataPath is the well-known path of protected resource metadata (RFC 9728 §3). The path of a server's
// address follows it.
const MetadataPath = "/.well-known/oauth-protected-resource"

// IsMetadataPath reports whether path is MetadataPath or lies below it.
func IsMetadataPath(path string) bool { return match.IsBelow(path, MetadataPath) }

// metadataURL returns the URL of the metadata of the server with this address (RFC 9728 §3.1).
func metadataURL(address string) string {
	origin, path := oauth.SplitAddress(address)
	if path == "/" {
		path = ""
	}
	return origin + MetadataPath + path
}

// MetadataRequest describes an HTTP request for the metadata of an MCP server.
type MetadataRequest struct {
	Method string
	Host   string   // the host that the client asked for; it only selects among registered addresses
	Path   string   // the escaped path, which begins with MetadataPath
	Tenant string   // default Config.Tenant
	APIs   []string // the APIs that may be meant; empty: every MCP server of the tenant
	// ExactHost demands a server with an address on Host. Otherwise, if no server is on Host, the path alone decides.
	ExactHost bool
}

// MetadataResponse is the HTTP response to a MetadataRequest.
type MetadataResponse struct {
	Status int
	Header map[string]string
	Body   []byte
}

// resourceMetadata is the document of RFC 9728 §2.
type resourceMetadata struct {
	Resource             string   `json:"resource"`
	Name                 string   `json:"resource_name"`
	AuthorizationServers []string `json:"authorization_servers"`
	Scopes               []string `json:"scopes_supported,omitempty"` // only the server-wide scopes, as MCP advises
	BearerMethods        []string `json:"bearer_methods_supported"`
	DPoPAlgs             []string `json:"dpop_signing_alg_values_supported"`
	DPoPRequired         bool     `json:"dpop_bound_access_tokens_required"`
}

// MetadataHandler returns a handler that serves the protected resource metadata of the tenant's MCP servers
// (RFC 9728). Register it for MetadataPath and for the paths below it. apis limits it to the named servers.
func (g *Gateway) MetadataHandler(apis ...string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host)
		response := g.BuildMetadata(MetadataRequest{Method: r.Method, Host: host, Path: r.URL.EscapedPath(), APIs: apis})
		for name, value := range response.Header {
			w.Header().Set(name, value)
		}
		w.WriteHeader(response.Status)
		_, _ = w.Write(response.Body) // the client has gone
	})
}

// BuildMetadata returns the response to a request for protected resource metadata (RFC 9728 §3), for programs
// that cannot use MetadataHandler. The status is 404 unless exactly one enabled MCP server fits the request. It
// is 503 while the gateway's data is out of date. Pages of every origin may read the response.
func (g *Gateway) BuildMetadata(r MetadataRequest) MetadataResponse {
	out := MetadataResponse{Header: map[string]string{"Access-Control-Allow-Origin": "*", "Cache-Control": "no-store"}}
	fail := func(status int, text string) MetadataResponse {
		out.Status = status
		out.Header["Content-Type"] = "text/plain; charset=utf-8"
		out.Body = []byte(text + "\n")
		return out
	}

	if outdated := g.checkTenantFreshness(r.Tenant, g.cfg.Clock.Now(), false); outdated != "" {
		out.Header["Retry-After"] = "1"
		return fail(http.StatusServiceUnavailable, newRefusal(outdated).Message)
	}
	keys := g.view.Load().keys
	tenant, _ := g.resolveTenant(keys, r.Tenant)
	api, address := findServer(keys.findAPIs(tenant, r.APIs), &r)
	if api == nil || api.Disabled {
		return fail(http.StatusNotFound, "no single MCP server has this host and path; use the resource_metadata of the server's 401 response")
	}

	switch r.Method {
	case http.MethodGet, http.MethodHead:
	case http.MethodOptions:
		out.Status = http.StatusNoContent
		out.Header["Access-Control-Allow-Methods"] = "GET, HEAD"
		out.Header["Access-Control-Allow-Headers"] = "MCP-Protocol-Version, *"
		return out
	default:
		out.Header["Allow"] = "GET, HEAD, OPTIONS"
		return fail(http.StatusMethodNotAllowed, "read the metadata with GET")
	}

	body, err := json.Marshal(resourceMetadata{
		Resource: address, Name: api.Name, AuthorizationServers: keys.listIssuers(tenant, api), Scopes: api.Scopes,
		BearerMethods: []string{"header"}, DPoPAlgs: verify.ProofAlgs(),
	})
	if err != nil { // unreachable: strings always marshal
		return fail(http.StatusInternalServerError, "the metadata can't be written")
	}
	out.Status = http.StatusOK
	out.Header["Content-Type"] = "application/json"
	out.Body = body
	return out
}

// findServer returns the one MCP server that a request for metadata means and its address, or nil. The root
// path means the server whose address has no path, or else the host's only server.
func findServer(apis []*match.API, r *MetadataRequest) (*match.API, string) {
	if !IsMetadataPath(r.Path) {
		return nil, ""
	}

	host, _, _ := strings.Cut(r.Host, ",") // each proxy may add a host
	path := r.Path[len(MetadataPath):]
	var servers, onHost []*match.API
	for _, api := range apis {
		if api.MCP == nil || len(api.Audience) == 0 {
			continue
		}
		servers = append(servers, api)
		if _, found := api.ChooseAddress(host); found {
			onHost = append(onHost, api)
		}
	}
	if len(onHost) > 0 || r.ExactHost {
		servers = onHost
	}

	bare := strings.TrimSuffix(path, "/")
	fitting := slices.DeleteFunc(slices.Clone(servers), func(api *match.API) bool {
		_, own := oauth.SplitAddress(api.Audience[0])
		return strings.TrimSuffix(own, "/") != bare
	})
	if len(fitting) == 0 && bare == "" {
		fitting = servers
	}
	if len(fitting) != 1 {
		return nil, ""
	}

	address, _ := fitting[0].ChooseAddress(host)
	return fitting[0], matchEnding(address, path)
}

// listIssuers returns the issuers whose tokens the API accepts directly. Most clients use the first one. They are
// in the order of the API's key managers. If the API accepts all, the built-in key manager is first.
func (k *keyring) listIssuers(tenant string, api *match.API) []string {
	names := api.KeyManagers
	if len(names) == 0 {
		for m := range k.verifiers {
			if !m.Own && (m.Global || m.Tenant == tenant) {
				names = append(names, m.Name)
			}
		}
		slices.Sort(names)
		names = slices.Insert(slices.Compact(names), 0, match.Resident)
	}
	issuers := []string{}
	for _, name := range names {
		if m := k.table.Manager(tenant, name); k.table.CheckAccess(m, api) == match.Allowed && len(m.Issuers) > 0 {
			issuers = append(issuers, m.Issuers[0])
		}
	}
	return issuers
}
