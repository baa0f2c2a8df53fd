package gateway

import (
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/gateway/modelusage"
	core "github.com/keyraft/keyraft/internal/gateway"
	"github.com/keyraft/keyraft/internal/match"
)

// minModelBody is the least limit in bytes for the body of a model call, which may hold images. Anthropic has the same.
const minModelBody = 32 << 20

// modelRequest is a request with a body, or for a WebSocket, at an API that serves models.
type modelRequest struct {
	modelusage.Request
	isRead      bool // its path is one of those whose format the proxy reads
	isWebSocket bool
	reservation *core.Reservation // nil unless it holds a part of the caller's budget

	// The caller's own body, if the proxy has only added stream_options to it.
	openOwnBody func() (io.ReadCloser, error)
	ownSize     int64
}

// servesModels reports whether the proxy reads an API's answers for their tokens. It then does so for all callers, so that their usage
// can be compared.
func servesModels(api *match.API) bool {
	limitsTokens := func(p match.Plan) bool { return p.LimitsTokens() }
	return api.MCP == nil && (slices.ContainsFunc(api.Plans.Offered, limitsTokens) || listsModels(api))
}

func listsModels(api *match.API) bool {
	return slices.ContainsFunc(api.Plans.Offered, func(p match.Plan) bool { return len(p.Models) > 0 })
}

// readModelCall sets in.model for a request with a body, or for a WebSocket.
func (p *proxy) readModelCall(w http.ResponseWriter, r *http.Request, api *match.API, in *inputs, large *largeBody) *core.Refusal {
	if r.ContentLength == 0 { // such as a GET of a stored answer, which states its usage again
		if strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			in.model = &modelRequest{isWebSocket: true}
		}
		return nil
	}

	endpoint := modelusage.FindEndpoint(r.URL.Path)
	if endpoint == modelusage.Other && !listsModels(api) {
		in.model = &modelRequest{}
		return nil
	}

	body, refused := p.readBody(w, r, in, large, max(p.MaxBody, minModelBody))
	if refused != nil {
		return refused
	}
	if endpoint == modelusage.Other {
		in.model = &modelRequest{Request: modelusage.ReadOther(strings.Join(r.Header.Values("Content-Type"), ","), body)}
		return nil
	}

	request, changed := modelusage.ReadRequest(endpoint, body)
	in.model = &modelRequest{Request: request, isRead: true}
	if changed == nil {
		return nil
	}

	if refused := in.claim.take(addressShare{bytes: int64(len(changed))}); refused != nil {
		return refused
	}
	if request.OnlyAddsOptions {
		in.model.openOwnBody = r.GetBody
		in.model.ownSize = r.ContentLength
	}
	setBody(r, changed)
	return nil
}

// checkModelCall refuses a call that would get around the caller's budget or list of models.
func (p *proxy) checkModelCall(api *match.API, in *inputs) *core.Refusal {
	if in.model == nil {
		return nil
	}

	models := in.call.Models()
	if in.model.isWebSocket && (in.call.HasBudget() || len(models) > 0) {
		return newWebSocketRefusal()
	}
	if refused := checkModel(in.model, models); refused != nil {
		return refused
	}
	if !in.call.HasBudget() {
		return nil
	}

	problem := in.model.Problem
	if !in.model.isRead {
		request, _ := p.server.buildRequest(in) // decide has accepted it
		if !api.ListsOperation(match.Request{Method: request.Method, Override: request.MethodOverride, URL: request.URL}) {
			problem = "it does not read the format of this path; call one that ends in /chat/completions, /responses, /embeddings or " +
				"/messages, such as the provider's OpenAI-compatible path, or ask the API's developer to list this operation without a wildcard"
		}
	}
	if problem == "" {
		return nil
	}
	return &core.Refusal{
		Reason: core.Uncountable, Status: http.StatusBadRequest,
		Message: "the gateway cannot count model tokens for your budget, because " + problem,
	}
}

// checkModel refuses a call whose body may name another model than the allowed ones. Without any, all are allowed.
func checkModel(call *modelRequest, allowed []string) *core.Refusal {
	if len(allowed) == 0 {
		return nil
	}

	problem := call.ModelProblem
	if call.Model != "" && !slices.Contains(allowed, call.Model) {
		problem = "the body names another; use one of these, or ask the API's developer for another plan"
	}
	if problem == "" {
		return nil
	}
	return &core.Refusal{
		Reason: core.ModelNotAllowed, Status: http.StatusForbidden,
		Message: "your plan allows only the models " + strings.Join(allowed, ", ") + ", and " + problem,
	}
}

// newWebSocketRefusal has the only status after which Codex CLI 0.177 posts at once. It ends at a 400, and tries others for six seconds.
func newWebSocketRefusal() *core.Refusal {
	return &core.Refusal{
		Reason: core.Uncountable, Status: http.StatusUpgradeRequired,
		Message: "the gateway cannot see the models and tokens of calls in a WebSocket; send a POST instead",
	}
}

// adviseOnWebSocket replaces the refusal of a model's WebSocket that the API does not list.
func adviseOnWebSocket(in *inputs, refused *core.Refusal) *core.Refusal {
	if in.model == nil || !in.model.isWebSocket || refused.Reason != core.UnknownOperation {
		return refused
	}

	advice := *refused // it may be shared
	advice.Status = http.StatusUpgradeRequired
	advice.Message = "the API has no WebSocket at this path; send a POST instead"
	return &advice
}
