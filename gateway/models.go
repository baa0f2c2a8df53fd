package gateway

import (
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/gateway/modelusage"
	sdk "github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/sdk/match"
)

// minModelBody is the least limit in bytes for the body of a model call, which may hold images. Anthropic has the same.
const minModelBody = 32 << 20

// servesModels reports whether the proxy reads an API's answers for their tokens. It then does so for all callers, so that their usage
// can be compared.
func servesModels(api *match.API) bool {
	return api.MCP == nil && slices.ContainsFunc(api.Plans.Offered, func(p match.Plan) bool { return p.ModelTokens.IsSet() })
}

// readModelCall sets in.model for a request with a body. If it returns false, it has sent the response.
func (p *proxy) readModelCall(w http.ResponseWriter, r *http.Request, in *inputs, large *largeBody) bool {
	switch endpoint := modelusage.FindEndpoint(r.URL.Path); {
	case r.ContentLength == 0 && strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		in.model = &modelusage.Request{Problem: "the call opens a WebSocket; send a POST instead"}
	case r.ContentLength == 0: // such as a GET of a stored answer, which states its usage again
	case endpoint == modelusage.Other:
		in.model = &modelusage.Request{}
	default:
		body, refused := p.readBody(w, r, in, large, max(p.MaxBody, minModelBody))
		if refused != nil {
			p.writeRefusal(w, in, refused)
			return false
		}
		request, changed := modelusage.ReadRequest(endpoint, body)
		in.model = &request
		if changed == nil {
			return true
		}

		if refused := in.claim.take(addressShare{bytes: int64(len(changed))}); refused != nil {
			p.writeRefusal(w, in, refused)
			return false
		}
		setBody(r, changed)
	}
	return true
}

// checkCountable refuses a call that would get around the caller's budget.
func checkCountable(in *inputs) *sdk.Refusal {
	if in.model == nil || in.model.Problem == "" || !in.call.HasBudget() {
		return nil
	}
	return &sdk.Refusal{
		Reason: sdk.Uncountable, Status: http.StatusBadRequest,
		Message: "the gateway cannot count model tokens for your budget, because " + in.model.Problem,
	}
}
