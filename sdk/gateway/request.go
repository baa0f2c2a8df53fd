package gateway

import (
	"net/http"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Request describes a token and the HTTP request that presented it. Token or APIKey is required, except for a public
// operation and a CORS preflight. The other fields enable further checks:
//
//   - Scheme and Token are the two parts of the header Authorization. The scheme is Bearer by default.
//   - API and Tenant name the API whose rules apply. Method, MethodOverride and URL select its operation.
//   - APIKey is a key from another place than Authorization. ClientAddress is for keys that are limited to networks,
//     and for the rates of public operations. ForwardedFor has the addresses that the client itself has reported.
//   - DPoP is the value of that header, and ClientCert the client's TLS certificate in DER. Bound tokens need them.
//   - Preflight marks a CORS preflight. It needs no token at an API with pass_preflights, or if you set FiltersPreflight
//     and send only the status and the CORS headers of the answer.
//   - WebSocket marks a handshake, which a public operation refuses unless it is marked for one.
//   - MCP selects the rules for tools if the API is an MCP server. See [ReadMCPHeaders].
//
// [core.Request] has the details.
type Request = core.Request

// Identity describes the caller of an accepted request. It is shared and must not be modified.
//
// Its fields hold the usual claims: Issuer, Subject, ClientID, Scope, Audience, TokenID, Grant, Actors, IssuedAt and
// Expires. Tenant, KeyManager, Principal, Application, KeyType and Opaque say what else is known of the token. All are
// empty if Anonymous is set. The method HasScope tests for a scope, and Claims returns all claims as JSON.
//
// [core.Identity] has the details.
type Identity = core.Identity

const (
	// PrincipalAPIKey is the Principal of an [Identity] that has come with an API key. Its Subject and Application hold the
	// ID of the key's application, and its ClientID and TokenID that of the key.
	PrincipalAPIKey = core.PrincipalAPIKey
	// KeyTypeSandbox is the KeyType of an [Identity] that has come with a sandbox key.
	KeyTypeSandbox = core.KeyTypeSandbox
)

// Header is the Name and Value of an HTTP header. For a backend, an empty value must still replace what the caller has sent.
type Header = core.Header

// MCPRequest holds what a request says about its MCP operation. Get one from [ReadMCPHeaders]. If you have read the
// request's body, add it with the method WithBody(body, contentType, contentEncoding), which also works on nil.
type MCPRequest = core.MCPRequest

// ReadMCPHeaders returns the value for the field MCP of a [Request], which is nil for a request without MCP headers.
// Validate reports malformed headers.
func ReadMCPHeaders(header http.Header) *MCPRequest { return core.ReadMCPHeaders(header) }

// APIKeyHeaders returns the names of the request headers that may hold an API key for the named API: its api_key_header,
// or else [Config.APIKeyHeaders]. tenant may be empty, as in a Request. Do not modify the result.
func (g *Gateway) APIKeyHeaders(tenant, api string) []string {
	return g.core.APIKeyHeaders(tenant, api)
}

// TokenSource says where an API takes its access token from, besides Authorization. The zero value adds no place.
type TokenSource struct {
	core core.TokenSource
}

// TokenSource returns the setting of the named API. tenant may be empty, as in a Request.
func (g *Gateway) TokenSource(tenant, api string) TokenSource {
	return TokenSource{g.core.TokenSource(tenant, api)}
}

// Find returns a request's token in the form of an Authorization header, which it then replaces. The result is "" if none
// of the source's places has one. query is the raw query, and values returns all values of a header, as
// [http.Header.Values] does. It fails if there are several tokens (RFC 6750 §2), and the error quotes none.
func (s TokenSource) Find(method, query string, values func(name string) []string) (authorization string, err error) {
	return s.core.Find(method, query, values)
}
