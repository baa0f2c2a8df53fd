package wire

import (
	"slices"

	"github.com/keyraft/keyraft/sdk/match"
)

// MCP holds the rules of an API that is an MCP server. Such an API is always sent with Enabled set to false.
// A gateway that does not know these rules therefore refuses all requests for it.
type MCP struct {
	Enabled bool      `json:"enabled"`          // replaces API.Enabled
	Scopes  []string  `json:"scopes,omitempty"` // every request needs all of these
	Rules   []MCPRule `json:"rules,omitempty"`
}

// MCPRule lists the further scopes of an MCP operation. A token needs all of them.
type MCPRule struct {
	Method string   `json:"mcp_method"`
	Name   string   `json:"mcp_name,omitempty"`
	Scopes []string `json:"scopes"`
}

// addMCPRules completes the matching rules of an API that is an MCP server.
func (a *API) addMCPRules(out *match.API) {
	if a.MCP == nil {
		return
	}
	out.Scopes = a.MCP.Scopes
	out.MCP = &match.MCPServer{}
	for _, r := range a.MCP.Rules {
		out.MCP.Rules = append(out.MCP.Rules, match.MCPRule(r))
	}
	// Paths without a resource of their own get the server-wide rule.
	if !slices.ContainsFunc(out.Resources, func(r match.Resource) bool { return r.Method == "*" && r.Path == "/*" }) {
		out.Resources = append(out.Resources, match.Resource{Method: "*", Path: "/*"})
	}
}

// CopyMCPRules stores the MCP rules of from in a, if it has any. It reverses that part of BuildRules.
func (a *API) CopyMCPRules(from *match.API) {
	if from.MCP == nil {
		return
	}
	a.Enabled = false
	a.MCP = &MCP{Enabled: !from.Disabled, Scopes: from.Scopes}
	for _, r := range from.MCP.Rules {
		a.MCP.Rules = append(a.MCP.Rules, MCPRule(r))
	}
}
