package gatewayserver

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// JSON-RPC error codes.
const (
	codeHeaderMismatch = -32020 // MCP 2026-07-28, Streamable HTTP, "Server Validation"
	codeInvalidRequest = -32600
	codeInternalError  = -32603
)

// writeRefusal sends a refusal to the client. No other proxy reads the status, so it can be 400, 404 or 502 too.
func (p *proxy) writeRefusal(w http.ResponseWriter, in *inputs, refused *core.Refusal) {
	switch refused.Reason {
	case core.UnknownAPI:
		refused = &core.Refusal{Reason: refused.Reason, Status: http.StatusNotFound, Message: refused.Message}
	case core.BadMCPRequest:
		refused = new(*refused) // it may be shared
		refused.Status = http.StatusBadRequest
	}

	response := p.server.buildRefusal(in, refused)
	for _, h := range response.headers {
		w.Header().Set(h.name, h.value)
	}
	if refused.Reason == AddressBusy { // or the address could hold as many connections as before
		w.Header().Set("Connection", "close")
	}

	if refused.Reason == core.BadMCPRequest {
		writeRPCError(w, refused.Status, codeHeaderMismatch, refused.Message)
		return
	}
	if refused.Reason == BackendTimeout { // the libraries for models would send the call twice more
		w.Header().Set("X-Should-Retry", "false")
	}

	if !isAboutCredential(refused) {
		w.Header().Del("WWW-Authenticate") // another token would not help
		response.status = refused.Status
	}
	w.WriteHeader(response.status)
	_, _ = w.Write(response.body) // the client has gone
}

// isAboutCredential reports whether a refusal may be due to who calls, and not to the request or the backend.
func isAboutCredential(r *core.Refusal) bool {
	switch r.Status {
	case http.StatusNotFound, http.StatusUpgradeRequired, http.StatusBadGateway, http.StatusGatewayTimeout:
		return false
	}
	return !isAboutBody(r) && r.Reason != core.ModelNotAllowed
}

func (p *proxy) writeBackendError(w http.ResponseWriter, r *http.Request, in *inputs, route core.Route, err error) {
	failure := &core.Refusal{Reason: BackendDown, Status: http.StatusBadGateway, Message: "the API's server does not answer; try again later"}
	switch {
	case hasStalled(r):
		failure = newStalledRefusal()
	case errors.Is(err, errCredentialRefused):
		failure.Reason = BackendUnauthorized
		failure.Message = "the API's server refuses the gateway's own credential; tell the gateway's operator"
		p.warnings.warn(route.API.Name, "a backend refuses its credential", "error", err)
	case r.Context().Err() != nil:
		in.isLogged = true // the client has gone, and nobody has refused it
	case in.outcome.hasBackendFailed:
		p.warnings.warn(route.API.Name, "a backend does not answer", "error", err)
	}
	p.writeRefusal(w, in, failure)
}

func writeRPCError(w http.ResponseWriter, status, code int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	reply := map[string]any{"jsonrpc": "2.0", "error": map[string]any{"code": code, "message": message}}
	_ = json.NewEncoder(w).Encode(reply) // the client has gone
}

func asRefusal(err error) *core.Refusal {
	if refused, ok := errors.AsType[*core.Refusal](err); ok {
		return refused
	}
	return newInternalRefusal()
}
