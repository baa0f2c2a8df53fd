package gatewayserver

import (
	"cmp"
	"net/http"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// handleMetadata serves the metadata of an MCP server to a client, or to a proxy that passes a client's request on.
func (s *Server) handleMetadata(c *fasthttp.RequestCtx) {
	path := string(c.URI().PathOriginal())
	var in inputs
	s.readHeaders(c, &in)
	readAPIParameter(c, &in)
	r := core.MetadataRequest{
		Method: string(c.Method()), Host: cmp.Or(in.values[inHost], string(c.Request.Header.Host())), Path: path, Tenant: in.values[inTenant],
	}
	if in.values[inAPI] != "" {
		r.APIs = []string{in.values[inAPI]}
	}
	response := s.cfg.Metadata(r)
	writeMetadata(c, &response, response.Status)
}

// writeMetadata sets the empty identity headers too, because a proxy may take the response for a decision.
func writeMetadata(c *fasthttp.RequestCtx, response *core.MetadataResponse, status int) {
	setIdentityHeaders(c, &core.Identity{})
	c.Response.Header.Set(core.HeaderAssertion, "")
	c.Response.Header.Set(core.HeaderWSO2Assertion, "")
	for name, value := range response.Header {
		c.Response.Header.Set(name, value)
	}
	c.SetStatusCode(status)
	c.SetBody(response.Body)
}

// findMetadata returns the metadata that the client of a proxy asks for. It returns nil for every other request,
// which then needs a token as usual.
//
// A proxy may send such a request on to the MCP server, and some servers ignore the path. The request must
// therefore have the exact path and no query, and must ask nothing of that server.
func (s *Server) findMetadata(in *inputs) *core.MetadataResponse {
	v := &in.values
	if s.cfg.Metadata == nil || !core.IsMetadataPath(v[inURI]) {
		return nil
	}
	if in.problem != "" || in.override != "" || len(in.claimHeaders) > 0 || match.IsForMCPServer(in.mcp) {
		return nil
	}

	r := core.MetadataRequest{Method: v[inMethod], Host: v[inHost], Path: v[inURI], Tenant: v[inTenant], ExactHost: v[inAPI] == ""}
	if v[inAPI] != "" {
		r.APIs = []string{v[inAPI]}
	}
	response := s.cfg.Metadata(r)
	if response.Status != http.StatusOK && response.Status != http.StatusNoContent {
		return nil
	}
	return &response
}

// asDirectResponse converts metadata to the form in which Envoy's gRPC filter answers a client itself.
func asDirectResponse(response *core.MetadataResponse) refusalResponse {
	out := refusalResponse{status: response.Status, body: response.Body}
	for name, value := range response.Header {
		out.headers = append(out.headers, header{name, value})
	}
	return out
}
