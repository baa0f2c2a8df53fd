package gatewayserver

import (
	"cmp"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/gatewayserver/modelusage"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// minModelBody is the least limit in bytes for the body of a model call, which may hold images. Anthropic has the same.
const minModelBody = 32 << 20

// modelRequest is a request with a body, or for a WebSocket, at an API that serves models.
type modelRequest struct {
	modelusage.Request
	endpoint    modelusage.Endpoint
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

// serveModelCall is the proxy's step for an API that serves models. It holds the call to the caller's budget and list of models, and
// charges the tokens of the answer.
func (c *proxiedCall) serveModelCall() *core.Refusal {
	if refused := c.readModelCall(); refused != nil {
		return refused
	}
	model := c.in.model
	if model == nil {
		return c.servePlainCall()
	}
	defer func() { model.reservation.Release(0) }() // unless its meter has, for whatever reason the call ends

	if refused := c.decide(c.admitModelCaller); refused != nil {
		return adviseOnWebSocket(model, refused)
	}

	x := c.newExchange()
	if model.isCharged() {
		meter := startModelMeter(x)
		defer meter.close()
	}
	return x.forward()
}

func (c *proxiedCall) admitModelCaller(who *core.Identity) *core.Refusal {
	if refused := c.admitCaller(who); refused != nil {
		return refused
	}
	return c.proxy.checkModelCall(c.route.API, c.in)
}

// readModelCall sets in.model for a request with a body, or for a WebSocket.
func (c *proxiedCall) readModelCall() *core.Refusal {
	r, route, in := c.r, c.route, c.in
	if r.ContentLength == 0 { // such as a GET of a stored answer, which states its usage again
		if strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			in.model = &modelRequest{isWebSocket: true}
		}
		return nil
	}

	base, rest := splitBackendPath(r, route)
	endpoint := cmp.Or(modelusage.FindEndpoint(base+rest), modelusage.FindEndpoint(r.URL.Path))
	in.model = &modelRequest{endpoint: endpoint}
	if !endpoint.IsRead() && !listsModels(route.API) {
		return nil
	}

	body, refused := c.readBody(max(c.proxy.MaxBody, minModelBody))
	if refused != nil {
		return refused
	}

	var changed []byte
	if endpoint.IsRead() {
		in.model.Request, changed = modelusage.ReadRequest(endpoint, body)
	} else {
		in.model.Request = modelusage.ReadOther(strings.Join(r.Header.Values("Content-Type"), ","), body)
	}
	if listsModels(route.API) {
		in.model.ReadPath(base, rest)
	}
	if changed == nil {
		return nil
	}

	if refused := in.claim.take(addressShare{bytes: int64(len(changed))}); refused != nil {
		return refused
	}
	if in.model.OnlyAddsOptions {
		in.model.openOwnBody = r.GetBody
		in.model.ownSize = r.ContentLength
	}
	setBody(r, changed)
	return nil
}

// splitBackendPath returns the decoded path that the backend gets: what stands for the API's context, and what the caller has added.
func splitBackendPath(r *http.Request, route core.Route) (base, rest string) {
	context := strings.TrimSuffix(route.API.Context, "/")
	rest, hasContext := strings.CutPrefix(r.URL.Path, context)
	if !hasContext {
		return "", rest
	}
	return cmp.Or(route.Backend.Path, context), rest
}

// isCharged reports whether the call may run a model.
func (m *modelRequest) isCharged() bool {
	return m.endpoint != modelusage.TokenCount && m.endpoint != modelusage.Stored
}

// hasPlanForModels reports whether the caller's plan limits tokens or models.
func hasPlanForModels(call core.Call) bool { return call.HasBudget() || len(call.Models()) > 0 }

// checkBehindProxy is the last check of a request that another proxy asks about. The gateway then chooses no backend, and sees neither
// the body nor the answer.
func (in *inputs) checkBehindProxy() *core.Refusal {
	if refused := in.call.CheckSandbox(); refused != nil {
		return refused
	}
	if !hasPlanForModels(in.call) {
		return nil
	}
	return &core.Refusal{
		Reason: core.Uncountable, Status: http.StatusForbidden,
		Message: "your plan limits model tokens or models, which the gateway cannot enforce behind another proxy; its operator must " +
			"send this API's calls through the gateway's own proxy (proxy_listen) instead, or give you a plan without these limits",
	}
}

// checkModelCall refuses a call that would get around the caller's budget or list of models.
func (p *proxy) checkModelCall(api *match.API, in *inputs) *core.Refusal {
	if !hasPlanForModels(in.call) {
		return nil
	}
	if in.model.isWebSocket {
		return newWebSocketRefusal()
	}
	if refused := checkModel(in.model, in.call.Models()); refused != nil {
		return refused
	}

	if !in.model.endpoint.IsRead() && in.model.endpoint != modelusage.TokenCount {
		request, _ := p.server.buildRequest(in) // decide has accepted it
		if !api.IsBeyondBudget(match.Request{Method: request.Method, Override: request.MethodOverride, URL: request.URL}) {
			return newUncountableRefusal("it does not read this path as a model call; call one that ends in /chat/completions, /responses, " +
				"/embeddings or /messages, such as the provider's OpenAI-compatible path, or ask an administrator to mark this operation " +
				"with beyond_budget")
		}
	}
	if in.model.Problem != "" && in.call.HasBudget() {
		return newUncountableRefusal(in.model.Problem)
	}
	return nil
}

func newUncountableRefusal(problem string) *core.Refusal {
	return &core.Refusal{
		Reason: core.Uncountable, Status: http.StatusBadRequest,
		Message: "the gateway cannot hold this call to your plan for models, because " + problem,
	}
}

// checkModel refuses a call that may name another model than the allowed ones. Without any, all are allowed.
func checkModel(call *modelRequest, allowed []string) *core.Refusal {
	if len(allowed) == 0 {
		return nil
	}

	problem := call.ModelProblem
	isOther := func(model string) bool { return model != "" && !slices.Contains(allowed, model) }
	if isOther(call.Model) || slices.ContainsFunc(call.Helpers, isOther) {
		problem = "the call names another; use one of these, or ask the API's developer for another plan"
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
func adviseOnWebSocket(model *modelRequest, refused *core.Refusal) *core.Refusal {
	if !model.isWebSocket || refused.Reason != core.UnknownOperation {
		return refused
	}

	advice := *refused // it may be shared
	advice.Status = http.StatusUpgradeRequired
	advice.Message = "the API has no WebSocket at this path; send a POST instead"
	return &advice
}
