package accesschange

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// sample is a request that reaches one of an API's operations.
type sample struct {
	operation    string
	request      match.Request
	alternatives [][]string // the sets of scopes of which the operation takes any
}

// commonMethods stand for an operation that takes any method.
var commonMethods = []string{"GET", "POST", "PUT", "PATCH", "DELETE"}

// listSamples returns requests for all operations of an API, which may be nil.
func listSamples(api *state.API) (all []sample) {
	if api == nil {
		return nil
	}

	operations := api.GetOperations()
	if api.IsMCP() {
		operations = append([]*state.Operation{{McpMethod: "initialize"}}, operations...)
	} else if len(operations) == 0 || len(api.GetScopes()) > 0 {
		operations = append(slices.Clip(operations), &state.Operation{Path: "/*"})
	}

	for _, op := range operations {
		if op.GetPath() == "" {
			all = append(all, sampleMCP(op))
		} else {
			all = append(all, sampleHTTP(op)...)
		}
	}
	return all
}

func sampleMCP(op *state.Operation) sample {
	method := cmp.Or(op.GetMcpMethod(), "tools/call")
	name := cmp.Or(op.GetTool(), op.GetMcpName())
	request := match.Request{Method: "POST", URL: "/", ContextRemoved: true, MCP: match.NewMCPRequest(method, name), TrustMCPHeaders: true}
	return sample{operation: strings.TrimSpace(method + " " + name), request: request}
}

// sampleHTTP returns several requests for an operation with a wildcard, since another may cover only some of them.
func sampleHTTP(op *state.Operation) (all []sample) {
	methods := []string{op.GetMethod()}
	if op.GetMethod() == "" || op.GetMethod() == "*" {
		methods = commonMethods
	}

	paths := []string{op.GetPath()}
	if strings.HasSuffix(op.GetPath(), "/*") {
		paths = append(paths, op.GetPath()+"/*/*/*/*")
	}

	alternatives := op.ListScopeSets()
	for _, scope := range op.GetScopes() {
		alternatives = append(alternatives, []string{scope})
	}

	for _, method := range methods {
		for _, path := range paths {
			request := match.Request{Method: method, URL: match.SamplePath(path), ContextRemoved: true}
			all = append(all, sample{method + " " + op.GetPath(), request, alternatives})
		}
	}
	return all
}
