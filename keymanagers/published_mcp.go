package keymanagers

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

// withMCPRules completes the published form of an MCP server. out has all of a's operations. The rules for MCP
// operations, which have no path, move to out.MCP.
func withMCPRules(out wire.API, a *state.API) wire.API {
	out.MCP = &wire.MCP{Scopes: a.GetScopes()}
	out.Operations = slices.DeleteFunc(out.Operations, func(r wire.Operation) bool { return r.Path == "" })
	for _, r := range a.GetOperations() {
		if r.GetPath() == "" {
			out.MCP.Rules = append(out.MCP.Rules, wire.MCPRule{
				Method: cmp.Or(r.GetMcpMethod(), match.ToolsCall),
				Name:   cmp.Or(r.GetTool(), r.GetMcpName()), Scopes: append([]string{}, r.GetScopes()...),
			})
		}
	}
	return out
}
